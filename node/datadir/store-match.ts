// Checks that a store is the result of applying a WAL. Index and term alone do not prove it: two clusters created with
// the same flags have the same IDs, and both write most of their entries in term 2. So the members and the last change
// are also compared. A false rejection is an outage, so each rule rejects only an unexplainable mismatch.

import { type DecodedEntry, readEntry } from "../core/apply/entry.ts";
import type { LogSnapshot } from "../core/replica/log-store.ts";
import { updateCrc32c } from "../lib/crc32c.ts";
import { FatalError } from "../lib/fatal.ts";
import { hexId, type NodeId, noLease } from "../lib/ids.ts";
import type { ParsedWal } from "../storage/wal/read.ts";
import type { ConfState, Entry } from "../wire/raft.ts";
import { raftCodecs } from "../wire/raft-codec.ts";
import { AlarmAction, type PutRequest, type TxnRequest } from "../wire/rpc.ts";
import type { StoreSummary } from "./store-summary.ts";

export interface LoadedWal {
  readonly reading: ParsedWal;
  /** The snapshot that the WAL starts from. */
  readonly snapshot: LogSnapshot;
}

/** How many WAL entries are searched for the one that made the store's last change. This bounds the startup time. */
const searchedEntriesMax = 1000;

/** Returns how the store contradicts the WAL, as a phrase such as "is from another cluster"; undefined if they match. */
export function findMismatch(store: StoreSummary, log: LoadedWal): string | undefined {
  return positionMismatch(store, log) ?? membersMismatch(store, log) ?? lastChangeMismatch(store, log);
}

/** True if replaying the entries rebuilds the whole state. False after a restore, whose keys came from a snapshot. */
export function hasWholeHistory({ reading }: LoadedWal): boolean {
  // A restore writes a Raft snapshot with term 1. No client writes in that term, since the first leader has term 2.
  const isRestored = reading.snapshots.some(
    ({ index, term }) => index > 0 && term === 1 && index <= reading.hardState.commit,
  );
  return reading.firstIndex === 1 && !isRestored;
}

export function termInLog({ reading, snapshot }: LoadedWal, index: number): number | undefined {
  if (index < snapshot.index) return undefined;
  return index === snapshot.index ? snapshot.term : reading.termOf(index);
}

/** Returns the members that entries after the snapshot, up to `index`, propose to add and to remove. */
export function proposedMemberChanges(
  { reading, snapshot }: LoadedWal,
  index: number,
): { readonly added: readonly NodeId[]; readonly removed: readonly NodeId[] } {
  const added: NodeId[] = [];
  const removed: NodeId[] = [];
  for (const { type, data } of reading.scan(snapshot.index + 1, index + 1)) {
    if (type !== "EntryConfChange") continue;
    const change = raftCodecs.ConfChange.decode(data);
    if (change.type === "ConfChangeRemoveNode") removed.push(change.nodeId);
    else if (change.type !== "ConfChangeUpdateNode") added.push(change.nodeId);
  }
  return { added, removed };
}

export function idsOf({ voters, learners }: ConfState): readonly NodeId[] {
  return [...voters, ...learners];
}

function positionMismatch({ index, term, lastChange }: StoreSummary, log: LoadedWal): string | undefined {
  if (index === 0) return lastChange === "none" ? undefined : "has keys but no applied index";
  const logged = termInLog(log, index);
  if (logged !== undefined && (term ?? logged) === logged) return undefined;
  const applied = `has applied index ${index} of term ${term ?? "unknown"}, the log has`;
  if (logged !== undefined) return `${applied} term ${logged} there, so they are from different histories`;
  if (index < log.snapshot.index) {
    return `${applied} no such entry any more: it starts from a snapshot at index ${log.snapshot.index}, so the store is older than the WAL`;
  }
  return `${applied} no such entry: it ends at index ${log.reading.lastIndex}, so the WAL is older than the store or from another history`;
}

