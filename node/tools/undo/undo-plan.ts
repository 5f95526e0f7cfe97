// The plan of an undo: what the preview shows, and the writes that follow the confirmation.

import type { MemberClient } from "../../common/etcd-client/member-client.ts";
import type { Writes } from "./space.ts";
import type { StepFile } from "./step-file.ts";
import type { OldState } from "./undo-past.ts";

export interface PlanInput {
  readonly client: MemberClient;
  readonly past: OldState;
  /** The cluster's revision with which the old state is compared. */
  readonly revision: number;
  /** An empty file, which stays open as long as the plan is used. */
  readonly file: StepFile;
  readonly onProgress: (text: string) => void;
}

export interface PlanEntry {
  /** "keep" is an object that differs, and that the undo was not asked to revert. */
  readonly action: "create" | "change" | "delete" | "keep" | "skip";
  readonly key: Uint8Array;
  readonly reason?: string;
}

/** "gone" is an object that was written, and that a controller has deleted right away. */
export type Report = (
  outcome: Omit<PlanEntry, "action"> & { readonly action: "done" | "skip" | "gone" },
) => void;

export interface UndoPlan extends Writes {
  entries(): Iterable<PlanEntry>;
  /** The lines that the preview shows after the entries. */
  readonly notes: readonly string[];
  /** Why the plan must not be applied. The preview is shown all the same. */
  readonly blocker: string | undefined;
  /** Whether something stays lost even if every write succeeds. */
  readonly isPartial: boolean;
  /** Reports one outcome for each write. After a rejection, any of the writes may have been applied. */
  apply(report: Report): Promise<void>;
  /** Says how to revert the undo, or returns "". `command` completes the flags of a selection to an undo of this one. */
  takingBack(command: (flags: string) => string): string;
}
