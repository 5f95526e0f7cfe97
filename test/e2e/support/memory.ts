// A process's memory as the kernel counts it.
import { readFile, writeFile } from "node:fs/promises";

const kibibyte = 1024;
export const mebibyte = 1024 * 1024;

export interface Memory {
  /** The resident set size, including pages of mapped files. */
  readonly rss: number;
  /** The highest `rss` since `resetPeak`. */
  readonly peakRss: number;
  /** Anonymous memory: heap, buffers and stacks. */
  readonly anonymous: number;
  /** Resident pages of mapped files, which are LMDB's map and the executable. The kernel can reclaim them at any time. */
  readonly file: number;
}

export async function memoryOf(pid: number): Promise<Memory> {
  const status = await readFile(`/proc/${pid}/status`, "utf8");
  const field = (name: string) =>
    Number(new RegExp(`^${name}:\\s+(\\d+) kB$`, "m").exec(status)?.[1]) * kibibyte;
  return {
    rss: field("VmRSS"),
    peakRss: field("VmHWM"),
    anonymous: field("RssAnon"),
    file: field("RssFile"),
  };
}

/** Returns the bytes that a process has read with system calls, and its resident mapped bytes of files below `dir`. */
export async function bytesReadBy(
  pid: number,
  dir: string,
): Promise<{ syscallBytes: number; mapped: number }> {
  const syscallBytes = Number(/^rchar: (\d+)$/m.exec(await readFile(`/proc/${pid}/io`, "utf8"))?.[1]);
  let mapped = 0;
  let isBelow = false;
  for (const line of (await readFile(`/proc/${pid}/smaps`, "utf8")).split("\n")) {
    if (/^[0-9a-f]+-[0-9a-f]+ /.test(line)) isBelow = line.includes(`${dir}/`);
    else if (isBelow && line.startsWith("Rss:")) mapped += Number(/\d+/.exec(line)?.[0]) * kibibyte;
  }
  return { syscallBytes, mapped };
}

/** Resets the kernel's RSS high-water mark, which misses no peak between two samples. */
export async function resetPeak(pid: number): Promise<void> {
  await writeFile(`/proc/${pid}/clear_refs`, "5");
}

/** Samples the anonymous memory until `during` settles, and returns the peak. */
export async function peakAnonymous(pid: number, during: Promise<unknown>): Promise<number> {
  let isDone = false;
  const finished = during.finally(() => {
    isDone = true;
  });
  let peak = 0;
  while (!isDone) {
    peak = Math.max(peak, (await memoryOf(pid)).anonymous);
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  await finished;
  return peak;
}

export function inMebibytes(bytes: number): string {
  return `${(bytes / mebibyte).toFixed(1)} MiB`;
}