function membersMismatch({ index, memberIds }: StoreSummary, log: LoadedWal): string | undefined {
  const own = hexId(log.reading.metadata.nodeId);
  if (index === 0 || memberIds.length === 0 || memberIds.includes(own)) return undefined;
  // A joining member first applies the entries that precede its own addition.
  const logged = [...idsOf(log.snapshot.confState), ...proposedMemberChanges(log, index).added].map(hexId);
  if (memberIds.some((id) => logged.includes(id))) return undefined;
  return `is from another cluster: its members are ${memberIds.join(", ")}, but the WAL is that of member ${own}`;
}

/**
 * Compares the store's most recent key change with the applied WAL entries. They contradict each other in two cases: a
 * put that must have succeeded comes after every entry that could have made that change, or the WAL has the whole
 * history but no entry that could have made the change.
 */
function lastChangeMismatch(store: StoreSummary, log: LoadedWal): string | undefined {
  const { index, lastChange } = store;
  if (index === 0 || lastChange === "unknown") return undefined;
  const start = Math.max(1, index - searchedEntriesMax + 1);
  let isExplained = lastChange === "none" || start > 1 || !hasWholeHistory(log);
  let lostPutIndex: number | undefined;
  for (const entry of log.reading.scan(start, index + 1)) {
    const effect = classifyEntry(entry, store);
    if (effect === "put") lostPutIndex = entry.index;
    else if (effect !== "other") lostPutIndex = undefined;
    if (effect === "mayBeLastChange") isExplained = true;
  }
  const otherHistory = "is from another history than the WAL";
  if (lostPutIndex !== undefined && !store.mayRejectPuts) {
    return `${otherHistory}: it has applied index ${index}, but lacks the put in entry ${lostPutIndex}`;
  }
  return isExplained ? undefined : `${otherHistory}: no entry up to index ${index} makes its last change`;
}

/**
 * Classifies a WAL entry. A "put" succeeds unless authentication is enabled or an alarm is active. A "gate" entry
 * toggles authentication or an alarm, after which the store no longer shows whether earlier puts succeeded.
 */
type EntryEffect = "mayBeLastChange" | "put" | "gate" | "other";

function classifyEntry(entry: Entry, store: StoreSummary): EntryEffect {
  if (entry.type !== "EntryNormal") {
    // etcd's --force-new-cluster may write member removals over entries that its store has already applied.
    return entry.term === 1 ? "other" : "mayBeLastChange";
  }
  if (entry.data.length === 0) return "other";
  let request: DecodedEntry;
  try {
    request = readEntry(entry);
  } catch (error) {
    if (error instanceof FatalError) return "mayBeLastChange";
    throw error;
  }
  if (mayMakeLastChange(request, store)) return "mayBeLastChange";
  const { put, alarm, authEnable, authDisable } = request;
  if (put !== undefined) {
    const mayFail = put.key.length === 0 || put.lease !== noLease || put.ignoreValue || put.ignoreLease;
    return mayFail ? "other" : "put";
  }
  const changesAlarm = alarm !== undefined && alarm.action !== AlarmAction.GET;
  return changesAlarm || authEnable !== undefined || authDisable !== undefined ? "gate" : "other";
}

function mayMakeLastChange(request: DecodedEntry, { lastChange, memberIds }: StoreSummary): boolean {
  if (typeof lastChange === "string") return false;
  const { put, txn, deleteRange, leaseRevoke } = request;
  if (lastChange.isDeletion) return (txn ?? deleteRange ?? leaseRevoke) !== undefined;
  // In a multi-member cluster only keys are compared: the KV hash check raises CORRUPT for a wrong value, as in etcd.
  const comparesValue = memberIds.length === 1;
  const matches = ({ key, value, ignoreValue }: PutRequest): boolean =>
    updateCrc32c(0, key) === lastChange.keyCrc &&
    (!comparesValue || ignoreValue || updateCrc32c(0, value) === lastChange.valueCrc);
  return put === undefined ? txn !== undefined && hasMatchingPut(txn, matches) : matches(put);
}

function hasMatchingPut({ success, failure }: TxnRequest, matches: (put: PutRequest) => boolean): boolean {
  return [...success, ...failure].some(
    ({ request: op }) =>
      (op?.case === "requestPut" && matches(op.value)) ||
      (op?.case === "requestTxn" && hasMatchingPut(op.value, matches)),
  );
}
