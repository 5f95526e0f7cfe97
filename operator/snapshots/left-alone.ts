// Keeps the snapshot controller away from the backups of a cluster that is too old for this operator (clusters/too-old.ts).

import { labels } from "../api/group.ts";
import type { TooOldReason } from "../api/reasons.ts";
import { type KubeObject, kinds, type Resource } from "../kube/objects.ts";
import { writeStatus } from "../kube/requests.ts";
import { conditionOf } from "../model/conditions.ts";
import type { Restore, Schedule, Snapshot } from "../model/snapshot-objects.ts";
import { clusterOfArchiveLabel } from "../render/archive.ts";
import { withConditions } from "./decide/conditions.ts";
import { isManagedByOtherOperator, type SnapshotPorts } from "./ports.ts";
import { type Caches, findIn, type ObjectKey } from "./read.ts";

/** Returns why the operator leaves a cluster alone, or undefined if it does not. */
export type TooOldCheck = (
  cluster: ObjectKey,
) => Promise<{ readonly reason: TooOldReason; readonly message: string } | undefined>;

/** Whether the object with this plural and key must not be reconciled. Users get an Event on the objects that they create. */
export async function isLeftAlone(
  ports: SnapshotPorts & { readonly tooOldOf: TooOldCheck },
  plural: string,
  key: ObjectKey,
): Promise<boolean> {
  const { caches, recordEvent, tooOldOf } = ports;
  const { namespace } = key;
  const backup = backupOf(caches, plural, key);
  const name = backup?.object.spec.clusterRef.name ?? clusterNameOf(caches, plural, key);
  if (name === undefined) return false;
  // Once its cluster is gone, a snapshot's finalizer must not hold up the deletion of the namespace.
  const isDeleted = backup?.object.metadata.deletionTimestamp !== undefined;
  const cluster = findIn(caches.clusters(), { namespace, name });
  if (isDeleted && cluster === undefined) return false;
  const tooOld = await tooOldOf({ namespace, name });
  if (tooOld === undefined) return false;
  if (backup !== undefined && isWaiting(backup.object) && !isManagedByOtherOperator(ports, cluster)) {
    const message = `EtcdLikeCluster ${name}: ${tooOld.message}`;
    recordEvent(backup.resource, backup.object, { type: "Warning", reason: tooOld.reason, message });
    if (plural === kinds.schedule.plural)
      await reportUnscheduled(ports, backup.object as Schedule, { reason: tooOld.reason, message });
  }
  return true;
}

/** A schedule must not go on announcing its next snapshot. */
async function reportUnscheduled(
  { client, clock }: SnapshotPorts,
  schedule: Schedule,
  cause: { readonly reason: TooOldReason; readonly message: string },
): Promise<void> {
  // That reason is the only record that the runs of a suspension are not to be made up.
  if (conditionOf(schedule, "Scheduled")?.reason === "Suspended") return;
  const { nextScheduleTime: _, ...status } = schedule.status ?? {};
  const conditions = withConditions(
    schedule,
    [{ type: "Scheduled", status: "False", ...cause }],
    clock.wallMs(),
  );
  await writeStatus(client, kinds.schedule, schedule, { ...status, ...conditions });
}

type Backup = Snapshot | Schedule | Restore;

function backupOf(
  caches: Caches,
  plural: string,
  key: ObjectKey,
): { readonly resource: Resource; readonly object: Backup } | undefined {
  const sources = [
    [kinds.snapshot, caches.snapshots],
    [kinds.schedule, caches.schedules],
    [kinds.restore, caches.restores],
  ] as const;
  const [resource, all] = sources.find(([one]) => one.plural === plural) ?? [];
  const object = all && findIn<Backup>(all(), key);
  return resource && object && { resource, object };
}

/** Returns the cluster of an archive, or of an agent's Pod. */
function clusterNameOf(caches: Caches, plural: string, key: ObjectKey): string | undefined {
  if (plural === kinds.cluster.plural) return findIn(caches.clusters(), key)?.metadata.name;
  if (plural !== kinds.pod.plural) return undefined;
  const name = findIn<KubeObject>(caches.pods(), key)?.metadata.labels?.[labels.snapshot];
  if (name === undefined) return undefined;
  const owner = findIn<Backup>([...caches.snapshots(), ...caches.restores()], { ...key, name });
  return owner?.spec.clusterRef.name ?? clusterOfArchiveLabel(name);
}

/** Whether the operator has work to do on the object. A schedule has no end. */
function isWaiting({ metadata, status = {} }: Backup): boolean {
  return metadata.deletionTimestamp !== undefined || !("completedAt" in status);
}
