// Groups the snapshots of a location into histories, from their manifests alone. As in the archive, no name and no cluster ID
// proves a history, because a cluster that is created again with the same flags has both. Two snapshots are related if
//
// - they share an ID that only one history has: that of a data directory, or one of their lineages;
// - one was taken from a cluster that recorded a restore of the other's data; or
// - they have the same cluster ID, and no new data directory, lower revision or new Raft log shows that the cluster was recreated.
//
// The functions are pure.

import { createHash } from "node:crypto";
import { groupBySharedIds, type HistorySummary, joinLineages, type Lineage } from "../../common/lineage.ts";
import { directoriesOf, directoryIdsOf, fitsTimeline, hasOtherDirectory, lineageIdOf } from "./descent.ts";
import { lacksHistory } from "./legacy.ts";
import type { Manifest, RestoredBackup } from "./manifest.ts";

/** The longest NAMESPACE/NAME. A longer name could push a summary out of a container's termination message. */
const clusterCharsMax = 107;

interface Described {
  readonly manifest: Manifest;
}

export interface History<T extends Described> {
  /** The ID by which a user chooses the history. */
  readonly id: string;
  /** All IDs that identify it. The one in `id` can change when old snapshots are deleted. */
  readonly ids: ReadonlySet<string>;
  /** Oldest first, and never empty. */
  readonly snapshots: readonly T[];
}

/** Groups snapshots that are sorted oldest first. The histories are in the order in which they began. */
export function historiesOf<T extends Described>(snapshots: readonly T[]): readonly History<T>[] {
  const timelines = timelinesOf(snapshots.map(({ manifest }) => manifest));
  const links = new Map<Manifest, readonly string[]>();
  for (const timeline of timelines) {
    const parent = parentOf(timeline, timelines);
    const keys = parent === undefined ? [timeline.key] : [timeline.key, parent.key];
    for (const manifest of timeline.manifests) links.set(manifest, keys);
  }
  const groups = groupBySharedIds(snapshots, ({ manifest }) => [
    ...idsOf(manifest),
    ...(links.get(manifest) ?? []),
  ]);
  return groups.map((group) => {
    const lineages = group.map(({ manifest }) => lineageOf(manifest));
    const ids = new Set(group.flatMap(({ manifest }) => idsOf(manifest)));
    return { id: lineages[0]?.at(-1) ?? "", ids, snapshots: group };
  });
}

/** Whether the snapshot's cluster has recorded that it was restored from a backup. */
export function wasRestored({ clusterId, lineage = [], restoredFrom }: Manifest): boolean {
  return restoredFrom !== undefined || lineage.some((id) => id !== clusterId);
}

/** Returns the lineage that a cluster inherits when it is restored from this snapshot. It is never empty. */
export function lineageOf(manifest: Manifest): Lineage {
  const { clusterId, lineage = [], members = [], sha256, takenAt } = manifest;
  if (clusterId !== undefined && lacksHistory(manifest)) return [clusterId];
  if (clusterId !== undefined && lineage[0] === clusterId) return lineage;
  const directories = directoryIdsOf(members);
  if (directories.length > 0) return joinLineages(directories, lineage);
  // etcd's data directories have no ID, so the file stands in. A recreated cluster's first snapshot can have the same bytes.
  const fileId = createHash("sha256").update(`${sha256} ${takenAt}`).digest("hex");
  return joinLineages([lineageIdOf(fileId)], lineage);
}

/** Returns what the data directory of a cluster that is restored from this snapshot records about it. */
export function inheritanceOf(manifest: Manifest): Inheritance {
  return { lineage: lineageOf(manifest), directories: directoriesOf(manifest.members ?? []) };
}

export interface Inheritance {
  readonly lineage: Lineage;
  readonly directories: readonly string[];
}

function idsOf(manifest: Manifest): readonly string[] {
  return [...lineageOf(manifest), ...directoryIdsOf(manifest.members ?? [])];
}

