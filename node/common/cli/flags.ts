// Parses flags as etcdctl and kubectl do: they may appear anywhere before `--`. Methods throw UsageError on bad values.

import { parseArgs } from "node:util";
import { closest } from "../../lib/text/closest.ts";
import { parseDurationMs, parseTimeMs } from "./times.ts";

export class UsageError extends Error {
  override readonly name = "UsageError";
}

export interface Flag {
  /** The placeholder for the flag's value in the help. A flag without a placeholder is boolean. */
  readonly value?: string;
  readonly short?: string;
  /** A flag with an empty text is accepted, but is left out of the help and the completion. */
  readonly help: string;
  /** The environment variable that applies if the flag is absent or empty. */
  readonly variable?: string;
  readonly default?: string;
}

export type Flags = Readonly<Record<string, Flag>>;
export type Environment = Readonly<Record<string, string | undefined>>;

/** The spellings that Go's strconv.ParseBool accepts. */
const booleanPattern = /^(?:(1|t|T|true|True|TRUE)|0|f|F|false|False|FALSE)$/;

/** Returns the flags that the help and the completion show. */
export function listedFlags(flags: Flags): readonly (readonly [string, Flag])[] {
  return Object.entries(flags).filter(([, { help }]) => help !== "");
}

/**
 * Returns the text of an argument or a variable, which `source` names. Node, and npx before it, replace bytes that are not
 * UTF-8 with U+FFFD, so a text with that character may not be what the user passed.
 */
export function checkedText<Text extends string | undefined>(text: Text, source: string): Text {
  if (!text?.includes("\ufffd")) return text;
  throw new UsageError(
    `${source} must be UTF-8 text without U+FFFD, which replaces invalid bytes before etcdlike can read them`,
  );
}

export class Arguments {
  readonly positionals: readonly string[];
  /** The arguments after `--`; undefined if there is no `--`. */
  readonly rest: readonly string[] | undefined;
  readonly #values = new Map<string, readonly string[]>();
  readonly #flags: Flags;
  readonly #environment: Environment;

  constructor(argv: readonly string[], flags: Flags, environment: Environment = {}) {
    this.#flags = flags;
    this.#environment = environment;
    const positionals: string[] = [];
    const checked = (word: string) => checkedText(word, `the argument "${word}"`);
    for (const token of tokenize(argv, flags)) {
      if (token.kind === "positional") positionals.push(checked(token.value));
      if (token.kind === "option-terminator") {
        this.rest = argv.slice(token.index + 1).map(checked);
        break;
      }
      if (token.kind !== "option") continue;
      if (!Object.hasOwn(flags, token.name)) throw unknownFlagError(token, argv[token.index] ?? "", flags);
      this.#values.set(token.name, [...this.list(token.name), checkedValueOf(token, flags)]);
    }
    this.positionals = positionals;
  }

  /** Whether the flag is on the command line, with any value. */
  has(name: string): boolean {
    return this.#values.has(name);
  }

  /** Returns the flag's values on the command line. */
  list(name: string): readonly string[] {
    return this.#values.get(name) ?? [];
  }

