// The kubectl plugin, `kubectl etcdlike`. It reads and writes the custom resources as the user, and needs no help from the
// operator. To reach the data, it forwards ports and starts etcdctl or the `etcdlike` command, so it imports nothing of the
// member. Its decisions are pure functions with unit tests; test/nodes/plugin.test.ts runs every command through kubectl.

import { constants } from "node:os";
import { endProcess } from "../lib/end-process.ts";
import { apiServerOf } from "./access/api-server.ts";
import { Api, explain } from "./api.ts";
import type { Command } from "./command.ts";
import { archive } from "./commands/archive.ts";
import { backup, backups } from "./commands/backup.ts";
import { consoleCommand, etcdctl, undo } from "./commands/clients.ts";
import { logs } from "./commands/logs.ts";
import { fence, restart, unfence } from "./commands/members.ts";
import { report } from "./commands/report.ts";
import { restore } from "./commands/restore.ts";
import { status } from "./commands/status.ts";
import { passToChild } from "./connect/child.ts";
import { Arguments, commandWordOf, flagsText, globalFlags, UsageError } from "./flags.ts";
import { note, print } from "./terminal.ts";
import { tableLines } from "./text.ts";

const commands: ReadonlyMap<string, Command> = new Map(
  Object.entries({
    ...{ status, etcdctl, console: consoleCommand, logs, backup, backups, archive },
    ...{ restore, undo, restart, fence, unfence, report },
  }),
);

const exitCodes = { failed: 1, wrongUsage: 2 } as const;
const requestTimeoutMs = 30_000;

/** Runs one command and ends the process. `argv` holds the arguments after `kubectl etcdlike`. */
export async function main(argv: readonly string[], environment: NodeJS.ProcessEnv): Promise<never> {
  // Without these, a signal would skip the exit handlers, which remove the files with credentials.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const)
    process.on(signal, () => passToChild(signal) || endProcess(128 + constants.signals[signal]));
  for (const stream of [process.stdout, process.stderr]) {
    stream.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "EPIPE") endProcess(128 + constants.signals.SIGPIPE);
      if (stream === process.stdout) note(`Error: cannot write to standard output: ${error.message}`);
      endProcess(exitCodes.failed);
    });
  }
  const word = commandWordOf(argv);
  const exitCode = await run(word, argv, environment).catch((error) => {
    note(`Error: ${explain(error)}`);
    if (!(error instanceof UsageError)) return exitCodes.failed;
    note(`See "kubectl etcdlike ${commands.has(word ?? "") ? `${word} ` : ""}--help".`);
    return exitCodes.wrongUsage;
  });
  for (const stream of [process.stdout, process.stderr]) await new Promise((done) => stream.write("", done));
  endProcess(exitCode);
}

async function run(
  word: string | undefined,
  argv: readonly string[],
  environment: NodeJS.ProcessEnv,
): Promise<number> {
  if (word === undefined || word === "help") {
    const [, topic = ""] = new Arguments(argv, globalFlags).positionals;
    return help(topic);
  }
  const command = commands.get(word);
  if (command === undefined)
    throw new UsageError(`unknown command "${word}"; the commands are ${[...commands.keys()].join(", ")}`);
  const usage = `kubectl etcdlike ${word} ${command.synopsis}`;
  if (command.takesRest && !argv.some((one) => ["--", "--help", "-h"].includes(one)))
    throw new UsageError(`the arguments of ${word} go after "--": ${usage}`);
  const given = new Arguments(argv, { ...globalFlags, ...command.flags });
  if (given.isSet("help")) return help(word);
  const words = [...given.positionals.slice(1), ...(command.takesRest ? [] : (given.rest ?? []))];
  const [least, most] = command.wordCount;
  if (words.length < least || words.length > most)
    throw new UsageError(
      `expected "${usage}", got ${words.length === 0 ? "no arguments" : `"${words.join(" ")}"`}`,
    );
  const format = given.text("output");
  if (format !== undefined && format !== "json")
    throw new UsageError(`--output must be json, not "${format}"`);
  const timeoutMs = given.durationMs("request-timeout") ?? requestTimeoutMs;
  const server = await apiServerOf(given, environment);
  const api = new Api(server, server.namespace, timeoutMs);
  return command.run({ api, given, words, environment, isJson: format === "json" });
}

async function help(word: string): Promise<0> {
  const command = commands.get(word);
  const list = tableLines([...commands].map(([name, { summary }]) => [`  ${name}`, summary]));
  const parts =
    command === undefined
      ? [
          "Usage:\n  kubectl etcdlike COMMAND [CLUSTER] [flags]",
          "Inspects and operates an EtcdLikeCluster. CLUSTER can be left out if the namespace has only one.",
          `Commands:\n${list.join("\n")}`,
          `Flags of all commands:\n${flagsText(globalFlags)}`,
        ]
      : [
          `Usage:\n  kubectl etcdlike ${word} ${command.synopsis}`,
          `${command.summary}\n${command.details}`,
          ...(Object.keys(command.flags).length === 0 ? [] : [`Flags:\n${flagsText(command.flags)}`]),
          'See "kubectl etcdlike --help" for the flags of all commands.',
        ];
  await print(parts.join("\n\n").split("\n"));
  return 0;
}
