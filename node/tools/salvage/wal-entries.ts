// Uses the entries of a WAL for a salvage: applies them, takes lost values from them, and reports those that are lost.

import type { Operations } from "../../core/apply/applier.ts";
import { isLongTxn } from "../../core/apply/long-requests.ts";
import { root } from "../../core/auth/requester.ts";
import { attachmentRange } from "../../core/lease/record.ts";
import { recordKey } from "../../core/mvcc/revision.ts";
import { idsOf } from "../../datadir/store-match.ts";
import type { Bucket } from "../../lib/backend.ts";
import { concatBytes, equalBytes } from "../../lib/bytes.ts";
import { leaseId, noLease } from "../../lib/ids.ts";
import { codecs } from "../../wire/codecs.ts";
import { KeyValueScan } from "../../wire/hot-kv.ts";
import type { Entry } from "../../wire/raft.ts";
import { CompareTarget, type PutRequest, type TxnRequest } from "../../wire/rpc.ts";
import { type Replay, requestOf } from "../archive/replay.ts";
import { keepAuth, type Loss, type Rebuild } from "./rebuild.ts";
import { ranks } from "./record-table.ts";
import type { WalScan } from "./wal-scan.ts";

/** Applies the entries up to the first gap, and reports those whose outcome may depend on something that is lost. */
export async function applyWal(
  replay: Replay,
  wal: WalScan,
  { rebuild, onLoss }: { readonly rebuild: Rebuild | undefined; readonly onLoss: (loss: Loss) => void },
): Promise<void> {
  if (rebuild !== undefined && rebuild.index === undefined) return;
  // Up to this revision, the store's own records confirm the outcomes.
  const redoneRevision = rebuild?.firstRedone === undefined ? 0 : rebuild.table.lastRevision(ranks.current);
  for (const entry of wal.entriesAfter(replay.index)) {
    if (entry.index !== replay.index + 1) break;
    const request = operationsOf(entry);
    if (
      rebuild?.isIntact === false &&
      replay.store.currentRevision >= redoneRevision &&
      isUnsure(request, entry.index, rebuild)
    ) {
      const text = `entry ${entry.index} was applied to incomplete data, and its outcome may differ`;
      onLoss({ kind: "revisions", revision: replay.store.currentRevision + 1, text });
      for (const key of keysOf(request, replay)) onLoss({ kind: "outdated", key, text });
    }
    await replay.apply(
      entry,
      rebuild?.lacksUnknownKeys ? withKnownOutcome(request, replay, rebuild) : request,
    );
  }
}

/** Removes the compares of a transaction whose put is the store's next record, because they may need a key that is lost. */
function withKnownOutcome(request: Operations, { store }: Replay, { table }: Rebuild): Operations {
  const { txn } = request;
  const first = txn?.success[0]?.request;
  const record = table.get("key", recordKey(store.currentRevision + 1, 0, false), ranks.later);
  if (txn === undefined || first?.case !== "requestPut" || record === undefined) return request;
  const { key, value } = new KeyValueScan(record);
  const hasSucceeded = equalBytes(key, first.value.key) && equalBytes(value, first.value.value);
  return hasSucceeded ? { ...request, txn: { ...txn, compare: [] } } : request;
}

function isUnsure(request: Operations, index: number, rebuild: Rebuild): boolean {
  const { put, txn, deleteRange, leaseRevoke, username } = request;
  if ((put ?? txn ?? deleteRange ?? leaseRevoke) === undefined) return false;
  const lacks = (bucket: Bucket) => !rebuild.table.isComplete(bucket);
  const isLong = txn ? isLongTxn(txn) : leaseRevoke !== undefined || Boolean(deleteRange?.rangeEnd.length);
  const compares = txnsIn(txn).flatMap(({ compare }) => compare);
  return (
    // Without `index_chunks`, it is unknown whether the first entry had been applied in part.
    (isLong && index - 1 === rebuild.index && lacks("index_chunks")) ||
    (username !== root && (rebuild.isAuthUnknown || lacks("authUsers") || lacks("authRoles"))) ||
    (lacks("lease") && putsOf(request).some(({ lease }) => lease !== noLease)) ||
    (rebuild.lacksUnknownKeys && compares.length > 0) ||
    compares.some(
      ({ target, key, rangeEnd }) =>
        target === CompareTarget.VALUE && (rangeEnd.length > 0 || rebuild.isLost(key)),
    )
  );
}

interface ReplayEnd {
  readonly index: number | undefined;
  readonly lastRevision: number;
  readonly isBehind: boolean;
  readonly snapIndex: number;
}

