// The plan of an undo: what the preview shows, and the writes that follow the confirmation.

import type { Outcome, Step } from "./undo.ts";

export interface PlanEntry {
  /** "replace" is a change of a Kubernetes object into another one with the same name. */
  readonly action: "create" | "change" | "replace" | "delete" | "skip";
  readonly key: Uint8Array;
  /** Why the key is skipped. */
  readonly reason?: string;
}

export interface UndoPlan {
  entries(): Iterable<PlanEntry>;
  /** The lines that the preview shows after the entries. */
  readonly notes: readonly string[];
  /** Why the plan must not be applied. The preview is shown all the same. */
  readonly blocker: string | undefined;
  /** Throws an Error if the cluster has changed since the preview in a way that conditional writes do not detect. */
  recheck(): Promise<PlanWriter>;
}

export interface PlanWriter {
  /** Reports one outcome for each entry that is not skipped. Rejects as `applyUndo` does. */
  apply(onOutcome: (step: Step, outcome: Outcome) => void): Promise<void>;
  /** Returns the keys that `apply` wrote, and that a Kubernetes controller has deleted right away. */
  findDeletedAgain(): Promise<readonly Uint8Array[]>;
}

export const leaseGoneText = "its lease no longer exists";
