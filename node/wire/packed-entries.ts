// The form in which Raft entries are streamed to an archive and stored there: consecutive raftpb.Entry messages, each after
// its length as a little-endian 32-bit integer. This is a stored format: docs/reference/archive-format.md defines it.

import { WireError } from "./error.ts";
import { sizedFieldSize, writeFieldStart } from "./fields.ts";
import type { Entry } from "./raft.ts";
import { raftCodecs } from "./raft-codec.ts";

const lengthBytes = 4;

export function packedBytesOf(entry: Entry): number {
  return lengthBytes + raftCodecs.Entry.size(entry);
}

/** Returns the packed entries. With `field`, wraps them in a protobuf bytes field of that number. */
export function packEntries(entries: readonly Entry[], field?: number): Uint8Array {
  let bytes = 0;
  for (const entry of entries) bytes += packedBytesOf(entry);
  const packed = Buffer.allocUnsafe(field === undefined ? bytes : sizedFieldSize(bytes));
  let at = field === undefined ? 0 : writeFieldStart(packed, 0, field, bytes);
  for (const entry of entries) {
    const end = raftCodecs.Entry.writeTo(packed, at + lengthBytes, entry);
    packed.writeUInt32LE(end - at - lengthBytes, at);
    at = end;
  }
  return packed;
}

/** Yields the entries, whose data are views of `packed`. Throws WireError. */
export function* unpackEntries(packed: Uint8Array): Generator<Entry> {
  const view = new DataView(packed.buffer, packed.byteOffset, packed.length);
  // Use a plain Uint8Array, because `subarray` is several times slower on a Buffer.
  const bytes = new Uint8Array(packed.buffer, packed.byteOffset, packed.length);
  for (let at = 0; at < bytes.length;) {
    const start = at + lengthBytes;
    const end = start > bytes.length ? start : start + view.getUint32(at, true);
    if (end > bytes.length) throw new WireError(at, "a whole entry");
    yield raftCodecs.Entry.decode(bytes.subarray(start, end));
    at = end;
  }
}
