// Recognizes a snapshot or a restore that was recreated from a backup of the Kubernetes objects. It has a new UID and no status,
// but still has the annotation etcdlike.io/origin that the operator put on the original.
import { annotations } from "../api/group.ts";
import type { SnapshotStatus } from "../api/snapshot.ts";
import { canonical } from "../lib/canonical.ts";
import { shortHashOf } from "./certificates.ts";
import { hasEnded, type Restore, type Snapshot } from "./snapshot-objects.ts";

interface Origin {
  /** A hash of the annotated object's name and spec. A copy with another name or spec counts as a new request. */
  readonly of: string;
  readonly uid: string;
  /** The final status of the original, if it is a snapshot. */
  readonly status?: SnapshotStatus;
}

/** Returns a hash of the restore's name and source, which is unchanged when it is recreated from the same manifest. */
export function restoreIdOf({ metadata, spec }: Pick<Restore, "metadata" | "spec">): string {
  const {
    snapshotRef,
    source,
    latest,
    survivor,
    archive = {},
    toTime = "",
    toRevision = 0,
    timeline = 0,
  } = spec;
  const from = snapshotRef ?? source ?? latest ?? survivor ?? { archive, toTime, toRevision, timeline };
  return shortHashOf(`${metadata.name} ${canonical(from)}`);
}

function snapshotIdOf({ metadata, spec }: Snapshot): string {
  const { s3, azure, gcs, pvc } = spec.destination;
  // The IDs are stored, so those for S3 and PVCs must not change.
  const location = [s3?.bucket, s3?.prefix, pvc?.claimName, pvc?.subPath];
  if (azure !== undefined) location.push(azure.account, azure.container, azure.prefix);
  if (gcs !== undefined) location.push(gcs.bucket, gcs.prefix);
  return shortHashOf([metadata.name, spec.clusterRef.name, ...location].join(" "));
}

function originOf({ metadata }: Snapshot | Restore, id: string): Origin | undefined {
  try {
    const origin = Object(JSON.parse(metadata.annotations?.[annotations.origin] ?? "{}")) as Origin;
    return origin.of === id ? origin : undefined;
  } catch {
    return undefined;
  }
}

export function isCopiedRestore(restore: Restore): boolean {
  const origin = originOf(restore, restoreIdOf(restore));
  return origin !== undefined && origin.uid !== restore.metadata.uid;
}

/** Returns the annotation to write on a restore; undefined if it already has it, or is a copy. */
export function restoreOriginToWrite(restore: Restore): string | undefined {
  const of = restoreIdOf(restore);
  return originOf(restore, of) === undefined ? canonical({ of, uid: restore.metadata.uid }) : undefined;
}

/** Returns the final status of the original snapshot, from the annotation. The API server validates it on write. */
export function statusOfOriginal(snapshot: Snapshot): SnapshotStatus | undefined {
  const status = originOf(snapshot, snapshotIdOf(snapshot))?.status;
  return hasEnded(status) ? status : undefined;
}

/** Returns the annotation to write on a finished snapshot; undefined if it already has it, or has not finished. */
export function snapshotOriginToWrite(snapshot: Snapshot): string | undefined {
  const { metadata, status = {} } = snapshot;
  if (!hasEnded(status)) return undefined;
  // A copy is verified again, so the results of verifications are left out.
  const { verifiedAt: _at, verifyRequest: _request, conditions = [], ...rest } = status;
  const kept = { ...rest, conditions: conditions.filter(({ type }) => type === "Complete") };
  const text = canonical({ of: snapshotIdOf(snapshot), uid: metadata.uid, status: kept });
  return text === metadata.annotations?.[annotations.origin] ? undefined : text;
}
