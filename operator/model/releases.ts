// Compares etcdlike releases and etcd versions.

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

/** Whether this spec.version has the features of 0.2.0, such as snapshot manifests and two concurrent learners. */
export function isAtLeast020(version: string): boolean {
  return compareVersions(version, "0.2.0") >= 0;
}

/** Whether this spec.version has the features of 0.3.0, such as write fencing and the login check of a trial restore. */
export function isAtLeast030(version: string): boolean {
  return compareVersions(version, "0.3.0") >= 0;
}
