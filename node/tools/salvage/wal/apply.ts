// Applies the entries of a WAL to a base, and reports those that are lost or whose outcome is uncertain.

import type { Operations } from "../../../core/apply/applier.ts";
import { isLongTxn } from "../../../core/apply/long-requests.ts";
import { root } from "../../../core/auth/requester.ts";
import { attachmentRange } from "../../../core/lease/record.ts";
import { recordKey } from "../../../core/mvcc/revision.ts";
import type { Bucket } from "../../../lib/backend.ts";
import { equalBytes } from "../../../lib/bytes.ts";
import { leaseId, noLease } from "../../../lib/ids.ts";
import { KeyValueScan } from "../../../wire/hot-kv.ts";
import { CompareTarget } from "../../../wire/rpc.ts";
import type { Replay } from "../../archive/restore/replay.ts";
import { keepAuth } from "../auth.ts";
import type { Base } from "../base.ts";
import { keysIn } from "../key-values.ts";
import type { Losses } from "../losses.ts";
import type { Doubt } from "../position.ts";
import { ranks } from "../record-table.ts";
import { withHashedPassword } from "./old-passwords.ts";
import { deletionsOf, knownOperationsOf, putsOf, txnsIn } from "./requests.ts";
import type { WalScan } from "./scan.ts";

export interface WalJob {
  readonly wal: WalScan;
  readonly replay: Replay;
  /** Undefined for the empty store. */
  readonly base: Base | undefined;
  readonly losses: Losses;
}

/** etcd commits its store after 100 ms or this many changes, by default. */
const skippedEntriesMax = 10_000;

/** Applies the entries up to the first gap, and reports those whose outcome may depend on something that is lost. */
export async function applyWal({ wal, replay, base, losses }: WalJob): Promise<void> {
  if (base !== undefined && base.index === undefined) return;
  // Up to this revision, the store's own records confirm the outcomes.
  const confirmedRevision = base?.isRewound ? base.table.lastRevision(ranks.current) : 0;
  let hasDoubt = false;
  for (const entry of wal.entriesAfter(replay.index)) {
    if (entry.index !== replay.index + 1) break;
    const request = knownOperationsOf(entry) ?? (await withHashedPassword(entry));
    const revision = replay.store.currentRevision + 1;
    if (base?.isIntact === false && revision > confirmedRevision && isUncertain(request, entry.index, base)) {
      const text = `entry ${entry.index} was applied to incomplete data, and its outcome may differ`;
      if (!hasDoubt) losses.add({ kind: "revisions", revision, text });
      hasDoubt = true;
      for (const key of keysOf(request, replay)) losses.add({ kind: "outdated", key, text });
    }
    await replay.apply(entry, base?.lacksUnknownKeys ? withKnownOutcome(request, revision, base) : request);
  }
}

/** Removes the compares of a transaction whose put is the store's next record, because they may need a key that is lost. */
function withKnownOutcome(request: Operations, revision: number, { table }: Base): Operations {
  const { txn } = request;
  const first = txn?.success[0]?.request;
  const record = table.get("key", recordKey(revision, 0, false), ranks.later);
  if (txn === undefined || first?.case !== "requestPut" || record === undefined) return request;
  const { key, value } = new KeyValueScan(record);
  const hasSucceeded = equalBytes(key, first.value.key) && equalBytes(value, first.value.value);
  return hasSucceeded ? { ...request, txn: { ...txn, compare: [] } } : request;
}

function isUncertain(request: Operations, index: number, base: Base): boolean {
  const { put, txn, deleteRange, leaseRevoke, username } = request;
  if ((put ?? txn ?? deleteRange ?? leaseRevoke) === undefined) return false;
  const lacks = (bucket: Bucket) => !base.table.isComplete(bucket);
  const isLong = txn ? isLongTxn(txn) : leaseRevoke !== undefined || Boolean(deleteRange?.rangeEnd.length);
  const compares = txnsIn(txn).flatMap(({ compare }) => compare);
  const mayBePartlyApplied = isLong && index - 1 === base.index && lacks("index_chunks");
  const needsLostUsers =
    username !== root && (base.isAuthUnknown || lacks("authUsers") || lacks("authRoles"));
  const needsLostLease = !base.hasAllLeases && putsOf(request).some(({ lease }) => lease !== noLease);
  const needsLostKey = base.lacksUnknownKeys && compares.length > 0;
  const needsLostValue = compares.some(
    ({ target, key, rangeEnd }) =>
      target === CompareTarget.VALUE && (rangeEnd.length > 0 || base.lacksValueOf(key)),
  );
  return mayBePartlyApplied || needsLostUsers || needsLostLease || needsLostKey || needsLostValue;
}

