// Decides what an upload and a restore record about their place among a folder's timelines. Both list the folder before they
// act, so what they record needs no clock. The functions are pure.

import { hash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { lineageMax } from "../../common/lineage.ts";
import type { Backup } from "../../wire/rpc.ts";
import { canFollow, type LogState, lineageIdOf } from "./descent.ts";
import type { Descent, Identity, Manifest } from "./manifest.ts";
import {
  endOf,
  hasUniqueClusterId,
  lastTimelineWithIdsOf,
  logStateOf,
  revisionOf,
  type SnapshotTimeline,
  type SnapshotTree,
} from "./timelines.ts";

export type Placement = Pick<Manifest, "timeline" | "isRewound" | "position" | "descent" | "parentRevision">;

export interface Upload {
  readonly identity: Identity;
  /** The folder's URI. */
  readonly folder: string;
  /** The cluster's state, after the folder was listed and before the snapshot was taken. */
  readonly state: LogState;
  /** What a member's data directory records about its restore. */
  readonly backup: Backup | undefined;
}

export function placeSnapshot(tree: SnapshotTree, upload: Upload): Placement {
  const { identity, state } = upload;
  const sequences = tree.timelines.flatMap(({ snapshots }) =>
    snapshots.map(({ position }) => position[1] ?? 0),
  );
  const position = [state.revision, sequences.reduce((a, b) => Math.max(a, b), 0) + 1] as const;
  const own = lastTimelineWithIdsOf(tree, identity);
  const newest = own?.snapshots.at(-1);
  if (own === undefined || newest === undefined) {
    const descent = completedDescentOf(tree, upload, own);
    const timeline =
      own?.id ?? (hasUniqueClusterId(identity) ? identity.clusterId : undefined) ?? newIdOf(tree, upload);
    return { timeline, position, ...fieldOf(descent) };
  }
  // An etcd that was created again or restored, or an old copy of a data directory, has the IDs of a timeline that it does not continue.
  if (!canFollow(state, logStateOf(newest.manifest) ?? { revision: revisionOf(newest) }))
    return { timeline: newIdOf(tree, upload), isRewound: true, position };
  const { id, parent, replaces, group } = own;
  const abandoned = endsOf(attemptsToReplace(tree, [identity.clusterId]));
  const descent =
    abandoned.length === 0
      ? { ...(parent && { parent }), replaces }
      : descentOf(tree, parent, [...replaces, ...abandoned]);
  return { timeline: id, ...(group.isRewound && { isRewound: true }), position, ...fieldOf(descent) };
}

/** Returns what an upload can record without a listing. */
export function placeWithoutListing({ backup }: Pick<Upload, "backup">): Placement {
  return backup === undefined ? {} : { parentRevision: parentRevisionOf(backup) };
}

function parentRevisionOf({ revision, endRevision }: Backup): number {
  return Math.max(revision, endRevision);
}

function fieldOf(descent: Descent): Pick<Placement, "descent"> {
  return descent.replaces.length === 0 ? {} : { descent };
}

/** Uploads that run at the same time arrive at the same ID. One to another folder has seen nothing of this one, and must not. */
function newIdOf({ timelines }: SnapshotTree, { folder, identity: { clusterId, members } }: Upload): string {
  return lineageIdOf(
    hash("sha256", JSON.stringify([folder, clusterId, members, timelines.map(({ id }) => id)])),
  );
}

/** Returns the descent for a timeline's first snapshot. `recorded` is the timeline if its restore has left a record. */
function completedDescentOf(
  tree: SnapshotTree,
  { identity, backup }: Upload,
  recorded: SnapshotTimeline | undefined,
): Descent {
  // These clusters cannot go on, so every snapshot of theirs is from before the restore.
  const stopped = endsOf([
    ...timelinesOfClusters(tree, backup?.replaces ?? []),
    ...attemptsToReplace(tree, [identity.clusterId, ...(backup?.replaces ?? [])]).filter(
      (one) => one !== recorded,
    ),
  ]);
  if (recorded !== undefined) return descentOf(tree, recorded.parent, [...stopped, ...recorded.replaces]);
  const ids = [...(backup?.lineage ?? []), ...(identity.lineage ?? [])];
  const parent = ids.map((id) => tree.find(id)).find((one) => one !== undefined);
  if (parent === undefined) return descentOf(tree, undefined, stopped);
  // Only the operator remembers a restore whose member is gone.
  if (backup === undefined) return descentOf(tree, undefined, endsOf([parent]));
  const endAt = (revision: number) => ({
    timeline: parent.id,
    end: endOf(parent.snapshots.filter((one) => revisionOf(one) <= revision)),
  });
  const known = endAt(parentRevisionOf(backup));
  return descentOf(tree, endAt(backup.revision), [...stopped, known]);
}

export interface Restore {
  /** The name of the restored file in the folder. */
  readonly name: string;
  /** The timeline whose latest state that file was. It is another one than the file's if it has no intact snapshot. */
  readonly tip?: string | undefined;
  /** The IDs of the clusters that were stopped for good. */
  readonly replaces: readonly string[];
}

/** Returns what a restore replaces, and the newest revision of its parent. Undefined if the file has no timeline. */
export function placeRestore(
  tree: SnapshotTree,
  { name, tip, replaces }: Restore,
): { readonly descent: Descent; readonly endRevision: number } | undefined {
  const source = tree.timelines.find(({ snapshots }) => snapshots.some((one) => one.name === name));
  const file = source?.snapshots.find((one) => one.name === name);
  if (source === undefined || file === undefined) return undefined;
  const parent = { timeline: source.id, end: file.position };
  const attempts = tree.timelines.filter(
    (one) => one.snapshots.length === 0 && isDeepStrictEqual(one.parent, parent),
  );
  const tips = tree.timelines.filter(({ id }) => id === tip);
  const stopped = [...timelinesOfClusters(tree, replaces), ...attemptsToReplace(tree, replaces)];
  const ends = endsOf([source, ...tips, ...attempts, ...stopped]);
  return { descent: descentOf(tree, parent, ends), endRevision: revisionOf(source.snapshots.at(-1) ?? file) };
}

/** A cluster that was rewound has several timelines, of which it has last written the one that is replaced. */
function timelinesOfClusters(tree: SnapshotTree, clusterIds: readonly string[]): readonly SnapshotTimeline[] {
  return clusterIds.flatMap(
    (clusterId) => lastTimelineWithIdsOf(tree, { clusterId, lineage: [clusterId] }) ?? [],
  );
}

/** Returns the restores without a snapshot that had stopped one of these clusters. They were abandoned if it has run since. */
function attemptsToReplace(
  { timelines }: SnapshotTree,
  clusterIds: readonly (string | undefined)[],
): readonly SnapshotTimeline[] {
  return timelines.filter(
    ({ snapshots, record }) =>
      snapshots.length === 0 && record?.stopped?.some((id) => clusterIds.includes(id)),
  );
}

function endsOf(timelines: readonly SnapshotTimeline[]): Descent["replaces"] {
  return timelines.map(({ id, end }) => ({ timeline: id, end }));
}

/** Adds what the replaced timelines have replaced, because their snapshots may expire first. The first end of each counts. */
function descentOf(tree: SnapshotTree, parent: Descent["parent"], ends: Descent["replaces"]): Descent {
  const all = [...ends, ...ends.flatMap(({ timeline }) => tree.find(timeline)?.replaces ?? [])];
  const existing = all.filter(({ timeline }) => tree.find(timeline) !== undefined);
  const replaces = [...Map.groupBy(existing, ({ timeline }) => timeline).values()].flatMap((same) =>
    same.slice(0, 1),
  );
  return { ...(parent && { parent }), replaces: replaces.slice(0, lineageMax) };
}