/** Reports the entries that could not be applied to the base at `index`. If one shows authentication, it is enabled. */
export function* walLosses(
  replay: Replay,
  wal: WalScan,
  { index, lastRevision, isBehind, snapIndex }: ReplayEnd,
): Generator<Loss> {
  const reasons = [
    index === undefined && "the store has lost its position in the WAL",
    replay.index < wal.lastIndex && `the WAL lacks entry ${replay.index + 1}`,
    wal.lastIndex === 0 && "there is no WAL (check --wal-dir)",
    wal.endsWithDamage && "the end of the WAL is damaged",
    (isBehind || replay.index > wal.lastIndex) && "the WAL ends before the store's last entry",
    replay.index < snapIndex && `the WAL ends before entry ${snapIndex}, of which there is a .snap file`,
  ];
  const reason = reasons.find(Boolean);
  if (reason === undefined) return;
  const text = `any changes after revision ${lastRevision} are lost, also to leases and authentication: ${reason}`;
  yield { kind: "revisions", revision: lastRevision + 1, text };
  let enablesAuth = false;
  for (const entry of wal.entriesAfter(replay.index)) {
    const request = operationsOf(entry);
    enablesAuth =
      (request.authEnable ?? request.authenticate) !== undefined ||
      (enablesAuth && request.authDisable === undefined);
    for (const key of keysOf(request, replay))
      yield { kind: "outdated", key, text: `entry ${entry.index} may have changed it` };
  }
  if (enablesAuth) keepAuth(replay.backend, true);
}

/**
 * Takes lost values from applied entries. The last put of a key in the WAL is its value only if that put cannot have
 * failed: it has no condition, and neither authentication nor an alarm can have rejected it.
 */
export function recoverValues(rebuild: Rebuild, wal: WalScan): void {
  const { index } = rebuild;
  if (index === undefined || rebuild.mayRejectPuts) return;
  const { database } = rebuild.table;
  database.exec("DROP TABLE IF EXISTS puts; CREATE TABLE puts (key PRIMARY KEY, value)");
  const note = database.prepare("REPLACE INTO puts VALUES (?, ?)");
  let last = 0;
  for (const entry of wal.entriesAfter(0)) {
    if (entry.index > index) break;
    const request = operationsOf(entry);
    // A gap may hide a later put, and these two requests may end a time in which puts were rejected.
    if (entry.index !== last + 1 || (request.alarm ?? request.authDisable)) database.exec("DELETE FROM puts");
    last = entry.index;
    const { compare = [], success = [], failure = [] } = request.txn ?? {};
    const puts = putsOf(request);
    const isSure =
      compare.length + failure.length === 0 &&
      success.every(({ request: op }) => op?.case === "requestPut" || op?.case === "requestDeleteRange") &&
      puts.every((put) => put.lease === noLease && !put.ignoreValue && !put.ignoreLease);
    for (const { key, value } of puts) if (rebuild.isLost(key)) note.run(key, isSure ? value : null);
  }
  if (last === index)
    database.exec("UPDATE newest SET value = puts.value FROM puts WHERE puts.key = newest.key");
}

/** False if the files show that the member was alone in its cluster at the end of its WAL. */
export function mayHavePeers(replay: Replay, wal: WalScan, rebuild: Rebuild | undefined): boolean {
  const isKnown =
    rebuild === undefined || (rebuild.index !== undefined && rebuild.table.isComplete("members"));
  const { snapshot, ownId } = wal;
  if (!isKnown)
    for (const id of snapshot?.confState ? idsOf(snapshot.confState) : []) replay.memberIds.add(id);
  for (const entry of wal.entriesAfter(isKnown ? (rebuild?.index ?? 0) : (snapshot?.index ?? 0)))
    replay.noteMembers(entry);
  const [first, second] = replay.memberIds;
  return first === undefined ? !isKnown : second !== undefined || first !== (ownId ?? first);
}

/** Yields the keys that a request may put, and those in the store that it may delete. */
function* keysOf(request: Operations, { store, backend }: Replay): Generator<Uint8Array> {
  for (const { key } of putsOf(request)) yield key.slice();
  const deletions = txnsIn(request.txn)
    .flatMap(opsOf)
    .flatMap((op) => (op?.case === "requestDeleteRange" ? [op.value] : []));
  for (let { key, rangeEnd } of request.deleteRange ? [request.deleteRange] : deletions) {
    for (let hasMore = true; hasMore; key = concatBytes([key, Uint8Array.of(0)])) {
      const range = store.range(codecs.RangeRequest.create({ key, rangeEnd, keysOnly: true, limit: 10_000 }));
      hasMore = range.ok && range.more;
      for (const kv of range.ok ? range.kvs : []) {
        key = new KeyValueScan(kv).key;
        yield key;
      }
    }
  }
  if (request.leaseRevoke === undefined) return;
  const cursor = backend.cursor("lease_keys", attachmentRange(leaseId(request.leaseRevoke.ID)));
  while (cursor.next()) yield cursor.value;
  cursor.close();
}

function opsOf({ success, failure }: TxnRequest) {
  return [...success, ...failure].map(({ request }) => request);
}

/** Returns a transaction and those nested in it. */
function txnsIn(txn: TxnRequest | undefined): TxnRequest[] {
  if (txn === undefined) return [];
  return [txn, ...opsOf(txn).flatMap((op) => (op?.case === "requestTxn" ? txnsIn(op.value) : []))];
}

/** Returns the puts in all branches of a request. */
export function putsOf({ put, txn }: Operations): PutRequest[] {
  if (put !== undefined) return [put];
  return txnsIn(txn)
    .flatMap(opsOf)
    .flatMap((op) => (op?.case === "requestPut" ? [op.value] : []));
}

export function operationsOf(entry: Entry): Operations {
  return requestOf(entry, "the WAL") ?? {};
}
