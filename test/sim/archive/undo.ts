// Runs undo's check of descent against every running cluster, and judges it by what has really happened (rule 1). The keys are
// derived from each history's log: a write replaces one of a few keys, and its value names the history that has made it.

import { textOf, utf8 } from "../../../node/lib/bytes.ts";
import { hexId } from "../../../node/lib/ids.ts";
import { asArchiveError } from "../../../node/tools/archive/format/archive.ts";
import { type Row, rowsOf } from "../../../node/tools/archive/read/overview.ts";
import { type Point, pointAt } from "../../../node/tools/archive/read/points.ts";
import { type RunningCluster, type State, withOwnPast } from "../../../node/tools/undo/descent.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import type { KeyValue } from "../../../node/wire/rpc.ts";
import type { History } from "./cluster.ts";
import type { CheckContext, View } from "./rules.ts";

const keyCount = 4;

export async function checkUndo(context: CheckContext, view: View): Promise<void> {
  const { env } = context;
  const rows = rowsOf(view.overview.ranges);
  for (const history of env.histories.filter(({ endedMs, log }) => endedMs > env.trueMs && log.length > 0))
    for (const row of new Map(rows.map((one) => [one.range, one])).values())
      await checkTarget(context, view, { history, row });
}

async function checkTarget(
  { env, model }: CheckContext,
  { archive, overview }: View,
  { history, row }: { readonly history: History; readonly row: Row },
): Promise<void> {
  const source = model.historyOf(row.range.record.id) as History;
  // The targets vary with the time, so that this check draws no random number and leaves the rest of a seed as it is.
  const [firstIndex, { lastIndex }] = [row.span.bases[0]?.mark.index ?? 0, row.span];
  const index = firstIndex + (env.trueMs % (lastIndex - firstIndex + 1));
  const compactRevision = history.last.revision - ([0, 3, Infinity][env.trueMs % 3] as number);
  const withState = async <T>(point: Point, use: (state: State) => Promise<T>) => {
    const state = await model.replay(archive, point);
    return use(stateOf(state.history, state.entry.revision));
  };
  // Only the seeds of etcdlike have drills and recreated clusters, so half of their checks pretend to see etcd.
  const isEtcd = history.members.length === 0 || env.trueMs % 2 === 0;
  const cluster = clusterOf(history, { compactRevision, isEtcd });
  const past = { overview, point: pointAt(row, index), cluster, withState };
  const own = await withOwnPast(past, async (state) => state).catch(asArchiveError);
  if (own instanceof Error) return;
  const fail = (text: string) =>
    env.fail("rule 1", `undo in history ${history.origin.number} ${text} history ${source.origin.number}`);
  const isTwin = source.origin.clusterId === history.origin.clusterId && isEtcd;
  if (own === undefined) {
    env.count(`undo: rejected${isTwin && source !== history ? " a twin of etcd" : ""}`);
    const { revision } = source.log[index - 1] ?? source.last;
    const isProvable = !isEtcd || (revision >= compactRevision && keysOf(source, revision).size > 0);
    if (source === history && row.range === overview.ranges.at(-1) && isProvable) fail("rejects");
    return;
  }
  env.count(`undo: ${source === history ? "own timeline" : "ancestor"}`);
  // Until its first write, a restored cluster has a state that its relatives have had too.
  const { revision } = own.result;
  const valuesOf = (one: History) =>
    `${[...keysOf(one, revision).values()].map(({ value }) => value).sort()}`;
  const isCommon = valuesOf(source) !== "" && valuesOf(source) === valuesOf(history);
  if (!history.descendsFrom(source) && !isCommon) fail("uses");
}

function clusterOf(
  history: History,
  { compactRevision, isEtcd }: { readonly compactRevision: number; readonly isEtcd: boolean },
): RunningCluster {
  const clusterId = hexId(history.origin.clusterId);
  const members = history.members.map(({ id, directory }) => ({ clusterId, memberId: hexId(id), directory }));
  const { revision: current } = history.last;
  const isReadable = (revision: number) =>
    revision >= Math.max(compactRevision, history.origin.revision) && revision <= current;
  return {
    // etcd reports no data directory.
    members: isEtcd ? [{ clusterId, memberId: "1", directory: undefined }] : members,
    span: { start: utf8(""), end: undefined },
    stateAt: async (revision) => stateOf(history, isReadable(revision) ? revision : current),
  };
}

function stateOf(history: History, revision: number): State {
  let keys: ReadonlyMap<string, KeyValue> | undefined;
  const load = () => (keys ??= keysOf(history, revision));
  return { revision, keys: () => load().values(), get: async (key) => load().get(textOf(key)) };
}

function keysOf(history: History, revision: number): ReadonlyMap<string, KeyValue> {
  const keys = new Map<string, KeyValue>();
  for (const write of writesOf(history, revision).slice(-keyCount)) {
    const key = `${write.revision % keyCount}`;
    const fields = { key: utf8(key), value: utf8(`${write.number} ${write.revision}`) };
    // Each write creates its key anew, which leaves the least evidence.
    keys.set(
      key,
      codecs.KeyValue.create({ ...fields, createRevision: write.revision, modRevision: write.revision }),
    );
  }
  return keys;
}

/** Returns the last writes up to the revision, with the number of the history that has made each. */
function writesOf(history: History, revision: number): { number: number; revision: number }[] {
  const { number, parent, fork, revision: startRevision } = history.origin;
  const forkRevision = (fork && parent?.log[fork.index - 1]?.revision) ?? 0;
  const ownCount = Math.min(keyCount, Math.max(0, revision - Math.max(startRevision, forkRevision)));
  const inherited = parent === undefined ? [] : writesOf(parent, Math.min(revision, forkRevision));
  const own = Array.from({ length: ownCount }, (_, i) => ({ number, revision: revision - ownCount + 1 + i }));
  return [...inherited, ...own];
}
