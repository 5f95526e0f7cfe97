// Batches the output of each connection into one write at the end of the event loop turn. A connection may be flushed
// earlier: responses are produced in request order, so when another connection starts to respond, the previous one
// usually has all its responses, and its client need not wait.

export interface Flushable {
  /** How many bytes a flush would send now. */
  readonly waitingBytes: number;
  flush(): void;
}

/** Smaller outputs wait for the end of the turn, because they are not worth a separate write. */
const earlyBytesMin = 512;

const settled = Promise.resolve();

export class FlushQueue {
  #due: Flushable[] = [];
  #isPlanned = false;

  /** Adds a connection that has something to send. A connection must not be added again before it was flushed. */
  add(connection: Flushable): void {
    const before = this.#due.at(-1);
    if (before !== undefined && before.waitingBytes >= earlyBytesMin) {
      this.#due.pop();
      before.flush();
    }
    this.#due.push(connection);
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    void settled.then(this.#runAfterPromises);
  }

  /**
   * Streams respond through promises. Node runs a nextTick callback scheduled from a promise after all other promise
   * callbacks, so a write's watch event is flushed together with its response.
   */
  readonly #runAfterPromises = (): void => process.nextTick(() => this.#run());

  #run(): void {
    this.#isPlanned = false;
    const due = this.#due;
    this.#due = [];
    for (const connection of due) connection.flush();
  }
}
