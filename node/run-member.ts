// Runs a member as this process. It handles signals and exit codes, and leaves everything else to the member.

import { setTimeout as delay } from "node:timers/promises";
import { isStartedByBitnamiRun } from "./config/bitnami.ts";
import type { MemberConfig } from "./config/member-config.ts";
import type { Environment, Notice } from "./config/sources.ts";
import { exitProcess } from "./lib/exit-process.ts";
import type { Logger } from "./lib/log.ts";
import { memoryLimit } from "./lib/memory-limit.ts";
import { describeTaskLimit } from "./lib/task-limit.ts";
import { humanBytes } from "./lib/text/human-bytes.ts";
import { divideThreadPool, type ThreadPool } from "./lib/thread-pool.ts";
import { causeOfBusError } from "./member/corruption/bus-error-cause.ts";
import { dropRoot } from "./member/drop-root.ts";
import { openFailpoints } from "./member/failpoints/open-failpoints.ts";
import { withNextStep } from "./member/next-step.ts";
import { startMember } from "./member/start-member.ts";
import { onBusError } from "./observe/bus-error.ts";
import { exitWith, type FatalExitOptions, installFatalExit } from "./observe/fatal-exit.ts";
import type { LimitedLogger } from "./observe/logger.ts";
import { exitWithParent, parentVariable, readyPrefix } from "./observe/parent-link.ts";
import { notifySystemd } from "./observe/service-manager.ts";
import { limitShutdown } from "./observe/shutdown-limit.ts";
import { printTerminalHint } from "./observe/terminal-hint.ts";
import { writeAll } from "./observe/write-all.ts";
import { logStart, openLog } from "./startup-output.ts";

/** Go's signal names, which etcd logs. */
const signalNames: Partial<Record<NodeJS.Signals, string>> = { SIGTERM: "terminated", SIGINT: "interrupt" };

/**
 * How long a shutdown waits for startup to finish. Without a quorum, startup never finishes. A member that has not
 * started has no requests to respond to, and its data is safe at every moment.
 */
const startGraceMs = 3_000;

/** Leaves a large store time to write its postponed index updates, and stays below systemd's default of 90 s. */
const shutdownSecondsMax = 60;

export interface Launch {
  /** The arguments without the program name. */
  readonly argv: readonly string[];
  readonly environment: Environment;
  readonly config: MemberConfig;
  readonly notices: readonly Notice[];
  readonly pool: ThreadPool;
}

/** Runs a member until it receives a stop signal or fails. */
export async function runMember(launch: Launch): Promise<void> {
  const { config, environment } = launch;
  const { log, fatalExit } = prepareProcess(launch);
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

export interface Prepared {
  readonly log: LimitedLogger;
  /** For `exitWith`. */
  readonly fatalExit: FatalExitOptions;
}

/** Opens the log, and makes an uncaught error end the process with a termination message. */
export function prepareProcess({ argv, environment, config, notices, pool }: Launch): Prepared {
  const fatalExit: FatalExitOptions = { terminationLog: config.terminationLog };
  installFatalExit((error) => exitWith(withNextStep(error, config), fatalExit));
  if (isStartedByBitnamiRun(environment)) dropRoot(config.dataDir);
  divideThreadPool(pool);
  const log = openLog(config.log);
  logStart(log, argv, notices);
  logHost(log, pool);
  return { log, fatalExit };
}

function logHost(log: Logger, pool: ThreadPool): void {
  const { bytes, source } = memoryLimit();
  log.info("detected memory limit", { "limit-bytes": bytes, limit: humanBytes(bytes), source });
  if (pool.limitedBy !== undefined) {
    log.warn("using a smaller thread pool, so slow name lookups and cold reads wait for each other sooner", {
      threads: pool.threads,
      reason: describeTaskLimit(pool.limitedBy),
    });
  }
  // V8 has no WebAssembly without its compilers.
  if (!("WebAssembly" in globalThis)) {
    log.warn(
      "running without a JIT compiler, which more than doubles the CPU time; remove MemoryDenyWriteExecute or --jitless",
    );
  }
  if (process.platform !== "linux") {
    log.warn(
      `etcdlike is supported on Linux only; use it on ${process.platform} for development, not for production`,
    );
  }
}
