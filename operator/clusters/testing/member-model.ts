// The state of a member in the simulated cluster.

import { codes, MemberError } from "../../member/port.ts";
import type { ExitReason } from "../../model/exits.ts";
import type { StoredObject } from "./memory-api.ts";

export interface Disk {
  /** Undefined until a member has started on it. */
  memberId?: string;
  /** The reason with which a member exits when it starts on this disk. */
  fault?: ExitReason | undefined;
  dbSizeBytes: number;
  /** How many of the writer's acknowledged writes the disk has. */
  writes?: number;
}

/** Whether the disk has a member's data, which a restart or a remedy can make available. */
export function hasData({ memberId, fault }: Disk): boolean {
  return (
    memberId !== undefined && fault !== "STORE_DAMAGED" && fault !== "WAL_DAMAGED" && fault !== "IO_ERROR"
  );
}

export interface Running {
  readonly memberId: string;
  /** The tick at which the defragmentation in progress started. */
  defragmentingSince?: number;
  /** Undefined for a member of a migration's source. */
  readonly disk?: Disk;
  readonly startedTick: number;
  readonly startedMs?: number;
}

export const dbInUseBytes = 500_000;
export const dbQuotaBytes = 1_050_000;
/** Ticks that a defragmentation takes. */
export const defragmentTicks = 2;

/** Ticks after which a learner has caught up with the leader. */
export const catchUpTicks = 3;

export function rejection(text: string, code: number = codes.failedPrecondition): MemberError {
  return new MemberError(code, text, "refused");
}

/** The migration source, as the simulated cluster sees it. The checks throw a Violation. */
export interface Source {
  readonly version: string;
  readonly hasMembers: boolean;
  tick(): void;
  /** Called before a membership change. Returns whether a recorded migration allows it. */
  permits(change: string): boolean;
  /** Called after a promotion or a removal. */
  checkMembers(): void;
  checkPodCreation(pod: StoredObject): void;
}
