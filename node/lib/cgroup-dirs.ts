// Finds the directories of this process's cgroup and its ancestors, in cgroup v1 and v2. The limit of an ancestor, such
// as a systemd slice or an ECS task, applies to the process just the same.

import { dirname, join, relative } from "node:path";

interface Hierarchy {
  /** Matches the process's line in /proc/self/cgroup, and captures its path. */
  readonly membership: RegExp;
  /** Matches the end of a line of /proc/self/mountinfo. */
  readonly mount: RegExp;
  readonly defaultMountPoint: string;
}

/** Returns the content of a file, or "" if it cannot be read. */
export type Read = (path: string) => string;

/** Returns the directories that may be visible, in the controller's v1 hierarchy and then in the v2 hierarchy. */
export function controllerDirs(controller: "memory" | "pids", read: Read): readonly string[] {
  const hierarchies: readonly Hierarchy[] = [
    {
      membership: new RegExp(`^\\d+:(?:[^:]*,)?${controller}(?:,[^:]*)?:(.*)$`, "m"),
      mount: new RegExp(` - cgroup \\S+ (?:\\S+,)?${controller}(?:,|$)`),
      defaultMountPoint: `/sys/fs/cgroup/${controller}`,
    },
    { membership: /^0::(.*)$/m, mount: / - cgroup2 /, defaultMountPoint: "/sys/fs/cgroup" },
  ];
  return hierarchies.flatMap((hierarchy) => dirsIn(hierarchy, read));
}

function dirsIn({ membership, mount, defaultMountPoint }: Hierarchy, read: Read): readonly string[] {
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
