// One member with 2 GiB of memory, 15 GB of Pods and up to 15 GB of their history. As with kube-apiserver, a compaction
// after each period removes the history that is older than one period. It needs root, 40 GB of disk and 40 minutes.

import { setTimeout as sleep } from "node:timers/promises";
import type { Message } from "../conformance/messages.ts";
import { type Member, start } from "../tools/member.ts";
import { MemoryGroup } from "../tools/memory-group.ts";
import type { Contender } from "./contenders.ts";
import { compactionTimesOf, startLoad } from "./kubernetes.ts";
import { storedObjects } from "./kubernetes-objects.ts";
import { mustCall } from "./maintenance.ts";
import { type Figure, figuresOf } from "./table.ts";

const periodCount = 5;
const sampleMs = 500;

/**
 * A period has half as many updates as there are Pods, at `rate` updates per second. `divisor` scales the data, the time
 * and the memory, but not the rate.
 */
export async function measureChurn(contender: Contender, rate: number, divisor: number): Promise<Figure[]> {
  const podCount = 1_000_000 / divisor;
  const periodSeconds = Math.round(podCount / 2 / rate);
  const objects = await storedObjects();
  const group = new MemoryGroup(Math.max(256 * 1024 ** 2, (2 * 1024 ** 3) / divisor));
  const member = await start({
    ...contender,
    prefix: group.prefix,
    flags: ["--quota-backend-bytes=100000000000"],
  });
  try {
    const load = await startLoad(
      [member],
      [
        ...[`--objects=${objects}`, `--pods=${podCount}`, `--rate=${rate}`],
        ...[`--period=${periodSeconds}s`, `--compact-every=${periodSeconds}s`, `--periods=${periodCount}`],
      ],
    );
    const figures: Figure[] = [];
    for (let period = 1; period <= periodCount; period++) {
      const result = load.next();
      const peakBytes = await peakBytesInUse(member, result);
      const { requests, seconds, p99Ms, pauseMs } = await result;
      const status: Message = await mustCall(member, "Status", {});
      const compactionTimes = compactionTimesOf(member);
      const measured = {
        "calls/s": requests / seconds,
        "p99 ms": p99Ms,
        "longest pause ms": pauseMs,
        "finished compactions": compactionTimes.length,
        "last compaction ms": compactionTimes.at(-1) ?? 0,
        "database MB": Number(status["dbSize"]) / 1e6,
        "in use MB": Number(status["dbSizeInUse"]) / 1e6,
        "peak in use MB": peakBytes / 1e6,
      };
      console.log(`period ${period}: ${JSON.stringify(measured)}`);
      figures.push(...figuresOf(`churn-${rate}, period ${period}`, measured));
    }
    await load.end();
    return figures;
  } finally {
    await member.kill();
    await member.stop();
    group.remove();
  }
}

/** Samples the size in use until `end` settles. A database that outgrows this peak does not reuse its free pages. */
async function peakBytesInUse(member: Member, end: Promise<unknown>): Promise<number> {
  const ended = Promise.allSettled([end]).then(() => true);
  let peakBytes = 0;
  for (let hasEnded = false; !hasEnded;) {
    hasEnded = await Promise.race([ended, sleep(sampleMs, false)]);
    const status: Message = await mustCall(member, "Status", {});
    peakBytes = Math.max(peakBytes, Number(status["dbSizeInUse"]));
  }
  return peakBytes;
}
