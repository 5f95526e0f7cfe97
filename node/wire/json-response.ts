// Converts a protobuf message to JSON by protobuf's mapping, with the options of etcd's gateway: field names as in the
// .proto file, 64-bit integers as strings, bytes as base64, enums by name, and absent fields omitted. The text is
// produced piece by piece, so that a large message is never copied as a whole.

import { assert } from "../lib/assert.ts";
import { emptyBytes } from "../lib/bytes.ts";
import type { Pieces } from "./codec.ts";
import type { JsonField, JsonMessage } from "./json-fields.ts";
import { Reader, wireBytes } from "./reader.ts";

/** The target size of a chunk of JSON text. A single long value can make a chunk larger. */
const pieceCharacters = 64 * 1024;

/** A stack frame for a message or sub-message that is being converted to JSON. */
interface Frame {
  readonly message: JsonMessage;
  /** The end offset of the enclosing message. */
  readonly outerEnd: number;
  /** The field that was written last, or undefined before the first. */
  field: JsonField | undefined;
}

/**
 * Produces the JSON text of one message. The message must come from our encoders: its fields are in number order, which
 * is also the order of declaration, and the items of a list are consecutive.
 */
export class JsonText {
  readonly #pieces: Pieces;
  /** The reader for the current chunk of the protobuf message. */
  #reader = new Reader(emptyBytes);
  /** The number of message bytes that have not been read from `pieces` yet. */
  #missingBytes: number;
  readonly #quoted: (text: string) => string;
  readonly #frames: Frame[] = [];
  #text: string;
  readonly #suffix: string;

  /**
   * `prefix` and `suffix` surround the text of the message. `isHtmlSafe` escapes strings as Go's encoding/json does,
   * which the gateway's stream responses need.
   */
  constructor(message: JsonMessage, pieces: Pieces, { prefix = "", suffix = "", isHtmlSafe = false } = {}) {
    this.#pieces = pieces;
    this.#missingBytes = pieces.size;
    this.#quoted = isHtmlSafe ? htmlSafe : JSON.stringify;
    this.#text = prefix;
    this.#suffix = suffix;
    this.#begin(message, 0);
  }

  /** True until all chunks of the protobuf message have been read. */
  get isIncomplete(): boolean {
    return this.#missingBytes > 0;
  }

  /**
   * Returns the next chunk of JSON text, or undefined if none is available. If `isIncomplete` is still true, call it
   * again once more of the protobuf message has arrived.
   */
  next(): Uint8Array | undefined {
    while (this.#frames.length > 0 && this.#text.length < pieceCharacters && this.#step());
    if (this.#text === "") return undefined;
    const piece = Buffer.from(this.#text);
    this.#text = "";
    return piece;
  }

  #begin(message: JsonMessage, outerEnd: number): void {
    this.#frames.push({ message, outerEnd, field: undefined });
    this.#text += "{";
  }

  /** Converts one field, closes a message or loads the next input chunk. Returns false if no input is available yet. */
  #step(): boolean {
    const frame = this.#frames.at(-1) as Frame;
    if (this.#reader.position < this.#reader.end) this.#field(frame);
    else if (this.#frames.length > 1 || !this.isIncomplete) this.#end(frame);
    else {
      const piece = this.#pieces.next();
      if (piece === undefined) return false;
      this.#missingBytes -= piece.length;
      this.#reader = new Reader(piece);
    }
    return true;
  }

  #field(frame: Frame): void {
    const reader = this.#reader;
    const tag = reader.tag();
    const field = frame.message.byNumber.get(tag >>> 3);
    if (field === undefined) {
      // A stored KeyValue is sent unchanged, so it may have fields that only a newer etcd knows.
      reader.skip(tag);
      return;
    }
    if (field.message !== undefined) {
      this.#name(frame, field);
      const length = reader.length();
      const outerEnd = reader.end;
      reader.end = reader.position + length;
      this.#begin(field.message, outerEnd);
    } else if ((tag & 7) === wireBytes && field.kind !== "string" && field.kind !== "bytes") {
      const length = reader.length();
      for (const end = reader.position + length; reader.position < end;) this.#scalar(frame, field);
    } else this.#scalar(frame, field);
  }

  /** Writes the text before a value: a comma, the field's name, and the brackets of lists. */
  #name(frame: Frame, field: JsonField): void {
    const before = frame.field;
    frame.field = field;
    if (before !== field) {
      this.#text += `${before?.isList === true ? "]" : ""}${before === undefined ? "" : ","}"${field.name}":`;
      if (field.isList) this.#text += "[";
      return;
    }
    assert(field.isList, "only a repeated field occurs twice", { field: field.name });
    this.#text += ",";
  }

  #end(frame: Frame): void {
    this.#text += frame.field?.isList === true ? "]}" : "}";
    this.#reader.end = frame.outerEnd;
    this.#frames.pop();
    if (this.#frames.length === 0) this.#text += this.#suffix;
  }

  #scalar(frame: Frame, field: JsonField): void {
    this.#name(frame, field);
    this.#text += this.#valueOf(field);
  }

  #valueOf(field: JsonField): string {
    const reader = this.#reader;
    switch (field.kind) {
      case "int32":
        return String(reader.int32());
      case "uint32":
        return String(reader.uint32());
      case "int64":
        return `"${reader.int64Id()}"`;
      case "uint64":
        return `"${reader.uint64Id()}"`;
      case "bool":
        return String(reader.bool());
      case "string":
        return this.#quoted(reader.text());
      case "bytes":
        return `"${base64(reader.view())}"`;
      case "enum": {
        const number = reader.int32();
        const name = field.enumNames.get(number);
        return name === undefined ? String(number) : `"${name}"`;
      }
      case "message":
        assert(false, "a message is not a scalar", { field: field.name });
    }
  }
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
}

/** Returns a text in quotes, escaped like Go's encoding/json: `<`, `>`, `&` and the line separators are escaped too. */
export function htmlSafe(text: string): string {
  return JSON.stringify(text).replaceAll(
    /[<>&\u2028\u2029]/g,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
