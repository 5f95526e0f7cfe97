// Describes the snapshots of a folder as timelines, from their manifests and the restore records. No name and no cluster ID
// proves a timeline, because a cluster that is created again with the same flags has both. A snapshot continues a timeline if
//
// - its upload has recorded that timeline; or
// - it has the same IDs, no other data directory, no other restore, and a state that can follow the timeline's.
//
// The functions are pure.

import { hash } from "node:crypto";
import { joinLineages, type Lineage, type TimelineSummary } from "../../common/lineage.ts";
import { comparePositions, type Position, type Timeline, TimelineTree } from "../../common/timelines.ts";
import {
  type DescribedSnapshot,
  describedOf,
  type Folder,
  isOfCluster,
  type SnapshotFilter,
} from "./catalog.ts";
import {
  canFollow,
  directoriesOf,
  directoryIdsOf,
  hasOtherDirectory,
  type LogState,
  lineageIdOf,
} from "./descent.ts";
import { lacksIds } from "./legacy.ts";
import type { Descent, Identity, Manifest } from "./manifest.ts";
import type { RestoreRecord } from "./restore-record.ts";

/** The longest NAMESPACE/NAME. A longer name could push a summary out of a container's termination message. */
const clusterCharsMax = 107;
/** Two schedules can take their snapshots from different members at the same moment, so the later one may be behind. */
const concurrentMs = 60_000;

export interface PlacedSnapshot extends DescribedSnapshot {
  readonly position: Position;
}

export interface SnapshotTimeline extends Timeline<string> {
  /** The ID that is shown and recorded. */
  readonly id: string;
  /** Oldest first. Empty if only the record of its restore exists. */
  readonly snapshots: readonly PlacedSnapshot[];
  readonly record: RestoreRecord | undefined;
  readonly parent: Descent["parent"];
  readonly group: Group;
}

export type SnapshotTree = TimelineTree<SnapshotTimeline>;

type Entry = Manifest | RestoreRecord;

/** What is known of one timeline while the manifests are read in the order of their times. */
interface Group {
  readonly snapshots: PlacedSnapshot[];
  record: RestoreRecord | undefined;
  isRewound: boolean;
  clusterId: string | undefined;
  readonly uniqueIds: Set<string>;
  /** Every entry of the manifests' `members`, and each member's ID alone. */
  readonly members: Set<string>;
  readonly ancestors: Set<string>;
  /** The time and the state of the last manifest. */
  lastMs: number;
  state: LogState;
}

/** Returns the timelines in the order in which they began. Snapshots that the filter excludes do not count. */
export function timelinesOf(folder: Folder, filter: SnapshotFilter = {}): SnapshotTree {
  const all = describeAll(groupsOf(folder));
  const { cluster, beforeMs = Infinity } = filter;
  const isWanted = (one: Entry) => isOfCluster(one, cluster) && Date.parse(one.takenAt) < beforeMs;
  const wanted = all.flatMap((timeline) => {
    const snapshots = timeline.snapshots.filter(({ manifest }) => isWanted(manifest));
    const record = timeline.record !== undefined && isWanted(timeline.record) ? timeline.record : undefined;
    if (snapshots.length === 0 && record === undefined) return [];
    return [{ ...timeline, snapshots, record, end: endOf(snapshots) }];
  });
  return new TimelineTree(wanted);
}

/** Returns the position of the newest of these snapshots. It is before all others if there is none. */
export function endOf(snapshots: readonly PlacedSnapshot[]): Position {
  return (
    snapshots
      .map(({ position }) => position)
      .toSorted(comparePositions)
      .at(-1) ?? []
  );
}

