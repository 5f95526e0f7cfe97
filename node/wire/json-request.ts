// Converts JSON text to an encoded protobuf message. This follows protobuf's JSON mapping, with the error texts of Go's
// protojson: field names in snake or camel case, 64-bit integers as numbers or strings, bytes as standard or URL-safe
// base64, enums by name or number. Unknown fields are ignored, and a null counts as an absent field.

import { nestingLevelsMax } from "./codec.ts";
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
} from "./json-bytes.ts";
import type { JsonField, JsonMessage } from "./json-fields.ts";
import { JsonError } from "./json-scanner.ts";
import { wireBytes, wireVarint } from "./reader.ts";
import { Writer } from "./writer.ts";

/** Converts one JSON value from JsonScanner, without leading whitespace, to protobuf. Throws JsonError. */
export function protobufOf(message: JsonMessage, json: Uint8Array): Uint8Array {
  return encodeSteps(new JsonReader(json).read(message));
}

type Scalar = bigint | boolean | string | Uint8Array;

/** One step of the encoding: a scalar field with its value, or the start or end of a sub-message. */
interface EncodeStep {
  readonly field: JsonField;
  readonly what: "value" | "begin" | "end";
  readonly value: Scalar;
}

const writer = new Writer();

/** Encodes the items from last to first, so that the length of a sub-message is known before it has to be written. */
function encodeSteps(items: readonly EncodeStep[]): Uint8Array {
  writer.reset();
  const ends: number[] = [];
  for (let i = items.length - 1; i >= 0; i--) {
    const { field, what, value } = items[i] as EncodeStep;
    if (what === "end") {
      ends.push(writer.size);
      continue;
    }
    if (what === "begin") writer.number(writer.size - (ends.pop() as number));
    else writeScalar(value);
    const isVarint = what === "value" && (typeof value === "bigint" || typeof value === "boolean");
    writer.number(field.number * 8 + (isVarint ? wireVarint : wireBytes));
  }
  return writer.finish();
}

function writeScalar(value: Scalar): void {
  if (typeof value === "bigint") writer.bigint(value);
  else if (typeof value === "boolean") writer.number(value ? 1 : 0);
  else if (typeof value === "string") writer.text(value);
  else writer.bytes(value);
}

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

class JsonReader {
  readonly #bytes: Buffer;
  readonly #items: EncodeStep[] = [];
  #offset = 0;

  constructor(json: Uint8Array) {
    this.#bytes = Buffer.from(json.buffer, json.byteOffset, json.length);
  }

  read(message: JsonMessage): readonly EncodeStep[] {
    this.#message(message, nestingLevelsMax);
    return this.#items;
  }

  #message(message: JsonMessage, levels: number): void {
    if (levels < 0) throw protoError("exceeded max recursion depth");
    if (this.#peek() !== openBrace) throw this.#unexpectedToken();
    this.#offset++;
    const numbers = new Set<number>();
    const oneofs = new Set<string>();
    for (let next = this.#peek(); next !== closeBrace; next = this.#peek()) {
      if (next === comma) this.#offset++;
      else this.#field(message, levels, { numbers, oneofs });
    }
    this.#offset++;
  }

