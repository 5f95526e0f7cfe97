// Encodes and decodes the wrapper messages for LeaseTimeToLive requests and responses between members. Each wrapper
// holds one message as field 1.

import type { Codec } from "../../wire/codec.ts";
import { sizedFieldSize, writeBytesField } from "../../wire/fields.ts";
import { Reader, skipUnknown } from "../../wire/reader.ts";

/** etcdlike's own route for several renewals. The request has 8 bytes for each ID, and the JSON response their `results`. */
export const batchPath = "/leases/batch";
export const batchLeasesMax = 64;

const wrappedTag = 10;

export function wrap(bytes: Uint8Array): Uint8Array {
  const target = new Uint8Array(sizedFieldSize(bytes.length));
  writeBytesField(target, 0, 1, bytes);
  return target;
}

/** Returns the wrapped message, or undefined when there is none. Throws WireError. */
export function unwrap<T>(bytes: Uint8Array, codec: Pick<Codec<T, never>, "decode">): T | undefined {
  const reader = new Reader(bytes);
  let wrapped: Uint8Array | undefined;
  while (reader.position < reader.end) {
    const tag = reader.tag();
    if (tag === wrappedTag) wrapped = reader.view();
    else skipUnknown(reader, tag, 1);
  }
  return wrapped === undefined ? undefined : codec.decode(wrapped);
}
