// Finds the end of a JSON value in bytes that may arrive in pieces, and rejects invalid JSON. The error texts are those
// of Go's encoding/json, whose decoder is the first to see a request's body in etcd's gateway.

import { never } from "../lib/assert.ts";
import {
  backslash,
  closeBrace,
  closeBracket,
  colon,
  comma,
  isSpace,
  openBrace,
  openBracket,
  quote,
  space,
} from "./json-bytes.ts";

/** Thrown for invalid JSON, or JSON that does not match the message type. The client gets the error's text. */
export class JsonError extends Error {
  override readonly name = "JsonError";
}

/** Objects and arrays may be nested this deep, as in Go. */
const depthMax = 10_000;

/** The scanner's states inside a number, each named after the part that was read last. */
type NumberState =
  "minus" | "zero" | "digits" | "point" | "fraction" | "exponent" | "exponentSign" | "exponentDigits";

/** The scanner's state: the token that it is reading or expects next. */
type State =
  | "value"
  | "firstElement"
  | "firstKey"
  | "key"
  | "colon"
  | "next"
  | "string"
  | "escape"
  | "hex"
  | "literal"
  | NumberState;

/** The states in which the digits read so far form a valid number. */
const numberEndStates: ReadonlySet<State> = new Set(["zero", "digits", "fraction", "exponentDigits"]);

/** The result of scanning one byte. "endsBefore" is for numbers, whose end is only detected at the following byte. */
type Step = "continues" | "endsWith" | "endsBefore";

export class JsonScanner {
  #state: State = "value";
  /** The objects and arrays that are open, outermost first. */
  #containers: ("object" | "array")[] = [];
  #isKey = false;
  #literal = "";
  #literalAt = 0;
  #hexDigits = 0;
  #isBegun = false;

  /** True once something other than white space was read. */
  get isBegun(): boolean {
    return this.#isBegun;
  }

  /** Continues scanning `bytes` at `start`. Returns the offset after the value, or undefined if more bytes are needed. */
  scan(bytes: Uint8Array, start: number): number | undefined {
    for (let at = start; at < bytes.length; at++) {
      const byte = bytes[at] as number;
      if (this.#state === "string" && isPlain(byte)) continue;
      const step = this.#step(byte);
      if (step !== "continues") return step === "endsWith" ? at + 1 : at;
    }
    return undefined;
  }

  /** Signals the end of the input. Returns false if there was only whitespace; throws for a partial value. */
  end(): boolean {
    if (!this.#isBegun) return false;
    if (this.#containers.length === 0 && numberEndStates.has(this.#state)) return true;
    throw new JsonError("unexpected EOF");
  }

  /** Makes the scanner ready for the next value. */
  reset(): void {
    this.#state = "value";
    this.#containers = [];
    this.#isKey = false;
    this.#isBegun = false;
  }

  #step(byte: number): Step {
    switch (this.#state) {
      case "value":
        return this.#begin(byte);
      case "firstElement":
        return byte === closeBracket ? this.#close() : this.#begin(byte);
      case "firstKey":
        return byte === closeBrace ? this.#close() : this.#beginKey(byte);
      case "key":
        return this.#beginKey(byte);
      case "colon":
        if (isSpace(byte)) return "continues";
        return byte === colon ? this.#to("value") : reject(byte, "after object key");
      case "next":
        return this.#next(byte);
      case "string":
        if (byte === quote) return this.#isKey ? this.#endKey() : this.#endValue();
        return byte === backslash ? this.#to("escape") : reject(byte, "in string literal");
      case "escape":
        this.#hexDigits = 0;
        if (byte === letterU) return this.#to("hex");
        return escapes.has(byte) ? this.#to("string") : reject(byte, "in string escape code");
      case "hex":
        if (!isHex(byte)) reject(byte, "in \\u hexadecimal character escape");
        return ++this.#hexDigits === 4 ? this.#to("string") : "continues";
      case "literal":
        return this.#stepLiteral(byte);
      default:
        return this.#stepNumber(this.#state, byte);
    }
  }

  #begin(byte: number): Step {
    if (isSpace(byte)) return "continues";
    this.#isBegun = true;
    switch (byte) {
      case openBrace:
        return this.#enter("object", "firstKey");
      case openBracket:
        return this.#enter("array", "firstElement");
      case quote:
        return this.#to("string");
      case minus:
        return this.#to("minus");
      case digit0:
        return this.#to("zero");
    }
    if (isDigit(byte)) return this.#to("digits");
    const literal = literals.get(byte);
    if (literal === undefined) return reject(byte, "looking for beginning of value");
    this.#literal = literal;
    this.#literalAt = 1;
    return this.#to("literal");
  }

  #beginKey(byte: number): Step {
    if (isSpace(byte)) return "continues";
    if (byte !== quote) reject(byte, "looking for beginning of object key string");
    this.#isKey = true;
    return this.#to("string");
  }

