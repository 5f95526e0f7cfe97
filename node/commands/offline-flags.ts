// Reads the arguments of offline commands as etcdutl does: flags and other arguments may come in any order.

import { parseBoolean, parseInteger, uint64 } from "../config/values.ts";
import { plainLine } from "../lib/text/plain-text.ts";

export interface OfflineFlag {
  /** The values of a list that is given several times are joined by commas. */
  readonly kind: "string" | "list" | "uint" | "boolean";
  readonly default: string;
  /** The short name of the flag, which is one letter. */
  readonly short?: string;
}

export type OfflineFlags = Readonly<Record<string, OfflineFlag>>;

export interface OfflineArguments {
  readonly positionals: readonly string[];
  text(name: string): string;
  number(name: string): number;
  isSet(name: string): boolean;
  /** Whether the flag was given, with any value. */
  has(name: string): boolean;
}

/** Thrown when the arguments cannot be read, and when they ask for help. */
export class OfflineUsageError extends Error {
  override readonly name = "OfflineUsageError";
  readonly wantsHelp: boolean;

  constructor(message: string, wantsHelp = false) {
    super(message);
    this.wantsHelp = wantsHelp;
  }
}

/** Returns the usage, followed by the error, because people look at the end first. */
export function usageWith({ wantsHelp, message }: OfflineUsageError, usage: string): string {
  return wantsHelp ? usage : `${usage}\nError: ${plainLine(message)}\n`;
}

/** Rewrites `-wjson` to `-w=json` when the letter is the short name of a flag with a value. */
export function withValueApart(argument: string, flags: OfflineFlags): string {
  const [, letter, value] = /^-([^-=])([^=].*)$/s.exec(argument) ?? [];
  const takesValue = Object.values(flags).some(({ short, kind }) => short === letter && kind !== "boolean");
  return letter !== undefined && takesValue ? `-${letter}=${value}` : argument;
}

/** Reads the arguments after the command's words. Throws OfflineUsageError. */
export function readOfflineArguments(argv: readonly string[], flags: OfflineFlags): OfflineArguments {
  const given = new Map<string, string>();
  const positionals: string[] = [];
  for (let i = 0; i < argv.length; i++) {
    const argument = withValueApart(argv[i] as string, flags);
    if (argument === "--") {
      positionals.push(...argv.slice(i + 1));
      break;
    }
    const match = /^(--?)([^-=][^=]*)(?:=([\s\S]*))?$/.exec(argument);
    if (match === null) {
      positionals.push(argument);
      continue;
    }
    const [, dashes, word, attached] = match as unknown as [string, string, string, string | undefined];
    if (word === "help" || (dashes === "-" && word === "h")) throw new OfflineUsageError("help", true);
    const name = nameOf(flags, dashes, word);
    const flag = name === undefined ? undefined : flags[name];
    if (name === undefined || flag === undefined)
      throw new OfflineUsageError(`unknown flag: ${dashes}${word}`);
    let text = attached;
    if (text === undefined && flag.kind === "boolean") text = "true";
    if (text === undefined) {
      i++;
      text = argv[i];
    }
    if (text === undefined) throw new OfflineUsageError(`flag needs an argument: ${dashes}${word}`);
    check(name, flag, text);
    given.set(name, flag.kind === "list" && given.has(name) ? `${given.get(name)},${text}` : text);
  }
  const text = (name: string): string => given.get(name) ?? (flags[name] as OfflineFlag).default;
  return {
    positionals,
    text,
    has: (name) => given.has(name),
    number(name) {
      const parsed = parseInteger(text(name), uint64);
      return parsed.ok ? parsed.value : 0;
    },
    isSet(name) {
      const parsed = parseBoolean(text(name));
      return parsed.ok && parsed.value;
    },
  };
}

function nameOf(flags: OfflineFlags, dashes: string, word: string): string | undefined {
  if (dashes === "--") return word;
  return Object.keys(flags).find((name) => flags[name]?.short === word);
}

function check(name: string, flag: OfflineFlag, text: string): void {
  if (flag.kind === "string" || flag.kind === "list") return;
  const parsed = flag.kind === "uint" ? parseInteger(text, uint64) : parseBoolean(text);
  if (!parsed.ok)
    throw new OfflineUsageError(`invalid argument "${text}" for "--${name}" flag: ${parsed.error}`);
}
