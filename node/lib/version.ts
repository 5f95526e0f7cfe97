// The compatible version is the one that clients and tools see where etcd would name its own. The build version is our
// own and changes independently.

/** The etcd release whose behaviour this member has. */
export const compatibleVersion = "3.6.14";

/** The cluster version that members of this release agree on when all of them run it. */
export const compatibleClusterVersion = "3.6.0";

/** The version of the store's layout, as Status and /version report it. */
export const storageVersion = "3.6.0";

/** The version of this program. `npm version` copies it here from package.json. */
export const buildVersion = "0.2.0";
