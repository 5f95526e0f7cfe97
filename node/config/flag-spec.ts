// Defines a row of the flag table, and the functions that create rows.

import type { FeatureGate, Support } from "./feature-gates.ts";

export type FlagKind =
  | "string"
  /** A flag that has no effect, and may be given with any value or without a value. */
  | "ignored"
  | "boolean"
  | "uint"
  | "uint32"
  | "int"
  | "duration"
  | "urls"
  | "words"
  | "names"
  | "choice"
  | "gates";

export interface FlagSpec {
  readonly name: string;
  readonly kind: FlagKind;
  /** The default in the form a user would write it. */
  readonly default: string;
  readonly support: Support;
  /** A one-line description for --help, or the reason why the flag is not implemented. */
  readonly about: string;
  readonly choices?: readonly string[];
  /** If this flag is a deprecated alias, the name of the flag that replaces it. */
  readonly aliasOf?: string;
  /** If this flag is a deprecated alias of a feature gate, the name of that gate. */
  readonly gate?: FeatureGate;
}

export function flag(name: string, kind: FlagKind, fallback: string, about: string): FlagSpec {
  return { name, kind, default: fallback, support: "implemented", about };
}

export function choice(name: string, fallback: string, choices: readonly string[], about: string): FlagSpec {
  return { name, kind: "choice", default: fallback, support: "implemented", about, choices };
}

export function unsupported(name: string, kind: FlagKind, fallback: string, reason: string): FlagSpec {
  return { name, kind, default: fallback, support: "rejected", about: reason };
}

export function inert(name: string, kind: FlagKind, fallback: string, reason: string): FlagSpec {
  return { name, kind, default: fallback, support: "inert", about: reason };
}
