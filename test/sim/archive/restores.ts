// Restores a cluster of etcdlike, in each way that leaves a different record. A restore from the archive runs the real code.

import { hexId } from "../../../node/lib/ids.ts";
import { Archive, asArchiveError } from "../../../node/tools/archive/format/archive.ts";
import { rangeNumberOf } from "../../../node/tools/archive/format/format.ts";
import { overviewOf } from "../../../node/tools/archive/read/overview.ts";
import { findPoint } from "../../../node/tools/archive/read/points.ts";
import { ancestryOf, recordBootstrap } from "../../../node/tools/archive/restore/ancestry.ts";
import type { Backup } from "../../../node/wire/rpc.ts";
import type { Committed, History } from "./cluster.ts";
import type { CheckContext } from "./rules.ts";
import { MemoryStore } from "./storage.ts";

const methods = ["archive restore", "archive bootstrap", "manifest", "snapshot", "etcdutl"] as const;

export interface RestoreOptions {
  readonly parent: History;
  /** Whether the new cluster has the flags, and so the IDs, of its parent. */
  readonly isSameId: boolean;
  /** The cluster that the operator has stopped for this restore. */
  readonly stopped?: History | undefined;
  /** By default it is drawn. */
  readonly method?: (typeof methods)[number];
}

/** Creates a cluster from a backup of `parent`, which is left running. It takes no virtual time. */
export async function restoreOf(context: CheckContext, options: RestoreOptions): Promise<History> {
  const { env, model } = context;
  const { parent, isSameId, method = env.pick(methods) ?? "etcdutl" } = options;
  // The operator names a cluster by its ID, which only it guarantees to be unique.
  const stopped = options.stopped?.isUnique(env.histories) && !isSameId ? options.stopped : undefined;
  const replaces = stopped === undefined ? [] : [hexId(stopped.origin.clusterId)];
  const archived = method.startsWith("archive") ? await archivedStateOf(context, parent) : undefined;
  const { index, revision } = archived?.entry ?? env.pick(parent.log.slice(-20)) ?? parent.last;
  const members = parent.members.flatMap(({ id, directory }, i) =>
    method === "manifest" && i === 0 ? [hexId(id), `${hexId(id)}:${directory}`] : [hexId(id)],
  );
  const endRevision = method === "manifest" ? env.between(revision, parent.last.revision) : 0;
  const ancestry = archived && ancestryOf(archived.overview, archived.point, replaces);
  const backup: Backup = {
    members,
    index,
    revision,
    range: "",
    lineage: [],
    replaces,
    endRevision,
    ...ancestry,
  };
  env.count(`restore: ${archived || !method.startsWith("archive") ? method : "snapshot"}`);
  const history = env.create({
    clusterId: isSameId ? parent.origin.clusterId : BigInt(env.histories.length + 1),
    size: parent.members.length,
    revision: revision + (env.chance(2) ? 1_000 : 0),
    parent,
    stopped: stopped ?? (ancestry?.replaces.length ? model.lastBootstrap?.origin.stopped : undefined),
    fork: {
      index,
      knownRevision: archived ? parent.last.revision : Math.max(revision, endRevision),
      isArchiveWhole: model.lossMs < 0,
    },
    restoredFrom: method === "etcdutl" ? undefined : backup,
  });
  if (archived !== undefined && ancestry !== undefined && method === "archive bootstrap") {
    const { archive, overview, point, entry } = archived;
    const times = { timeMs: entry.trueMs, startedMs: env.trueMs };
    const state = { range: point.range, index, revision, startRevision: history.origin.revision };
    await recordBootstrap(archive, overview, { ...times, ...state, ancestry });
  }
  return history;
}

/** Returns a random state of the history that the archive can restore, if it finds one. */
async function archivedStateOf({ env, model }: CheckContext, history: History) {
  const files = model.present.filter((info) => info.history === history);
  const info = env.chance(2) ? files.at(-1) : env.pick(files);
  if (info === undefined) return undefined;
  const archive = new Archive(new MemoryStore(env.bucket));
  const overview = await overviewOf(archive);
  const target = { kind: "position", range: rangeNumberOf(info.name), index: info.index } as const;
  const point = await findPoint(archive, target, { overview }).catch(asArchiveError);
  if (point instanceof Error || point.range.id !== info.rangeId) return undefined;
  return { archive, overview, point, entry: history.log[info.index - 1] as Committed };
}
