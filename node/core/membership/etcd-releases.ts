// Says which etcd releases can start on data in etcd's format. test/e2e/archive/restored.test.ts tries them.

import { compareVersions, lowestClusterVersion, parseVersion, versionOf } from "./cluster-version.ts";

const knownReleases = ["3.5", "3.6", "3.7"];

export interface StoreVersions {
  readonly clusterVersion: string | undefined;
  readonly storageVersion?: string | undefined;
}

/** Returns the releases that support all these stores. etcd supports no data of a newer cluster version than its own. */
export function etcdReleasesFor(...stores: readonly StoreVersions[]): readonly string[] {
  const versions = stores.map(({ clusterVersion = "", storageVersion = "" }) => {
    const version = parseVersion(clusterVersion) ?? lowestClusterVersion;
    const isDecided = compareVersions(version, lowestClusterVersion) > 0;
    return isDecided ? version : (parseVersion(storageVersion) ?? version);
  });
  return knownReleases.filter((release) =>
    versions.every((version) => compareVersions(versionOf(`${release}.0`), version) >= 0),
  );
}

/** Returns a sentence without its full stop. Pass no releases for a directory in etcdlike's own layout. */
export function canStartText(releases: readonly string[]): string {
  if (releases.length === 0) return "etcdlike can start on the result, but etcd cannot";
  return `etcdlike and etcd ${releases.join(", ")} can start on the result`;
}
