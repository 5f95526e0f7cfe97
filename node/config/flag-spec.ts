// Defines a row of the table of flags, and the functions that write the rows.

import type { FeatureGate, Support } from "./feature-gates.ts";

export type FlagKind =
  | "string"
  /** Accepts any text, and also no text at all. */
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
  /** One line for --help; for a flag that is not implemented, the reason. */
  readonly about: string;
  readonly choices?: readonly string[];
  /** The current flag that this older name stands for. */
  readonly aliasOf?: string;
  /** The feature gate that this older name stands for. */
  readonly gate?: FeatureGate;
}

export function flag(name: string, kind: FlagKind, standard: string, about: string): FlagSpec {
  return { name, kind, default: standard, support: "implemented", about };
}

export function choice(name: string, standard: string, choices: readonly string[], about: string): FlagSpec {
  return { name, kind: "choice", default: standard, support: "implemented", about, choices };
}

export function refused(name: string, kind: FlagKind, standard: string, reason: string): FlagSpec {
  return { name, kind, default: standard, support: "refused", about: reason };
}

export function inert(name: string, kind: FlagKind, standard: string, reason: string): FlagSpec {
  return { name, kind, default: standard, support: "inert", about: reason };
}
