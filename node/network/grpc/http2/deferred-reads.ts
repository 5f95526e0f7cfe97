// Holds back reads of one connection while its client has still to take many long answers. Their answers are dropped, so
// they hold no memory but their requests, and each is read anew when there is room. There are at most as many as the
// connection has streams.

export interface DeferredRead {
  /** Reads again. Afterwards the read must be added again or removed. */
  resume(): void;
}

export class DeferredReads {
  readonly #hasRoom: () => boolean;
  /** Oldest first. */
  readonly #reads = new Set<DeferredRead>();
  /** The read that has its turn. One at a time has, because only its answer shows how much room is left. */
  #resumed: DeferredRead | undefined;

  constructor(hasRoom: () => boolean) {
    this.#hasRoom = hasRoom;
  }

  /** A read that had its turn in vain keeps its place. */
  add(read: DeferredRead): void {
    this.#reads.add(read);
    if (this.#resumed === read) this.#resumed = undefined;
  }

  /** Called when a read was answered or has ended. */
  remove(read: DeferredRead): void {
    this.#reads.delete(read);
    if (this.#resumed === read) this.#resumed = undefined;
    this.resumeNext();
  }

  /** Called when there may be more room. */
  resumeNext(): void {
    if (this.#reads.size === 0 || this.#resumed !== undefined || !this.#hasRoom()) return;
    const [read] = this.#reads;
    this.#resumed = read;
    setImmediate(() => {
      if (this.#resumed === read) read?.resume();
    });
  }
}
