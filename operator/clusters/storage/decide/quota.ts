// Checks the members' storage quota against the size of their volumes.
import type { ClusterStatus } from "../../../api/cluster-status.ts";
import type { ClusterConditionOf } from "../../../api/reasons.ts";
import { amountOf } from "../../../lib/quantity.ts";
import {
  etcdDefaultQuotaBytes,
  quotaBytesFor,
  quotaBytesMaxOf,
  quotaFitOf,
} from "../../../model/disk-space.ts";
import type { Observation } from "../../../model/observation.ts";
import { recordsOf } from "../../../model/volume-record.ts";
import { isUsable } from "../../../model/volumes.ts";
import { type Step, wait } from "../../base/decision.ts";
import type { MemberView, View } from "../../base/view.ts";

/** The upper limit of the default quota before operator 0.2.0. Clusters with this quota keep it, to avoid restarts. */
const legacyQuotaBytesMax = 8 * 2 ** 30;
/** The fraction of the quota above which a database counts as nearly full. */
const nearlyFullRatio = 0.9;

/** Blocks the creation of a cluster whose disks would fill up before it raises NOSPACE. */
export function checkQuotaFits({ cluster }: Pick<Observation, "cluster">): Step | undefined {
  const { size } = cluster.spec.storage;
  const quotaBytes = cluster.spec.options.quotaBackendBytes;
  if (quotaBytes === undefined || quotaFitOf(quotaBytes, amountOf(size)) !== "TooLarge") return undefined;
  return wait(tooLargeText(quotaBytes, size), "QuotaTooLarge");
}

/** Blocks a rolling update to a larger quota that does not fit. Running members are left unchanged. */
export function checkNewQuotaFits({ cluster }: Observation, { probe }: MemberView): Step | undefined {
  const quotaBytes = cluster.spec.options.quotaBackendBytes ?? 0;
  return probe !== undefined && quotaBytes > probe.dbQuotaBytes ? checkQuotaFits({ cluster }) : undefined;
}

/**
 * Returns status.quotaBackendBytes, which is set at bootstrap and raised once all volumes have grown. Adopted members
 * keep their current quota, or the quota recorded on their PVCs.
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
    const quotaBackendBytes = quotaBytesFor(minVolumeBytesOf(view));
    if (maxDbBytesOf(view) < quotaBackendBytes * nearlyFullRatio) return { quotaBackendBytes };
  }
  if (before === undefined) {
    const isNew = step.kind === "Begin" && step.operation.type === "Bootstrap";
    if (isNew) return { quotaBackendBytes: quotaBytesFor(wantedBytes) };
    if (step.kind !== "RecordClusterId") return {};
    const known = Math.max(...view.members.map(({ probe }) => probe?.dbQuotaBytes ?? 0));
    const quotaBackendBytes = known > 0 ? known : quotaBytesForUnknownStore(minVolumeBytesOf(view));
    return quotaBackendBytes === etcdDefaultQuotaBytes ? {} : { quotaBackendBytes };
  }
  if (before === legacyQuotaBytesMax) return { quotaBackendBytes: before };
  const hasGrown =
    view.members.length > 0 &&
    view.members.every(({ volume }) => isUsable(volume) && (volume.bound?.capacityBytes ?? 0) >= wantedBytes);
  return { quotaBackendBytes: hasGrown ? Math.max(before, quotaBytesFor(wantedBytes)) : before };
}

/** Returns a quota for adopted data of unknown size: at least etcd's default if that fits, as the data may need it. */
function quotaBytesForUnknownStore(volumeBytes: number): number {
  return Math.max(quotaBytesFor(volumeBytes), Math.min(etcdDefaultQuotaBytes, quotaBytesMaxOf(volumeBytes)));
}

/** Returns the capacity of the smallest bound PVC in bytes, or spec.storage.size if none is bound yet. */
function minVolumeBytesOf({ members, observation }: View): number {
  const bound = members.flatMap(({ volume }) => volume?.bound?.capacityBytes ?? []);
  return bound.length > 0 ? Math.min(...bound) : amountOf(observation.cluster.spec.storage.size);
}

function maxDbBytesOf({ members }: View): number {
  return Math.max(...members.map(({ probe }) => probe?.dbSizeBytes ?? 0));
}

export function quotaConditionOf({ observation: { cluster } }: View): ClusterConditionOf<"QuotaFits"> {
  const type = "QuotaFits";
  const { size } = cluster.spec.storage;
  // Until its quota is recorded, a new cluster is checked against the quota that it is about to get.
  const defaultQuota =
    cluster.status?.clusterId === undefined ? quotaBytesFor(amountOf(size)) : etcdDefaultQuotaBytes;
  const quotaBytes =
    cluster.spec.options.quotaBackendBytes ?? cluster.status?.quotaBackendBytes ?? defaultQuota;
  const fit = quotaFitOf(quotaBytes, amountOf(size));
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
