// Limits the memory that responses to long ranges and large transactions use together. A response counts from the first
// record that is read until its last byte was sent, or until nobody waits for it. Without a limit, many large ones at once
// could exhaust the member's memory. One beyond the limit is given up. One that is alone may take more, as far as the
// process can bear it.

import { assert } from "../lib/assert.ts";
import { ApiError, apiErrors } from "./errors.ts";

/** Responses take memory in two places, which have limits of their own. */
export interface AnswerMemories {
  /** Encoded bytes, which are outside of the heap. */
  readonly encoded: AnswerMemory;
  /** Records and keys as objects on the heap: what a transaction reads, and what is being sorted. */
  readonly objects: AnswerMemory;
}

/** The memory of one response. The caller that opened it releases it; further calls of `release` do nothing. */
export interface AnswerShare {
  /**
   * Sets how many bytes the response holds now. Throws NoRoom while others take the room, and another ApiError if the
   * response could never have it. The response must then be given up.
   */
  hold(bytes: number): void;
  release(): void;
}

export class AnswerMemory {
  readonly bytesMax: number;
  readonly #loneBytesMax: number;
  #bytes = 0;
  #onFreed = (): void => {};

  /** `loneBytesMax` is the limit of a response while there is no other. */
  constructor(bytesMax: number, loneBytesMax: number) {
    assert(bytesMax > 0 && loneBytesMax >= bytesMax, "answers have some room", { bytesMax, loneBytesMax });
    this.bytesMax = bytesMax;
    this.#loneBytesMax = loneBytesMax;
  }

  /** The memory of all responses together. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Calls `listener`, in place of an earlier one, whenever a response holds less than before. */
  onFreed(listener: () => void): void {
    this.#onFreed = listener;
  }

  open(): AnswerShare {
    let held = 0;
    const hold = (bytes: number): void => {
      if (bytes > this.#loneBytesMax) throw answerTooLarge(this.#loneBytesMax);
      const change = bytes - held;
      const isAlone = this.#bytes === held;
      if (change > 0 && this.#bytes + change > this.bytesMax && !isAlone) throw new NoRoom(this, bytes);
      this.#bytes += change;
      held = bytes;
      if (change < 0) this.#onFreed();
    };
    return { hold, release: () => hold(0) };
  }
}

/** Other responses take the memory that this one needs. Clients know it as "too many requests". */
export class NoRoom extends ApiError {
  /** Says whether there is room now for as much as the response had come to. It may need more. */
  readonly hasRoom: () => boolean;

  constructor(memory: AnswerMemory, bytes: number) {
    super(apiErrors.tooManyRequests.code, apiErrors.tooManyRequests.message);
    this.hasRoom = () => memory.bytes === 0 || memory.bytes + bytes <= memory.bytesMax;
  }
}

export function answerTooLarge(bytesMax: number): ApiError {
  return new ApiError(
    "ResourceExhausted",
    `etcdlike: the response would take more than ${bytesMax} bytes of memory: ask for fewer keys at a time`,
  );
}
