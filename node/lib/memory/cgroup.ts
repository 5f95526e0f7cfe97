// Finds the memory limit of this process in cgroup v1 and v2. The limit of an ancestor cgroup, such as a systemd slice
// or an ECS task, kills the process just the same, but Node reports only the limit of the process's own cgroup.

import { dirname, join, relative } from "node:path";
import { readKernelFile } from "./kernel-file.ts";

export interface CgroupLimit {
  readonly bytes: number;
  /** The file that holds the limit. */
  readonly source: string;
}

interface CgroupVersion {
  /** Matches the process's line in /proc/self/cgroup, and captures its path. */
  readonly membership: RegExp;
  /** Matches the end of a line of /proc/self/mountinfo. */
  readonly mount: RegExp;
  readonly defaultMountPoint: string;
  /** The files of a cgroup that hold a limit, with patterns that capture it. */
  readonly limits: Readonly<Record<string, RegExp>>;
}

const versions: readonly CgroupVersion[] = [
  {
    membership: /^\d+:(?:[^:]*,)?memory(?:,[^:]*)?:(.*)$/m,
    mount: / - cgroup \S+ (?:\S+,)?memory(?:,|$)/,
    defaultMountPoint: "/sys/fs/cgroup/memory",
    // memory.stat includes the limits of ancestors that a container cannot see.
    limits: { "memory.limit_in_bytes": /^(\d+)/, "memory.stat": /^hierarchical_memory_limit (\d+)/m },
  },
  {
    membership: /^0::(.*)$/m,
    mount: / - cgroup2 /,
    defaultMountPoint: "/sys/fs/cgroup",
    // Above memory.high the kernel throttles a process until it hardly runs.
    limits: { "memory.max": /^(\d+)/, "memory.high": /^(\d+)/ },
  },
];

type Read = (path: string) => string;

/** Returns the lowest memory limit of the process's cgroup and its ancestors. With none set, v1 reports a huge value. */
export function cgroupMemoryLimit(read: Read = readKernelFile): CgroupLimit | undefined {
  let lowest: CgroupLimit | undefined;
  for (const version of versions) {
    const dirs = cgroupDirs(version, read);
    for (const [name, pattern] of Object.entries(version.limits)) {
      for (const source of dirs.map((dir) => join(dir, name))) {
        const bytes = Number(pattern.exec(read(source))?.[1] ?? Number.POSITIVE_INFINITY);
        if (bytes < (lowest?.bytes ?? Number.POSITIVE_INFINITY)) lowest = { bytes, source };
      }
    }
  }
  return lowest;
}

/** Returns the directories in which the process's cgroup and its ancestors may be visible. */
function cgroupDirs({ membership, mount, defaultMountPoint }: CgroupVersion, read: Read): readonly string[] {
  const own = membership.exec(read("/proc/self/cgroup"))?.[1];
  // A cgroup outside the process's cgroup namespace is not visible.
  if (own === undefined || own.startsWith("/..")) return [];
  const mounts = read("/proc/self/mountinfo")
    .split("\n")
    .filter((line) => mount.test(line))
    .map((line) => line.split(" ").slice(3, 5).map(unescaped));
  const dirs = new Set<string>();
  // A container often has only its part of the tree mounted. `root` is the cgroup at the mount point.
  for (const [root = "", mountPoint = ""] of [...mounts, ["/", defaultMountPoint]]) {
    const below = relative(root, own);
    if (below.startsWith("..")) continue;
    for (let path = join("/", below); path !== "/"; path = dirname(path)) dirs.add(join(mountPoint, path));
    dirs.add(mountPoint);
  }
  return [...dirs];
}

/** mountinfo writes spaces and backslashes as octal escapes. */
function unescaped(text: string): string {
  return text.replace(/\\([0-7]{3})/g, (_, digits: string) =>
    String.fromCharCode(Number.parseInt(digits, 8)),
  );
}
