// Gives the handler of a streaming call its requests, one at a time.

/**
 * The requests of a client as an iterable. It ends when the client has sent everything, and when the call is cancelled.
 */
export class RequestReader implements AsyncIterable<unknown>, AsyncIterator<unknown> {
  /** Returns the next request, or undefined when none has arrived. Throws the error that ends the stream. */
  readonly #take: () => { readonly value: unknown } | undefined;
  readonly #onReturn: () => void;
  #isDone = false;
  #want: { resolve(result: IteratorResult<unknown>): void; reject(error: unknown): void } | undefined;

  constructor(take: () => { readonly value: unknown } | undefined, onReturn: () => void) {
    this.#take = take;
    this.#onReturn = onReturn;
  }

  [Symbol.asyncIterator](): AsyncIterator<unknown> {
    return this;
  }

  /** True while the handler waits for a message. */
  get isWaiting(): boolean {
    return this.#want !== undefined;
  }

  /** This runs for every request, so it is not `async`, which would create two more promises each time. */
  next(): Promise<IteratorResult<unknown>> {
    return new Promise((resolve, reject) => {
      const taken = this.#take();
      if (taken !== undefined) resolve({ done: false, value: taken.value });
      else if (this.#isDone) resolve({ done: true, value: undefined });
      else this.#want = { resolve, reject };
    });
  }

  async return(): Promise<IteratorResult<unknown>> {
    this.finish();
    this.#onReturn();
    return { done: true, value: undefined };
  }

  /** Called when a request may have arrived. */
  onMessages(): void {
    const want = this.#want;
    if (want === undefined) return;
    try {
      const taken = this.#take();
      if (taken === undefined) return;
      this.#want = undefined;
      want.resolve({ done: false, value: taken.value });
    } catch (error) {
      this.#want = undefined;
      want.reject(error);
    }
  }

  /** Called when no more requests will arrive. Requests that have already arrived can still be read. */
  finish(): void {
    this.#isDone = true;
    const want = this.#want;
    this.#want = undefined;
    want?.resolve({ done: true, value: undefined });
  }
}