function groupsOf({ snapshots, restores }: Folder): readonly Group[] {
  const groups: Group[] = [];
  const byRecordedId = new Map<string | undefined, Group>();
  const groupOf = (entry: Entry, state: LogState | undefined): Group => {
    const found = byRecordedId.get(entry.timeline) ?? continuedGroupOf(groups, entry, state);
    const group = found ?? newGroup();
    if (found === undefined) groups.push(group);
    if (entry.timeline !== undefined) byRecordedId.set(entry.timeline, group);
    extend(group, entry, state);
    return group;
  };
  const entries = [
    ...restores.map((record) => ({ identity: record, record, snapshot: undefined })),
    ...describedOf(snapshots).map((snapshot) => ({
      identity: snapshot.manifest,
      record: undefined,
      snapshot,
    })),
  ].sort((a, b) => Date.parse(a.identity.takenAt) - Date.parse(b.identity.takenAt));
  for (const { identity, record, snapshot } of entries) {
    const group = groupOf(identity, snapshot && logStateOf(snapshot.manifest));
    group.record ??= record;
    if (snapshot === undefined) continue;
    const position = [...(snapshot.manifest.position ?? [group.state.revision, 0]), group.lastMs];
    group.snapshots.push({ ...snapshot, position });
  }
  return groups;
}

/** Without a verification, this is a lower bound. */
export function revisionOf({ manifest, position }: PlacedSnapshot): number {
  return manifest.revision ?? position[0] ?? 0;
}

export function logStateOf({ revision, index, position }: Manifest): LogState | undefined {
  return revision === undefined ? position && { revision: position[0] } : { revision, index };
}

/** The rule for an entry whose upload could not see its timeline, or that is the first with its recorded ID. */
function continuedGroupOf(groups: readonly Group[], entry: Entry, state: LogState | undefined) {
  if (entry.isRewound) return undefined;
  const group = lastGroupWithIdsOf(
    groups.filter(({ isRewound }) => !isRewound || entry.timeline === undefined),
    entry,
  );
  if (group === undefined || state === undefined || canFollow(state, group.state)) return group;
  const isConcurrent = Date.parse(entry.takenAt) - group.lastMs < concurrentMs;
  return isConcurrent && sharesUniqueId(group, entry) ? group : undefined;
}

/** Returns the timeline that a cluster with this identity has last written, if there is one. */
export function lastTimelineWithIdsOf({ timelines }: SnapshotTree, entry: Identity) {
  const sequenceOf = ({ snapshots }: SnapshotTimeline) =>
    snapshots.reduce((highest, { position }) => Math.max(highest, position[1] ?? 0), 0);
  const sorted = timelines.toSorted((a, b) => sequenceOf(a) - sequenceOf(b));
  const group = lastGroupWithIdsOf(
    sorted.map((one) => one.group),
    entry,
  );
  return timelines.find((one) => one.group === group);
}

function lastGroupWithIdsOf(groups: readonly Group[], entry: Identity): Group | undefined {
  const possible = groups.filter(({ members }) => !hasOtherDirectory(entry.members ?? [], [...members]));
  return (
    possible.findLast((group) => sharesUniqueId(group, entry)) ??
    possible.findLast((group) => hasSameIds(group, entry) && !isOtherRestore(group, entry))
  );
}

function sharesUniqueId({ uniqueIds }: Group, entry: Identity): boolean {
  return uniqueIdsOf(entry).some((id) => uniqueIds.has(id));
}

/** A file that was not uploaded by etcdlike has no cluster ID. Before 0.6.0, its manifest has no member IDs either. */
function hasSameIds({ clusterId, members }: Group, entry: Identity): boolean {
  if (entry.clusterId !== undefined && clusterId !== undefined) return entry.clusterId === clusterId;
  const ids = memberIdsOf(entry);
  return ids.length === 0 || members.size === 0 || ids.some((id) => members.has(id));
}

/** A restore with the same flags gives the same IDs. */
function isOtherRestore({ ancestors }: Group, entry: Identity): boolean {
  const [parent] = ancestorsOf(entry);
  if (hasUniqueClusterId(entry)) return false;
  return parent === undefined ? entry.restoredFrom !== undefined : !ancestors.has(parent);
}

