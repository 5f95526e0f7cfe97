// Converts a value of the configuration file to the type that its key has in etcd's struct. Some values are accepted
// although etcd rejects their type, because they are unambiguous: a quoted number, a name that consists of digits, a
// duration such as "5s".

import type { FlagSpec } from "./flag-spec.ts";
import { redactFlag } from "./secrets.ts";
import { ConfigError, type FlagValue, parseValue } from "./sources.ts";
import { type IntegerRange, int64, numberWithin, uint32, uint64 } from "./values.ts";
import type { YamlValue } from "./yaml/document.ts";

type GoType =
  "string" | "[]string" | "bool" | "uint" | "uint32" | "uint64" | "int" | "int64" | "time.Duration";

/** The list flags whose value in the configuration file is one comma-separated string instead of a YAML list. */
const commaListFlags = new Set(["cors", "host-whitelist"]);

/**
 * Returns the value for a flag, or undefined if the value is empty and the default applies. A certificate validity of
 * zero years counts as empty. `path` is the key with its section, for error messages.
 */
export function fileValue(spec: FlagSpec, value: YamlValue, path: string): FlagValue | undefined {
  if (isNull(value)) return undefined;
  const type = goTypeOf(spec);
  const exact = exactValue(type, value);
  if (exact === 0 && spec.name === "self-signed-cert-validity") return undefined;
  if (exact !== undefined && type !== "string") return exact;
  const text = (exact as string | undefined) ?? textsOf(value)?.join(",");
  if (text === "" && isUnsetWhenBlank(spec)) return undefined;
  const parsed = text === undefined ? undefined : parseValue(spec, text);
  if (parsed?.ok === true) return parsed.value;
  if (parsed === undefined || exact === undefined) throw new ConfigError(typeError(type, value, path));
  throw new ConfigError(`invalid value "${redactFlag(spec.name, text ?? "")}" for ${path}: ${parsed.error}`);
}

export function isNull(value: YamlValue): boolean {
  return value.kind === "scalar" && value.value === null;
}

function goTypeOf({ name, kind }: FlagSpec): GoType {
  switch (kind) {
    case "boolean":
      return "bool";
    case "duration":
      return "time.Duration";
    case "uint":
      return /^(experimental-)?snapshot-/.test(name) ? "uint64" : "uint";
    case "int":
      return name === "quota-backend-bytes" ? "int64" : "int";
    case "uint32":
      return "uint32";
    case "words":
    case "names":
      return commaListFlags.has(name) ? "string" : "[]string";
    default:
      return "string";
  }
}

/** Returns true if etcd treats an empty string as "not set" for this flag, rather than as an explicit value. */
function isUnsetWhenBlank({ name, kind }: FlagSpec): boolean {
  return kind === "urls" || kind === "gates" || name === "initial-cluster-state" || commaListFlags.has(name);
}

/** Returns the value if it has exactly the type that etcd expects, else undefined. */
function exactValue(type: GoType, value: YamlValue): FlagValue | undefined {
  if (type === "[]string") return value.kind === "list" ? textsOf(value) : undefined;
  if (value.kind !== "scalar") return undefined;
  switch (type) {
    case "string":
      return typeof value.value === "string" ? value.value : undefined;
    case "bool":
      return typeof value.value === "boolean" ? value.value : undefined;
    case "uint32":
      return integerWithin(value.value, uint32);
    case "uint":
    case "uint64":
      return integerWithin(value.value, uint64);
    case "int":
    case "int64":
      return integerWithin(value.value, int64);
    case "time.Duration": {
      const nanoseconds = integerWithin(value.value, int64);
      return nanoseconds === undefined ? undefined : nanoseconds / 1e6;
    }
  }
}

/** Returns an integer within the range, else undefined. An exponent is allowed when there is no fraction. */
function integerWithin(value: unknown, range: IntegerRange): number | undefined {
  const integer =
    Number.isInteger(value) && Math.abs(value as number) < 1e21 ? BigInt(value as number) : value;
  return typeof integer === "bigint" ? numberWithin(integer, range) : undefined;
}

/** Returns the source strings of a scalar or a flat list, or undefined for a mapping or a nested list. */
function textsOf(value: YamlValue): readonly string[] | undefined {
  if (value.kind === "scalar") return [value.text];
  if (value.kind === "mapping") return undefined;
  const texts: string[] = [];
  for (const item of value.items) {
    if (item.kind !== "scalar") return undefined;
    texts.push(isNull(item) ? "" : item.text);
  }
  return texts;
}

/** Returns the error message of Go's `encoding/json` for a value of the wrong type. */
function typeError(type: GoType, value: YamlValue, path: string): string {
  const shown = value.kind === "scalar" ? ` (it is ${JSON.stringify(value.text)})` : "";
  return (
    "error unmarshaling JSON: while decoding JSON: " +
    `json: cannot unmarshal ${jsonKind(value)} into Go struct field configYAML.${path} of type ${type}${shown}`
  );
}

function jsonKind(value: YamlValue): string {
  if (value.kind === "list") return "array";
  if (value.kind === "mapping") return "object";
  switch (typeof value.value) {
    case "boolean":
      return "bool";
    case "bigint":
    case "number":
      return `number ${value.value}`;
    default:
      return "string";
  }
}
