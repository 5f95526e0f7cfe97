// Runs read-only transactions that may read very many keys. They run in slices, and every slice sees the state at the
// start.

import type { Metrics } from "../../lib/metrics.ts";
import { decodeKeyValue } from "../../wire/hot-kv.ts";
import type { Compare, OutgoingResponseOp, OutgoingTxnResponse, TxnRequest } from "../../wire/rpc.ts";
import type { FixedView } from "../mvcc/range/fixed-view.ts";
import type { SliceLimits } from "../mvcc/range/range.ts";
import { comparesOf } from "./long-requests.ts";
import { countOps } from "./op-counts.ts";
import { TurnBudget, turnRecordsDefault } from "./turn-budget.ts";
import {
  holdsForAbsent,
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

export interface LongReadParts {
  /** The caller closes it. */
  readonly view: FixedView;
  readonly metrics: Metrics;
  /** Called with the size of the response so far, in bytes. It may throw to abort the read. */
  readonly hold: (bytes: number) => void;
}

/** Runs the transaction. Yields when the budget is spent, and between the slices of a range. */
export function* readLongTxn(
  request: TxnRequest,
  { view, metrics, hold }: LongReadParts,
): Generator<undefined, ReadTxnOutcome, undefined> {
  const budget = new TurnBudget(turnRecordsDefault);
  budget.begin();
  function* inSlices(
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
    yield* inSlices(check, () => ({ records: check.touched, bytes: check.readBytes }));
    const holds = check.result === "empty" ? holdsForAbsent(compare) : check.result === "passed";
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
    yield* inSlices(job, touched);
    heldBytes += job.heldBytes;
    responses.push(rangeOp(job.result()));
  }
  countOps(metrics, ops);
  return { ok: true, value: txnResponse(request, path, responses) };
}
