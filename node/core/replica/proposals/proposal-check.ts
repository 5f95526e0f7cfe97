// Validates proposals from unverified senders. An undecodable entry makes every member that applies it exit, again on
// every restart, so it must not enter the Raft log. A member validates its own proposals before it sends them.

import { FatalError } from "../../../lib/fatal.ts";
import type { Entry } from "../../../wire/raft.ts";
import { readEntry } from "../../apply/entry.ts";

/** Returns why the entries must not be appended at `index`, or undefined if they are valid. */
export function checkProposal(entries: readonly Entry[], index: number): string | undefined {
  for (const { type, data } of entries) {
    // Members forward conf changes only over a peer stream, whose sender is verified, so any other source is rejected.
    if (type !== "EntryNormal") return "a change of the membership in a request";
    const problem = data.length === 0 ? "an empty entry" : checkEntry(data, index);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

/** Says whether a proposed entry grants a lease. */
export function isLeaseGrant({ type, data }: Entry): boolean {
  const isRequest = type === "EntryNormal" && data.length > 0 && checkEntry(data, 0) === undefined;
  return isRequest && readEntry({ index: 0, data }).leaseGrant !== undefined;
}

function checkEntry(data: Uint8Array, index: number): string | undefined {
  try {
    readEntry({ index, data });
    return undefined;
  } catch (error) {
    if (error instanceof FatalError) return error.message;
    throw error;
  }
}
