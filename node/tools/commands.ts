// Lists and dispatches the commands of `etcdlike`. A new command is one file and one line here. Each command is loaded
// only when it is named, and a member loads nothing from this directory.

import { completionScript, shells } from "../common/cli/completion.ts";
import { UsageError } from "../common/cli/flags.ts";
import { commandsText, helpText } from "../common/cli/help.ts";
import {
  ArgumentsError,
  findCommand,
  helpTopicOf,
  type Match,
  type Program,
  readArguments,
} from "../common/cli/program.ts";
import { flagGroups } from "../config/flags.ts";
import { usage } from "../config/usage.ts";
import { InterruptedError } from "../lib/interruption.ts";
import { plainLine } from "../lib/text/plain-text.ts";
import { buildVersion, compatibleVersion } from "../lib/version.ts";
import {
  type Command,
  type CommandResult,
  etcdutlExitCodes,
  fail,
  printed,
  type Terminal,
} from "./command.ts";
import { adviceFor } from "./missing-commands.ts";

export const program: Program<Command> = {
  name: "etcdlike",
  synopsis: "COMMAND [flags]",
  summary: 'Without a command, etcdlike starts a member. "etcdlike --help" lists the flags of a member.',
  flags: {},
  commands: {
    put: async () => (await import("./kv/kv-commands.ts")).put,
    get: async () => (await import("./kv/kv-commands.ts")).get,
    del: async () => (await import("./kv/kv-commands.ts")).del,
    watch: async () => (await import("./kv/kv-commands.ts")).watch,
    status: async () => (await import("./console/status-command.ts")).status,
    demo: async () => (await import("./demo/demo-command.ts")).demo,
    "snapshot status": async () => (await import("./snapshot/file-commands.ts")).status,
    "snapshot restore": async () => (await import("./snapshot/file-commands.ts")).restore,
    "snapshot upload": async () => (await import("./snapshot/verify-commands.ts")).uploadCommand,
    "snapshot list": async () => (await import("./snapshot/stored-commands.ts")).list,
    "snapshot verify": async () => (await import("./snapshot/verify-commands.ts")).verifyCommand,
    "snapshot fetch": async () => (await import("./snapshot/fetch-command.ts")).fetchCommand,
    "snapshot bootstrap": async () => (await import("./snapshot/stored-commands.ts")).bootstrapCommand,
    "snapshot salvage": async () => (await import("./salvage/salvage-command.ts")).salvageCommand,
    "snapshot delete": async () => (await import("./snapshot/stored-commands.ts")).deleteCommand,
    "archive run": async () => (await import("./archive/commands/run-command.ts")).run,
    "archive status": async () => (await import("./archive/commands/status-commands.ts")).status,
    "archive log": async () => (await import("./archive/commands/log-command.ts")).log,
    "archive deletions": async () => (await import("./archive/commands/deletions-command.ts")).deletions,
    "archive restore": async () => (await import("./archive/commands/restore-commands.ts")).restore,
    "archive verify": async () => (await import("./archive/commands/status-commands.ts")).verify,
    "archive rehearse": async () => (await import("./archive/commands/restore-commands.ts")).rehearseCommand,
    "archive bootstrap": async () => (await import("./archive/commands/bootstrap-command.ts")).bootstrap,
    "archive delete": async () => (await import("./archive/commands/status-commands.ts")).deleteTimeline,
    "storage check": async () => (await import("./object-store/check-command.ts")).check,
    undo: async () => (await import("./undo/undo-command.ts")).undoCommand,
    console: async () => (await import("./console/console-command.ts")).consoleCommand,
    usage: async () => (await import("./usage/usage-command.ts")).usage,
    top: async () => (await import("./usage/usage-command.ts")).top,
    "audit who-changed": async () => (await import("./audit/audit-commands.ts")).whoChanged,
    "audit who-deleted": async () => (await import("./audit/audit-commands.ts")).whoDeleted,
    healthcheck: async () => (await import("./healthcheck-command.ts")).healthcheck,
    "check-peers": async () => (await import("./check-peers-command.ts")).checkPeersCommand,
    inspect: async () => (await import("./datadir/commands.ts")).inspect,
    "export-datadir": async () => (await import("./datadir/commands.ts")).exportCommand,
    defrag: async () => (await import("./datadir/commands.ts")).defrag,
    hashkv: async () => (await import("./snapshot/file-commands.ts")).hashKv,
    version: () => version,
    completion: () => completion,
  },
};

