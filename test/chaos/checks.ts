// Checks a scenario's traffic, whatever faults were injected. Each check is named after the guarantee that it verifies,
// and throws with the offending operation. Every response carries its revision, so checking linearizability needs no
// search: revisions order all reads and writes, and that order must agree with real time.
import type { Change, History } from "../e2e/kill/history.ts";
import type { KeyValue, Operation, Recorded, Watched } from "./traffic.ts";

export function checkTraffic({ operations, watched }: Recorded, history: History): void {
  acknowledgedWritesAreNeverLost(operations, history);
  everyChangeWasRequestedAndAppliedOnce(operations, history);
  revisionsAgreeWithTime(operations);
  readsSeeTheLastWrite(operations, history);
  for (const one of watched) watchesAreOrderedUniqueAndComplete(one, history);
}

function acknowledgedWritesAreNeverLost(operations: readonly Operation[], history: History): void {
  for (const { writes, response } of operations) {
    if (writes.length === 0 || response === undefined) continue;
    const stored = textOf(pairsAt(history, response.revision));
    const requested = textOf(writes);
    if (stored !== requested)
      throw new Error(
        `acknowledged at ${response.revision}: ${requested}; what is there: ${stored || "nothing"}`,
      );
  }
}

function everyChangeWasRequestedAndAppliedOnce(operations: readonly Operation[], history: History): void {
  const requested = new Set(
    operations.filter(({ writes }) => writes.length > 0).map((one) => textOf(one.writes)),
  );
  const foreign = [...history].find(([revision]) => !requested.delete(textOf(pairsAt(history, revision))));
  if (foreign !== undefined)
    throw new Error(
      `revision ${foreign[0]} was never asked for, or was made twice: ${JSON.stringify(foreign[1])}`,
    );
}

/** An operation that starts after a response at revision r has a revision of at least r; a write has a greater one. */
function revisionsAgreeWithTime(operations: readonly Operation[]): void {
  const completed = operations.filter(({ response }) => response !== undefined);
  const byEnd = [...completed].sort((a, b) => endOf(a) - endOf(b));
  const byStart = completed.sort((a, b) => a.startMs - b.startMs);
  let ended = 0;
  let newest = 0;
  for (const operation of byStart) {
    for (; ended < byEnd.length; ended++) {
      const earlier = byEnd[ended];
      if (earlier === undefined || endOf(earlier) >= operation.startMs) break;
      newest = Math.max(newest, earlier.response?.revision ?? 0);
    }
    const revision = operation.response?.revision ?? 0;
    const isInOrder = operation.writes.length > 0 ? revision > newest : revision >= newest;
    if (!isInOrder)
      throw new Error(
        `${textOf(operation.writes) || `read of ${operation.reads}`} at revision ${revision} began after a response at ${newest}`,
      );
  }
}

function readsSeeTheLastWrite(operations: readonly Operation[], history: History): void {
  const reads = operations.filter(({ reads, response }) => reads !== undefined && response !== undefined);
  reads.sort((a, b) => (a.response?.revision ?? 0) - (b.response?.revision ?? 0));
  const current = new Map<string, string>();
  const revisions = [...history.keys()].sort((a, b) => a - b);
  let next = 0;
  for (const { reads: key = "", response } of reads) {
    const revision = response?.revision ?? 0;
    for (; next < revisions.length && (revisions[next] ?? 0) <= revision; next++)
      for (const pair of pairsAt(history, revisions[next] ?? 0)) current.set(pair.key, pair.value);
    if (response?.value !== current.get(key))
      throw new Error(`read of ${key} at revision ${revision}: ${response?.value}, not ${current.get(key)}`);
  }
}

/** Each watcher received at least one event, and all events up to its last, exactly once and in order. */
function watchesAreOrderedUniqueAndComplete({ member, events }: Watched, history: History): void {
  const last = events.at(-1)?.revision ?? 0;
  if (last === 0) throw new Error(`the watcher of ${member} saw nothing`);
  const expected = [...history.keys()]
    .filter((revision) => revision <= last)
    .sort((a, b) => a - b)
    .flatMap((revision) => pairsAt(history, revision).map((kv) => ({ revision, kv })));
  // A stream may have broken between the two events of the last revision.
  for (const [i, { revision, kv }] of events.entries()) {
    const wanted = expected[i];
    if (wanted?.revision !== revision || wanted.kv.key !== kv.key || wanted.kv.value !== kv.value)
      throw new Error(
        `the watcher of ${member} saw ${JSON.stringify({ revision, kv })} as event ${i}, not ${JSON.stringify(wanted)}`,
      );
  }
  if (events.length < expected.length)
    throw new Error(
      `the watcher of ${member} missed ${expected.length - events.length} events before ${last}`,
    );
}

function endOf({ response }: Operation): number {
  return response?.endMs ?? Number.POSITIVE_INFINITY;
}

function pairsAt(history: History, revision: number): readonly KeyValue[] {
  return (history.get(revision) ?? []).map((change: Change) =>
    change.kind === "put" ? { key: change.key, value: change.value } : { key: change.key, value: "" },
  );
}

function textOf(pairs: readonly KeyValue[]): string {
  return pairs.map(({ key, value }) => `${key}=${value}`).join(", ");
}
