// Backup tools and Git recreate objects without their status. The part of a cluster's status that affects behaviour is therefore
// also kept in an annotation on every member's PVC, where it stays with the data.
import { isLineage, type Lineage } from "../../node/common/lineage.ts";
import { accountsMax, restoreHistoryMax } from "../api/cluster-status.ts";
import type { TrustRecord } from "../api/tls-status.ts";
import { shortHashOf } from "./certificates.ts";
import { definedOf } from "./defined.ts";
import { type ByPlane, parseTrustRecord } from "./trust.ts";

export interface VolumeRecord {
  /** A copy of status.quotaBackendBytes; absent on clusters that have etcd's default quota. */
  readonly quotaBackendBytes?: number;
  /** Whether clients may connect from anywhere while spec.access is absent. */
  readonly isOpen: boolean;
  /** A copy of status.createdByRelease. */
  readonly createdByRelease?: string;
  /** A copy of status.membershipProtection. */
  readonly isProtected?: true;
  /** A copy of status.lineage; absent on clusters that were never restored. */
  readonly lineage?: Lineage;
  /** A copy of status.certificates[].trust; absent on clusters whose CAs the operator does not manage. */
  readonly trust?: ByPlane<TrustRecord>;
  /** A copy of status.restored: the IDs of the restores that have already run. */
  readonly restored: readonly string[];
  /** The `accountHashOf` of each user and role that the operator manages. The full names might not fit into an annotation. */
  readonly accounts: readonly string[];
}

export function accountHashOf(kind: "User" | "Role", name: string): string {
  return shortHashOf(`${kind} ${name}`);
}

/** Parses the PVC annotation. Returns undefined if it is missing or invalid. */
export function parseVolumeRecord(text: string | undefined): VolumeRecord | undefined {
  let fields: Partial<Record<keyof VolumeRecord, unknown>>;
  try {
    fields = Object(JSON.parse(text ?? "{}"));
  } catch {
    return undefined;
  }
  const { quotaBackendBytes, isOpen, createdByRelease, isProtected, lineage, restored, accounts } = fields;
  if (
    typeof isOpen !== "boolean" ||
    !areHashes(restored, restoreHistoryMax) ||
    !areHashes(accounts, 2 * accountsMax)
  ) {
    return undefined;
  }
  const hasQuota = Number.isSafeInteger(quotaBackendBytes) && Number(quotaBackendBytes) > 0;
  const isRelease = typeof createdByRelease === "string" && /^\d{1,6}(\.\d{1,6}){2}$/.test(createdByRelease);
  const { peer, client }: ByPlane<unknown> = Object(fields.trust);
  const trust = definedOf({ peer: parseTrustRecord(peer), client: parseTrustRecord(client) });
  return {
    ...(hasQuota ? { quotaBackendBytes: Number(quotaBackendBytes) } : {}),
    isOpen,
    ...(isRelease && { createdByRelease }),
    ...(isProtected === true && { isProtected }),
    ...(isLineage(lineage) && { lineage }),
    ...(Object.keys(trust).length > 0 && { trust }),
    restored,
    accounts,
  };
}

function areHashes(list: unknown, countMax: number): list is readonly string[] {
  const isHash = (one: unknown) => typeof one === "string" && /^[0-9a-f]{16}$/.test(one);
  return Array.isArray(list) && list.length <= countMax && list.every(isHash);
}

interface VolumeWithRecord {
  readonly record?: VolumeRecord;
  readonly isQuarantined: boolean;
  readonly isTerminating: boolean;
}

/** Returns the records on the PVCs that are in use. Quarantined PVCs are skipped, because their records are stale. */
export function recordsOf(volumes: readonly VolumeWithRecord[]): readonly VolumeRecord[] {
  return volumes.flatMap(({ record, isQuarantined, isTerminating }) =>
    record === undefined || isQuarantined || isTerminating ? [] : [record],
  );
}