  /** Reads one field. `seen` holds the field numbers and oneofs of this message so far, to reject duplicates. */
  #field(
    message: JsonMessage,
    levels: number,
    seen: { readonly numbers: Set<number>; readonly oneofs: Set<string> },
  ): void {
    const start = this.#offset;
    const field = message.byName.get(this.#string());
    const name = this.#bytes.toString("utf8", start, this.#offset);
    this.#peek();
    this.#offset++;
    const next = this.#peek();
    if (field === undefined) {
      this.#skip();
      return;
    }
    if (seen.numbers.has(field.number)) throw this.#errorAt(start, `duplicate field ${name}`);
    seen.numbers.add(field.number);
    if (next === letterN) {
      this.#token();
      return;
    }
    if (field.isList) {
      this.#list(field, levels);
      return;
    }
    if (field.oneof !== undefined && seen.oneofs.has(field.oneof)) {
      throw this.#errorAt(start, `error parsing ${name}, oneof ${field.oneof} is already set`);
    }
    if (field.oneof !== undefined) seen.oneofs.add(field.oneof);
    this.#value(field, levels);
  }

  #list(field: JsonField, levels: number): void {
    if (this.#peek() !== openBracket) throw this.#unexpectedToken();
    this.#offset++;
    for (let next = this.#peek(); next !== closeBracket; next = this.#peek()) {
      if (next === comma) this.#offset++;
      else this.#value(field, levels);
    }
    this.#offset++;
  }

  #value(field: JsonField, levels: number): void {
    if (field.message !== undefined) {
      this.#items.push({ field, what: "begin", value: false });
      this.#message(field.message, levels - 1);
      this.#items.push({ field, what: "end", value: false });
      return;
    }
    const start = this.#offset;
    const isString = this.#peek() === quote;
    const token = isString ? this.#string() : this.#token();
    // An unknown name of an enum value is ignored, like an unknown field.
    if (field.kind === "enum" && isString && !field.enumNumbers.has(token)) return;
    const value = scalarOf(field, token, isString);
    if (value === undefined) {
      const raw = this.#bytes.toString("utf8", start, this.#offset);
      throw this.#errorAt(start, `invalid value for ${field.kind} field ${field.jsonName}: ${raw}`);
    }
    this.#items.push({ field, what: "value", value });
  }

  /** Skips white space and returns the next byte, without consuming it. */
  #peek(): number {
    for (;;) {
      const byte = this.#bytes[this.#offset] as number;
      if (!isSpace(byte)) return byte;
      this.#offset++;
    }
  }

  /** Reads a number, a literal, or the one byte that opens an object or array. */
  #token(): string {
    const start = this.#offset;
    const first = this.#bytes[start] as number;
    if (first === openBrace || first === openBracket) this.#offset++;
    else while (isTokenByte(this.#bytes[this.#offset])) this.#offset++;
    return this.#bytes.toString("latin1", start, this.#offset);
  }

  #string(): string {
    const start = this.#offset;
    const bytes = this.#bytes;
    let end = start + 1;
    let isPlain = true;
    let isAscii = true;
    for (let byte = bytes[end] as number; byte !== quote; byte = bytes[end] as number) {
      if (byte === backslash) isPlain = false;
      else if (byte >= 0x80) isAscii = false;
      end += byte === backslash ? 2 : 1;
    }
    this.#offset = end + 1;
    let text: string;
    try {
      text = isAscii ? bytes.toString("latin1", start + 1, end) : utf8.decode(bytes.subarray(start + 1, end));
    } catch {
      throw this.#syntaxError(start, "invalid UTF-8 in string");
    }
    if (isPlain) return text;
    const unescaped = JSON.parse(`"${text}"`) as string;
    if (/\p{Surrogate}/u.test(unescaped)) throw this.#loneSurrogate(start, text);
    return unescaped;
  }

  /** Returns the error for an unpaired surrogate. It quotes the characters after the escape, as in Go. */
  #loneSurrogate(start: number, text: string): JsonError {
    for (const match of text.matchAll(
      /\\u(d[89ab][\da-f]{2})\\u(d[c-f][\da-f]{2})|\\u(d[89a-f][\da-f]{2})|\\./gi,
    )) {
      if (match[3] === undefined) continue;
      const behind = start + 1 + Buffer.byteLength(text.slice(0, match.index)) + match[0].length;
      if (this.#bytes.length - behind < 6) return protoError("unexpected EOF");
      const rest = this.#bytes.toString("utf8", behind, behind + 6);
      const quoted = JSON.stringify(rest).replaceAll("\x7f", "\\x7f");
      return this.#syntaxError(start, `invalid escape code ${quoted} in string`);
    }
    return this.#syntaxError(start, "invalid escape code in string");
  }

  /** Skips the value of an unknown field. Strings in it are still decoded, so that invalid ones are rejected. */
  #skip(): void {
    let open = 0;
    do {
      const next = this.#peek();
      if (next === quote) this.#string();
      else if (next === openBrace || next === openBracket) open++;
      else if (next === closeBrace || next === closeBracket) open--;
      else if (isTokenByte(next)) this.#token();
      if (next !== quote && !isTokenByte(next)) this.#offset++;
    } while (open > 0);
  }

  #unexpectedToken(): JsonError {
    const start = this.#offset;
    if (this.#bytes[start] === quote) this.#string();
    else this.#token();
    return this.#syntaxError(start, `unexpected token ${this.#bytes.toString("utf8", start, this.#offset)}`);
  }

  #syntaxError(at: number, text: string): JsonError {
    return protoError(`syntax error (${this.#position(at)}): ${text}`);
  }

  #errorAt(at: number, text: string): JsonError {
    return protoError(`(${this.#position(at)}): ${text}`);
  }

  /** Returns "line L:C" for an offset. Line and column start at 1; the column counts characters. */
  #position(at: number): string {
    const lines = this.#bytes.toString("utf8", 0, at).split("\n");
    return `line ${lines.length}:${[...(lines.at(-1) as string)].length + 1}`;
  }
}

