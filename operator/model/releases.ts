// Says which release has which feature, and compares etcdlike releases and etcd versions.
import type { Condition } from "../api/conditions.ts";
import { tooOldReasons } from "../api/reasons.ts";
import { conditionOf } from "./conditions.ts";
import type { Cluster } from "./objects.ts";

/** The oldest release whose members this operator manages, and whose operator it takes over from. */
export const releaseMin = "0.6.0";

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

/** The first release with each feature. Add a row for everything that members of `releaseMin` lack, and for each new default. */
const firstReleaseWith = {
  /** It depends on the release that created the cluster, not on the image. */
  defaultRequests: "0.5.0",
  maxAge: "0.7.0",
} as const;

/** `release` is a spec.version, the release that a member reports, or the one that created a cluster. It is undefined before 0.3.0. */
export function supports(release: string | undefined, feature: keyof typeof firstReleaseWith): boolean {
  return release !== undefined && compareVersions(release, firstReleaseWith[feature]) >= 0;
}

/**
 * Returns the release whose defaults the cluster has, or undefined before 0.3.0. Operator 0.3.0 marked its clusters and their
 * PVCs only as having membership protection.
 */
export function createdByReleaseOf({ status }: Cluster): string | undefined {
  return status?.createdByRelease ?? (status?.membershipProtection === true ? "0.3.0" : undefined);
}

/** Returns the condition that says why the operator leaves the cluster alone, if it does. */
export function tooOldConditionOf(cluster: Cluster): Condition | undefined {
  const condition = conditionOf(cluster, "VersionsCompatible");
  return tooOldReasons.some((reason) => reason === condition?.reason) ? condition : undefined;
}
