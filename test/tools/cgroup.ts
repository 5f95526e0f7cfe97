// Creates cgroups on a machine with cgroup v1 or v2. It needs root.
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../node/lib/assert.ts";

export const cgroupRoot = "/sys/fs/cgroup";

/** A hybrid system counts as v1, because its controllers are in the v1 hierarchies. */
export const isCgroupV2 = existsSync(join(cgroupRoot, "cgroup.controllers"));

const v1Names = { memory: "memory", io: "blkio", cpu: "cpu", pids: "pids" } as const;

/**
 * Creates an empty cgroup that has the controller, and returns its directory. In v1 it is a child of this process's
 * cgroup, whose limits still apply. In v2 it is a child of the root, because no other cgroup may both contain processes
 * and enable controllers for its children.
 */
export function createCgroup(controller: keyof typeof v1Names): string {
  if (isCgroupV2) {
    enableControllers(cgroupRoot, [controller]);
    return mkdtempSync(join(cgroupRoot, "etcdlike-"));
  }
  const name = v1Names[controller];
  const own = new RegExp(`^\\d+:(?:\\w+,)*${name}(?:,\\w+)*:(.*)$`, "m").exec(
    readFileSync("/proc/self/cgroup", "utf8"),
  )?.[1];
  return mkdtempSync(join(cgroupRoot, name, must(own, "the controller is mounted", { name }), "etcdlike-"));
}

/** Enables controllers for the children of a v2 cgroup. */
export function enableControllers(directory: string, controllers: readonly string[]): void {
  try {
    writeFileSync(join(directory, "cgroup.subtree_control"), controllers.map((name) => `+${name}`).join(" "));
  } catch (cause) {
    throw new Error(
      `cannot enable ${controllers.join(", ")} in ${directory}; this needs root, and in a container the host's cgroup namespace`,
      { cause },
    );
  }
}

/** Returns a wrapper that runs the command appended to it in the cgroup. */
export function cgroupPrefix(directory: string): readonly string[] {
  return ["sh", "-c", 'echo $$ >"$0" && exec "$@"', join(directory, "cgroup.procs")];
}
