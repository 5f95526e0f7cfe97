// The command-line framework of `etcdlike` and of the kubectl plugin. Parsing, help, completion and the manual's
// reference are all derived from each command's declaration. The framework neither prints nor exits. It is tested
// through both programs, in node/tools/commands.test.ts and operator/plugin/plugin.test.ts.

import { closest } from "../../lib/text/closest.ts";
import { Arguments, type Environment, type Flags, tokenize, UsageError } from "./flags.ts";

export interface Declaration {
  /** The arguments shown in the command's usage line. */
  readonly synopsis: string;
  readonly summary: string;
  readonly details?: string;
  /** The minimum and maximum number of positional arguments. */
  readonly wordCount: readonly [number, number];
  /** The command requires `--`, followed by the arguments for another program. */
  readonly takesRest?: true;
  /** The arguments are a user's data, so "-h" beside them may be a key or a value. */
  readonly takesData?: true;
  readonly flags: Flags;
  /** Flags that etcdutl accepts, and that have no effect on this command. They cause a warning. */
  readonly ignores?: Flags;
}

export interface Program<Command extends Declaration = Declaration> {
  readonly name: string;
  readonly synopsis: string;
  readonly summary: string;
  /** Global flags, which every command accepts. */
  readonly flags: Flags;
  /** Maps each command's name to its loader. A name is one word, or a group and a word, as in "snapshot status". */
  readonly commands: Readonly<Record<string, () => Command | Promise<Command>>>;
}

export interface Match<Command extends Declaration = Declaration> {
  readonly name: string;
  readonly command: Command;
  readonly flags: Flags;
  /** The flags before the command's name that the command does not accept. */
  readonly unknownFlagsBefore: readonly string[];
  readonly wantsHelp: boolean;
}

/** The exit code of a command that has done or checked only a part of what it was asked to. */
export const partialExitCode = 3;

export class ArgumentsError extends UsageError {}

const helpFlag: Flags = { help: { short: "h", help: "print the help of a command" } };

/** Returns the command named by the first positional arguments. Loads only the commands that could match. */
export async function findCommand<Command extends Declaration>(
  program: Program<Command>,
  argv: readonly string[],
): Promise<Match<Command> | undefined> {
  // In `--name status snapshot restore`, "status" matches only if --name is taken for an unknown flag without a value.
  let doubtful: Match<Command> | undefined;
  for (const [name, load] of Object.entries(program.commands)) {
    const parts = name.split(" ");
    if (!parts.every((part) => argv.includes(part))) continue;
    const command = await load();
    const flags = { ...command.ignores, ...helpFlag, ...program.flags, ...command.flags };
    const tokens = tokenize(argv, flags);
    const positionals = tokens.filter((token) => token.kind === "positional");
    const words = positionals.slice(0, parts.length);
    const before = tokens.filter(({ index }) => index < (words.at(-1)?.index ?? 0));
    const isNamed = words.map(({ value }) => value).join(" ") === name;
    if (!isNamed || before.some(({ kind }) => kind === "option-terminator")) continue;
    const unknownFlagsBefore = before.flatMap((token) =>
      token.kind === "option" && !Object.hasOwn(flags, token.name) ? (argv[token.index] ?? "") : [],
    );
    // The tokens of a word such as "- host" include -h.
    const wantsHelp =
      tokens.some(
        ({ kind, index }) => kind === "option" && /^(-h|--help(=true)?)$/.test(argv[index] ?? ""),
      ) && !(command.takesData && positionals.length > words.length);
    const match = { name, command, flags, unknownFlagsBefore, wantsHelp };
    if (unknownFlagsBefore.length === 0) return match;
    doubtful ??= match;
  }
  return doubtful;
}

/** Returns the flags, the positional arguments after the command's name, and warnings to print. Throws UsageError. */
export function readArguments(
  { name, command, flags }: Match,
  argv: readonly string[],
  environment: Environment,
) {
  if (command.takesRest && !argv.includes("--"))
    throw new UsageError(`the arguments of ${name} go after "--": ${name} ${command.synopsis}`);
  const given = new Arguments(argv, flags, environment);
  if (given.isSet("help"))
    throw new UsageError('-h and --help take no arguments; put "--" before arguments that start with "-"');
  const words = [
    ...given.positionals.slice(name.split(" ").length),
    ...(command.takesRest ? [] : (given.rest ?? [])),
  ];
  const [min, max] = command.wordCount;
  if (words.length < min || words.length > max) {
    const count = (n: number) => (n === 1 ? "one argument" : `${n} arguments`);
    const bound = words.length < min ? `requires at least ${count(min)}` : `takes at most ${count(max)}`;
    const rule = max === 0 ? "takes no arguments" : min === max ? `requires exactly ${count(min)}` : bound;
    throw new ArgumentsError(`${name} ${rule}, got ${words.map((word) => `"${word}"`).join(" ") || "none"}`);
  }
  const ignored = Object.keys(command.ignores ?? {}).filter(
    (flag) => given.has(flag) && !(flag in command.flags),
  );
  const warnings = ignored.map((flag) => `Warning: --${flag} has no effect on "${name}"`);
  return { given: given.without(ignored), words, warnings };
}

/** Returns the names of the commands in a group, or of all commands for "". */
export function namesIn({ commands }: Program, group: string): readonly string[] {
  return Object.keys(commands).filter((name) => group === "" || name.startsWith(`${group} `));
}

/** Returns the subcommands of a command group, or the top-level commands and groups if `group` is "". */
export function subcommandsOf(program: Program, group: string): readonly string[] {
  return [...new Set(namesIn(program, group).map((name) => name.split(" ")[group === "" ? 0 : 1] as string))];
}

/**
 * Returns the help topic for a command line that runs no command. The topic is a command, a group, or "" for the
 * program. Throws a UsageError that lists the valid commands if the command line names an unknown command.
 */
export function helpTopicOf(program: Program, argv: readonly string[]): string {
  const tokens = tokenize(argv, program.flags);
  const words = tokens.flatMap((token) => (token.kind === "positional" ? [token.value] : []));
  const wantsHelp = words.includes("help");
  let topic = "";
  for (const word of words.filter((one) => one !== "help")) {
    const known = subcommandsOf(program, topic);
    if (wantsHelp && !known.includes(word) && tokens.some(({ kind }) => kind === "option")) break;
    if (!known.includes(word)) {
      const nearest = closest(word, known);
      throw new UsageError(
        `unknown command "${word}" for "${`${program.name} ${topic}`.trim()}"${nearest ? `; did you mean "${nearest}"?` : "."} The commands are ${known.join(", ")}.`,
      );
    }
    topic = `${topic} ${word}`.trim();
    if (Object.hasOwn(program.commands, topic)) break;
  }
  // Parsing throws for any flag that is not a global flag.
  if (!wantsHelp) new Arguments(argv, { ...helpFlag, ...program.flags });
  return topic;
}
