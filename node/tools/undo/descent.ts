// Decides whether a backup is the running cluster's past. IDs cannot show that, because a cluster that is created with the same
// flags has the same ones. The proof is a recorded data directory or, as etcd reports none, the keys. The archive's simulator
// tests it.

import type { Span } from "../../common/etcd-client/key-pages.ts";
import { RequestError } from "../../common/etcd-client/member-client.ts";
import { emptyBytes, equalBytes } from "../../lib/bytes.ts";
import type { KeyValue } from "../../wire/rpc.ts";
import { asArchiveError } from "../archive/format/archive.ts";
import { type Overview, rowsOf } from "../archive/read/overview.ts";
import { type Point, pointAt } from "../archive/read/points.ts";
import {
  type ArchiveTimeline,
  recordsDirectory,
  sharedRevisionOf,
  timelineOf,
} from "../archive/read/timelines.ts";
import { type MemberInfo, mismatchOf } from "../archive/source/source.ts";
import type { KeySource } from "./key-source.ts";

const allKeys: Span = { start: emptyBytes, end: undefined };
/** After this many keys, a comparison ends as soon as it has its proof, which spares a large cluster the read of all keys. */
const comparedKeysMin = 10_000;
/** Each timeline that may be the cluster's costs a replay. */
const candidatesMax = 4;

export type State = Pick<KeySource, "revision" | "keys" | "get">;

export interface RunningCluster {
  readonly members: readonly Pick<MemberInfo, "clusterId" | "memberId" | "directory">[];
  /** The keys of the undo. The user may have no permission for others. */
  readonly span: Span;
  /** Returns the keys at the revision, or the current ones if it is compacted or in the future. */
  stateAt(revision: number): Promise<Omit<State, "get">>;
}

export interface ArchivedPast<S extends State> {
  readonly overview: Overview;
  readonly point: Point;
  readonly cluster: RunningCluster;
  /** Replays the archive. The calls do not overlap. */
  readonly withState: <T>(point: Point, use: (state: S) => Promise<T>) => Promise<T>;
}

/**
 * Calls `use` with the state at the point, if that is on the cluster's timeline or on one that it was restored from. Otherwise
 * returns undefined. The proof may come after the call, so `use` must change nothing. `isShared` says that the cluster has every
 * change up to that state.
 */
export async function withOwnPast<S extends State, T>(
  past: ArchivedPast<S>,
  use: (state: S, relation: { readonly isShared: boolean }) => Promise<T>,
): Promise<{ readonly result: T } | undefined> {
  const { overview, point, cluster, withState } = past;
  const { tree } = overview;
  const other = timelineOf(tree, point.range);
  const fitting = tree.timelines.filter(({ last }) =>
    cluster.members.every((member) => mismatchOf(member, last.record) === undefined),
  );
  const recorded = fitting.findLast(({ ranges }) =>
    cluster.members.some((member) => recordsDirectory(ranges, member)),
  );
  const candidates = (recorded ? [recorded] : fitting).filter((one) => tree.descendsFrom(one, other));
  const timeline = candidates.at(-1);
  if (timeline === undefined) return undefined;
  const sharedRevision = sharedRevisionOf(tree, { timeline, other }) ?? 0;
  const { result, revision, isProven } = await withState(point, async (state) => ({
    revision: state.revision,
    isProven: recorded !== undefined || (await isCommonState(cluster, state)),
    result: await use(state, { isShared: state.revision <= sharedRevision }),
  }));
  if (isProven) return { result };
  for (const one of candidates.slice(-candidatesMax).toReversed())
    if (await hasEndOf(past, one, one === other ? revision : undefined)) return { result };
  return undefined;
}

async function isCommonState(cluster: RunningCluster, state: State): Promise<boolean> {
  const { revision } = state;
  if ((await cluster.stateAt(revision)).revision !== revision) return false;
  return (await compareKeys(cluster, state, revision)) === "proven";
}

/** Whether the cluster agrees with the timeline's last state, and shares a write from `revision` on, by default any of the timeline's. */
async function hasEndOf<S extends State>(
  { cluster, withState }: ArchivedPast<S>,
  { ranges }: ArchiveTimeline,
  revision: number | undefined,
): Promise<boolean> {
  const rows = rowsOf(ranges);
  const [first, last] = [rows[0], rows.at(-1)];
  if (first === undefined || last === undefined) return false;
  const compare = (state: State) => compareKeys(cluster, state, revision ?? first.span.firstRevision + 1);
  return (await withState(pointAt(last, last.span.lastIndex), compare).catch(asArchiveError)) === "proven";
}

export type Verdict = "proven" | "contradicted" | "unknown";

/**
 * Compares the cluster with a backup's state. It is proven to have that state's past up to `revision` if no key contradicts it, and
 * either both have the same write from `revision` on, or all their keys are equal. Rejects with a RequestError.
 */
export async function compareKeys(cluster: RunningCluster, state: State, revision: number): Promise<Verdict> {
  const live = await cluster.stateAt(state.revision);
  if (live.revision < state.revision) return "contradicted";
  const compare = async (span: Span): Promise<Verdict> => {
    let [count, commonRevision] = [0, 0];
    for await (const now of live.keys(span)) {
      if (!canFollow(now, await state.get(now.key), state.revision)) return "contradicted";
      if (now.modRevision <= state.revision) commonRevision = Math.max(commonRevision, now.modRevision);
      if (++count >= comparedKeysMin && commonRevision >= revision) return "proven";
    }
    if (commonRevision >= revision) return "proven";
    // Two empty clusters have nothing in common.
    if (live.revision > state.revision || count === 0) return "unknown";
    for await (const _ of state.keys(span)) count--;
    return count === 0 ? "proven" : "contradicted";
  };
  return compare(allKeys).catch((error: unknown) => {
    if (error instanceof RequestError && error.details.includes("permission denied"))
      return compare(cluster.span);
    throw error;
  });
}

/** Whether one cluster can have the key `now`, and have had `old` at the revision. */
export function canFollow(now: KeyValue, old: KeyValue | undefined, revision: number): boolean {
  if (now.createRevision > revision) return true;
  if (old?.createRevision !== now.createRevision) return false;
  return (
    now.modRevision > revision || (old.modRevision === now.modRevision && equalBytes(old.value, now.value))
  );
}
