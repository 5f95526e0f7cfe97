// The kubectl plugin, `kubectl etcdlike`. It reads and writes the custom resources with the user's permissions, and
// never contacts the operator. It has no etcd client: it forwards ports and runs etcdctl or the `etcdlike` command. Its
// decisions are pure functions with unit tests; test/nodes/plugin.test.ts runs every command through kubectl.

import { constants } from "node:os";
import { UsageError } from "../../node/common/cli/flags.ts";
import { helpText } from "../../node/common/cli/help.ts";
import {
  findCommand,
  helpTopicOf,
  type Match,
  type Program,
  readArguments,
} from "../../node/common/cli/program.ts";
import { apiServerOf } from "../../node/common/kube/api-server.ts";
import { exitProcess, installLookup } from "../../node/common/lib.ts";
import { Api, explain } from "./api.ts";
import type { Command } from "./command.ts";
import { archive } from "./commands/archive.ts";
import { backup, backups } from "./commands/backup.ts";
import { consoleCommand, etcdctl, undo, usage } from "./commands/clients.ts";
import { deletions } from "./commands/control-plane.ts";
import { logs } from "./commands/logs.ts";
import { fence, restart, unfence } from "./commands/members.ts";
import { report } from "./commands/report.ts";
import { restore } from "./commands/restore.ts";
import { status } from "./commands/status.ts";
import { passToChild } from "./connect/child.ts";
import { globalFlags, timeLimitMsOf } from "./flags.ts";
import { note, print } from "./terminal.ts";

const commands = {
  status,
  etcdctl,
  console: consoleCommand,
  logs,
  backup,
  backups,
  archive,
  usage,
  restore,
  deletions,
  undo,
  restart,
  fence,
  unfence,
  report,
};

export const program: Program<Command> = {
  name: "kubectl etcdlike",
  synopsis: "COMMAND [CLUSTER] [flags]",
  summary: "Inspects and operates an EtcdLikeCluster. CLUSTER can be left out if the namespace has only one.",
  flags: globalFlags,
  commands: Object.fromEntries(Object.entries(commands).map(([name, command]) => [name, () => command])),
};

const exitCodes = { failed: 1, wrongUsage: 2 } as const;
const requestTimeoutMs = 30_000;

/** Runs one command and exits. `argv` holds the arguments after `kubectl etcdlike`. */
export async function main(argv: readonly string[], environment: NodeJS.ProcessEnv): Promise<never> {
  installLookup();
  // A child still needs the credential files and the forwarded ports while it exits.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const)
    process.on(signal, () => passToChild(signal) || exitProcess(128 + constants.signals[signal]));
  for (const stream of [process.stdout, process.stderr]) {
    stream.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "EPIPE") exitProcess(128 + constants.signals.SIGPIPE);
      if (stream === process.stdout) note(`Error: cannot write to standard output: ${error.message}`);
      exitProcess(exitCodes.failed);
    });
  }
  const found = await findCommand(program, argv);
  const exitCode = await run(found, argv, environment).catch((error) => {
    note(`Error: ${explain(error)}`);
    if (!(error instanceof UsageError)) return exitCodes.failed;
    note(`See "kubectl etcdlike ${found ? `${found.name} ` : ""}--help".`);
    return exitCodes.wrongUsage;
  });
  for (const stream of [process.stdout, process.stderr]) await new Promise((done) => stream.write("", done));
  exitProcess(exitCode);
}

async function run(
  found: Match<Command> | undefined,
  argv: readonly string[],
  environment: NodeJS.ProcessEnv,
): Promise<number> {
  if (found === undefined || found.wantsHelp) {
    await print((await helpText(program, found?.name ?? helpTopicOf(program, argv))).trimEnd().split("\n"));
    return 0;
  }
  const { given, words, warnings } = readArguments(found, argv, environment);
  note(...warnings);
  const isJson = given.choice("output", ["json"]) !== undefined;
  const timeoutMs = timeLimitMsOf(given, "request-timeout") ?? requestTimeoutMs;
  const server = await apiServerOf(given, environment, "kubectl-etcdlike");
  const api = new Api(server, server.namespace, timeoutMs);
  return found.command.run({ api, given, words, environment, isJson });
}
