// Removes the owner references from a stored Kubernetes object, and leaves its other bytes as they are.

import { concatBytes, equalBytes } from "../../lib/bytes.ts";
import { Reader } from "../../wire/reader.ts";
import { Writer } from "../../wire/writer.ts";
import { readCompressionFrame } from "./compression.ts";
import { magic } from "./decode.ts";

/** The field numbers of `raw` in the envelope, of `metadata` in the object, and of `ownerReferences` in that. */
const ownerReferencesPath = [2, 1, 13];

/** `value` must be one that `objectOf` can read. The result is not compressed. Returns undefined unless it is protobuf. */
export function withoutOwnerReferences(value: Uint8Array): Uint8Array | undefined {
  const frame = readCompressionFrame(value);
  const content = frame?.ok ? frame.content : value;
  if (!equalBytes(content.subarray(0, magic.length), magic)) return undefined;
  return concatBytes([magic, withoutField(content.subarray(magic.length), ownerReferencesPath)]);
}

function withoutField(message: Uint8Array, [field, ...below]: readonly number[]): Uint8Array {
  const parts: Uint8Array[] = [];
  for (const reader = new Reader(message); reader.position < reader.end;) {
    const start = reader.position;
    const tag = reader.tag();
    if (tag >>> 3 === field && below.length > 0) {
      parts.push(encodeField(tag, withoutField(reader.view(), below)));
      continue;
    }
    reader.skip(tag);
    if (tag >>> 3 !== field) parts.push(message.subarray(start, reader.position));
  }
  return concatBytes(parts);
}

function encodeField(tag: number, content: Uint8Array): Uint8Array {
  // A Writer writes from the end of a message to its start.
  const writer = new Writer();
  writer.bytes(content);
  writer.number(tag);
  return writer.finish();
}
