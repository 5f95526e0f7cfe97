// Runs read-only transactions that may read very many keys. They run in slices (bounded batches), and every slice sees
// the store as it was when the transaction began.

import type { Metrics } from "../../lib/metrics.ts";
import { decodeKeyValue } from "../../wire/hot-kv.ts";
import type { Compare, OutgoingResponseOp, OutgoingTxnResponse, TxnRequest } from "../../wire/rpc.ts";
import type { SliceLimits } from "../mvcc/range/range.ts";
import type { RevisionView } from "../mvcc/range/revision-view.ts";
import { comparesOf } from "./long-requests.ts";
import { countOps } from "./op-counts.ts";
import { defaultRecordsPerTurn, TurnBudget } from "./turn-budget.ts";
import {
  evaluateForMissingKey,
  matches,
  opsTaken,
  pathOf,
  rangeOp,
  type TxnRejection,
  type TxnView,
  txnResponse,
  validateTxn,
} from "./txn.ts";

export type ReadTxnOutcome =
  | { readonly ok: true; readonly value: OutgoingTxnResponse }
  | { readonly ok: false; readonly rejection: TxnRejection };

export interface LongReadOptions {
  /** The point-in-time view of the store that the transaction reads. The caller must close it. */
  readonly view: RevisionView;
  readonly metrics: Metrics;
  /** Called with the size of the response so far, in bytes. It may throw to abort the read. */
  readonly hold: (bytes: number) => void;
}

/** Runs a read-only transaction. Yields when the work budget is spent, and between the batches of a range read. */
export function* readLongTxn(
  request: TxnRequest,
  { view, metrics, hold }: LongReadOptions,
): Generator<undefined, ReadTxnOutcome, undefined> {
  const budget = new TurnBudget(defaultRecordsPerTurn);
  budget.begin();
  function* runInSlices(
    job: { step(limits: SliceLimits): boolean },
    touched: () => { readonly records: number; readonly bytes: number },
  ) {
    for (;;) {
      const isDone = job.step(budget.slice);
      const { records, bytes } = touched();
      budget.spend(records + 1, bytes);
      if (budget.isSpent || !isDone) {
        yield;
        budget.begin();
      }
      if (isDone) return;
    }
  }
  const compared = new Map<Compare, boolean>();
  for (const compare of comparesOf(request)) {
    const check = view.startCheck(compare, (record) => matches(compare, decodeKeyValue(record)));
    yield* runInSlices(check, () => ({ records: check.visitedCount, bytes: check.readBytes }));
    const holds = check.result === "empty" ? evaluateForMissingKey(compare) : check.result === "passed";
    compared.set(compare, holds);
  }
  const { currentRevision, compactRevision } = view;
  const txnView: TxnView = {
    currentRevision,
    compactRevision,
    range: (range) => view.range(range),
    versionOf: (key) => view.versionOf(key),
    hasLease: () => false,
    compared,
  };
  const path = pathOf(request, txnView);
  const rejection = validateTxn(request, path, txnView);
  if (rejection !== undefined) return { ok: false, rejection };
  const responses: OutgoingResponseOp[] = [];
  let heldBytes = 0;
  const ops = opsTaken(request, path);
  for (const { request: op } of ops) {
    if (op?.case !== "requestRange")
      throw new Error("a read-only transaction contains an operation that is not a range");
    const job = view.startRange(op.value);
    const touched = () => {
      hold(heldBytes + job.heldBytes + job.sortedBytes);
      return job.isDone
        ? { records: job.result().kvs.length, bytes: job.heldBytes }
        : { records: 0, bytes: 0 };
    };
    yield* runInSlices(job, touched);
    heldBytes += job.heldBytes;
    responses.push(rangeOp(job.result()));
  }
  countOps(metrics, ops);
  return { ok: true, value: txnResponse(request, path, responses) };
}
