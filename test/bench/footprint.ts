// A member's memory and CPU use when it is empty and idle, and after several minutes of steady writes.
import { setTimeout as delay } from "node:timers/promises";
import { start } from "../tools/member.ts";
import type { Contender } from "./contenders.ts";
import { benchmark } from "./load.ts";
import { memoryOf, preciseCpuSecondsOf } from "./process.ts";
import { type Figure, figuresOf } from "./table.ts";
import { largeQuotaFlags } from "./workloads.ts";

const idleMs = 3_000;
const putsPerSecond = 5_000;

export async function measureIdle(contender: Contender): Promise<Figure[]> {
  const member = await start(contender);
  try {
    await delay(idleMs);
    const before = await preciseCpuSecondsOf(member.pid);
    await delay(idleMs);
    const { residentMib, anonymousMib } = await memoryOf(member);
    return figuresOf("a new member without calls", {
      "start ms": member.readyMs,
      "resident MiB": residentMib,
      "private MiB": anonymousMib,
      "CPU ms/s": (((await preciseCpuSecondsOf(member.pid)) - before) * 1e6) / idleMs,
    });
  } finally {
    await member.stop();
  }
}

export async function measureSteady(contender: Contender, seconds: number): Promise<Figure[]> {
  const member = await start({ ...contender, flags: largeQuotaFlags });
  try {
    const calls = seconds * putsPerSecond;
    const size = ["--total", String(calls), "--key-space-size", String(calls), "--val-size", "1000"];
    const args = ["put", ...size, "--rate", String(putsPerSecond)];
    const { callsPerSecond, p99Ms } = await benchmark(member, args, calls, { connections: 4, streams: 10 });
    const { residentMib, anonymousMib, peakMib } = await memoryOf(member);
    return figuresOf(`${putsPerSecond} puts of 1 kB a second for ${seconds} s`, {
      "calls/s": callsPerSecond,
      "p99 ms": p99Ms,
      "CPU us/call": ((await preciseCpuSecondsOf(member.pid)) * 1e6) / calls,
      "resident MiB": residentMib,
      "most resident MiB": peakMib,
      "private MiB": anonymousMib,
    });
  } finally {
    await member.stop();
  }
}
