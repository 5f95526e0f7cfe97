// Reads arguments and environment variables into typed values by flag name. config-file.ts returns the same form for
// the configuration file. member-config.ts validates and combines the values.

import { parseGates } from "./feature-gates.ts";
import type { FlagSpec } from "./flag-spec.ts";
import { environmentName, flagTable } from "./flags.ts";
import { hasMisplacedFlag, redactArguments, redactFlag, redactName } from "./secrets.ts";
import { intendedVariable } from "./unknown-name.ts";
import {
  int64,
  type Parsed,
  parseBoolean,
  parseGoDurationMs,
  parseInteger,
  parseUrls,
  parseWords,
  uint32,
  uint64,
} from "./values.ts";

/** A parsed flag value. Depending on the flag's kind, it is a string, boolean, number (ms for durations), list or map. */
export type FlagValue = unknown;

export type Settings = ReadonlyMap<string, FlagValue>;

/** A log message from parsing the configuration. It is logged later, once the logger exists. */
export interface Notice {
  readonly level: "info" | "warn";
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** Thrown when the command line cannot be parsed. The process prints the usage to stderr and exits with 2. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

/** Thrown when the settings parse but are invalid. The process logs one line and exits with 1. */
export class ConfigError extends Error {
  override readonly name = "ConfigError";
}

export function parseValue(spec: FlagSpec, text: string): Parsed<FlagValue> {
  if (hasMisplacedFlag(spec.name, text))
    return { ok: false, error: "it contains another flag; pass each flag as an argument of its own" };
  switch (spec.kind) {
    case "boolean":
      return parseBoolean(text);
    case "uint":
      return parseInteger(text, uint64);
    case "uint32":
      return parseInteger(text, uint32);
    case "int":
      return parseInteger(text, int64);
    case "duration":
      return parseGoDurationMs(text);
    case "urls":
      return parseUrls(text);
    case "words":
      return { ok: true, value: parseWords(text) };
    case "names":
      return { ok: true, value: text.split(",") };
    case "gates":
      return parseGates(text);
    case "string":
    case "ignored":
      return { ok: true, value: text };
    case "choice":
      return validatesChoice(spec) && !(spec.choices ?? []).includes(text)
        ? { ok: false, error: "invalid value" }
        : { ok: true, value: text };
  }
}

/** Returns false for the two "choice" flags whose values etcd does not validate while it parses flags. */
function validatesChoice(spec: FlagSpec): boolean {
  return spec.name !== "auto-compaction-mode" && spec.name !== "metrics";
}

export interface Arguments {
  readonly values: Settings;
  /** The first argument that is not a flag, as it may be shown. Reading stops there. */
  readonly positional: string | undefined;
  readonly wantsHelp: boolean;
  readonly wantsVersion: boolean;
}

/** Reads the forms `--name=value`, `--name value`, `-name value`, and `--name` alone for a boolean. */
export function readArguments(argv: readonly string[]): Arguments {
  const values = new Map<string, FlagValue>();
  let wantsVersion = false;
  for (let i = 0; i < argv.length; i++) {
    const argument = argv[i] as string;
    const match = /^--?([^-=][^=]*)(?:=([\s\S]*))?$/.exec(argument);
    if (match === null) {
      if (argument === "--")
        return { values, positional: redactArguments(argv)[i + 1], wantsHelp: false, wantsVersion };
      if (!argument.startsWith("-") || argument === "-") {
        return { values, positional: redactArguments(argv)[i], wantsHelp: false, wantsVersion };
      }
      throw new UsageError(`bad flag syntax: ${redactArguments(argv)[i]}`);
    }
    const name = match[1] as string;
    if (name === "version") {
      wantsVersion = isTrue("version", match[2] ?? "true");
      continue;
    }
    const spec = flagTable.get(name);
    if (spec === undefined) {
      if (name === "help" || name === "h") {
        return { values, positional: undefined, wantsHelp: true, wantsVersion };
      }
      throw new UsageError(`flag provided but not defined: -${redactName(name)}`);
    }
    const text = match[2] ?? impliedText(spec, argv[i + 1]) ?? argv[++i];
    if (text === undefined) throw new UsageError(`flag needs an argument: -${name}`);
    values.set(name, flagValueOf(spec, name, text));
  }
  return { values, positional: undefined, wantsHelp: false, wantsVersion };
}

/** Returns the value of a flag without "=", or undefined if the flag takes the next argument as its value. */
function impliedText(spec: FlagSpec, next: string | undefined): string | undefined {
  if (spec.kind === "boolean") return "true";
  return spec.kind === "ignored" && (next === undefined || next.startsWith("-")) ? "" : undefined;
}

function flagValueOf(spec: FlagSpec, name: string, text: string): FlagValue {
  const parsed = parseValue(spec, text);
  if (parsed.ok) return parsed.value;
  const what = spec.kind === "boolean" ? "boolean value" : "value";
  const flagText = spec.kind === "boolean" ? `-${name}` : `flag -${name}`;
  throw new UsageError(`invalid ${what} "${redactFlag(name, text)}" for ${flagText}: ${parsed.error}`);
}

function isTrue(name: string, text: string): boolean {
  const parsed = parseBoolean(text);
  if (!parsed.ok) throw new UsageError(`invalid boolean value "${text}" for -${name}: ${parsed.error}`);
  return parsed.value;
}

export type Environment = Readonly<Record<string, string | undefined>>;

/** Reads the ETCD_* variables, ignoring empty values. As in etcd, setting both a variable and its flag is an error. */
export function readEnvironment(
  environment: Environment,
  given: Settings,
  notices: Notice[],
): ReadonlyMap<string, FlagValue> {
  const values = new Map<string, FlagValue>();
  const known = new Set<string>();
  for (const spec of flagTable.values()) {
    const variable = environmentName(spec.name);
    known.add(variable);
    const text = environment[variable] ?? "";
    if (text === "") continue;
    if (given.has(spec.name)) {
      throw new ConfigError(
        `conflicting environment variable ${variable} is shadowed by corresponding command-line flag ` +
          `(either unset environment variable or disable flag)`,
      );
    }
    const parsed = parseValue(spec, text);
    if (!parsed.ok)
      throw new ConfigError(
        `invalid value "${redactFlag(spec.name, text)}" for ${variable}: ${parsed.error}`,
      );
    values.set(spec.name, parsed.value);
    notices.push({
      level: "info",
      message: "recognized and used environment variable",
      fields: { "variable-name": variable, "variable-value": redactFlag(spec.name, text) },
    });
  }
  for (const [variable, text] of Object.entries(environment)) {
    if (!variable.startsWith("ETCD_") || known.has(variable)) continue;
    const suggestion = text === undefined || text === "" ? undefined : intendedVariable(variable);
    // An unknown variable only causes a warning if the correct name is also set, as in files for several releases.
    if (suggestion !== undefined && (environment[suggestion] ?? "") === "") {
      throw new ConfigError(`unknown environment variable ${variable}: did you mean ${suggestion}?`);
    }
    notices.push({
      level: "warn",
      message: "unrecognized environment variable",
      fields: { "environment-variable": `${variable}=${redactFlag(variable, text ?? "")}` },
    });
  }
  return values;
}
