// Remembers what HTTP/2 needs to know about closed streams: the highest ID, skipped IDs, and the streams that we reset.

/** How many ranges of skipped stream IDs are remembered. Forgetting an older range only affects an error code. */
const gapsMax = 16;
/** How many of the streams that we reset are remembered, so that their frames still in flight can be ignored. */
const resetsMax = 1000;

export class StreamIds {
  last = 0;
  /** How many streams were opened. */
  count = 0;
  /** The ids that the client skipped, as [start, end). */
  readonly #gaps: (readonly [start: number, end: number])[] = [];
  readonly #resetIds = new Set<number>();

  open(id: number): void {
    if (id > this.last + 2 && this.last > 0) {
      this.#gaps.push([this.last + 1, id]);
      if (this.#gaps.length > gapsMax) this.#gaps.shift();
    }
    this.last = id;
    this.count += 1;
  }

  /** True if the client skipped this stream ID and opened a higher one. */
  wasSkipped(id: number): boolean {
    return this.#gaps.some(([start, end]) => start <= id && id < end);
  }

  reset(id: number): void {
    this.#resetIds.add(id);
    if (this.#resetIds.size <= resetsMax) return;
    for (const oldest of this.#resetIds) {
      this.#resetIds.delete(oldest);
      return;
    }
  }

  wasReset(id: number): boolean {
    return this.#resetIds.has(id);
  }
}
