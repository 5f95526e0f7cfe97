// Gathers what the connections want to send during one turn of the event loop, so that each writes once, after the code
// of the turn has run. A connection may write earlier: answers come in the order of the requests, so when the answers
// of another connection begin, the one before mostly has all of its own, and its client can go on.

export interface Flushable {
  /** How many bytes a flush would send now. */
  readonly waitingBytes: number;
  flush(): void;
}

/** Fewer bytes than this wait for the end of the turn, because they are not worth a write of their own. */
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
   * Streams answer through promises. Node runs a tick that a promise asks for after all other promises, so the event of a
   * write leaves together with its answer.
   */
  readonly #runAfterPromises = (): void => process.nextTick(() => this.#run());

  #run(): void {
    this.#isPlanned = false;
    const due = this.#due;
    this.#due = [];
    for (const connection of due) connection.flush();
  }
}
