// Tracks RPCs that can outlast a reconcile, so that a later reconcile waits for the RPC instead of sending it again.

export type LongCall = { readonly isOver: false } | { readonly isOver: true; readonly error?: unknown };

/** The maximum number of tracked calls. Beyond it, the oldest call is forgotten and may be started again. */
const callsMax = 1_000;

export class LongCalls {
  readonly #waitMs: number;
  readonly #running = new Map<string, Promise<LongCall>>();

  constructor(waitMs: number) {
    this.#waitMs = waitMs;
  }

  /** Starts the call unless one with this key is running, and waits a limited time for it to finish. */
  async joinOrStart(key: string, call: () => Promise<void>): Promise<LongCall> {
    const running = this.#running.get(key) ?? this.#start(key, call);
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<LongCall>((resolve) => {
      timer = setTimeout(() => resolve({ isOver: false }), this.#waitMs);
    });
    const outcome = await Promise.race([running, timeout]);
    clearTimeout(timer);
    // A completion is reported once. The next call with this key starts afresh.
    if (outcome.isOver && this.#running.get(key) === running) this.#running.delete(key);
    return outcome;
  }

  #start(key: string, call: () => Promise<void>): Promise<LongCall> {
    const running = call().then(
      (): LongCall => ({ isOver: true }),
      (error: unknown): LongCall => ({ isOver: true, error }),
    );
    this.#running.set(key, running);
    const [oldest] = this.#running.keys();
    if (this.#running.size > callsMax && oldest !== undefined) this.#running.delete(oldest);
    return running;
  }
}
