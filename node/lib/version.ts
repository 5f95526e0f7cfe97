// The compatible version is the etcd version that a member reports to clients and tools. The build version is
// etcdlike's own, and changes independently.

/** Maps each cluster version to the etcd release that a member then reports (core/membership/cluster-version.ts). */
export const compatibleVersions = { "3.6.0": "3.6.18", "3.7.0": "3.7.5" } as const;

/** The cluster version, which also determines the layout of the members' stores. */
export type DataVersion = keyof typeof compatibleVersions;

/** The version of a new cluster. etcd 3.6 can read its data. */
export const defaultDataVersion: DataVersion = "3.6.0";

/** The highest supported cluster version. A store with a higher version is rejected. */
export const highestDataVersion: DataVersion = "3.7.0";

/** The etcd release that the program reports when no data version is known. */
export const compatibleVersion = compatibleVersions[defaultDataVersion];

/** The version of this program. `npm version` copies it here from package.json. */
export const buildVersion = "0.7.0";

/** The file that contains `buildVersion`: this one, or the chunk of the bundle that it is a part of. */
export const versionModuleUrl = import.meta.url;

/** Returns the body of GET /version, which is the same on the client port and the peer port. */
export function versionsJson(member: {
  serverVersion(): string;
  clusterVersion(): string | undefined;
  storageVersion(): string;
}): string {
  return JSON.stringify({
    etcdserver: member.serverVersion(),
    etcdcluster: member.clusterVersion() ?? "not_decided",
    storage: member.storageVersion(),
    etcdlike: buildVersion,
  });
}
