// Tracks the state of streams that are not open: the last id, the ids that were skipped, and the streams that we reset.

/** How many gaps in the stream ids are remembered. Gaps are rare; a client with more gaps gets a less exact error code. */
const gapsMax = 16;
/** How many reset streams are remembered to ignore their late frames. Older streams have no frames in flight. */
const resetsMax = 1000;

export class StreamIds {
  last = 0;
  /** How many streams were opened. */
  count = 0;
  /** The ids that the client skipped, as [start, end). */
  readonly #gaps: (readonly [start: number, end: number])[] = [];
  readonly #reset = new Set<number>();

  open(id: number): void {
    if (id > this.last + 2 && this.last > 0) {
      this.#gaps.push([this.last + 1, id]);
      if (this.#gaps.length > gapsMax) this.#gaps.shift();
    }
    this.last = id;
    this.count += 1;
  }

  /** True when the id is below the last one and was never used. */
  wasSkipped(id: number): boolean {
    return this.#gaps.some(([start, end]) => start <= id && id < end);
  }

  reset(id: number): void {
    this.#reset.add(id);
    if (this.#reset.size <= resetsMax) return;
    for (const oldest of this.#reset) {
      this.#reset.delete(oldest);
      return;
    }
  }

  wasReset(id: number): boolean {
    return this.#reset.has(id);
  }
}
