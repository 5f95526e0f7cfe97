// What work costs a running member: time, processor time, private memory, and how long a small read waited meanwhile.
import { Worker } from "node:worker_threads";
import { cpuSecondsOf } from "../bench/process.ts";
import { mebibyte, memoryOf } from "../e2e/support/memory.ts";
import type { Member } from "../tools/member.ts";
import { fields, nowMs, type ProbeOptions } from "./probe.ts";

export interface Figures {
  readonly tookMs: number;
  /** Of all threads of the member. */
  readonly cpuSeconds: number;
  /** Most private memory: heap, buffers and stacks. Pages of mapped files are the kernel's cache. */
  readonly peakMib: number;
  /** The longest time without an answer to a small read; programs that end by themselves have none. */
  readonly gapMs?: number;
  /** 99 of 100 requests of the work were answered within this time; only where the work measures it. */
  readonly p99Ms?: number;
}

export class Meter {
  readonly #options: ProbeOptions;
  readonly #state: Float64Array;
  /** Begins with the first measurement. */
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
    while (state[fields.lastAnswerMs] === 0) await new Promise((resolve) => setTimeout(resolve, 5));
    // Short work may end before the thread looks again.
    state[fields.peakBytes] = (await memoryOf(this.#options.pid)).anonymous;
    state[fields.longestGapMs] = 0;
    const [cpuBefore] = await cpuSecondsOf(pid);
    const startedMs = nowMs();
    state[fields.lastAnswerMs] = startedMs;
    await work();
    const endedMs = nowMs();
    // A member that has ended is known by what it was last seen with.
    const [cpuAfter] = await cpuSecondsOf(pid).catch(() => [state[fields.cpuSeconds] ?? 0]);
    return {
      tookMs: endedMs - startedMs,
      cpuSeconds: cpuAfter - cpuBefore,
      peakMib: (state[fields.peakBytes] ?? 0) / mebibyte,
      gapMs: Math.max(state[fields.longestGapMs] ?? 0, endedMs - (state[fields.lastAnswerMs] ?? 0)),
    };
  }

  async stop(): Promise<void> {
    await this.#thread?.terminate();
  }
}