  #endKey(): Step {
    this.#isKey = false;
    return this.#to("colon");
  }

  #enter(kind: "object" | "array", state: State): Step {
    if (this.#containers.length === depthMax) {
      reject(kind === "object" ? openBrace : openBracket, "exceeded max depth");
    }
    this.#containers.push(kind);
    return this.#to(state);
  }

  #close(): Step {
    this.#containers.pop();
    return this.#endValue();
  }

  #endValue(): Step {
    if (this.#containers.length === 0) return "endsWith";
    return this.#to("next");
  }

  #next(byte: number): Step {
    if (isSpace(byte)) return "continues";
    const isObject = this.#containers.at(-1) === "object";
    if (byte === comma) return this.#to(isObject ? "key" : "value");
    if (byte === (isObject ? closeBrace : closeBracket)) return this.#close();
    return reject(byte, isObject ? "after object key:value pair" : "after array element");
  }

  #stepLiteral(byte: number): Step {
    const expected = this.#literal[this.#literalAt] as string;
    if (byte !== expected.charCodeAt(0)) {
      reject(byte, `in literal ${this.#literal} (expecting '${expected}')`);
    }
    return ++this.#literalAt === this.#literal.length ? this.#endValue() : "continues";
  }

  #stepNumber(state: NumberState, byte: number): Step {
    switch (state) {
      case "minus":
        if (byte === digit0) return this.#to("zero");
        return isDigit(byte) ? this.#to("digits") : reject(byte, "in numeric literal");
      case "zero":
      case "digits":
        if (state === "digits" && isDigit(byte)) return "continues";
        if (byte === point) return this.#to("point");
        return isExponent(byte) ? this.#to("exponent") : this.#endNumber(byte);
      case "point":
        return isDigit(byte) ? this.#to("fraction") : reject(byte, "after decimal point in numeric literal");
      case "fraction":
        if (isDigit(byte)) return "continues";
        return isExponent(byte) ? this.#to("exponent") : this.#endNumber(byte);
      case "exponent":
        if (byte === plus || byte === minus) return this.#to("exponentSign");
        return isDigit(byte) ? this.#to("exponentDigits") : reject(byte, "in exponent of numeric literal");
      case "exponentSign":
        return isDigit(byte) ? this.#to("exponentDigits") : reject(byte, "in exponent of numeric literal");
      case "exponentDigits":
        return isDigit(byte) ? "continues" : this.#endNumber(byte);
      default:
        return never(state);
    }
  }

  #endNumber(byte: number): Step {
    if (this.#containers.length === 0) return "endsBefore";
    this.#state = "next";
    return this.#next(byte);
  }

  #to(state: State): Step {
    this.#state = state;
    return "continues";
  }
}

const plus = 0x2b;
const minus = 0x2d;
const point = 0x2e;
const digit0 = 0x30;
const letterU = 0x75;

/** The characters that may follow a backslash, except `u`. */
const escapes: ReadonlySet<number> = new Set([...'"\\/bfnrt'].map((one) => one.charCodeAt(0)));

const literals: ReadonlyMap<number, string> = new Map(
  ["true", "false", "null"].map((text) => [text.charCodeAt(0), text]),
);

/** Returns true if a byte inside a string neither ends it nor starts an escape. */
function isPlain(byte: number): boolean {
  return byte >= space && byte !== quote && byte !== backslash;
}

function isDigit(byte: number): boolean {
  return byte >= digit0 && byte <= 0x39;
}

function isHex(byte: number): boolean {
  const lower = byte | 0x20;
  return isDigit(byte) || (lower >= 0x61 && lower <= 0x66);
}

function isExponent(byte: number): boolean {
  return byte === 0x65 || byte === 0x45;
}

function reject(byte: number, where: string): never {
  throw new JsonError(`invalid character ${quoted(byte)} ${where}`);
}

const namedEscapes: ReadonlyMap<number, string> = new Map([
  [0x07, "\\a"],
  [0x08, "\\b"],
  [0x09, "\\t"],
  [0x0a, "\\n"],
  [0x0b, "\\v"],
  [0x0c, "\\f"],
  [0x0d, "\\r"],
  [0x27, "\\'"],
  [backslash, "\\\\"],
]);

/** Quotes a byte as Go's error texts do; they treat it as a character of Latin-1. */
function quoted(byte: number): string {
  const named = namedEscapes.get(byte);
  if (named !== undefined) return `'${named}'`;
  if (byte < space || byte === 0x7f) return `'\\x${hex(byte, 2)}'`;
  const isInvisible = (byte >= 0x80 && byte <= 0xa0) || byte === 0xad;
  return isInvisible ? `'\\u${hex(byte, 4)}'` : `'${String.fromCharCode(byte)}'`;
}

function hex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, "0");
}
