// Lets calls wait whose responses found no memory, and runs them again from the start, one at a time. etcd answers all of
// them at once, with memory to match; to refuse them would fail clients that read as fast as they can. They are refused
// when too many wait, or when the memory stays taken, as it does by clients that do not read.

import type { Clock, Timer } from "../lib/clock.ts";
import { type AnswerMemories, NoRoom } from "./answer-memory.ts";
import type { Answer, Call } from "./call.ts";
import { apiError } from "./errors.ts";

/** Work for a call that changes nothing before it has memory for its response. */
export interface Repeatable<Response> {
  readonly call: Call;
  /** Returns the encoded size of the request. */
  requestBytes(): number;
  /** Calls `answer`, at once or later, or throws. After a NoRoom it is called again. */
  attempt(answer: Answer<Response>): void;
}

interface Waiting {
  readonly heldBytes: number;
  /** Of the NoRoom of its last attempt. The error itself would keep what was read, by its stack. */
  hasRoom: () => boolean;
  attempt(): void;
  refuse(): void;
}

/** What the waiting calls may hold. Their requests are decoded, and can take many times as much. */
const heldBytesMax = 4 * 1024 * 1024;
/** What a call holds beside its request. */
const callBytes = 1024;
/** All are refused when the first has had no room for this long. */
const patienceMs = 10_000;

export class WaitingForRoom {
  readonly #clock: Clock;
  /** Oldest first. A call that had its turn in vain keeps its place. */
  readonly #calls = new Set<Waiting>();
  #heldBytes = 0;
  /** The call that has its turn. One at a time has, because only its response shows how much room is left. */
  #resumed: Waiting | undefined;
  #patience: Timer | undefined;
  /** True when the patience ended while the first call had its turn. */
  #isOverdue = false;

  constructor(clock: Clock, memories: AnswerMemories) {
    this.#clock = clock;
    for (const memory of [memories.encoded, memories.objects]) memory.onFreed(() => this.#resumeNext());
  }

  /** Attempts the work now, and again while it lacks room. `answer` gets the outcome, or "too many requests". */
  run<Response>(work: Repeatable<Response>, answer: Answer<Response>): void {
    let waiting: Waiting | undefined;
    const outcome: Answer<Response> = {
      succeed: (response, release) => {
        answer.succeed(response, release);
        if (waiting !== undefined) this.#remove(waiting);
      },
      fail: (error) => {
        if (!(error instanceof NoRoom) || work.call.isCancelled) {
          answer.fail(error);
          if (waiting !== undefined) this.#remove(waiting);
        } else if (waiting !== undefined) this.#waitAgain(waiting, error);
        else {
          waiting = { heldBytes: callBytes + work.requestBytes(), hasRoom: error.hasRoom, attempt, refuse };
          this.#add(waiting, work.call);
        }
      },
    };
    const attempt = (): void => {
      try {
        work.attempt(outcome);
      } catch (error) {
        outcome.fail(error);
      }
    };
    const refuse = (): void => answer.fail(apiError("tooManyRequests"));
    attempt();
  }

  #add(waiting: Waiting, call: Call): void {
    if (this.#heldBytes >= heldBytesMax) {
      waiting.refuse();
      return;
    }
    this.#calls.add(waiting);
    this.#heldBytes += waiting.heldBytes;
    if (this.#calls.size === 1) this.#onNewFirst();
    call.onCancel(() => this.#remove(waiting));
  }

  #waitAgain(waiting: Waiting, lack: NoRoom): void {
    waiting.hasRoom = lack.hasRoom;
    this.#resumed = undefined;
    if (this.#isOverdue) this.#refuseAll();
    else this.#resumeNext();
  }

  #remove(waiting: Waiting): void {
    const [first] = this.#calls;
    if (!this.#calls.delete(waiting)) return;
    this.#heldBytes -= waiting.heldBytes;
    if (waiting === first) this.#onNewFirst();
  }

  #onNewFirst(): void {
    this.#resumed = undefined;
    this.#isOverdue = false;
    this.#patience?.cancel();
    if (this.#calls.size === 0) return;
    this.#patience = this.#clock.after(patienceMs, () => {
      this.#isOverdue = true;
      if (this.#resumed === undefined) this.#refuseAll();
    });
    this.#resumeNext();
  }

  #resumeNext(): void {
    if (this.#calls.size === 0 || this.#resumed !== undefined) return;
    const [first] = this.#calls;
    if (first === undefined || !first.hasRoom()) return;
    this.#resumed = first;
    this.#clock.defer(() => {
      if (this.#resumed === first) first.attempt();
    });
  }

  #refuseAll(): void {
    const calls = [...this.#calls];
    this.#calls.clear();
    this.#heldBytes = 0;
    this.#onNewFirst();
    for (const waiting of calls) waiting.refuse();
  }
}