function newGroup(): Group {
  return {
    snapshots: [],
    record: undefined,
    isRewound: false,
    clusterId: undefined,
    uniqueIds: new Set(),
    members: new Set(),
    ancestors: new Set(),
    lastMs: 0,
    state: { revision: 0 },
  };
}

function extend(group: Group, entry: Entry, state: LogState | undefined): void {
  group.isRewound ||= entry.isRewound === true;
  group.clusterId ??= entry.clusterId;
  group.lastMs = Date.parse(entry.takenAt);
  group.state = state ?? group.state;
  for (const id of uniqueIdsOf(entry)) group.uniqueIds.add(id);
  for (const id of ancestorsOf(entry)) group.ancestors.add(id);
  for (const member of [...memberIdsOf(entry), ...(entry.members ?? [])]) group.members.add(member);
}

function memberIdsOf({ members = [] }: Identity): readonly string[] {
  return members.map((member) => member.split(":")[0] ?? "");
}

export function hasUniqueClusterId({ clusterId, lineage = [] }: Identity): boolean {
  return clusterId !== undefined && lineage[0] === clusterId;
}

/** Returns the IDs that no other cluster has: those of data directories, and a cluster ID that the operator has chosen. */
function uniqueIdsOf(entry: Identity): readonly string[] {
  const clusterIds = hasUniqueClusterId(entry) ? (entry.lineage ?? []).slice(0, 1) : [];
  return [...clusterIds, ...directoryIdsOf(entry.members ?? [])];
}

function ancestorsOf(entry: Identity): Lineage {
  return (entry.lineage ?? []).slice(hasUniqueClusterId(entry) ? 1 : 0);
}

function describeAll(groups: readonly Group[]): readonly SnapshotTimeline[] {
  const claims = groups.map(claimedIdsOf);
  const holders = Map.groupBy(claims.flat(), (id) => id);
  const timelines = groups.map((group, i) => {
    const ids = (claims[i] ?? []).filter((id) => holders.get(id)?.length === 1);
    const snapshots = group.snapshots.toSorted(byRevision);
    const descent = recordedDescentOf(group);
    const timeline = {
      id: ids[0] ?? "",
      ids,
      ancestors: [...(descent?.parent ? [descent.parent.timeline] : []), ...group.ancestors],
      end: endOf(snapshots),
      replaces: descent?.replaces ?? [],
      parent: descent?.parent,
      snapshots,
      record: group.record,
      group,
    };
    return { timeline, isRecorded: descent !== undefined || group.isRewound };
  });
  const tree = new TimelineTree(timelines.map(({ timeline }) => timeline));
  return timelines.map(({ timeline, isRecorded }) => (isRecorded ? timeline : withParentEnd(timeline, tree)));
}

function byRevision(a: PlacedSnapshot, b: PlacedSnapshot): number {
  return revisionOf(a) - revisionOf(b) || comparePositions(a.position.slice(1), b.position.slice(1));
}

/** The first is the ID to show. A timeline that was rewound leaves the IDs of its cluster to the one before it. */
function claimedIdsOf({ snapshots, record, isRewound, uniqueIds }: Group): readonly string[] {
  const manifests = snapshots.map(({ manifest }) => manifest).reverse();
  const ids = [
    ...[...manifests, record].flatMap((one) => one?.timeline ?? []),
    ...(isRewound ? [] : uniqueIds),
    ...manifests.flatMap((one) => (lacksIds(one) ? (one.clusterId ?? []) : [])),
    ...manifests.flatMap((one) => [fileIdOf(one), lineageIdOf(one.sha256)]),
  ];
  return [...new Set(ids)];
}

/** An upload completes the record of its restore, unless it is to a folder below the record's. */
function recordedDescentOf({ snapshots, record }: Group): Descent | undefined {
  const uploaded = snapshots.findLast(({ manifest }) => manifest.descent)?.manifest.descent;
  if (uploaded === undefined || record === undefined) return uploaded ?? record?.descent;
  return { ...record.descent, replaces: [...uploaded.replaces, ...record.descent.replaces] };
}

