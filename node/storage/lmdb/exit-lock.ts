// A shared-memory lock that coordinates process exit with a writing worker. When a process exits, its workers are
// stopped wherever they are. A worker stopped inside a transaction keeps LMDB's locks, and the exit hangs on them. So
// the exit handler takes this lock first: it waits for the current transaction, and prevents the next one.

const busy = 0;
const idle = 1;
const ended = 2;

export type ExitLockMemory = SharedArrayBuffer;

export class ExitLock {
  readonly memory: ExitLockMemory;
  readonly #state: Int32Array;

  /** The worker holds the lock initially, because it opens the environment. */
  constructor(memory: ExitLockMemory = new SharedArrayBuffer(4)) {
    this.memory = memory;
    this.#state = new Int32Array(memory);
  }

  /** The worker calls this before a transaction. It returns false when the process is exiting. */
  take(): boolean {
    return Atomics.compareExchange(this.#state, 0, idle, busy) === idle;
  }

  /** The worker calls this after a transaction, and when it has started. */
  release(): void {
    Atomics.store(this.#state, 0, idle);
    Atomics.notify(this.#state, 0);
  }

  /** Takes the lock for good when the process exits. Blocks until the worker's transaction ends, or until the timeout. */
  end(timeoutMs: number): void {
    while (Atomics.compareExchange(this.#state, 0, idle, ended) === busy) {
      if (Atomics.wait(this.#state, 0, busy, timeoutMs) === "timed-out") return;
    }
  }
}
