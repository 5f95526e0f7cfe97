// Expands PVCs when spec.storage.size grows. If the StorageClass does not allow it, the API server rejects the request, and the
// rejection is recorded on the PVC so that it is not retried constantly.

import type { ClusterStatus } from "../../../api/cluster-status.ts";
import type { ClusterConditionOf } from "../../../api/reasons.ts";
import { amountOf } from "../../../lib/quantity.ts";
import { explain } from "../../../model/advice.ts";
import type { VolumeFact } from "../../../model/observation.ts";
import { isUsable } from "../../../model/volumes.ts";
import { act, type Step } from "../../base/decision.ts";
import type { MemberView, View } from "../../base/view.ts";

/** The delay before a rejected expansion is retried, in case the StorageClass has changed. */
const rejectionRetryMs = 600_000;

/** Returns the next step to resize a PVC. It stops no member, so it also runs during operations and without quorum. */
export function stepToExpandVolume(view: View): Step | undefined {
  const { size } = view.observation.cluster.spec.storage;
  const wantedBytes = amountOf(size);
  for (const { name, member, volume } of view.members) {
    if (member === undefined) continue;
    // The size may also decrease, if the user has reverted a rejected expansion.
    if (amountOf(member.spec.storage.size) !== wantedBytes) {
      return act({ kind: "UpdateMember", name, storageSize: size, why: `spec.storage.size is ${size}` });
    }
    if (!isUsable(volume) || volume.bound === undefined) continue;
    const { requestedBytes, capacityBytes } = volume.bound;
    // Kubernetes lets a PVC lower its request as long as the request exceeds its capacity.
    const isTooLarge = requestedBytes > wantedBytes && wantedBytes > capacityBytes;
    if (!(requestedBytes < wantedBytes || isTooLarge) || isRejected(view, volume)) continue;
    const why = `the PVC requests ${requestedBytes} bytes, but spec.storage.size is ${size}`;
    return act({ kind: "ResizeVolume", name: volume.name, size, why });
  }
  return undefined;
}

/**
 * Whether the member must be replaced to change its StorageClass. A member that was created for the desired class is
 * never replaced, even if a webhook changed its PVC's class.
 */
export function needsClassChange({ observation }: View, { member, volume }: MemberView): boolean {
  const wanted = observation.cluster.spec.storage.storageClassName;
  if (wanted === undefined || member === undefined || volume === undefined) return false;
  return member.spec.storage.storageClassName !== wanted && volume.storageClassName !== wanted;
}

/** Returns status.storageSize: the largest provisioned size, as volumes cannot shrink. Excess capacity is ignored. */
export function storageRecordOf(view: View): Pick<ClusterStatus, "storageSize"> {
  const sizes = view.members.flatMap(({ volume }) =>
    volume?.bound === undefined ? [] : Math.min(volume.bound.requestedBytes, volume.bound.capacityBytes),
  );
  if (sizes.length > 0) return { storageSize: String(Math.max(...sizes)) };
  const { storageSize } = view.observation.cluster.status ?? {};
  return storageSize === undefined ? {} : { storageSize };
}

/** Reports whether every member has the storage that the spec requests, and why not. */
export function storageConditionOf(view: View): ClusterConditionOf<"StorageReady"> {
  const type = "StorageReady";
  const { size } = view.observation.cluster.spec.storage;
  const wantedBytes = amountOf(size);
  const volumes = view.members.flatMap(({ volume }) => (isUsable(volume) ? [volume] : []));
  const small = (volume: VolumeFact) => (volume.bound?.requestedBytes ?? wantedBytes) < wantedBytes;
  const rejected = volumes.find((volume) => small(volume) && volume.resizeRejection !== undefined);
  if (rejected?.resizeRejection !== undefined) {
    const message = `PVC ${rejected.name} cannot be resized to ${size}: ${rejected.resizeRejection.message}`;
    return { type, isTrue: false, reason: "ResizeRefused", message };
  }
  const failed = volumes.find(({ bound }) => bound?.resizeError !== undefined);
  if (failed !== undefined) {
    const message = `PVC ${failed.name} cannot be expanded: ${failed.bound?.resizeError}`;
    return {
      type,
      isTrue: false,
      reason: "ResizeFailed",
      message: explain({ message, cause: { code: "ResizeFailed" } }),
    };
  }
  const unbound = volumes.find((volume) => volume.bound === undefined);
  if (unbound !== undefined) {
    return {
      type,
      isTrue: false,
      reason: "NotBound",
      message: `PVC ${unbound.name} is not bound yet${unbound.problem === undefined ? "" : `: ${unbound.problem.message}`}`,
    };
  }
  const moving = view.members.find((one) => needsClassChange(view, one));
  if (moving !== undefined) {
    const message = `${moving.name} is not on StorageClass ${view.observation.cluster.spec.storage.storageClassName} yet`;
    return { type, isTrue: false, reason: "ChangingClass", message };
  }
  const growing = volumes.find((volume) => small(volume) || (volume.bound?.capacityBytes ?? 0) < wantedBytes);
  if (growing?.bound !== undefined) {
    const { capacityBytes, isFileSystemPending } = growing.bound;
    const rest = isFileSystemPending ? "; the file system resize is pending on the node" : "";
    const message = `PVC ${growing.name} has ${capacityBytes} bytes and is being expanded to ${size}${rest}`;
    return { type, isTrue: false, reason: "Resizing", message };
  }
  const isComplete = view.members.length > 0 && volumes.length === view.members.length;
  const expanding = volumes.find(({ bound }) => (bound?.requestedBytes ?? 0) > (bound?.capacityBytes ?? 0));
  const rest =
    expanding === undefined
      ? ""
      : `; PVC ${expanding.name} still requests ${expanding.bound?.requestedBytes} bytes, because Kubernetes ` +
        "cannot lower a request back to the current capacity";
  return isComplete
    ? { type, isTrue: true, reason: "Sized", message: `every member has a volume of ${size}${rest}` }
    : { type, isTrue: false, reason: "Incomplete", message: "not every member has a PVC" };
}

function isRejected(view: View, { resizeRejection: rejection }: VolumeFact): boolean {
  const { nowMs, cluster } = view.observation;
  if (rejection === undefined || rejection.size !== String(cluster.spec.storage.size)) return false;
  return nowMs - rejection.atMs < rejectionRetryMs;
}