/** An upload that cannot list its folder knows the parent's end as a revision. A manifest of 0.6.0 has only its time. */
function withParentEnd(timeline: SnapshotTimeline, tree: SnapshotTree): SnapshotTimeline {
  const parent = tree.parentOf(timeline);
  if (parent === undefined) return timeline;
  const takenMsOf = ({ manifest }: PlacedSnapshot) => Date.parse(manifest.takenAt);
  const sinceMs = timeline.snapshots.reduce((first, one) => Math.min(first, takenMsOf(one)), Infinity);
  const revision = timeline.snapshots[0]?.manifest.parentRevision;
  const wasKnown = (one: PlacedSnapshot) =>
    revision === undefined ? takenMsOf(one) < sinceMs : revisionOf(one) <= revision;
  const end = endOf(parent.snapshots.filter(wasKnown));
  return { ...timeline, replaces: [{ timeline: parent.id, end }] };
}

/** etcd's data directories have no ID, so the file stands in. A recreated cluster's first snapshot can have the same bytes. */
function fileIdOf({ sha256, takenAt }: Manifest): string {
  return lineageIdOf(hash("sha256", `${sha256} ${takenAt}`));
}

/** Returns the IDs of the snapshot's cluster and of those that it descends from. It is never empty. */
export function lineageOf(manifest: Manifest): Lineage {
  const { clusterId, lineage = [], members = [] } = manifest;
  if (clusterId !== undefined && lacksIds(manifest)) return [clusterId];
  if (hasUniqueClusterId(manifest)) return lineage;
  const directories = directoryIdsOf(members);
  return joinLineages(directories.length > 0 ? directories : [fileIdOf(manifest)], lineage);
}

/** What the data directory of a restored cluster records about its backup. */
export interface Inheritance {
  readonly lineage: Lineage;
  readonly directories: readonly string[];
}

export function inheritanceOf(manifest: Manifest): Inheritance {
  const isNamed = hasUniqueClusterId(manifest) && manifest.isRewound !== true;
  const own = isNamed ? [] : [manifest.timeline ?? fileIdOf(manifest)];
  return {
    lineage: joinLineages(own, lineageOf(manifest)),
    directories: directoriesOf(manifest.members ?? []),
  };
}

/** Returns the snapshots that a timeline's data has passed through, newest first: its own, and its ancestors' up to each restore. */
export function pastOf(tree: SnapshotTree, tip: SnapshotTimeline): readonly PlacedSnapshot[] {
  const past: PlacedSnapshot[] = [];
  let end: Position = [Infinity];
  for (const { snapshots, parent } of tree.ancestryOf(tip)) {
    past.push(...snapshots.filter(({ position }) => comparePositions(position, end) <= 0).reverse());
    if (parent === undefined || tree.find(parent.timeline) === undefined) break;
    end = parent.end;
  }
  return past;
}

/** Summarizes a timeline by the snapshot that "latest" would take from it, or by its newest one if none is verified. */
export function summaryOf(tree: SnapshotTree, timeline: SnapshotTimeline): TimelineSummary {
  const { id, snapshots, record } = timeline;
  const manifests = pastOf(tree, timeline).map(({ manifest }) => manifest);
  const newest = manifests.find(({ verified }) => verified) ?? manifests[0];
  const { cluster } = snapshots.at(-1)?.manifest ?? record ?? {};
  const { takenAt = record?.takenAt ?? "", revision, totalKeys } = newest ?? {};
  return {
    id,
    ...(cluster !== undefined && { cluster: cluster.slice(0, clusterCharsMax) }),
    snapshots: snapshots.length,
    takenAt,
    ...(revision !== undefined && { revision }),
    ...(totalKeys !== undefined && { totalKeys }),
  };
}
