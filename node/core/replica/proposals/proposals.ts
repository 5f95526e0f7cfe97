// The requests that wait for their entry to be applied, by request number. The set is bounded: the oldest requests time
// out, and when it is full a new request is rejected before it is proposed.
//
// Numbers ascend and requests mostly complete in order, so this is a queue in plain arrays. It is on the hot path.

import { assert } from "../../../lib/assert.ts";
import type { Outcome } from "../../apply/outcome.ts";

export type ProposalDone = (outcome: Outcome) => void;

/** The client that sent a request. Its address is only read for a log line. */
export interface Origin {
  readonly address?: string | undefined;
}

/** The number of completed requests at the front of the arrays that triggers their removal. */
const trimThreshold = 4096;

export class Proposals {
  readonly #countMax: number;
  // Invariant: the four arrays have the same length. Numbers ascend, and so do deadlines, since all requests have the
  // same timeout. Requests before #first are completed, and so are those without `done`.
  readonly #requests: number[] = [];
  readonly #deadlinesMs: number[] = [];
  readonly #callbacks: (ProposalDone | undefined)[] = [];
  readonly #origins: (Origin | undefined)[] = [];
  #first = 0;
  #count = 0;

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  get count(): number {
    return this.#count;
  }

  get isFull(): boolean {
    return this.#count >= this.#countMax;
  }

  add(request: number, deadlineMs: number, done: ProposalDone, origin?: Origin): void {
    assert(!this.isFull, "a proposal is added only while the queue is not full");
    const last = this.#requests.length - 1;
    assert(last < 0 || (this.#requests[last] as number) < request, "numbers of requests ascend", { request });
    this.#requests.push(request);
    this.#deadlinesMs.push(deadlineMs);
    this.#callbacks.push(done);
    this.#origins.push(origin);
    this.#count++;
  }

  /** True while a caller on this member waits for the request. */
  has(request: number): boolean {
    const position = this.#positionOf(request);
    return position >= 0 && this.#callbacks[position] !== undefined;
  }

  /** Returns the client of a request that a caller on this member waits for. */
  originOf(request: number): Origin | undefined {
    const position = this.#positionOf(request);
    return position < 0 ? undefined : this.#origins[position];
  }

  /** Completes the request, at most once. Does nothing if no caller waits for it. */
  complete(request: number, outcome: Outcome): void {
    const position = this.#positionOf(request);
    if (position < 0) return;
    const done = this.#callbacks[position];
    if (done === undefined) return;
    this.#callbacks[position] = undefined;
    this.#origins[position] = undefined;
    this.#count--;
    if (position === this.#first) this.#skipCompleted();
    done(outcome);
  }

  /** Completes every request that is past its deadline with `outcomeOf`, and returns how many there were. */
  expire(nowMs: number, outcomeOf: (request: number, deadlineMs: number) => Outcome): number {
    let count = 0;
    while (this.#count > 0) {
      const deadlineMs = this.#deadlinesMs[this.#first] as number;
      if (deadlineMs > nowMs) break;
      const request = this.#requests[this.#first] as number;
      this.complete(request, outcomeOf(request, deadlineMs));
      count++;
    }
    return count;
  }

  /** Completes all currently waiting requests with this outcome. */
  failAll(outcome: Outcome): void {
    for (const request of this.#requests.slice(this.#first)) this.complete(request, outcome);
  }

  /** Returns a request's array index, or -1 if the request was never added, or was completed and dropped. */
  #positionOf(request: number): number {
    const requests = this.#requests;
    let low = this.#first;
    if (requests[low] === request) return low;
    let high = requests.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((requests[middle] as number) < request) low = middle + 1;
      else high = middle;
    }
    return requests[low] === request ? low : -1;
  }

  #skipCompleted(): void {
    let first = this.#first;
    while (first < this.#callbacks.length && this.#callbacks[first] === undefined) first++;
    if (first === this.#callbacks.length || first >= trimThreshold) {
      this.#requests.splice(0, first);
      this.#deadlinesMs.splice(0, first);
      this.#callbacks.splice(0, first);
      this.#origins.splice(0, first);
      first = 0;
    }
    this.#first = first;
  }
}
