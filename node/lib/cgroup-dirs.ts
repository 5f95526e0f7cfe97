// Finds the directories of this process's cgroup and its ancestors, in cgroup v1 and v2. The limit of an ancestor, such
// as a systemd slice or an ECS task, applies to the process just the same.

import { dirname, join, relative } from "node:path";
import { type Mount, mountsFile, parseMounts } from "./mounts.ts";

interface Hierarchy {
  /** Matches the process's line in /proc/self/cgroup, and captures its path. */
  readonly membership: RegExp;
  readonly isMountedBy: (mount: Mount) => boolean;
  readonly defaultMountPoint: string;
}

/** Returns the content of a file, or "" if it cannot be read. */
export type Read = (path: string) => string;

/** Returns the directories that may be visible, in the controller's v1 hierarchy and then in the v2 hierarchy. */
export function controllerDirs(controller: "memory" | "pids", read: Read): readonly string[] {
  const hierarchies: readonly Hierarchy[] = [
    {
      membership: new RegExp(`^\\d+:(?:[^:]*,)?${controller}(?:,[^:]*)?:(.*)$`, "m"),
      isMountedBy: ({ type, options }) => type === "cgroup" && options.includes(controller),
      defaultMountPoint: `/sys/fs/cgroup/${controller}`,
    },
    {
      membership: /^0::(.*)$/m,
      isMountedBy: ({ type }) => type === "cgroup2",
      defaultMountPoint: "/sys/fs/cgroup",
    },
  ];
  return hierarchies.flatMap((hierarchy) => dirsIn(hierarchy, read));
}

function dirsIn({ membership, isMountedBy, defaultMountPoint }: Hierarchy, read: Read): readonly string[] {
  const own = membership.exec(read("/proc/self/cgroup"))?.[1];
  // A cgroup outside the process's cgroup namespace is not visible.
  if (own === undefined || own.startsWith("/..")) return [];
  const mounts = parseMounts(read(mountsFile)).filter(isMountedBy);
  const dirs = new Set<string>();
  // A container often has only its part of the tree mounted. `root` is the cgroup at the mount point.
  for (const { root, point } of [...mounts, { root: "/", point: defaultMountPoint }]) {
    const below = relative(root, own);
    if (below.startsWith("..")) continue;
    for (let path = join("/", below); path !== "/"; path = dirname(path)) dirs.add(join(point, path));
    dirs.add(point);
  }
  return [...dirs];
}
