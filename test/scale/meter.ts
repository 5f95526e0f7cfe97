// Measures work on a running member: elapsed time, CPU time, anonymous memory, and the delay of a concurrent small
// read.
import { Worker } from "node:worker_threads";
import { cpuSecondsOf } from "../bench/process.ts";
import { mebibyte, memoryOf } from "../e2e/support/memory.ts";
import type { Member } from "../tools/member.ts";
import { fields, nowMs, type ProbeOptions } from "./probe.ts";

export interface Figures {
  readonly tookMs: number;
  /** The total over all threads of the member. */
  readonly cpuSeconds: number;
  /** The peak anonymous memory: heap, buffers and stacks. Mapped file pages are page cache, and are not counted. */
  readonly peakMib: number;
  /** The longest time without a response to a small read. Absent for one-shot commands. */
  readonly gapMs?: number;
  /** The p99 latency of the work's requests, if the work measures them. */
  readonly p99Ms?: number;
}

export class Meter {
  readonly #options: ProbeOptions;
  readonly #state: Float64Array;
  /** The probe thread, which starts with the first measurement. */
  #thread: Worker | undefined;

  constructor({ pid, endpoint }: Member, bytesMax: number) {
    const shared = new SharedArrayBuffer(fields.length * Float64Array.BYTES_PER_ELEMENT);
    this.#state = new Float64Array(shared);
    this.#options = { pid, endpoint, bytesMax, shared };
  }

  async measure(work: () => Promise<unknown>): Promise<Figures> {
    const state = this.#state;
    this.#thread ??= new Worker(new URL("./probe.ts", import.meta.url), { workerData: this.#options });
    const pid = String(this.#options.pid);
    while (state[fields.lastResponseMs] === 0) await new Promise((resolve) => setTimeout(resolve, 5));
    // Sample once now, because short work may finish before the thread polls again.
    state[fields.peakBytes] = (await memoryOf(this.#options.pid)).anonymous;
    state[fields.longestGapMs] = 0;
    const [cpuBefore] = await cpuSecondsOf(pid);
    const startedMs = nowMs();
    state[fields.lastResponseMs] = startedMs;
    await work();
    const endedMs = nowMs();
    // If the member has exited, use the last sampled value.
    const [cpuAfter] = await cpuSecondsOf(pid).catch(() => [state[fields.cpuSeconds] ?? 0]);
    return {
      tookMs: endedMs - startedMs,
      cpuSeconds: cpuAfter - cpuBefore,
      peakMib: (state[fields.peakBytes] ?? 0) / mebibyte,
      gapMs: Math.max(state[fields.longestGapMs] ?? 0, endedMs - (state[fields.lastResponseMs] ?? 0)),
    };
  }

  async stop(): Promise<void> {
    await this.#thread?.terminate();
  }
}
