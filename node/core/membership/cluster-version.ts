// The cluster version: the etcd version whose features every member supports. The leader decides it, and every member
// stores it. Only major and minor matter, so the version string always ends in ".0".

import { assert } from "../../lib/assert.ts";
import { type DataVersion, defaultDataVersion, highestDataVersion } from "../../lib/version.ts";

export interface ClusterVersion {
  readonly major: number;
  readonly minor: number;
}

/** The version that a new cluster gets while the leader does not know the release of every member. */
export const lowestClusterVersion: ClusterVersion = { major: 3, minor: 0 };

/** Parses a text such as "3.6.14" or "3.6.0-rc.1". Returns undefined for anything but a complete version. */
export function parseVersion(text: string): ClusterVersion | undefined {
  const match = /^(\d{1,9})\.(\d{1,9})\.\d{1,9}(?:[-+].*)?$/.exec(text);
  return match === null ? undefined : { major: Number(match[1]), minor: Number(match[2]) };
}

/** Parses a version string that is known to be valid, because it is a constant or was validated before. */
export function versionOf(text: string): ClusterVersion {
  const version = parseVersion(text);
  assert(version !== undefined, "a cluster version must have a form like 3.6.0", { text });
  return version;
}

export function formatVersion({ major, minor }: ClusterVersion): string {
  return `${major}.${minor}.0`;
}

/** Returns a negative number when `a` is the older version. */
export function compareVersions(a: ClusterVersion, b: ClusterVersion): number {
  return a.major - b.major || a.minor - b.minor;
}

/** Says whether a store at this cluster version records its storage version. A 3.5 store does not. */
export function hasStorageVersion(clusterVersion: string | undefined): boolean {
  return (
    clusterVersion === undefined || compareVersions(versionOf(clusterVersion), { major: 3, minor: 6 }) >= 0
  );
}

/**
 * Returns the version at which a store is written and served: the cluster version, but at least 3.6. Until a restored
 * cluster has decided its version, the snapshot's storage version is used instead.
 */
export function dataVersionOf(
  clusterVersion: string | undefined,
  storageVersion: string | undefined,
): DataVersion {
  const isDecided = clusterVersion !== undefined && clusterVersion !== formatVersion(lowestClusterVersion);
  const version = parseVersion((isDecided ? clusterVersion : storageVersion) ?? "") ?? lowestClusterVersion;
  return compareVersions(version, versionOf(highestDataVersion)) >= 0
    ? highestDataVersion
    : defaultDataVersion;
}

/** Says whether a version string such as "3.8.0" is above the highest data version that etcdlike supports. */
export function isVersionTooNew(text: string | undefined): boolean {
  const [major = 0, minor = 0] = (text ?? "").split(".").map(Number);
  return compareVersions({ major, minor }, versionOf(highestDataVersion)) > 0;
}

/** The command that downgrades a cluster from the next etcd version to the highest version that etcdlike supports. */
export const downgradeCommand = `etcdctl downgrade enable ${highestDataVersion.replace(/\.0$/, "")}`;

/** Says whether `to` is exactly one minor version below `from`, which is the only downgrade allowed. */
export function isDowngrade(from: ClusterVersion, to: ClusterVersion): boolean {
  return to.major === from.major && to.minor === from.minor - 1;
}

/** The state of a downgrade of the cluster that an administrator requested. */
export type Downgrade = { readonly isEnabled: false } | { readonly isEnabled: true; readonly target: string };

export interface VersionDecision {
  readonly current: ClusterVersion | undefined;
  readonly downgrade: Downgrade;
  /** The server version of each member, or undefined for a member that did not respond. The list is never empty. */
  readonly releases: readonly (string | undefined)[];
}

/** Returns the version that the leader sets now, or undefined when it stays the same. The rules are etcd's. */
export function decideClusterVersion({
  current,
  downgrade,
  releases,
}: VersionDecision): ClusterVersion | undefined {
  const lowest = lowestRelease(releases);
  if (current === undefined) return lowest ?? lowestClusterVersion;
  if (lowest === undefined) return undefined;
  if (!downgrade.isEnabled) {
    return lowest.major === current.major && lowest.minor > current.minor ? lowest : undefined;
  }
  const target = versionOf(downgrade.target);
  return isDowngrade(current, target) && isDowngrade(lowest, target) ? target : undefined;
}

/** Says whether all members run the requested version. The leader then ends the downgrade, as in etcd. */
export function isDowngradeOver(downgrade: Downgrade, releases: readonly (string | undefined)[]): boolean {
  if (!downgrade.isEnabled) return false;
  const target = versionOf(downgrade.target);
  return releases.every((release) => {
    const version = release === undefined ? undefined : parseVersion(release);
    return version !== undefined && compareVersions(version, target) === 0;
  });
}

/** Returns the lowest server version of all members, or undefined if any member's version is unknown. */
function lowestRelease(releases: readonly (string | undefined)[]): ClusterVersion | undefined {
  assert(releases.length > 0, "the cluster has no members");
  let lowest: ClusterVersion | undefined;
  for (const release of releases) {
    const version = release === undefined ? undefined : parseVersion(release);
    if (version === undefined) return undefined;
    if (lowest === undefined || compareVersions(version, lowest) < 0) lowest = version;
  }
  return lowest;
}
