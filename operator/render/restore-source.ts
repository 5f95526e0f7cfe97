// Which snapshot a cluster or a restore begins with, and why it does not yet.
import type { ArtifactSource, LatestSource, RestoreOrigin } from "../api/artifact.ts";
import type { Cluster } from "../model/objects.ts";
import type { Observation } from "../model/observation.ts";
import { isAtLeast020 } from "../model/releases.ts";
import type { Restore, Snapshot } from "../model/snapshot-objects.ts";
import { isUsable } from "../model/volumes.ts";
import { sourceIn, sourceOf } from "./artifact.ts";

export type FoundSource =
  /** With `latest`, the source is a folder in which the agent chooses. */
  | {
      readonly ok: true;
      readonly source: ArtifactSource;
      readonly latest?: NonNullable<RestoreOrigin["latest"]>;
    }
  /** `isFinal`: waiting does not help. */
  | { readonly ok: false; readonly isFinal: boolean; readonly message: string };

/** How it is declared: a snapshot of the namespace, a file that is there, or the latest in a destination. */
interface Declared {
  readonly snapshotRef?: { readonly name: string };
  readonly source?: ArtifactSource;
  readonly latest?: LatestSource;
}

interface Context {
  readonly cluster: Cluster | undefined;
  readonly snapshots: readonly Snapshot[];
}

/** Once the trial restore has chosen the latest snapshot, that very file is restored, even if a newer one appears. */
export function findSourceOfRestore({ spec, status }: Restore, context: Context): FoundSource {
  const { latest, clusterRef } = spec;
  if (latest === undefined || status?.chosen === undefined) return findSource(spec, context);
  const { name, sha256 } = status.chosen;
  return {
    ok: true,
    source: { ...sourceIn(latest, `${folderOf(latest, clusterRef.name)}/${name}`), sha256 },
  };
}

/** Snapshots are stored in a folder with the name of their cluster. */
function folderOf({ cluster }: LatestSource, ownName: string): string {
  return cluster?.split("/").at(-1) ?? ownName;
}

function findLatest(latest: LatestSource, { metadata, spec }: Cluster): FoundSource {
  if (!isAtLeast020(spec.version)) {
    const message = `latest needs etcdlike 0.2.0 or newer, but spec.version is ${spec.version}`;
    return { ok: false, isFinal: false, message };
  }
  const { cluster = metadata.name, before } = latest;
  const source = sourceIn(latest, folderOf(latest, metadata.name));
  return { ok: true, source, latest: { cluster, ...(before === undefined ? {} : { before }) } };
}

function findSource({ snapshotRef, source, latest }: Declared, { cluster, snapshots }: Context): FoundSource {
  if (source !== undefined) return { ok: true, source };
  if (latest !== undefined && cluster !== undefined) return findLatest(latest, cluster);
  const name = snapshotRef?.name ?? "";
  const snapshot = snapshots.find(({ metadata }) => metadata.name === name);
  if (snapshot === undefined)
    return { ok: false, isFinal: false, message: `EtcdLikeSnapshot ${name} does not exist` };
  const { phase, artifact, conditions } = snapshot.status ?? {};
  const verified = conditions?.find(({ type }) => type === "Verified");
  if (verified?.status === "False") {
    return { ok: false, isFinal: true, message: `EtcdLikeSnapshot ${name} is damaged: ${verified.message}` };
  }
  if (phase === "Failed") return { ok: false, isFinal: true, message: `EtcdLikeSnapshot ${name} failed` };
  if (artifact === undefined) {
    return { ok: false, isFinal: false, message: `EtcdLikeSnapshot ${name} has not completed yet` };
  }
  return { ok: true, source: sourceOf(snapshot) };
}

/** Returns the source of the first member's data after a restore. `chosen` is the member whose data is taken over. */
export function originOfRestore(
  restore: Restore,
  observation: Observation,
  chosen?: string,
): { readonly ok: true; readonly origin: RestoreOrigin } | (FoundSource & { readonly ok: false }) {
  const { survivor, bumpRevision } = restore.spec;
  const { members, volumes } = observation;
  if (survivor === undefined) return withBump(findSourceOfRestore(restore, observation), bumpRevision);
  // Operators before recorded no choice: the restore named one.
  const name = chosen ?? survivor.member;
  const member = members.find(({ metadata }) => metadata.name === name);
  const volume = volumes.find((one) => one.name === member?.spec.volumeName);
  if (!isUsable(volume)) {
    return { ok: false, isFinal: true, message: `there is no member ${name} with a volume` };
  }
  return { ok: true, origin: { survivor: { volumeName: volume.name }, bumpRevision } };
}

export type FoundOrigin =
  | { readonly ok: true; readonly origin: RestoreOrigin | undefined }
  | { readonly ok: false; readonly message: string };

/** Returns the source of a new cluster's data: a snapshot, or nothing. */
export function originOf(observation: Observation): FoundOrigin {
  const declared = observation.cluster.spec.bootstrap?.restoreFrom;
  if (declared === undefined) return { ok: true, origin: undefined };
  return withBump(findSource(declared, observation), declared.bumpRevision);
}

function withBump(found: FoundSource, bumpRevision: number) {
  if (!found.ok) return found;
  const { ok, ...origin } = found;
  return { ok, origin: { ...origin, bumpRevision } };
}
