// Uses the entries of a WAL for a salvage: applies them, takes lost values from them, and reports those that are lost.

import type { Operations } from "../../core/apply/applier.ts";
import { isLongTxn } from "../../core/apply/long-requests.ts";
import { root } from "../../core/auth/requester.ts";
import type { Bucket } from "../../lib/backend.ts";
import { noLease } from "../../lib/ids.ts";
import type { Entry } from "../../wire/raft.ts";
import { CompareTarget, type PutRequest, type TxnRequest } from "../../wire/rpc.ts";
import { type Replay, requestOf } from "../archive/replay.ts";
import { keepAuth, type Loss, type Rebuild } from "./rebuild.ts";
import type { WalScan } from "./wal-scan.ts";

/** Applies the entries up to the first gap, and reports those whose outcome may depend on something that is lost. */
export async function applyWal(
  replay: Replay,
  wal: WalScan,
  { rebuild, onLoss }: { readonly rebuild: Rebuild | undefined; readonly onLoss: (loss: Loss) => void },
): Promise<void> {
  if (rebuild !== undefined && rebuild.index === undefined) return;
  for (const entry of wal.entriesAfter(replay.index)) {
    if (entry.index !== replay.index + 1) break;
    const request = operationsOf(entry);
    if (rebuild?.isIntact === false && isUnsure(request, entry.index, rebuild)) {
      const text = `entry ${entry.index} was applied to incomplete data, and its outcome may differ`;
      onLoss({ kind: "revisions", revision: replay.store.currentRevision + 1, text });
      for (const key of keysOf(request)) onLoss({ kind: "outdated", key, text });
    }
    await replay.apply(entry, requestOf(entry, "the WAL"));
  }
}

function isUnsure(request: Operations, index: number, rebuild: Rebuild): boolean {
  const { put, txn, deleteRange, leaseRevoke, username } = request;
  if ((put ?? txn ?? deleteRange ?? leaseRevoke) === undefined) return false;
  const lacks = (bucket: Bucket) => !rebuild.scan.isComplete(bucket);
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

/** Reports the entries that could not be applied to the base at `index`. If one shows authentication, it is enabled. */
export function* walLosses(
  replay: Replay,
  wal: WalScan,
  { index, lastRevision }: { readonly index: number | undefined; readonly lastRevision: number },
): Generator<Loss> {
  const reasons = [
    index === undefined && "the store has lost its position in the WAL",
    replay.index < wal.lastIndex && `the WAL lacks entry ${replay.index + 1}`,
    wal.lastIndex === 0 && "there is no WAL (check --wal-dir)",
    wal.endsWithDamage && "the end of the WAL is damaged",
    replay.index > wal.lastIndex && "the WAL ends before the store's last entry",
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
    for (const key of index === undefined ? [] : keysOf(request))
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
  const { database } = rebuild.scan;
  database.exec("CREATE TABLE puts (key PRIMARY KEY, value)");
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

/** Returns the keys that a request may put, and the first key of each range that it may delete. */
function keysOf(request: Operations): Uint8Array[] {
  const deletions = txnsIn(request.txn)
    .flatMap(opsOf)
    .flatMap((op) => (op?.case === "requestDeleteRange" ? [op.value] : []));
  return [...putsOf(request), ...deletions, ...(request.deleteRange ? [request.deleteRange] : [])].map(
    ({ key }) => key.slice(),
  );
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
function putsOf({ put, txn }: Operations): PutRequest[] {
  if (put !== undefined) return [put];
  return txnsIn(txn)
    .flatMap(opsOf)
    .flatMap((op) => (op?.case === "requestPut" ? [op.value] : []));
}

function operationsOf(entry: Entry): Operations {
  return requestOf(entry, "the WAL") ?? {};
}
