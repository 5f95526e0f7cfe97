// Resource usage of a running member, from /proc and from the member's metrics.
import { readdirSync, readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";
import type { Cluster } from "../tools/cluster.ts";
import type { Member } from "../tools/member.ts";

/** Clock ticks per second in /proc, which is 100 on every Linux that Node supports. */
const ticksPerSecond = 100;
const pollIntervalMs = 10;
const fsyncCountMetric = "etcd_disk_wal_fsync_duration_seconds_count";

export interface Usage {
  /** CPU seconds of all threads, user and system. */
  readonly cpuSeconds: number;
  readonly fdatasyncs: number;
}

export async function usageOf(member: Member): Promise<Usage> {
  const [cpuSeconds] = await cpuSecondsOf(String(member.pid));
  return { cpuSeconds, fdatasyncs: await metricOf(member, fsyncCountMetric) };
}

/** Returns the sum of the series whose name and labels match the regular expression, or NaN when there is none. */
export async function metricOf({ clientUrl }: Member, series: string): Promise<number> {
  const metrics = await (await fetch(`${clientUrl}/metrics`)).text();
  const lines = [...metrics.matchAll(new RegExp(`^${series} (\\S+)$`, "gm"))];
  return lines.length === 0 ? Number.NaN : lines.reduce((sum, [, value]) => sum + Number(value), 0);
}

/** CPU seconds of a process's current threads, with finer resolution than clock ticks. It reads them all at once. */
export async function preciseCpuSecondsOf(pid: number): Promise<number> {
  let nanoseconds = 0;
  for (const id of readdirSync(`/proc/${pid}/task`)) {
    try {
      nanoseconds += Number(readFileSync(`/proc/${pid}/task/${id}/schedstat`, "utf8").split(" ")[0]);
    } catch {
      // The thread has exited meanwhile.
    }
  }
  return nanoseconds / 1e9;
}

export async function preciseCpuSecondsOfAll(members: readonly Member[]): Promise<number> {
  const times = await Promise.all(members.map(({ pid }) => preciseCpuSecondsOf(pid)));
  return times.reduce((sum, seconds) => sum + seconds, 0);
}

/** CPU seconds of this process's exited children, such as a load generator that has finished. */
export async function cpuSecondsOfExitedChildren(): Promise<number> {
  const [, ended] = await cpuSecondsOf("self");
  return ended;
}

/** User plus system CPU seconds of a process, and of its exited children. */
export async function cpuSecondsOf(pid: string): Promise<readonly [own: number, ended: number]> {
  const stat = await readFile(`/proc/${pid}/stat`, "utf8");
  // The process name in parentheses may hold spaces; utime, stime, cutime and cstime are fields 14 to 17 of the line.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const seconds = (first: number) => (Number(fields[first]) + Number(fields[first + 1])) / ticksPerSecond;
  return [seconds(11), seconds(13)];
}

export async function cpuSecondsOfAll(members: readonly Member[]): Promise<number> {
  const times = await Promise.all(members.map(({ pid }) => cpuSecondsOf(String(pid))));
  return times.reduce((sum, [own]) => sum + own, 0);
}

export interface Memory {
  readonly residentMib: number;
  /** Heaps, buffers and stacks. The rest of the RSS is file pages, which the kernel can reclaim. */
  readonly anonymousMib: number;
  /** The peak RSS so far. */
  readonly peakMib: number;
}

export async function memoryOf(member: Member): Promise<Memory> {
  const status = await readFile(`/proc/${member.pid}/status`, "utf8");
  const mib = (field: string): number =>
    Number(new RegExp(`${field}:\\s+(\\d+) kB`).exec(status)?.[1] ?? Number.NaN) / 1024;
  return { residentMib: mib("VmRSS"), anonymousMib: mib("RssAnon"), peakMib: mib("VmHWM") };
}

export async function largestMemoryOf(members: readonly Member[]): Promise<Omit<Memory, "peakMib">> {
  const memories = await Promise.all(members.map(memoryOf));
  return {
    residentMib: Math.max(...memories.map(({ residentMib }) => residentMib)),
    anonymousMib: Math.max(...memories.map(({ anonymousMib }) => anonymousMib)),
  };
}

/** Returns the peak anonymous memory of any member, in MiB, until `work` is done. Rejects if a member exits. */
export async function peakDuring(cluster: Cluster, work: Promise<unknown>): Promise<number> {
  const isDone = work.then(
    () => true,
    () => true,
  );
  let peakMib = 0;
  for (let isLast = false; !isLast;) {
    isLast = await Promise.race([isDone, delay(pollIntervalMs, false)]);
    for (const member of cluster.members) {
      if (member.process === undefined) continue;
      const mib = (await memoryOf(member.process).catch(() => undefined))?.anonymousMib;
      if (mib) peakMib = Math.max(peakMib, mib);
      else if (member.process !== undefined) throw new Error(`${member.name} has exited`);
    }
  }
  await work;
  return peakMib;
}
