// The fingerprint of a run: a hash over the time, kind and bytes of every event.

import { createHash } from "node:crypto";
import { emptyBytes, utf8 } from "../../node/lib/bytes.ts";

export class Trace {
  readonly #hash = createHash("sha256");
  readonly #nowUs: () => number;
  readonly #print: ((line: string) => void) | undefined;
  #steps = 0;

  constructor(nowUs: () => number, print?: (line: string) => void) {
    this.#nowUs = nowUs;
    this.#print = print;
  }

  /** The number of events that the scheduler has run. */
  get steps(): number {
    return this.#steps;
  }

  /** Records the start of a scheduler event. */
  step(kind: string): void {
    this.#steps++;
    this.note(kind);
  }

  /** Records something that happened within an event. */
  note(kind: string, content: string | Uint8Array = emptyBytes): void {
    const bytes = typeof content === "string" ? utf8(content) : content;
    this.#hash.update(`${this.#nowUs()} ${kind} ${bytes.length}\n`);
    if (bytes.length > 0) this.#hash.update(bytes);
    if (this.#print !== undefined) {
      const text = typeof content === "string" ? content : `${content.length} bytes`;
      this.#print(`${(this.#nowUs() / 1000).toFixed(3)} #${this.#steps} ${kind} ${text.slice(0, 300)}`);
    }
  }

  /** Returns the hash. Call it once, at the end of the run. */
  digest(): string {
    return this.#hash.digest("hex").slice(0, 16);
  }
}
