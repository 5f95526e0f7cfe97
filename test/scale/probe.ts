// A worker thread that repeatedly reads one small key and samples the member's memory. It is a separate thread, so that
// the load generator on the main thread delays neither.
import { kill } from "node:process";
import { setTimeout as delay } from "node:timers/promises";
import { workerData } from "node:worker_threads";
import { cpuSecondsOf } from "../bench/process.ts";
import { TestClient } from "../conformance/client.ts";
import { memoryOf } from "../e2e/support/memory.ts";

/** Indexes into the array that both threads share. Times come from `nowMs`. */
export const fields = { peakBytes: 0, longestGapMs: 1, lastResponseMs: 2, cpuSeconds: 3, length: 4 } as const;

export interface ProbeOptions {
  readonly pid: number;
  readonly endpoint: string;
  /** A member that uses more memory is killed, to protect the machine. */
  readonly bytesMax: number;
  readonly shared: SharedArrayBuffer;
}

/** A clock that is the same in every thread. */
export function nowMs(): number {
  return performance.timeOrigin + performance.now();
}

const betweenReadsMs = 10;

async function read({ endpoint }: ProbeOptions, state: Float64Array): Promise<never> {
  const client = new TestClient(endpoint);
  for (;;) {
    const outcome = await client.call("Range", { key: "probe", serializable: true });
    const now = nowMs();
    if (outcome.ok) {
      state[fields.longestGapMs] = Math.max(
        state[fields.longestGapMs] ?? 0,
        now - (state[fields.lastResponseMs] ?? now),
      );
      state[fields.lastResponseMs] = now;
    }
    await delay(betweenReadsMs);
  }
}

async function sample({ pid, bytesMax }: ProbeOptions, state: Float64Array): Promise<void> {
  for (;;) {
    const memory = await memoryOf(pid).catch(() => undefined);
    const cpu = await cpuSecondsOf(String(pid)).catch(() => undefined);
    if (memory === undefined || cpu === undefined) return;
    state[fields.cpuSeconds] = cpu[0];
    // A zombie process is listed without memory until its parent reaps it.
    if (memory.anonymous > 0)
      state[fields.peakBytes] = Math.max(state[fields.peakBytes] ?? 0, memory.anonymous);
    if (memory.anonymous > bytesMax) kill(pid, "SIGKILL");
    await delay(betweenReadsMs);
  }
}

const options = workerData as ProbeOptions | null;
if (options !== null) {
  const state = new Float64Array(options.shared);
  void read(options, state);
  void sample(options, state);
}
