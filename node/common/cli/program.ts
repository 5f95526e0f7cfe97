// The command-line framework of `etcdlike` and of the kubectl plugin. A command declares its arguments and flags once, and
// parsing, help, completion and the reference in the manual come from that. It neither prints nor exits. Tested through
// both programs, in node/tools/commands.test.ts and operator/plugin/plugin.test.ts.

import { closest } from "../../lib/text/closest.ts";
import { Arguments, type Environment, type Flags, tokensOf, UsageError } from "./flags.ts";

export interface Declaration {
  /** The arguments in its usage line. */
  readonly synopsis: string;
  readonly summary: string;
  readonly details?: string;
  /** The least and the most positional arguments. */
  readonly wordCount: readonly [number, number];
  /** It needs the arguments of another program after `--`. */
  readonly takesRest?: true;
  readonly flags: Flags;
  /** Flags that earlier releases accepted, and that have no effect on this command. They cause a warning. */
  readonly ignores?: Flags;
}

export interface Program<Command extends Declaration = Declaration> {
  readonly name: string;
  readonly synopsis: string;
  readonly summary: string;
  /** The flags of every command. */
  readonly flags: Flags;
  /** Loaders by the command's name, which is one word, or a group and a word such as "snapshot status". */
  readonly commands: Readonly<Record<string, () => Command | Promise<Command>>>;
}

export interface Found<Command extends Declaration = Declaration> {
  readonly name: string;
  readonly command: Command;
  readonly flags: Flags;
  /** Whether a flag that the command does not know precedes its name. */
  readonly followsUnknownFlag: boolean;
  readonly wantsHelp: boolean;
}

export class ArgumentsError extends UsageError {}

const helpFlag: Flags = { help: { short: "h", help: "print the help of a command" } };

/** Returns the command whose name is the first words that are neither flags nor their values. Loads only candidates. */
export async function findCommand<Command extends Declaration>(
  program: Program<Command>,
  argv: readonly string[],
): Promise<Found<Command> | undefined> {
  for (const [name, load] of Object.entries(program.commands)) {
    const parts = name.split(" ");
    if (!parts.every((part) => argv.includes(part))) continue;
    const command = await load();
    const flags = { ...command.ignores, ...helpFlag, ...program.flags, ...command.flags };
    const tokens = tokensOf(argv, flags);
    const words = tokens.filter((token) => token.kind === "positional").slice(0, parts.length);
    const before = tokens.filter(({ index }) => index < (words.at(-1)?.index ?? 0));
    const isNamed = words.map(({ value }) => value).join(" ") === name;
    if (!isNamed || before.some(({ kind }) => kind === "option-terminator")) continue;
    const followsUnknownFlag = before.some(
      (token) => token.kind === "option" && !Object.hasOwn(flags, token.name),
    );
    const wantsHelp = tokens.some((token) => token.kind === "option" && token.name === "help");
    return { name, command, flags, followsUnknownFlag, wantsHelp };
  }
  return undefined;
}

/** Returns the flags, the positional arguments after the command's name, and warnings to print. Throws UsageError. */
export function readArguments(
  { name, command, flags }: Found,
  argv: readonly string[],
  environment: Environment,
) {
  if (command.takesRest && !argv.includes("--"))
    throw new UsageError(`the arguments of ${name} go after "--": ${name} ${command.synopsis}`);
  const given = new Arguments(argv, flags, environment);
  const words = [
    ...given.positionals.slice(name.split(" ").length),
    ...(command.takesRest ? [] : (given.rest ?? [])),
  ];
  const [least, most] = command.wordCount;
  if (words.length < least || words.length > most) {
    const count = (n: number) => (n === 1 ? "one argument" : `${n} arguments`);
    const bound = words.length < least ? `requires at least ${count(least)}` : `takes at most ${count(most)}`;
    const rule =
      most === 0 ? "takes no arguments" : least === most ? `requires exactly ${count(least)}` : bound;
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

/** Returns the words that may follow a group, or the program's name for "". */
export function wordsAfter(program: Program, group: string): readonly string[] {
  return [...new Set(namesIn(program, group).map((name) => name.split(" ")[group === "" ? 0 : 1] as string))];
}

/**
 * For a command line without a command, returns the command or group whose help it asks for, or "" for the program's. Throws
 * a UsageError that lists the commands if it has an unknown one.
 */
export function helpTopicOf(program: Program, argv: readonly string[]): string {
  const tokens = tokensOf(argv, program.flags);
  const words = tokens.flatMap((token) => (token.kind === "positional" ? [token.value] : []));
  const wantsHelp = words.includes("help");
  let topic = "";
  for (const word of words.filter((one) => one !== "help")) {
    const known = wordsAfter(program, topic);
    if (wantsHelp && !known.includes(word) && tokens.some(({ kind }) => kind === "option")) break;
    if (!known.includes(word)) {
      const meant = closest(word, known);
      throw new UsageError(
        `unknown command "${word}" for "${`${program.name} ${topic}`.trim()}"${meant ? `; did you mean "${meant}"?` : "."} The commands are ${known.join(", ")}.`,
      );
    }
    topic = `${topic} ${word}`.trim();
    if (Object.hasOwn(program.commands, topic)) break;
  }
  // This rejects a flag that is unknown without a command.
  if (!wantsHelp) new Arguments(argv, { ...helpFlag, ...program.flags });
  return topic;
}