  /** Returns the flag's last value on the command line, or else its environment variable, or else its default. */
  text(name: string): string | undefined {
    const [last, flag] = [this.list(name).at(-1), this.#flags[name]];
    const variable = flag?.variable;
    return (
      last || (variable && checkedText(this.#environment[variable], variable)) || (last ?? flag?.default)
    );
  }

  /** Returns the flag, or the variable that has supplied its value, for messages. */
  sourceOf(name: string): string {
    return (!this.list(name).at(-1) && this.#flags[name]?.variable) || `--${name}`;
  }

  /** Like `text`, but an empty value counts as absent. The methods below treat empty values the same way. */
  value(name: string): string | undefined {
    return this.text(name) || undefined;
  }

  required(name: string): string {
    const text = this.value(name);
    if (text === undefined) throw new UsageError(`--${name} is required`);
    return text;
  }

  /** Parses the flag's value with `parse`. If that returns undefined, throws a UsageError that mentions `expected`. */
  parsed<T>(name: string, expected: string, parse: (text: string) => T | undefined): T | undefined {
    const text = this.value(name);
    if (text === undefined) return undefined;
    const result = parse(text);
    if (result !== undefined) return result;
    throw new UsageError(`${this.sourceOf(name)} must be ${expected}, not "${text}"`);
  }

  isSet(name: string): boolean {
    return (
      this.parsed(name, "true or false", (text) => booleanPattern.exec(text) ?? undefined)?.[1] !== undefined
    );
  }

  choice<const T extends string>(name: string, choices: readonly T[]): T | undefined {
    return this.parsed(name, choices.join(" or "), (text) => choices.find((one) => one === text));
  }

  integer(name: string, min: number, max = 999_999_999_999_999): number | undefined {
    return this.parsed(name, `a whole number from ${min} to ${max}`, (text) =>
      /^-?\d+$/.test(text) && Number(text) >= min && Number(text) <= max ? Number(text) : undefined,
    );
  }

  /** Parses a duration flag, which must have a default. `min` and `max` are durations such as "1s". */
  durationMs(name: string, min: string, max?: string): number {
    const [minMs = 0, maxMs = Number.POSITIVE_INFINITY] = [min, max ?? ""].map(parseDurationMs);
    const range = max === undefined ? `of at least ${min}` : `from ${min} to ${max}`;
    const ms = this.parsed(name, `a duration ${range}, such as 90s or "12 hours"`, (text) => {
      const parsed = parseDurationMs(text) ?? -1;
      return parsed >= minMs && parsed <= maxMs ? parsed : undefined;
    });
    if (ms === undefined) throw new UsageError(`--${name} is empty`);
    return ms;
  }

  /** Parses a flag that holds an absolute or relative time, and returns Unix time in milliseconds. */
  timeMs(name: string, nowMs = Date.now()): number | undefined {
    const expected =
      'a time with a zone (without one it is ambiguous), such as 2026-03-10T02:00:00Z, or one such as "10m ago"';
    return this.parsed(name, expected, (text) => parseTimeMs(text, nowMs));
  }

  /** Returns which of these mutually exclusive flags is given, if any. A boolean flag set to false does not count. */
  oneOf(...names: readonly string[]): string | undefined {
    const given = names.filter((name) => this.has(name) && (this.#flags[name]?.value || this.isSet(name)));
    if (given.length > 1) throw new UsageError(`--${given[0]} and --${given[1]} exclude each other`);
    return given[0];
  }

  /** Returns the named flags with their values, as arguments for another program. */
  toArgv(names: readonly string[]): readonly string[] {
    return names.flatMap((name) => this.list(name).map((value) => `--${name}=${value}`));
  }

  /** Returns a copy from which the named flags are removed. */
  without(names: readonly string[]): Arguments {
    const copy = new Arguments([], this.#flags, this.#environment);
    for (const [name, values] of this.#values) if (!names.includes(name)) copy.#values.set(name, values);
    return Object.assign(copy, { positionals: this.positionals, rest: this.rest });
  }
}

/** Splits a command line into flags and other words without validating. An unknown flag counts as boolean. */
export function tokenize(argv: readonly string[], flags: Flags) {
  const options = Object.fromEntries(
    Object.entries(flags).map(([name, { value, short }]) => [
      name,
      { type: value === undefined ? ("boolean" as const) : ("string" as const), ...(short && { short }) },
    ]),
  );
  return parseArgs({ args: [...argv], options, strict: false, allowPositionals: true, tokens: true }).tokens;
}

type OptionToken = Extract<ReturnType<typeof tokenize>[number], { readonly kind: "option" }>;

/** `word` is the whole argument, which may hold several short flags. */
function unknownFlagError({ name, rawName }: OptionToken, word: string, flags: Flags): UsageError {
  if (!/^(-[a-z]$|--[a-z][\w-]*(=|$))/i.test(word))
    return new UsageError(`unknown flag: "${word}"; put "--" before arguments that start with "-"`);
  const nearest = name.length > 3 ? closest(name, Object.keys(flags)) : undefined;
  return new UsageError(
    `unknown flag: ${rawName}${nearest === undefined ? "" : `; did you mean --${nearest}?`}`,
  );
}

/** Returns the value of a known flag. A boolean flag without a value is "true". */
function checkedValueOf(token: OptionToken, flags: Flags): string {
  const { name, rawName, inlineValue } = token;
  const isShort = !rawName.startsWith("--");
  const value = isShort && inlineValue ? token.value?.replace(/^=/, "") : token.value;
  const placeholder = flags[name]?.value;
  // Without this check, `--prefix --dry-run` would take "--dry-run" as the prefix and run for real.
  const isNextFlag = !inlineValue && Object.hasOwn(flags, /^--([^=]+)/.exec(value ?? "")?.[1] ?? "");
  if (placeholder !== undefined && (value === undefined || isNextFlag))
    throw new UsageError(`flag needs an argument: ${rawName} ${placeholder}`);
  if (placeholder === undefined && !booleanPattern.test(value ?? "true"))
    throw new UsageError(`${rawName} must be true or false, not "${value}"`);
  return checkedText(value, rawName) ?? "true";
}
