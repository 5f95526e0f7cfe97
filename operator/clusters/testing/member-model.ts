// What the simulated world knows of a member.

import { codes, MemberError } from "../../member/port.ts";
import type { StoredObject } from "./memory-api.ts";

export interface Disk {
  /** Undefined until a member has started on it. */
  memberId?: string;
  isDamaged: boolean;
  dbSizeBytes: number;
}

export interface Running {
  readonly memberId: string;
  /** When its defragmentation began, if one is under way. */
  defragmentingSince?: number;
  readonly startedTick: number;
}

export const dbInUseBytes = 500_000;
export const dbQuotaBytes = 1_050_000;
/** Ticks that a defragmentation takes. */
export const defragmentTicks = 2;

/** Ticks after which a learner has the leader's log. */
export const catchUpTicks = 3;

export function rejection(text: string, code: number = codes.failedPrecondition): MemberError {
  return new MemberError(code, text, "refused");
}

/** What a World asks of the etcd cluster that is taken over. The checks throw a Violation. */
export interface Source {
  readonly version: string;
  readonly hasMembers: boolean;
  tick(): void;
  /** Called before a change of members. Returns whether a migration is on record that covers it. */
  permits(change: string): boolean;
  /** Called after a promotion or a removal. */
  checkMembers(): void;
  checkPodCreation(pod: StoredObject): void;
}