/** Runs the command in `argv` (without the program name). Resolves with undefined if `argv` should start a member. */
export async function runTool(
  argv: readonly string[],
  terminal: Terminal,
): Promise<CommandResult | undefined> {
  const [first = "-"] = argv;
  if (first === "--help" || first === "-h") return printed(usage(await commandsText(program, "")));
  const advice = await adviceFor(argv);
  if (advice !== undefined) return failureOf(new Error(advice), undefined, first);
  const found = await findCommand(program, argv);
  // Start a member if the command name may be a flag's value, as in `etcdlike --name defrag`.
  const isMemberFlag = (word: string) =>
    flagGroups.some(([, specs]) => specs.some(({ name }) => name === word.replace(/^--?|=.*/gs, "")));
  if (first.startsWith("-") && (found?.unknownFlagsBefore.some(isMemberFlag) ?? true)) return undefined;
  try {
    if (found === undefined || found.wantsHelp)
      return printed(await helpText(program, found?.name ?? helpTopicOf(program, argv)));
    const { warnings, ...input } = readArguments(found, argv, terminal.environment);
    for (const warning of [...warnings, ...unusedVariables(found, terminal)])
      terminal.write(2, `${warning}\n`);
    return await found.command.run({ ...terminal, ...input });
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return failureOf(error, found, first);
  }
}

/** Runs the command line of `etcdutl`, which has the same commands, and no member. */
export async function runEtcdutl(argv: readonly string[], terminal: Terminal): Promise<CommandResult> {
  const [first = "--help"] = argv;
  if (first === "--help" || first === "-h") return printed(`${await commandsText(program, "")}\n`);
  const result = await runTool(argv, { ...terminal, isEtcdutl: true });
  if (result === undefined)
    return failureOf(new Error('etcdutl needs a command; "etcdutl --help" lists them'), undefined, first);
  // Scripts look for the program's name in the version line.
  const isVersion = (await findCommand(program, argv))?.name === "version";
  return isVersion ? { ...result, stdout: result.stdout.replace(/^etcd /, "etcdutl ") } : result;
}

/** Returns a warning for each of etcdctl's variables that a command which connects to a cluster does not read. */
function unusedVariables({ name, flags }: Match, { environment }: Terminal): readonly string[] {
  const known = Object.values(flags).map(({ variable }) => variable);
  if (!known.includes("ETCDCTL_ENDPOINTS")) return [];
  return Object.entries(environment)
    .filter(([variable, value]) => value && /^ETCDCTL_(?!API=3$)/.test(`${variable}=${value}`))
    .filter(([variable]) => !known.includes(variable))
    .map(([variable]) => `Warning: ${variable} has no effect on "${name}"`);
}

function failureOf(error: Error, found: Match<Command> | undefined, first: string): CommandResult {
  const reason = `Error: ${plainLine(error.message)}\n`;
  if (error instanceof InterruptedError) return { exitCode: error.exitCode, stdout: "", stderr: reason };
  if (!(error instanceof UsageError)) return { exitCode: 1, stdout: "", stderr: reason };
  // An unknown command exits with 1, as in etcd and etcdutl. `archive` has no etcd equivalent, and uses 2.
  if (found === undefined) return { exitCode: first === "archive" ? 2 : 1, stdout: "", stderr: reason };
  const { name, command } = found;
  return {
    exitCode: command.exitCodes?.[error instanceof ArgumentsError ? "words" : "flags"] ?? 2,
    stdout: "",
    // The error comes last, because users look at the end of the output first.
    stderr: `Usage:\n  etcdlike ${name} ${command.synopsis}\n\nSee "etcdlike ${name} --help".\n${reason}`,
  };
}

const version: Command = {
  synopsis: "",
  summary:
    "Prints the etcd version that etcdlike is compatible with, the API version and the etcdlike version.",
  wordCount: [0, 0],
  flags: {},
  exitCodes: etcdutlExitCodes,
  async run() {
    const api = compatibleVersion.split(".").slice(0, 2).join(".");
    return printed(
      `etcd version: ${compatibleVersion}\nAPI version: ${api}\netcdlike version: ${buildVersion}\n`,
    );
  },
};

const completion: Command = {
  synopsis: shells.join("|"),
  summary: "Prints a shell completion script for commands and flags.",
  details: "To load it in bash: source <(etcdlike completion bash)",
  wordCount: [1, 1],
  flags: {},
  exitCodes: etcdutlExitCodes,
  async run({ words: [word] }) {
    const shell =
      shells.find((one) => one === word) ?? fail(`invalid argument "${word}" for "etcdlike completion"`);
    const memberFlags = flagGroups
      .filter(([title]) => title !== "Ignored flags" && title !== "Deprecated aliases")
      .flatMap(([, specs]) => specs.map(({ name }) => `--${name}`));
    const more = { "": [...memberFlags, "--help", "--version"], completion: shells };
    return printed(`${await completionScript(program, shell, more)}\n`);
  },
};
