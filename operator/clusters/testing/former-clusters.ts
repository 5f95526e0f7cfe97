// The clusters that restores have replaced in the simulated cluster. Their disks are unchanged, so a rollback brings one back.

import type { MemberListEntry } from "../../model/observation.ts";
import { foundersOf, isFirst } from "./kubelet.ts";
import type { Disk } from "./member-model.ts";
import type { StoredObject } from "./memory-api.ts";
import type { Pods } from "./pods.ts";
import { Violation } from "./violation.ts";

interface Membership {
  readonly clusterId: string;
  readonly entries: MemberListEntry[];
}

export class FormerClusters {
  readonly #byDisk = new Map<Disk, Membership>();

  has(disk: Disk): boolean {
    return this.#byDisk.has(disk);
  }

  add(membership: Membership, disks: Iterable<Disk>): void {
    for (const disk of disks)
      if (disk.memberId !== undefined && !this.has(disk)) this.#byDisk.set(disk, membership);
  }

  /** Removes and returns the disk's cluster if the operator still records it as the current one. */
  resume(disk: Disk, recordedId: string | undefined): Membership | undefined {
    const membership = this.#byDisk.get(disk);
    if (membership?.clusterId !== recordedId) return undefined;
    for (const [other, own] of this.#byDisk) if (own === membership) this.#byDisk.delete(other);
    return membership;
  }
}

/** Throws a Violation unless all old members have stopped. */
export function checkStopped(pods: Pods, runningUids: Iterable<string>): void {
  const left = pods.all.filter((pod) => pods.isLost(pod) && !isFirst(pod));
  // A founder that was discarded before it had clients may outlive its grace period, on a late kubelet as on a lost node.
  const discarded = pods.all.filter((pod) => isFirst(pod) && pod.metadata.deletionTimestamp !== undefined);
  const isOld = (uid: string) => !discarded.some(({ metadata }) => metadata.uid === uid);
  if ([...runningUids].some(isOld) || left.length > 0)
    throw new Violation("members of before a restore still run");
}

/** Throws a Violation if a Pod exists that is not among the founders of the cluster that `founder` is about to form. */
export function checkOnlyFounders(pods: Pods, founder: StoredObject): void {
  const isAbandoned = (one: StoredObject) => isFirst(one) && one.metadata.deletionTimestamp !== undefined;
  const other = pods.all.find((one) => !foundersOf(founder).has(one.metadata.name) && !isAbandoned(one));
  if (other !== undefined)
    throw new Violation(`${founder.metadata.name} is to form a cluster while ${other.metadata.name} may run`);
}
