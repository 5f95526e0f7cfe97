// Checks the members' storage quota against the size of their volumes.
import type { ClusterStatus } from "../../api/cluster-status.ts";
import type { ClusterConditionOf } from "../../api/reasons.ts";
import { amountOf } from "../../lib/quantity.ts";
import { etcdDefaultQuotaBytes, fitOf, quotaBytesFor, quotaBytesMaxOf } from "../../model/disk-space.ts";
import type { Observation } from "../../model/observation.ts";
import { recordsOf } from "../../model/volume-record.ts";
import { isUsable } from "../../model/volumes.ts";
import { type Step, wait } from "./decision.ts";
import type { MemberView, View } from "./view.ts";

/** The largest quota that operators before 0.2.0 derived. A cluster that has recorded it keeps it, so that no member restarts. */
const formerQuotaBytesMax = 8 * 2 ** 30;
/** A database that uses this share of its quota would soon reject writes. */
const fullShare = 0.9;

/** Blocks the creation of a cluster whose disks would fill up before it raises NOSPACE. */
export function stepBeforeQuota({ cluster }: Pick<Observation, "cluster">): Step | undefined {
  const { size } = cluster.spec.storage;
  const quotaBytes = cluster.spec.options.quotaBackendBytes;
  if (quotaBytes === undefined || fitOf(quotaBytes, amountOf(size)) !== "TooLarge") return undefined;
  return wait(tooLargeText(quotaBytes, size), "QuotaTooLarge");
}

/** Blocks a rolling update to a larger quota that does not fit. Running members are left unchanged. */
export function stepBeforeLargerQuota({ cluster }: Observation, { probe }: MemberView): Step | undefined {
  const quotaBytes = cluster.spec.options.quotaBackendBytes ?? 0;
  return probe !== undefined && quotaBytes > probe.dbQuotaBytes ? stepBeforeQuota({ cluster }) : undefined;
}

/**
 * The quota is recorded when a new cluster is bootstrapped, and raised once all volumes have grown. Adopted members keep the
 * quota that they run with, or that their PVCs record.
 */
export function quotaRecordOf(view: View, step: Step): Pick<ClusterStatus, "quotaBackendBytes"> {
  const { cluster } = view.observation;
  const { quotaBackendBytes: before, operation } = cluster.status ?? {};
  const wantedBytes = amountOf(cluster.spec.storage.size);
  if (step.kind === "Migrate" && cluster.status?.clusterId === undefined) {
    return { quotaBackendBytes: quotaBytesFor(wantedBytes) };
  }
  const [record] = recordsOf(view.observation.volumes);
  if (record !== undefined && step.kind === "RecordClusterId" && cluster.status?.clusterId === undefined) {
    const { quotaBackendBytes } = record;
    return quotaBackendBytes === undefined ? {} : { quotaBackendBytes };
  }
  if (record === undefined && operation?.type === "Adopt" && view.hasQuorum) {
    // The members have reported the size of the adopted database by now.
    const quotaBackendBytes = quotaBytesFor(smallestVolumeOf(view));
    if (largestStoreOf(view) < quotaBackendBytes * fullShare) return { quotaBackendBytes };
  }
  if (before === undefined) {
    const isNew = step.kind === "Begin" && step.operation.type === "Bootstrap";
    if (isNew) return { quotaBackendBytes: quotaBytesFor(wantedBytes) };
    if (step.kind !== "RecordClusterId") return {};
    const known = Math.max(...view.members.map(({ probe }) => probe?.dbQuotaBytes ?? 0));
    const quotaBackendBytes = known > 0 ? known : quotaBytesForUnknownStore(smallestVolumeOf(view));
    return quotaBackendBytes === etcdDefaultQuotaBytes ? {} : { quotaBackendBytes };
  }
  if (before === formerQuotaBytesMax) return { quotaBackendBytes: before };
  const hasGrown =
    view.members.length > 0 &&
    view.members.every(({ volume }) => isUsable(volume) && (volume.bound?.capacityBytes ?? 0) >= wantedBytes);
  return { quotaBackendBytes: hasGrown ? Math.max(before, quotaBytesFor(wantedBytes)) : before };
}

/** Adopted members may have had etcd's default quota. With a lower one, they could reject writes from the start. */
function quotaBytesForUnknownStore(volumeBytes: number): number {
  return Math.max(quotaBytesFor(volumeBytes), Math.min(etcdDefaultQuotaBytes, quotaBytesMaxOf(volumeBytes)));
}

/** Returns the size in bytes. If no PVC is bound yet, the size in the spec applies. */
function smallestVolumeOf({ members, observation }: View): number {
  const bound = members.flatMap(({ volume }) => volume?.bound?.capacityBytes ?? []);
  return bound.length > 0 ? Math.min(...bound) : amountOf(observation.cluster.spec.storage.size);
}

function largestStoreOf({ members }: View): number {
  return Math.max(...members.map(({ probe }) => probe?.dbSizeBytes ?? 0));
}

export function quotaConditionOf({ observation: { cluster } }: View): ClusterConditionOf<"QuotaFits"> {
  const type = "QuotaFits";
  const { size } = cluster.spec.storage;
  // Until its quota is recorded, a new cluster is checked against the quota that it is about to get.
  const unrecorded =
    cluster.status?.clusterId === undefined ? quotaBytesFor(amountOf(size)) : etcdDefaultQuotaBytes;
  const quotaBytes =
    cluster.spec.options.quotaBackendBytes ?? cluster.status?.quotaBackendBytes ?? unrecorded;
  const fit = fitOf(quotaBytes, amountOf(size));
  switch (fit) {
    case "TooLarge":
      return { type, isTrue: false, reason: "QuotaTooLarge", message: tooLargeText(quotaBytes, size) };
    case "NoRoomForCopy": {
      const message =
        `a database of ${quotaBytes} bytes leaves too little free space on a volume of ${size} to ` +
        "defragment it or to take a snapshot";
      return { type, isTrue: false, reason: fit, message };
    }
    case "Fits":
      return { type, isTrue: true, reason: fit, message: `the storage quota is ${quotaBytes} bytes` };
  }
}

function tooLargeText(quotaBytes: number, size: string | number): string {
  return (
    `the storage quota of ${quotaBytes} bytes plus the WAL does not fit on volumes of ${size}, so ` +
    "all disks would fill up at once: lower spec.options.quotaBackendBytes or raise " +
    "spec.storage.size"
  );
}
