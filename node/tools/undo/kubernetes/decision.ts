// What an undo does with each Kubernetes object.

import type { Selector } from "../../kubernetes/keys.ts";
import type { Pairs } from "./selection.ts";
import type { Surroundings } from "./surroundings.ts";

export type Decision =
  | { readonly action: "create" | "change" | "replace" | "delete" }
  /** The object differs, but cannot be put back. */
  | { readonly action: "skip"; readonly reason: string }
  /** The object is missing, and is left to the controller that generates it. */
  | { readonly action: "regenerate" }
  | { readonly action: "keep" };

export interface Decided {
  readonly selector: Selector;
  readonly pairs: Pairs;
  readonly surroundings: Surroundings;
  /** The decisions by `nameOf`. */
  readonly decisions: ReadonlyMap<string, Decision>;
}

export function writesOld(decision: Decision | undefined): boolean {
  return decision?.action === "create" || decision?.action === "change" || decision?.action === "replace";
}
