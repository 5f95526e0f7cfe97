// Batches the output of each connection into one write at the end of the event loop turn. A connection is flushed early
// when the next connection starts to respond: responses are produced in request order, so the first connection usually
// has no more output coming in this turn.

export interface Flushable {
  /** How many bytes a flush would send now. */
  readonly pendingBytes: number;
  flush(): void;
}

/** The minimum output for an early flush. Less is not worth an extra write, and waits for the end of the turn. */
const earlyFlushBytesMin = 512;

const resolvedPromise = Promise.resolve();

export class FlushQueue {
  #pending: Flushable[] = [];
  #isScheduled = false;

  /** Adds a connection that has something to send. A connection must not be added again before it was flushed. */
  add(connection: Flushable): void {
    const before = this.#pending.at(-1);
    if (before !== undefined && before.pendingBytes >= earlyFlushBytesMin) {
      this.#pending.pop();
      before.flush();
    }
    this.#pending.push(connection);
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    void resolvedPromise.then(this.#runAfterPromises);
  }

  /**
   * Schedules the flush after all pending promise callbacks, which is when Node runs a nextTick queued from a promise.
   * Streams respond through promises, so the watch event of a write is flushed together with the write's response.
   */
  readonly #runAfterPromises = (): void => process.nextTick(() => this.#run());

  #run(): void {
    this.#isScheduled = false;
    const due = this.#pending;
    this.#pending = [];
    for (const connection of due) connection.flush();
  }
}
