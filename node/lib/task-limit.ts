// Finds how many more threads this process may start. Linux counts threads against a cgroup's `pids.max`, which is
// systemd's TasksMax and Docker's --pids-limit, and against the user's RLIMIT_NPROC.

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { controllerDirs } from "./cgroup-dirs.ts";
import { readKernelFile } from "./memory/kernel-file.ts";

export interface TaskLimit {
  readonly tasksMax: number;
  /** The limit minus the processes and threads that count against it now. */
  readonly freeTasks: number;
  /** Where the limit is set, for a message. */
  readonly source: string;
}

export interface Kernel {
  /** Returns "" for a file that cannot be read. */
  read(path: string): string;
  processIds(): readonly string[];
  /** The real user ID. */
  readonly uid: number | undefined;
}

const realKernel: Kernel = {
  read: readKernelFile,
  processIds: () => readdirSync("/proc").filter((name) => /^\d+$/.test(name)),
  uid: process.getuid?.(),
};

/** With this many free tasks, the exact number does not matter. */
const ampleTasks = 1_000;

/** Returns the limit that leaves the fewest tasks, or undefined if no limit is visible. */
export function taskLimit(kernel = realKernel): TaskLimit | undefined {
  return [...cgroupLimits(kernel), ...userLimit(kernel)].sort((a, b) => a.freeTasks - b.freeTasks)[0];
}

/** Describes the limit for a message, with the settings that raise it. */
export function describeTaskLimit({ tasksMax, freeTasks, source }: TaskLimit): string {
  return `the limit on processes and threads is ${tasksMax}, of which ${freeTasks} are free: raise ${source}`;
}

function cgroupLimits({ read }: Kernel): readonly TaskLimit[] {
  return controllerDirs("pids", read).flatMap((dir) => {
    const [tasksMax, used] = ["pids.max", "pids.current"].map((name) => numberIn(read(join(dir, name))));
    if (tasksMax === undefined || used === undefined) return [];
    const source = `${join(dir, "pids.max")} (systemd's TasksMax, Docker's --pids-limit, the kubelet's podPidsLimit)`;
    return [{ tasksMax, freeTasks: Math.max(0, tasksMax - used), source }];
  });
}

function userLimit({ read, processIds, uid }: Kernel): readonly TaskLimit[] {
  const tasksMax = numberIn(read("/proc/self/limits"), /^Max processes +(\d+)/m);
  // The kernel exempts root.
  if (tasksMax === undefined || uid === 0) return [];
  const allTasks = numberIn(read("/proc/loadavg"), /\/(\d+)/) ?? tasksMax;
  if (tasksMax - allTasks >= ampleTasks) return [];
  const used = processIds()
    .map((id) => read(`/proc/${id}/status`))
    .filter((status) => numberIn(status, /^Uid:\s+(\d+)/m) === uid)
    .reduce((sum, status) => sum + (numberIn(status, /^Threads:\s+(\d+)/m) ?? 1), 0);
  return [{ tasksMax, freeTasks: Math.max(0, tasksMax - used), source: "ulimit -u (systemd's LimitNPROC)" }];
}

function numberIn(text: string, pattern = /^(\d+)/): number | undefined {
  const digits = pattern.exec(text)?.[1];
  return digits === undefined ? undefined : Number(digits);
}
