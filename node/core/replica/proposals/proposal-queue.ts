// A byte-bounded queue of encoded requests that wait for the end of the event loop iteration or for a leader. A request
// that times out here must never be proposed, because its client gets the error `notProposed`.

export class ProposalQueue {
  readonly #bytesMax: number;
  // Invariant: both arrays have the same length and are in arrival order. Requests before #first were withdrawn.
  #requests: number[] = [];
  #entries: Uint8Array[] = [];
  #first = 0;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get isEmpty(): boolean {
    return this.#first === this.#entries.length;
  }

  get count(): number {
    return this.#entries.length - this.#first;
  }

  /** The queued entries, in the order in which they are proposed. */
  get entries(): readonly Uint8Array[] {
    return this.#first === 0 ? this.#entries : this.#entries.slice(this.#first);
  }

  /** Says whether a request of this size fits. It always fits an empty queue, since request size has its own limit. */
  hasSpace(bytes: number): boolean {
    return this.isEmpty || this.#bytes + bytes <= this.#bytesMax;
  }

  // Queues an encoded request. This is on the hot path.
  push(request: number, entry: Uint8Array): void {
    this.#requests.push(request);
    this.#entries.push(entry);
    this.#bytes += entry.length;
  }

  /** Empties the queue after Raft has accepted all of its requests. */
  clear(): void {
    this.#requests = [];
    this.#entries = [];
    this.#first = 0;
    this.#bytes = 0;
  }

  /**
   * Withdraws a request that has timed out. Requests time out in arrival order, so if it is still queued it is the
   * first. Returns false if it is no longer queued.
   */
  withdraw(request: number): boolean {
    if (this.#requests[this.#first] !== request) return false;
    this.#bytes -= this.#entries[this.#first]?.length ?? 0;
    this.#first++;
    if (this.isEmpty) this.clear();
    return true;
  }
}
