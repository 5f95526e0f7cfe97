// Samples the events that are counted. In each period, it takes the first 256 events, then each with probability 1/2,
// after 256 more samples with 1/4, and so on. So a quiet member counts exactly, and a busy member's work grows only
// with the logarithm of its load. The choice is pseudorandom, so periodic client behaviour cannot bias it.

import { SeededRandom } from "../../lib/random.ts";

const samplesPerWeight = 256;

export class Sampler {
  readonly #random = new SeededRandom(1);
  #weight = 1;
  #samplesLeft = samplesPerWeight;
  /** The number of events before the next sample. */
  #skipCount = 0;

  /** Returns the number of events that this event represents, or 0 if it is not sampled. This runs for every event. */
  next(): number {
    return this.#skipCount-- > 0 ? 0 : this.#take();
  }

  beginPeriod(): void {
    this.#weight = 1;
    this.#samplesLeft = samplesPerWeight;
    this.#skipCount = 0;
  }

  #take(): number {
    const weight = this.#weight;
    if (--this.#samplesLeft === 0) {
      this.#weight *= 2;
      this.#samplesLeft = samplesPerWeight;
    }
    // The gaps between samples have a geometric distribution.
    const uniform = (this.#random.bits32() + 1) / 2 ** 32;
    this.#skipCount = (Math.log(uniform) / Math.log(1 - 1 / this.#weight)) | 0;
    return weight;
  }
}
