// Each node gets its own root cgroup, because kubelets that share one delete each other's Pods. The suite `arm64` runs
// this code on cgroup v2.
import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { cgroupRoot, enableControllers, isCgroupV2 } from "../tools/cgroup.ts";
import { attempt } from "./shell.ts";

/** The highest value of `cpu.weight`. */
const cpuWeightMax = 10_000;

/**
 * Creates the cgroup `/nodeName` with every controller. Its CPU weight is the default weight for each core, which is what
 * the Pods of a real node have relative to its other processes.
 */
export function createNodeCgroups(nodeName: string): Promise<void> {
  return isCgroupV2 ? createInV2(nodeName) : createInV1(nodeName);
}

/** Removes the node's cgroups and their descendants, except those that still contain a process. */
export async function removeNodeCgroups(nodeName: string): Promise<void> {
  for (const hierarchy of isCgroupV2 ? [""] : await readdir(cgroupRoot)) {
    const directory = join(cgroupRoot, hierarchy, nodeName);
    if (existsSync(directory))
      await attempt("find", directory, "-depth", "-type", "d", "-exec", "rmdir", "{}", ";");
  }
}

async function createInV1(nodeName: string): Promise<void> {
  for (const controller of await readdir(cgroupRoot)) {
    const directory = join(cgroupRoot, controller, nodeName);
    await mkdir(directory, { recursive: true });
    if (controller === "cpu")
      await writeFile(join(directory, "cpu.shares"), String(1024 * availableParallelism()));
    if (controller !== "cpuset") continue;
    for (const file of ["cpuset.cpus", "cpuset.mems"]) {
      await writeFile(join(directory, file), await readFile(join(cgroupRoot, controller, file)));
    }
  }
}

/** The cgroup enables controllers for its children, so it cannot contain processes itself, not even the kubelet. */
async function createInV2(nodeName: string): Promise<void> {
  const directory = join(cgroupRoot, nodeName);
  const controllers = (await readFile(join(cgroupRoot, "cgroup.controllers"), "utf8")).trim().split(" ");
  await mkdir(directory, { recursive: true });
  for (const parent of [cgroupRoot, directory]) enableControllers(parent, controllers);
  await writeFile(
    join(directory, "cpu.weight"),
    String(Math.min(cpuWeightMax, 100 * availableParallelism())),
  );
}
