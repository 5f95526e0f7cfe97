// Reads the manifests that releases before 0.6.0 have stored. Their snapshots must always restore, so nothing here may be
// deleted. test/e2e/released has the samples.

import { describedOf, isOfCluster, type ListedSnapshot } from "./catalog.ts";
import type { Manifest } from "./manifest.ts";

/** Whether a release before 0.6.0 wrote the manifest, which then says nothing about restores. */
export function lacksIds({ members, lineage }: Manifest): boolean {
  return members === undefined && lineage === undefined;
}

/** Whether all manifests of the cluster are from releases before 0.6.0, so that its newest snapshot is the latest. */
export function isLegacyLocation(listed: readonly ListedSnapshot[], cluster: string | undefined): boolean {
  return describedOf(listed).every(({ manifest }) => lacksIds(manifest) || !isOfCluster(manifest, cluster));
}
