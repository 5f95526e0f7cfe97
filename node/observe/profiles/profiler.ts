// Takes CPU and heap profiles of the main thread through V8's inspector.

import { type HeapProfiler, Session, type Profiler as V8 } from "node:inspector/promises";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { encodeProfile, type Frame, type Sample } from "./pprof.ts";

/** The sampling intervals of the CPU and heap profiles, which match Go's defaults. */
const cpuIntervalMicros = 10_000;
const heapIntervalBytes = 512 * 1024;
/** Returns false for CPU samples of an idle thread, or of the profiler itself. */
function isWork({ functionName, url }: V8.Profile["nodes"][number]["callFrame"]): boolean {
  return functionName !== "(idle)" && !url.startsWith("node:inspector");
}

export class Profiler {
  readonly #session = new Session();
  #isProfilingCpu = false;

  /** Starts heap sampling immediately, since a heap profile covers only later allocations. */
  static async start(): Promise<Profiler> {
    const profiler = new Profiler();
    await profiler.#session.post("HeapProfiler.startSampling", { samplingInterval: heapIntervalBytes });
    return profiler;
  }

  private constructor() {
    this.#session.connect();
  }

  /**
   * Resolves with a CPU profile of the next `seconds`, or until `signal` is aborted. Resolves with undefined if another
   * CPU profile is running.
   */
  async cpu(seconds: number, signal: AbortSignal): Promise<Uint8Array | undefined> {
    if (this.#isProfilingCpu) return undefined;
    this.#isProfilingCpu = true;
    const startMs = Date.now();
    try {
      await this.#session.post("Profiler.enable");
      await this.#session.post("Profiler.setSamplingInterval", { interval: cpuIntervalMicros });
      await this.#session.post("Profiler.start");
      await delay(seconds * 1000, undefined, { signal }).catch(() => {});
      const { profile } = await this.#session.post("Profiler.stop");
      await this.#session.post("Profiler.disable");
      return encodeProfile({
        types: [
          { type: "samples", unit: "count" },
          { type: "cpu", unit: "nanoseconds" },
        ],
        samples: cpuSamples(profile),
        periodType: { type: "cpu", unit: "nanoseconds" },
        period: cpuIntervalMicros * 1000,
        startMs,
        durationMs: Date.now() - startMs,
      });
    } finally {
      this.#isProfilingCpu = false;
    }
  }

  /** Resolves with a profile of the live allocations. */
  async heap({ collectsFirst }: { readonly collectsFirst: boolean }): Promise<Uint8Array> {
    if (collectsFirst) await this.#session.post("HeapProfiler.collectGarbage");
    const { profile } = await this.#session.post("HeapProfiler.getSamplingProfile");
    return encodeProfile({
      types: [{ type: "inuse_space", unit: "bytes" }],
      samples: heapSamples(profile.head),
      periodType: { type: "space", unit: "bytes" },
      period: heapIntervalBytes,
      startMs: Date.now(),
      durationMs: 0,
    });
  }

  stop(): void {
    this.#session.disconnect();
  }
}

function cpuSamples({ nodes, samples = [], timeDeltas = [] }: V8.Profile): readonly Sample[] {
  const micros = new Map<number, number>();
  const counts = new Map<number, number>();
  for (const [at, id] of samples.entries()) {
    // A time delta may be slightly negative because of clock skew.
    micros.set(id, (micros.get(id) ?? 0) + Math.max(0, timeDeltas[at] ?? 0));
    counts.set(id, (counts.get(id) ?? 0) + 1);
  }
  const parents = new Map(nodes.flatMap(({ id, children = [] }) => children.map((child) => [child, id])));
  const byId = new Map(nodes.map((node) => [node.id, node]));
  return nodes
    .filter(({ id, callFrame }) => counts.has(id) && isWork(callFrame))
    .map(({ id }) => {
      const stack: Frame[] = [];
      for (let next: number | undefined = id; next !== undefined; next = parents.get(next)) {
        const node = byId.get(next);
        if (node !== undefined && parents.has(next)) stack.push(frameOf(node.callFrame));
      }
      return { stack, values: [counts.get(id) ?? 0, (micros.get(id) ?? 0) * 1000] };
    });
}

function heapSamples(root: HeapProfiler.SamplingHeapProfileNode): readonly Sample[] {
  const found: Sample[] = [];
  const visit = (node: HeapProfiler.SamplingHeapProfileNode, above: readonly Frame[]): void => {
    const stack = node === root ? above : [frameOf(node.callFrame), ...above];
    if (node.selfSize > 0) found.push({ stack, values: [node.selfSize] });
    for (const child of node.children) visit(child, stack);
  };
  visit(root, []);
  return found;
}

function frameOf({ functionName, url, lineNumber }: V8.Profile["nodes"][number]["callFrame"]): Frame {
  return {
    functionName: functionName === "" ? "(anonymous)" : functionName,
    file: url.startsWith("file:") ? fileURLToPath(url) : url,
    line: Math.max(0, lineNumber + 1),
  };
}
