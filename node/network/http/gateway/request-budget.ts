// The memory budget for partially received JSON messages, shared by HTTP and WebSockets. When it runs out, messages
// that have been unfinished for a while are evicted, so that slow clients cannot lock out the others.

export interface RequestShare {
  /** Returns false when there is not enough memory left. */
  take(bytes: number): boolean;
  /** Returns bytes to the budget, at most as many as the share holds. */
  give(bytes: number): void;
}

interface Holder {
  bytes: number;
  /** When the current message started to arrive. */
  sinceMs: number;
  readonly evict: () => void;
}

/** A message that is unfinished for this long is evicted when another one needs its memory. */
const evictableAfterMs = 5000;

export class RequestBudget {
  readonly #nowMs: () => number;
  /** The shares that hold memory, oldest first. */
  readonly #holders = new Set<Holder>();
  #freeBytes: number;

  constructor(bytes: number, nowMs = (): number => performance.now()) {
    this.#freeBytes = bytes;
    this.#nowMs = nowMs;
  }

  /** `evict` must drop the unfinished message and fail its request. The share's bytes are released before `evict` runs. */
  open(evict: () => void): RequestShare {
    const holder = { bytes: 0, sinceMs: 0, evict };
    return { take: (bytes) => this.#take(holder, bytes), give: (bytes) => this.#give(holder, bytes) };
  }

  #take(holder: Holder, bytes: number): boolean {
    for (const other of this.#holders) {
      if (bytes <= this.#freeBytes || this.#nowMs() - other.sinceMs < evictableAfterMs) break;
      if (other === holder) continue;
      this.#give(other, other.bytes);
      other.evict();
    }
    if (bytes > this.#freeBytes) return false;
    if (holder.bytes === 0) holder.sinceMs = this.#nowMs();
    this.#holders.add(holder);
    holder.bytes += bytes;
    this.#freeBytes -= bytes;
    return true;
  }

  #give(holder: Holder, bytes: number): void {
    const given = Math.min(bytes, holder.bytes);
    holder.bytes -= given;
    this.#freeBytes += given;
    if (holder.bytes === 0) this.#holders.delete(holder);
  }
}
