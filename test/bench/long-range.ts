// One response of 200 MiB while clients write: the member's memory growth, and the latency of the puts.
import { writeFile } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";
import { TestClient } from "../conformance/client.ts";
import { start } from "../tools/member.ts";
import type { Contender } from "./contenders.ts";
import { h2loadLatencies } from "./load.ts";
import { memoryOf } from "./process.ts";
import { Puts } from "./puts.ts";
import { type Figure, figuresOf } from "./table.ts";
import { load } from "./workloads.ts";

const prefix = "long/";
const valueBytes = 1_024;
const settleMs = 2_000;
const quietMs = 3_000;

export async function measureLongRange(contender: Contender, responseBytes: number): Promise<Figure[]> {
  const member = await start(contender);
  try {
    const client = new TestClient(member.endpoint);
    await load(client, prefix, responseBytes / valueBytes, "x".repeat(valueBytes));
    client.close();
    await delay(settleMs);
    const quietPuts = new Puts(member);
    await delay(quietMs);
    const quiet = await quietPuts.stop();
    const puts = new Puts(member);
    await delay(settleMs);
    // Reset the kernel's RSS high-water mark.
    await writeFile(`/proc/${member.pid}/clear_refs`, "5");
    const before = await memoryOf(member);
    const request = { key: prefix, range_end: "long0" };
    const call = { path: "/etcdserverpb.KV/Range", type: "RangeRequest", request };
    const { meanMs: tookMs } = await h2loadLatencies(member, call, 1, { connections: 1, streams: 1 });
    const { peakMib } = await memoryOf(member);
    const memoryPerResponseByte = ((peakMib - before.residentMib) * 1024 * 1024) / responseBytes;
    return figuresOf(`range of ${responseBytes / 1024 ** 2} MiB under puts`, {
      "took ms": tookMs,
      "memory / answer": memoryPerResponseByte,
      "put p99 ms, no range": quiet["put p99 ms"],
      ...(await puts.stop()),
    });
  } finally {
    await member.stop();
  }
}