export interface ReplayEnd {
  readonly revision: number;
  /** True if the files have a store that is ahead of the replay. */
  readonly isBehind: boolean;
  /** The index of the newest `.snap` file, which shows entries that a cut WAL no longer has. */
  readonly snapIndex: number;
}

/** Reports the entries that could not be applied. If one shows that authentication is enabled, it is enabled. */
export function reportUnappliedEntries(job: WalJob, end: ReplayEnd): void {
  const { wal, replay, losses } = job;
  const reason = reasonOfEarlyEnd(job, end);
  if (reason === undefined) return;
  const text = `any changes after revision ${end.revision} are lost, also to leases and authentication: ${reason}`;
  losses.add({ kind: "revisions", revision: end.revision + 1, text });
  let hasAuth = false;
  for (const entry of wal.entriesAfter(replay.index)) {
    const request = knownOperationsOf(entry) ?? {};
    if ((request.authEnable ?? request.authenticate) !== undefined) hasAuth = true;
    if (request.authDisable !== undefined) hasAuth = false;
    for (const key of keysOf(request, replay))
      losses.add({ kind: "outdated", key, text: `entry ${entry.index} may have changed it` });
  }
  if (hasAuth) keepAuth(replay.backend, true);
}

/** Reports the keys that are wrong if the base's tree ends at another entry than `index`. */
export function reportDoubtfulPosition(
  { wal, replay, losses }: Omit<WalJob, "base">,
  { index, revision }: Doubt,
): void {
  const text = `nothing proves that the store ends at entry ${index}, so entries may be skipped or applied twice`;
  losses.add({ kind: "revisions", revision: revision + 1, text });
  for (const entry of wal.entriesAfter(Math.max(0, index - skippedEntriesMax)))
    for (const key of keysOf(knownOperationsOf(entry) ?? {}, replay))
      losses.add({ kind: "outdated", key, text });
}

/** Returns undefined if the replay has applied the member's last entry. */
function reasonOfEarlyEnd(
  { wal, replay, base }: WalJob,
  { isBehind, snapIndex }: ReplayEnd,
): string | undefined {
  if (wal.directory === undefined) return "a single file has no WAL";
  if (wal.longerOriginal !== undefined)
    return `etcd has cut the WAL, and ${wal.longerOriginal} has later entries (in a copy, remove ".broken" from its name)`;
  if (base !== undefined && base.index === undefined) return "the store has lost its position in the WAL";
  if (replay.index < wal.lastIndex) return `the WAL lacks entry ${replay.index + 1}`;
  if (wal.lastIndex === 0) return "there is no WAL (check --wal-dir)";
  if (wal.endsWithDamage) return "the end of the WAL is damaged";
  if (isBehind || replay.index > wal.lastIndex) return "the WAL ends before the store's last entry";
  if (replay.index < snapIndex)
    return `the WAL ends before entry ${snapIndex}, of which there is a .snap file`;
  return undefined;
}

/** Yields the keys that a request may put, and those in the store that it may delete. */
function* keysOf(request: Operations, replay: Replay): Generator<Uint8Array> {
  for (const { key } of putsOf(request)) yield key;
  for (const range of deletionsOf(request)) yield* keysIn(replay, range);
  if (request.leaseRevoke === undefined) return;
  const cursor = replay.backend.cursor("lease_keys", attachmentRange(leaseId(request.leaseRevoke.ID)));
  while (cursor.next()) yield cursor.value;
  cursor.close();
}
