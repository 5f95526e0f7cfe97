// Gives the handler of a streaming call its requests, one at a time.

/** The request messages of a call as an async iterable. It ends when the client half-closes or the call is cancelled. */
export class RequestReader implements AsyncIterable<unknown>, AsyncIterator<unknown> {
  /** Returns the next request, or undefined when none has arrived. Throws the error that ends the stream. */
  readonly #take: () => { readonly value: unknown } | undefined;
  readonly #onReturn: () => void;
  #isDone = false;
  #pendingRead: { resolve(result: IteratorResult<unknown>): void; reject(error: unknown): void } | undefined;

  constructor(take: () => { readonly value: unknown } | undefined, onReturn: () => void) {
    this.#take = take;
    this.#onReturn = onReturn;
  }

  [Symbol.asyncIterator](): AsyncIterator<unknown> {
    return this;
  }

  /** True while the handler waits for a message. */
  get isWaiting(): boolean {
    return this.#pendingRead !== undefined;
  }

  /** Returns the next request. It is not `async`, because that would create two more promises for each request. */
  next(): Promise<IteratorResult<unknown>> {
    return new Promise((resolve, reject) => {
      const taken = this.#take();
      if (taken !== undefined) resolve({ done: false, value: taken.value });
      else if (this.#isDone) resolve({ done: true, value: undefined });
      else this.#pendingRead = { resolve, reject };
    });
  }

  async return(): Promise<IteratorResult<unknown>> {
    this.finish();
    this.#onReturn();
    return { done: true, value: undefined };
  }

  /** Passes the next request, if one has arrived, to the waiting handler. */
  onMessages(): void {
    const pending = this.#pendingRead;
    if (pending === undefined) return;
    try {
      const taken = this.#take();
      if (taken === undefined) return;
      this.#pendingRead = undefined;
      pending.resolve({ done: false, value: taken.value });
    } catch (error) {
      this.#pendingRead = undefined;
      pending.reject(error);
    }
  }

  /** Called when no more requests will arrive. Requests that have already arrived can still be read. */
  finish(): void {
    this.#isDone = true;
    const pending = this.#pendingRead;
    this.#pendingRead = undefined;
    pending?.resolve({ done: true, value: undefined });
  }
}
