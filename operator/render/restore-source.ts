// Resolves the snapshot or archive that a new cluster or a restore starts from, or explains why it is not available.

import type { ArtifactSource, LatestSource, PointInTime, RestoreOrigin, SecretRef } from "../api/artifact.ts";
import { definedOf } from "../model/defined.ts";
import type { Cluster } from "../model/objects.ts";
import type { Observation } from "../model/observation.ts";
import { supports } from "../model/releases.ts";
import type { Restore, Snapshot } from "../model/snapshot-objects.ts";
import { isUsable } from "../model/volumes.ts";
import { archiveIn } from "./archive.ts";
import { sourceIn, sourceOf } from "./artifact.ts";

export type SourceResult =
  /** With `latest` or `archive`, the source is a directory from which the agent selects. */
  | {
      readonly ok: true;
      readonly source: ArtifactSource;
      readonly latest?: NonNullable<RestoreOrigin["latest"]>;
      readonly archive?: NonNullable<RestoreOrigin["archive"]>;
      readonly identitySecretRef?: SecretRef;
    }
  /** `isFinal` is true if the failure is permanent, so that retrying does not help. */
  | { readonly ok: false; readonly isFinal: boolean; readonly message: string };

/** The source as the user declares it: an EtcdLikeSnapshot, a file, the latest snapshot in a destination, or an archive. */
interface SourceSpec extends PointInTime {
  readonly snapshotRef?: { readonly name: string };
  readonly source?: ArtifactSource;
  readonly latest?: LatestSource;
}

interface Context {
  readonly cluster: Cluster | undefined;
  readonly snapshots: readonly Snapshot[];
}

/** Returns the restore's source. A snapshot or archive point that the trial restore verified wins over newer ones. */
export function findSourceOfRestore({ spec, status }: Restore, context: Context): SourceResult {
  const { latest, clusterRef } = spec;
  const { chosen, point } = status ?? {};
  if (point !== undefined) {
    return {
      ok: true,
      source: point.source,
      archive: { position: point.position },
      ...identityOf(spec, context),
    };
  }
  if (latest === undefined || chosen === undefined) return findSource(spec, context);
  const { name, sha256 } = chosen;
  const source = { ...sourceIn(latest, `${snapshotDirOf(latest, clusterRef.name)}/${name}`), sha256 };
  return { ok: true, source, ...identityOf(spec, context) };
}

function isFromArchive({ archive, toTime, toRevision, timeline }: SourceSpec): boolean {
  return (archive ?? toTime ?? toRevision ?? timeline) !== undefined;
}

function identityOf(
  declared: SourceSpec,
  { cluster, snapshots }: Context,
): { readonly identitySecretRef?: SecretRef } {
  const packing = isFromArchive(declared)
    ? cluster?.spec.backup?.continuous
    : snapshots.find(({ metadata }) => metadata.name === declared.snapshotRef?.name)?.spec;
  const identitySecretRef = declared.identitySecretRef ?? packing?.encryption?.identitySecretRef;
  return identitySecretRef === undefined ? {} : { identitySecretRef };
}

function findArchive(
  { archive, toTime, toRevision, timeline }: SourceSpec,
  { metadata, spec }: Cluster,
): SourceResult {
  const destination = archive ?? spec.backup?.continuous?.destination;
  if (destination === undefined) {
    const message = "the cluster has no spec.backup.continuous, so the restore needs spec.archive";
    return { ok: false, isFinal: false, message };
  }
  const [name = metadata.name, namespace = metadata.namespace] = archive?.cluster?.split("/").reverse() ?? [];
  const point = {
    ...(toTime && { toTime }),
    ...(toRevision && { toRevision }),
    ...(timeline && { timeline }),
  };
  return { ok: true, source: archiveIn(destination, { namespace, name }), archive: point };
}

/** Snapshots are stored in a directory with the name of their cluster. */
function snapshotDirOf({ cluster }: LatestSource, ownName: string): string {
  return cluster?.split("/").at(-1) ?? ownName;
}

function findLatest(latest: LatestSource, { metadata }: Cluster): SourceResult {
  const { cluster = `${metadata.namespace}/${metadata.name}`, before, timeline, history = timeline } = latest;
  const source = sourceIn(latest, snapshotDirOf(latest, metadata.name));
  return { ok: true, source, latest: { cluster, ...definedOf({ before, history }) } };
}

function findSource(declared: SourceSpec, context: Context): SourceResult {
  const { cluster } = context;
  const found =
    isFromArchive(declared) && cluster !== undefined
      ? findArchive(declared, cluster)
      : findSnapshot(declared, context);
  return found.ok ? { ...found, ...identityOf(declared, context) } : found;
}

function findSnapshot(
  { snapshotRef, source, latest }: SourceSpec,
  { cluster, snapshots }: Context,
): SourceResult {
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

/** Returns the source of the first member's data after a restore. `chosen` names the surviving member to use. */
export function originOfRestore(
  restore: Restore,
  observation: Observation,
  chosen?: string,
): { readonly ok: true; readonly origin: RestoreOrigin } | (SourceResult & { readonly ok: false }) {
  const { survivor, bumpRevision } = restore.spec;
  const { members, volumes } = observation;
  if (survivor === undefined) return withBump(findSourceOfRestore(restore, observation), bumpRevision);
  const name = chosen ?? survivor.member;
  const member = members.find(({ metadata }) => metadata.name === name);
  const volume = volumes.find((one) => one.name === member?.spec.volumeName);
  if (!isUsable(volume)) {
    return { ok: false, isFinal: true, message: `there is no member ${name} with a volume` };
  }
  const consent = survivor.acceptLoss === true && { acceptLoss: true };
  return { ok: true, origin: { survivor: { volumeName: volume.name, ...consent }, bumpRevision } };
}

export type DataSourceResult =
  | { readonly ok: true; readonly origin: RestoreOrigin | undefined }
  | { readonly ok: false; readonly message: string };

/** Returns the source of a new cluster's data. The origin is undefined for a cluster that starts empty. */
export function originOf(observation: Observation): DataSourceResult {
  const { bootstrap, version } = observation.cluster.spec;
  const declared = bootstrap?.restoreFrom;
  if (declared === undefined) return { ok: true, origin: undefined };
  const { bumpRevision, ifNoBackup, maxAgeSeconds } = declared;
  if (maxAgeSeconds !== undefined && !supports(version, "maxAge")) {
    const message = `members of ${version} cannot check spec.bootstrap.restoreFrom.maxAgeSeconds, so raise spec.version or remove that field`;
    return { ok: false, message };
  }
  const found = withBump(findSource(declared, observation), bumpRevision);
  if (!found.ok) return found;
  const limits = { ...(ifNoBackup === "StartEmpty" && { ifNoBackup }), ...definedOf({ maxAgeSeconds }) };
  return { ok: true, origin: { ...found.origin, ...limits } };
}

function withBump(found: SourceResult, bumpRevision: number) {
  if (!found.ok) return found;
  const { ok, ...origin } = found;
  return { ok, origin: { ...origin, bumpRevision } };
}
