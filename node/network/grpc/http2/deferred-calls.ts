// Holds back calls of one connection while its client has still to take many answers: reads whose long answers were dropped,
// and calls that have not begun. They hold no memory but their requests, and each runs when there is room. etcd answers all
// of them at once, with memory to match; to refuse them would fail a client that reads as fast as it can.

export interface DeferredCall {
  /** The size of the request. */
  readonly requestBytes: number;
  /** Runs the call. Afterwards it must be added again or removed. */
  resume(): void;
}

/** What the calls of one connection may hold. */
const heldBytesMax = 16 * 1024 * 1024;
/** What a call holds beside its request. */
const callBytes = 1024;

export class DeferredCalls {
  readonly #hasRoom: () => boolean;
  /** Oldest first. */
  readonly #calls = new Set<DeferredCall>();
  #heldBytes = 0;
  /** The call that has its turn. One at a time has, because only its answer shows how much room is left. */
  #resumed: DeferredCall | undefined;

  constructor(hasRoom: () => boolean) {
    this.#hasRoom = hasRoom;
  }

  /** Returns false when too many wait. A call that had its turn in vain keeps its place. */
  add(call: DeferredCall): boolean {
    if (this.#resumed === call) this.#resumed = undefined;
    if (this.#calls.has(call)) return true;
    if (this.#heldBytes >= heldBytesMax) return false;
    this.#calls.add(call);
    this.#heldBytes += callBytes + call.requestBytes;
    return true;
  }

  /** Called when a call has ended, or when the next one need not wait for its answer. */
  remove(call: DeferredCall): void {
    if (this.#calls.delete(call)) this.#heldBytes -= callBytes + call.requestBytes;
    if (this.#resumed === call) this.#resumed = undefined;
    this.resumeNext();
  }

  /** Called when there may be more room. */
  resumeNext(): void {
    if (this.#calls.size === 0 || this.#resumed !== undefined || !this.#hasRoom()) return;
    const [call] = this.#calls;
    this.#resumed = call;
    setImmediate(() => {
      if (this.#resumed === call) call?.resume();
    });
  }
}
