// Passes a batch's size and timings from the WAL worker to the main thread in shared memory. The response can then be a
// plain number; cloning an object would cost a sixth of the round trip between the threads.

/** The size and timings of one WAL write. */
export interface WrittenBatch {
  readonly bytes: number;
  readonly writeSeconds: number;
  /** The duration of the fsync; undefined when no sync was requested. */
  readonly syncSeconds: number | undefined;
}

const statsCount = 3;

export class BatchStats {
  readonly memory: SharedArrayBuffer;
  readonly #stats: Float64Array;
  /** A shared flag that is 1 from `put` until `take`, while the stats are unread. */
  readonly #isFull: Int32Array;

  constructor(memory = new SharedArrayBuffer((statsCount + 1) * Float64Array.BYTES_PER_ELEMENT)) {
    this.memory = memory;
    this.#stats = new Float64Array(memory, 0, statsCount);
    this.#isFull = new Int32Array(memory, this.#stats.byteLength, 1);
  }

  /** Stores a batch's stats. Returns false if the main thread has not read the previous batch's stats yet. */
  put({ bytes, writeSeconds, syncSeconds }: WrittenBatch): boolean {
    if (Atomics.load(this.#isFull, 0) === 1) return false;
    this.#stats[0] = bytes;
    this.#stats[1] = writeSeconds;
    this.#stats[2] = syncSeconds ?? -1;
    Atomics.store(this.#isFull, 0, 1);
    return true;
  }

  /** Reads and clears the stats. The main thread calls it once for each `put` that returned true. */
  take(): WrittenBatch {
    const stats = this.#stats;
    const syncSeconds = stats[2] as number;
    const batch = {
      bytes: stats[0] as number,
      writeSeconds: stats[1] as number,
      syncSeconds: syncSeconds < 0 ? undefined : syncSeconds,
    };
    Atomics.store(this.#isFull, 0, 0);
    return batch;
  }
}
