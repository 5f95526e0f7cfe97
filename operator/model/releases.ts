// Says which member release has which feature, and compares etcdlike releases and etcd versions.
import type { Cluster } from "./objects.ts";

/** The version for the earlier of two builds released as 0.1.0. Its suffix makes it sort before the later build. */
export const firstRelease = "0.1.0-82b1ff0";

/** Orders versions of the form x.y.z. One with a suffix such as -rc.1 comes before the one without. */
export function compareVersions(a: string, b: string): number {
  const partsOf = (version: string) => {
    const [numbers = "", suffix] = version.split("-");
    return [...numbers.split(".").map((part) => Number.parseInt(part, 10)), suffix === undefined ? 1 : 0];
  };
  const right = partsOf(b);
  const differences = partsOf(a).map((part, i) => part - (right[i] ?? 0));
  return differences.find((difference) => difference !== 0) ?? 0;
}

/** The first release of the members' image with each feature. Add a row for everything that an older image lacks. */
export const firstReleaseWith = {
  authentication: "0.1.0",
  archive: "0.2.0",
  defaultCorruptionChecks: "0.2.0",
  etcd37: "0.2.0",
  latestSnapshot: "0.2.0",
  migration: "0.2.0",
  rootPasswordReset: "0.2.0",
  twoLearners: "0.2.0",
  compactNearQuota: "0.3.0",
  /** Prefix quotas and leader priorities. */
  liveSettings: "0.3.0",
  membershipProtection: "0.3.0",
  quotaCountsPadding: "0.3.0",
  restoreLoginCheck: "0.3.0",
  /** Server-side encryption and proxies. */
  s3Options: "0.3.0",
  survivorWithoutLogin: "0.3.0",
  writeFence: "0.3.0",
  /** A restore from a survivor whose volume is damaged. */
  acceptLoss: "0.4.0",
  /** It depends on the release that created the cluster, not on the image. */
  defaultRequests: "0.5.0",
  auditLog: "0.6.0",
  /** Azure Blob Storage and Google Cloud Storage. */
  cloudStorage: "0.6.0",
  /** Choosing a history, and starting empty if there is no backup. */
  histories: "0.6.0",
} as const;

export type Feature = keyof typeof firstReleaseWith;

/** `release` is a spec.version, or the release that a member reports. */
export function supports(release: string, feature: Feature): boolean {
  return compareVersions(release, firstReleaseWith[feature]) >= 0;
}

/** Returns a message if spec.version lacks the feature. `name` is the message's subject. */
export function versionError(version: string, feature: Feature, name: string): string | undefined {
  if (supports(version, feature)) return undefined;
  return `${name} needs etcdlike ${firstReleaseWith[feature]} or newer, but spec.version is ${version}`;
}

/** Returns a message if spec.version cannot reach the kind of storage that a destination or a source names. */
export function storageVersionError(
  version: string,
  { azure, gcs }: { readonly azure?: unknown; readonly gcs?: unknown },
): string | undefined {
  if (azure !== undefined) return versionError(version, "cloudStorage", "Azure Blob Storage");
  return gcs === undefined ? undefined : versionError(version, "cloudStorage", "Google Cloud Storage");
}

/**
 * Returns the release whose defaults the cluster has, or undefined before 0.3.0. Operator 0.3.0 and its CRDs lack
 * status.createdByRelease, and mark their clusters only with status.membershipProtection.
 */
export function createdByReleaseOf({ status }: Cluster): string | undefined {
  return status?.createdByRelease ?? (status?.membershipProtection === true ? "0.3.0" : undefined);
}
