// The entry point of the process. It handles signals and exit codes, and leaves everything else to the member.

import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { isatty } from "node:tty";
import { type Decision, decide, defaultLog } from "./config/command-line.ts";
import type { LogConfig } from "./config/log-config.ts";
import type { MemberConfig } from "./config/member-config.ts";
import type { Environment, Notice } from "./config/sources.ts";
import { exitProcess } from "./lib/exit-process.ts";
import { ignoreSignals } from "./lib/ignore-signals.ts";
import type { Logger } from "./lib/log.ts";
import { configureCollector } from "./lib/memory/garbage.ts";
import { memoryLimit } from "./lib/memory-limit.ts";
import { installLookup } from "./lib/net/lookup.ts";
import { humanBytes } from "./lib/text/human-bytes.ts";
import { describeSystemError } from "./lib/text/system-errors.ts";
import { causeOfBusError } from "./member/corruption/bus-error-cause.ts";
import { openFailpoints } from "./member/failpoints/open-failpoints.ts";
import { withNextStep } from "./member/next-step.ts";
import { startMember } from "./member/start-member.ts";
import { onBusError } from "./observe/bus-error.ts";
import { exitWith, type FatalExitOptions, installFatalExit } from "./observe/fatal-exit.ts";
import { createLogger, type LimitedLogger } from "./observe/logger.ts";
import { exitWithParent, parentVariable, readyPrefix } from "./observe/parent-link.ts";
import { notifySystemd } from "./observe/service-manager.ts";
import { limitShutdown } from "./observe/shutdown-limit.ts";
import { printTerminalHint } from "./observe/terminal-hint.ts";
import { writeAll } from "./observe/write-all.ts";

/** Go's signal names, which etcd logs. */
const signalNames: Partial<Record<NodeJS.Signals, string>> = { SIGTERM: "terminated", SIGINT: "interrupt" };

/**
 * How long a shutdown waits for startup to finish. Without a quorum, startup never finishes. A member that has not
 * started has no requests to respond to, and its data is safe at every moment.
 */
const startGraceMs = 3_000;

/** Leaves a large store time to write its postponed index updates, and stays below systemd's default of 90 s. */
const shutdownSecondsMax = 60;

/** `argv` excludes the program name. */
export async function main(argv: readonly string[], environment: Environment): Promise<void> {
  ignoreSignals();
  configureCollector();
  installLookup();
  const decision = decisionOf(argv, environment);
  // A command's name is not a valid argument of a member, so a member that starts never loads the tools.
  if (decision.kind !== "run") {
    const { runTool } = await import("./tools/commands.ts");
    const terminal = { log: createLogger(defaultLog), environment, isTerminal: isatty(1), write: writeAll };
    const result = await runTool(argv, terminal);
    if (result !== undefined) {
      writeAll(1, result.stdout);
      printToAndExit(2, result.stderr, result.exitCode);
    }
  }
  await runMember(start(argv, environment, decision), environment);
}

function decisionOf(argv: readonly string[], environment: Environment): Decision {
  return decide({ argv, environment, readFile: (path) => readFileSync(path) });
}

/** Runs a member until it receives a stop signal or fails. */
async function runMember({ config, log, fatalExit }: Started, environment: Environment): Promise<void> {
  const exit = (error: unknown): never => {
    log.limiter.report();
    return exitWith(withNextStep(error, config), fatalExit);
  };
  onBusError(config.dataDir, (error) => exit(causeOfBusError(error, config.dataDir)));
  const parentTempDir = environment[parentVariable];
  if (parentTempDir !== undefined) exitWithParent(parentTempDir);
  const starting = openFailpoints(environment, log).then(() =>
    startMember({ config, log, suppressedLines: log.limiter.totals, onFatal: exit, onUnexpected: exit }),
  );
  let isStopping = false;
  // A supervisor may send a signal as soon as it sees "ready" in the log, before startup has finished.
  const stop = (signal: NodeJS.Signals): void => {
    if (isStopping) return;
    isStopping = true;
    log.info("received signal; shutting down", { signal: signalNames[signal] ?? signal });
    limitShutdown(shutdownSecondsMax, exit);
    notifySystemd("STOPPING=1", environment["NOTIFY_SOCKET"], log);
    Promise.race([starting, delay(startGraceMs)])
      .then((member) => member?.stop())
      .then(() => log.limiter.report())
      .then(() => exitProcess(0), exit);
  };
  process.on("SIGTERM", stop);
  process.on("SIGINT", stop);
  await starting.catch(exit);
  if (isStopping) return;
  notifySystemd("READY=1", environment["NOTIFY_SOCKET"], log);
  if (parentTempDir !== undefined) writeAll(1, `${readyPrefix}${config.advertiseClientUrls.join()}\n`);
  // A member with a name is part of a setup, whose logs may be parsed although it has a terminal.
  if (config.name === "default")
    printTerminalHint(config.advertiseClientUrls, environment["npm_command"] !== undefined);
}

export interface Started {
  readonly config: MemberConfig;
  readonly log: LimitedLogger;
  /** For `exitWith`. */
  readonly fatalExit: FatalExitOptions;
}

/** Returns only when there is a member to run; every other outcome exits the process. */
export function start(
  argv: readonly string[],
  environment: Environment,
  decision = decisionOf(argv, environment),
): Started {
  switch (decision.kind) {
    case "print":
      return printToAndExit(1, decision.text, 0);
    case "usage":
      return printToAndExit(2, decision.text, 2);
    case "invalid": {
      const log = openLog(decision.log);
      logStart(log, argv, decision.notices);
      log.warn("failed to verify flags", { error: decision.error });
      return exitProcess(1);
    }
    case "run": {
      if (process.platform === "win32")
        printToAndExit(2, "etcdlike members do not run on Windows: use WSL (wsl --install).\n", 1);
      const { config, notices } = decision;
      const fatalExit: FatalExitOptions = { terminationLog: config.terminationLog };
      installFatalExit((error) => exitWith(withNextStep(error, config), fatalExit));
      const log = openLog(config.log);
      logStart(log, argv, notices);
      logHost(log);
      return { config, log, fatalExit };
    }
  }
}

/** Exits with an error on stderr if a log output cannot be opened. */
function openLog(config: LogConfig): LimitedLogger {
  try {
    return createLogger(config);
  } catch (error) {
    const path = (error as NodeJS.ErrnoException).path ?? config.outputs.join();
    createLogger(defaultLog).warn("failed to verify flags", {
      error: `--log-outputs: open ${path}: ${describeSystemError(error)}`,
    });
    exitProcess(1);
  }
}

function logStart(log: Logger, argv: readonly string[], notices: readonly Notice[]): void {
  for (const { level, message, fields } of notices) log[level](message, fields);
  log.info("Running: ", { args: ["etcdlike", ...argv] });
}

function logHost(log: Logger): void {
  const { bytes, source } = memoryLimit();
  log.info("detected memory limit", { "limit-bytes": bytes, limit: humanBytes(bytes), source });
  if (process.platform !== "linux") {
    log.warn(
      `etcdlike is supported on Linux only; use it on ${process.platform} for development, not for production`,
    );
  }
}

/** Writes synchronously, so that no output to a pipe is lost at exit. */
function printToAndExit(descriptor: 1 | 2, text: string, exitCode: number): never {
  writeAll(descriptor, text);
  exitProcess(exitCode);
}
