// The memory budget for partially received JSON messages, shared by HTTP and WebSockets. When it runs out, messages
// that have been unfinished for a while are evicted, so that slow clients cannot lock out the others.

export interface RequestShare {
  /** Reserves bytes from the budget. Returns false when not enough are left. */
  take(bytes: number): boolean;
  /** Releases reserved bytes to the budget, at most as many as this share has reserved. */
  release(bytes: number): void;
}

interface Reservation {
  bytes: number;
  /** When the current message started to arrive. */
  sinceMs: number;
  readonly evict: () => void;
}

/** The age after which a partially received message may be evicted to free memory for another message. */
const evictableAfterMs = 5000;

export class RequestBudget {
  readonly #nowMs: () => number;
  /** The shares that hold memory, oldest first. */
  readonly #reservations = new Set<Reservation>();
  #freeBytes: number;

  constructor(bytes: number, nowMs = (): number => performance.now()) {
    this.#freeBytes = bytes;
    this.#nowMs = nowMs;
  }

  /** Creates a request's share. On eviction its bytes are released, then `evict` must drop the message and fail it. */
  open(evict: () => void): RequestShare {
    const holder = { bytes: 0, sinceMs: 0, evict };
    return { take: (bytes) => this.#take(holder, bytes), release: (bytes) => this.#release(holder, bytes) };
  }

  #take(holder: Reservation, bytes: number): boolean {
    for (const other of this.#reservations) {
      if (bytes <= this.#freeBytes || this.#nowMs() - other.sinceMs < evictableAfterMs) break;
      if (other === holder) continue;
      this.#release(other, other.bytes);
      other.evict();
    }
    if (bytes > this.#freeBytes) return false;
    if (holder.bytes === 0) holder.sinceMs = this.#nowMs();
    this.#reservations.add(holder);
    holder.bytes += bytes;
    this.#freeBytes -= bytes;
    return true;
  }

  #release(holder: Reservation, bytes: number): void {
    const given = Math.min(bytes, holder.bytes);
    holder.bytes -= given;
    this.#freeBytes += given;
    if (holder.bytes === 0) this.#reservations.delete(holder);
  }
}
