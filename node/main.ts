// The entry point of the process. It decides whether the arguments name a command or start a member, and loads only that.

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { isatty } from "node:tty";
import { type Decision, decide, defaultLog } from "./config/command-line.ts";
import type { Environment } from "./config/sources.ts";
import { exitProcess } from "./lib/exit-process.ts";
import { ignoreSignals } from "./lib/ignore-signals.ts";
import { handlePendingSignals } from "./lib/interruption.ts";
import { configureCollector } from "./lib/memory/garbage.ts";
import { mountsFile, parseMounts } from "./lib/mounts.ts";
import { installLookup } from "./lib/net/lookup.ts";
import { commandPoolThreads, memberPoolThreads, startThreadPool } from "./lib/thread-pool.ts";
import { CommandOutput } from "./observe/command-output.ts";
import { createLogger } from "./observe/logger.ts";
import { logStart, openLog, printToAndExit } from "./startup-output.ts";

/** `argv` excludes the program name. Under the name `etcdutl`, the program never starts a member. */
export async function main(
  argv: readonly string[],
  environment: Environment,
  programName = "etcdlike",
): Promise<void> {
  ignoreSignals();
  configureCollector();
  installLookup();
  const isEtcdutl = programName === "etcdutl";
  const decision = isEtcdutl ? undefined : decisionOf(argv, environment);
  // A command's name is not a valid argument of a member, so a member that starts never loads the tools.
  if (decision?.kind === "run") {
    if (process.platform === "win32")
      printToAndExit(2, "etcdlike members do not run on Windows: use WSL (wsl --install).\n", 1);
    // LMDB's addon uses the pool while it loads, and libuv cannot resize it afterwards.
    const pool = startPoolOrExit(memberPoolThreads);
    const { runMember } = await import("./run-member.ts");
    return runMember({ ...decision, argv, environment, pool });
  }
  startPoolOrExit(commandPoolThreads([...argv, environment["ETCDCTL_ENDPOINTS"] ?? ""]));
  // LMDB and SQLite create files too.
  process.umask(0o077);
  const { runEtcdutl, runTool } = await import("./tools/commands.ts");
  const output = new CommandOutput();
  const terminal = {
    log: createLogger(defaultLog),
    environment,
    isTerminal: isatty(1),
    stdoutDescriptor: 1,
    write: output.write.bind(output),
  };
  const result = await (isEtcdutl ? runEtcdutl : runTool)(argv, terminal);
  if (result !== undefined) {
    await handlePendingSignals();
    output.exit(result);
  }
  if (decision !== undefined) exitWithoutMember(argv, decision);
}

function decisionOf(argv: readonly string[], environment: Environment): Decision {
  return decide({
    argv,
    environment,
    readFile: (path) => readFileSync(path),
    listDir: (path) => readdirSync(path),
    readMounts: () => parseMounts(existsSync(mountsFile) ? readFileSync(mountsFile, "utf8") : ""),
  });
}

function startPoolOrExit(threads: number) {
  const pool = startThreadPool(threads);
  return pool.ok ? pool : printToAndExit(2, `etcdlike cannot start: ${pool.error}\n`, 1);
}

function exitWithoutMember(argv: readonly string[], decision: Exclude<Decision, { kind: "run" }>): never {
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
  }
}