function protoError(text: string): JsonError {
  return new JsonError(`proto: ${text}`);
}

const letterN = 0x6e;

/** Returns true if a byte can be part of a number or a literal. */
function isTokenByte(byte: number | undefined): boolean {
  if (byte === undefined || isSpace(byte)) return false;
  switch (byte) {
    case comma:
    case colon:
    case openBracket:
    case closeBracket:
    case openBrace:
    case closeBrace:
    case quote:
      return false;
    default:
      return true;
  }
}

/** Returns the value of a scalar field, or undefined when the token does not fit the field's kind. */
function scalarOf(field: JsonField, token: string, isString: boolean): Scalar | undefined {
  switch (field.kind) {
    case "bool":
      return isString || (token !== "true" && token !== "false") ? undefined : token === "true";
    case "string":
      return isString ? token : undefined;
    case "bytes":
      return isString ? bytesOf(token) : undefined;
    case "enum":
      return isString ? BigInt(field.enumNumbers.get(token) as number) : integerOf(token, "int32");
    default:
      return integerOf(isString ? leadingNumber(token) : token, field.kind);
  }
}

/** Decodes standard or URL-safe base64, padded or not. Line breaks are skipped, as in Go. */
function bytesOf(text: string): Uint8Array | undefined {
  const compact = /[\r\n]/.test(text) ? text.replaceAll(/[\r\n]/g, "") : text;
  const isPadded = text.length % 4 === 0;
  const padding = /={0,2}$/.exec(compact)?.[0].length ?? 0;
  if (isPadded ? compact.length % 4 !== 0 : padding > 0 || compact.length % 4 === 1) return undefined;
  const isUrl = text.includes("-") || text.includes("_");
  const foreign = isUrl ? /[^A-Za-z0-9_-]/ : /[^A-Za-z0-9+/]/;
  if (foreign.test(padding > 0 ? compact.slice(0, -padding) : compact)) return undefined;
  return Buffer.from(compact, "base64");
}

/** Returns the number at the start of a string. As in Go, other text may follow it after a delimiter. */
function leadingNumber(text: string): string {
  return /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[+-]?\d+)?(?![\w.+-])(?=.*\S$|$)/is.exec(text)?.[0] ?? "";
}

const integerRanges = {
  int32: [-(2n ** 31n), 2n ** 31n - 1n],
  uint32: [0n, 2n ** 32n - 1n],
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint64: [0n, 2n ** 64n - 1n],
} as const;

/** An integer of 64 bits has at most this many digits. */
const digitsMax = 20;

/** Parses a JSON number as an integer. A fraction or exponent is allowed if the value is an integer. */
function integerOf(token: string, kind: keyof typeof integerRanges | "message"): bigint | undefined {
  if (kind === "message") return undefined;
  const parts = /^(-?)(0|[1-9]\d*)(?:\.(\d+))?(?:e([+-]?\d+))?$/i.exec(token);
  if (parts === null) return undefined;
  const whole = parts[2] === "0" ? "" : (parts[2] as string);
  const fraction = (parts[3] ?? "").replace(/0+$/, "");
  if (whole === "" && fraction === "") return 0n;
  const shift = Number(parts[4] ?? "0");
  // This is the number of digits left of the point after the exponent has moved it.
  const length = whole.length + shift;
  if (fraction.length > Math.max(shift, 0) || length < 0 || length > digitsMax) return undefined;
  const digits = `${whole}${fraction}`.padEnd(length, "0");
  if (/[^0]/.test(digits.slice(length))) return undefined;
  const value = BigInt(`${parts[1]}${digits.slice(0, length) || "0"}`);
  const [least, most] = integerRanges[kind];
  return value >= least && value <= most ? value : undefined;
}
