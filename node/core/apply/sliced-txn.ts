// Runs the reading parts of a transaction in slices: its compares, its validation and its ranges. Each generator yields
// when the budget is spent. A read-only transaction needs nothing else, and long-requests.ts adds the writes.

import type { Job } from "../../lib/job.ts";
import type { Metrics } from "../../lib/metrics.ts";
import { decodeKeyValue } from "../../wire/hot-kv.ts";
import type { Compare, OutgoingResponseOp, OutgoingTxnResponse, TxnRequest } from "../../wire/rpc.ts";
import type { RangeJob } from "../mvcc/range/range.ts";
import type { RevisionView } from "../mvcc/range/revision-view.ts";
import { countOps } from "./op-counts.ts";
import { defaultRecordsPerTurn, TurnBudget } from "./turn-budget.ts";
import {
  checkOps,
  evaluateCompare,
  evaluateForMissingKey,
  matches,
  opsTaken,
  pathOf,
  rangeOp,
  type TxnPath,
  type TxnRejection,
  type TxnView,
  txnResponse,
} from "./txn.ts";

export type Steps<Result> = Generator<undefined, Result, undefined>;

export type ReadTxnOutcome =
  | { readonly ok: true; readonly value: OutgoingTxnResponse }
  | { readonly ok: false; readonly rejection: TxnRejection };

/** A job that says what its last slice has cost. */
interface MeteredJob extends Job {
  /** The number of index entries and records that the slice visited. */
  readonly visitedCount: number;
  /** The total size of the records that the slice read. */
  readonly readBytes: number;
}

/** Runs a job within the budget. `pause` is called before each yield. */
export function* runWithin(budget: TurnBudget, job: MeteredJob, pause?: () => undefined): Steps<void> {
  for (;;) {
    if (budget.isSpent) yield pause?.();
    const isDone = job.step(budget.slice);
    budget.spend(job.visitedCount + 1, job.readBytes);
    if (isDone) return;
  }
}

/** Meters a range. `isWanted` gets the bytes that the range holds after each slice, and ends it by returning false. */
export function meteredRange(job: RangeJob, isWanted: (bytes: number) => boolean): MeteredJob {
  return {
    // The cost of a slice is unknown, because a range also counts and sorts keys that it does not return. So every slice
    // but the last is charged the whole budget.
    get visitedCount() {
      return job.isDone ? job.result().kvs.length : Number.POSITIVE_INFINITY;
    },
    get readBytes() {
      return job.isDone ? job.heldBytes : 0;
    },
    step(limits) {
      const isDone = job.step(limits);
      return !isWanted(job.heldBytes + job.sortedBytes) || isDone;
    },
  };
}

/** Evaluates the compares, and validates the operations of the chosen branches. The store must not change meanwhile. */
export function* choosePath(
  request: TxnRequest,
  view: TxnView,
  checks: Pick<RevisionView, "startCheck">,
  budget: TurnBudget,
): Steps<TxnPath | TxnRejection> {
  const compared = new Map<Compare, boolean>();
  for (const compare of comparesOf(request)) {
    if (compare.rangeEnd.length === 0) {
      yield* spendOne(budget);
      compared.set(compare, evaluateCompare(compare, view));
      continue;
    }
    const check = checks.startCheck(compare, (record) => matches(compare, decodeKeyValue(record)));
    yield* runWithin(budget, check);
    compared.set(
      compare,
      check.result === "empty" ? evaluateForMissingKey(compare) : check.result === "passed",
    );
  }
  const path = pathOf(request, { ...view, compared });
  for (const check = checkOps(opsTaken(request, path), view); ; yield* spendOne(budget)) {
    const { done, value } = check.next();
    if (done === true) return value ?? path;
  }
}

/** Runs a read-only transaction on one view. `hold` gets the size of the response so far, and may throw to abort it. */
export function* readLongTxn(
  request: TxnRequest,
  { view, metrics, hold }: { view: RevisionView; metrics: Metrics; hold: (bytes: number) => void },
): Steps<ReadTxnOutcome> {
  const budget = new TurnBudget(defaultRecordsPerTurn);
  for (const steps = readTxn(request, view, budget, hold); ; yield) {
    budget.begin();
    const { done, value } = steps.next();
    if (done !== true) continue;
    if (typeof value === "string") return { ok: false, rejection: value };
    countOps(metrics, opsTaken(request, value.path));
    return { ok: true, value: txnResponse(request, value.path, value.responses) };
  }
}

function* readTxn(
  request: TxnRequest,
  view: RevisionView,
  budget: TurnBudget,
  hold: (bytes: number) => void,
) {
  const { currentRevision, compactRevision } = view;
  const txnView: TxnView = {
    currentRevision,
    compactRevision,
    range: (range) => view.range(range),
    versionOf: (key) => view.versionOf(key),
    hasLease: () => false,
  };
  const path = yield* choosePath(request, txnView, view, budget);
  if (typeof path === "string") return path;
  const responses: OutgoingResponseOp[] = [];
  let heldBytes = 0;
  const isWanted = (bytes: number): boolean => {
    hold(heldBytes + bytes);
    return true;
  };
  for (const { request: op } of opsTaken(request, path)) {
    if (op?.case !== "requestRange")
      throw new Error("a read-only transaction contains an operation that is not a range");
    const job = view.startRange(op.value);
    yield* runWithin(budget, meteredRange(job, isWanted));
    heldBytes += job.heldBytes;
    responses.push(rangeOp(job.result()));
  }
  return { path, responses };
}

/** Charges the budget for reading one record, and yields first if it is spent. */
function* spendOne(budget: TurnBudget): Steps<void> {
  if (budget.isSpent) yield;
  budget.spend(1);
}

/** Yields the compares of all branches, because it is not known yet which branches will run. */
function* comparesOf({ compare, success, failure }: TxnRequest): Generator<Compare> {
  yield* compare;
  for (const ops of [success, failure]) {
    for (const { request } of ops) if (request?.case === "requestTxn") yield* comparesOf(request.value);
  }
}
