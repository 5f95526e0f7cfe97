// Measures the gRPC server's code coverage with V8's precise coverage counters.
import { type Profiler, Session } from "node:inspector";

const watched = "/node/network/grpc/";

export class Coverage {
  readonly #session = new Session();
  readonly #seen = new Set<string>();

  constructor() {
    this.#session.connect();
    this.#session.post("Profiler.enable");
    this.#session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });
  }

  get size(): number {
    return this.#seen.size;
  }

  /** Returns the code ranges that ran since the last call. */
  ranges(): readonly string[] {
    const ranges: string[] = [];
    for (const { url, functions } of this.#take()) {
      if (!url.includes(watched)) continue;
      for (const { ranges: blocks } of functions) {
        for (const { startOffset, endOffset, count } of blocks) {
          if (count > 0) ranges.push(`${url}:${startOffset}:${endOffset}`);
        }
      }
    }
    return ranges;
  }

  /** Returns the code ranges that ran since the last call and are not yet marked as seen. */
  newRanges(): readonly string[] {
    return this.ranges().filter((range) => !this.#seen.has(range));
  }

  markSeen(ranges: readonly string[]): void {
    for (const range of ranges) this.#seen.add(range);
  }

  stop(): void {
    this.#session.disconnect();
  }

  #take(): readonly Profiler.ScriptCoverage[] {
    let result: readonly Profiler.ScriptCoverage[] = [];
    this.#session.post("Profiler.takePreciseCoverage", (_error, taken) => {
      result = taken?.result ?? [];
    });
    return result;
  }
}
