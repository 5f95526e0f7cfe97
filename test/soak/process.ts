// Reads the metrics and resource usage of a running process.

import { readdir, readFile } from "node:fs/promises";
import { allocatedBytesOf } from "../tools/disk-usage.ts";

/** Returns the sum of the samples whose line starts with the given text, such as a metric's name, or 0 if none does. */
export type Metrics = (start: string) => number;

/** Resolves to undefined if the process does not respond. */
export async function metricsOf(url: string): Promise<Metrics | undefined> {
  try {
    const response = await fetch(`${url}/metrics`, { signal: AbortSignal.timeout(4_000) });
    const lines = (await response.text()).split("\n");
    return (start) =>
      lines
        .filter((line) => line.startsWith(start))
        .reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(" "))), 0);
  } catch {
    return undefined;
  }
}

export interface Resources {
  /** Anonymous RSS. It excludes mapped files, whose pages are page cache that the kernel reclaims. */
  readonly anonymousMib: number;
  readonly descriptors: number;
  readonly threads: number;
  /** The CPU time since the process started. */
  readonly cpuMs: number;
}

/** Resolves to undefined if the process has exited. */
export async function resourcesOf(pid: number): Promise<Resources | undefined> {
  try {
    const status = await readFile(`/proc/${pid}/status`, "utf8");
    const field = (name: string) => Number(new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(status)?.[1]);
    // utime and stime are the 12th and 13th field after the command's name.
    const times = (await readFile(`/proc/${pid}/stat`, "utf8")).split(") ").at(-1)?.split(" ") ?? [];
    return {
      anonymousMib: field("RssAnon") / 1024,
      descriptors: (await readdir(`/proc/${pid}/fd`)).length,
      threads: field("Threads"),
      cpuMs: (Number(times[11]) + Number(times[12])) * 10,
    };
  } catch {
    return undefined;
  }
}

/** Returns the disk usage of the matching files below a directory. Files may be deleted while it runs. */
export async function diskMibOf(directory: string, isChosen?: (path: string) => boolean) {
  return (await allocatedBytesOf(directory, isChosen)) / 2 ** 20;
}
