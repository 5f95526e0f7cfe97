// Matches keys against a substring or a glob. The pattern becomes a nondeterministic automaton whose states are bits
// (the shift-and algorithm), so a match takes one pass over the key, whatever the pattern is. It is tested against
// regular expressions.

const star = 0x2a;
const questionMark = 0x3f;
const backslash = 0x5c;

/** A pattern token: a literal byte, "one" for any single byte (`?`), or "many" for any number of bytes (`*`). */
type Token = number | "one" | "many";

export class KeyPattern {
  /** The number of 32-bit words of state. Each byte of a key costs one step per word. */
  readonly wordCount: number;
  /** For each byte value, the state bits that it can set. Bit i means that the first i tokens other than stars match. */
  readonly #byteMasks: Int32Array;
  /** The states that are followed by a star, and so stay set after any byte. */
  readonly #starStates: Int32Array;
  readonly #state: Int32Array;
  readonly #finalState: number;

  static substring(text: Uint8Array): KeyPattern {
    return new KeyPattern(["many", ...text, "many"]);
  }

  /** `*` matches any bytes, `?` matches one, and `\` escapes the next. Returns undefined if the glob ends with a lone `\`. */
  static glob(text: Uint8Array): KeyPattern | undefined {
    const tokens: Token[] = [];
    for (let i = 0; i < text.length; i++) {
      const byte = text[i] as number;
      const token =
        byte === backslash ? text[++i] : byte === star ? "many" : byte === questionMark ? "one" : byte;
      if (token === undefined) return undefined;
      tokens.push(token);
    }
    return new KeyPattern(tokens);
  }

  private constructor(tokens: readonly Token[]) {
    this.#finalState = tokens.filter((token) => token !== "many").length;
    this.wordCount = (this.#finalState >>> 5) + 1;
    this.#byteMasks = new Int32Array(256 * this.wordCount);
    this.#starStates = new Int32Array(this.wordCount);
    this.#state = new Int32Array(this.wordCount);
    let state = 0;
    for (const token of tokens) {
      if (token === "many") {
        setBit(this.#starStates, 0, state);
        continue;
      }
      state++;
      for (let byte = 0; byte < 256; byte++) {
        if (token === "one" || token === byte) setBit(this.#byteMasks, byte * this.wordCount, state);
      }
    }
  }

  /** Says whether the key matches the pattern. This runs for every key of a search. */
  matches(key: Uint8Array): boolean {
    const { wordCount } = this;
    const [state, byteMasks, starStates] = [this.#state, this.#byteMasks, this.#starStates];
    for (let word = 0; word < wordCount; word++) state[word] = word === 0 ? 1 : 0;
    for (let i = 0; i < key.length; i++) {
      const row = (key[i] as number) * wordCount;
      let carry = 0;
      for (let word = 0; word < wordCount; word++) {
        const bits = state[word] as number;
        state[word] =
          (((bits << 1) | carry) & (byteMasks[row + word] as number)) | (bits & (starStates[word] as number));
        carry = bits >>> 31;
      }
    }
    return ((state[this.#finalState >>> 5] as number) & (1 << (this.#finalState & 31))) !== 0;
  }
}

function setBit(words: Int32Array, offset: number, bit: number): void {
  const at = offset + (bit >>> 5);
  words[at] = (words[at] as number) | (1 << (bit & 31));
}