/** Summarizes a history by its newest verified snapshot, or by its newest one if none is verified. */
export function summaryOf({ id, snapshots }: History<Described>): HistorySummary {
  const manifests = snapshots.map(({ manifest }) => manifest);
  const newest = manifests.findLast(({ verified }) => verified) ?? manifests.at(-1);
  const { cluster, takenAt = "", revision, totalKeys } = newest ?? {};
  return {
    id,
    ...(cluster !== undefined && { cluster: cluster.slice(0, clusterCharsMax) }),
    snapshots: snapshots.length,
    takenAt,
    ...(revision !== undefined && { revision }),
    ...(totalKeys !== undefined && { totalKeys }),
  };
}

/** The snapshots of one cluster between its creation and its end. */
interface Timeline {
  /** Unique in the location, and different from every ID. */
  readonly key: string;
  readonly manifests: Manifest[];
  clusterId: string | undefined;
  /** The last revision that is known, and its Raft index. */
  revision: number;
  index: number | undefined;
  /** Every entry of the manifests' `members`, and each member's ID alone. */
  readonly members: Set<string>;
}

function timelinesOf(manifests: readonly Manifest[]): readonly Timeline[] {
  const timelines: Timeline[] = [];
  for (const manifest of manifests) {
    let timeline = timelines.findLast((one) => hasSameIds(manifest, one));
    if (timeline === undefined || isRecreated(manifest, timeline)) {
      const key = `timeline ${timelines.length}`;
      timeline = {
        key,
        manifests: [],
        clusterId: undefined,
        revision: 0,
        index: undefined,
        members: new Set(),
      };
      timelines.push(timeline);
    }
    timeline.manifests.push(manifest);
    timeline.clusterId ??= manifest.clusterId;
    if (manifest.revision !== undefined) {
      timeline.revision = manifest.revision;
      timeline.index = manifest.index;
    }
    for (const member of [...memberIdsOf(manifest), ...(manifest.members ?? [])])
      timeline.members.add(member);
  }
  return timelines;
}

function memberIdsOf({ members = [] }: Manifest): readonly string[] {
  return members.map((member) => member.split(":")[0] ?? "");
}

/** A file that was not uploaded by etcdlike has no cluster ID. Before 0.6.0, its manifest has no member IDs either. */
function hasSameIds(manifest: Manifest, { clusterId, members }: Timeline): boolean {
  if (manifest.clusterId !== undefined && clusterId !== undefined) return manifest.clusterId === clusterId;
  const ids = memberIdsOf(manifest);
  return ids.length === 0 || members.size === 0 || ids.some((id) => members.has(id));
}

function isRecreated(manifest: Manifest, { revision, index, members }: Timeline): boolean {
  if (hasOtherDirectory(manifest.members ?? [], [...members])) return true;
  if (manifest.revision === undefined) return false;
  if (manifest.revision < revision) return true;
  // A restore keeps the revision, and resets the Raft log.
  if (manifest.index === undefined || index === undefined) return false;
  return !fitsTimeline({ index: manifest.index, revision: manifest.revision }, [{ index, revision }]);
}

/** Returns the earlier timeline that a cluster was restored from without its manifest, if exactly one matches. */
function parentOf(timeline: Timeline, timelines: readonly Timeline[]): Timeline | undefined {
  const backup = timeline.manifests.find(({ restoredFrom }) => restoredFrom !== undefined)?.restoredFrom;
  if (backup === undefined) return undefined;
  const earlier = timelines.slice(0, timelines.indexOf(timeline));
  const holders = earlier.filter(({ manifests }) => manifests.some((one) => describes(one, backup)));
  const candidates = holders.length > 0 ? holders : earlier.filter((one) => passedThrough(one, backup));
  return candidates.length === 1 ? candidates[0] : undefined;
}

function describes(manifest: Manifest, { members, index, revision }: RestoredBackup): boolean {
  if (manifest.revision !== revision) return false;
  if (lacksHistory(manifest)) return true;
  return manifest.index === index && memberIdsOf(manifest).some((id) => members.includes(id));
}

/** Whether the backup may be a state of the timeline that has no snapshot here, such as one from `etcdctl snapshot save`. */
function passedThrough({ manifests, members }: Timeline, backup: RestoredBackup): boolean {
  const states = manifests.flatMap(({ index, revision }) =>
    index === undefined || revision === undefined ? [] : [{ index, revision }],
  );
  return backup.members.some((id) => members.has(id)) && fitsTimeline(backup, states);
}
