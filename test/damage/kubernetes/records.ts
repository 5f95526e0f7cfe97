// Finds etcd's records in raw bytes, whatever has happened to the pages around them.
import type { KeyState } from "./served-state.ts";

/** A revision key is the main revision in 8 bytes, an underscore, and the sub-revision in 8 bytes. */
const revisionKeyBytes = 17;

/** Returns true if the file has this version's revision key, followed by its encoded KeyValue. */
export function hasIntactRecord(file: Buffer, key: string, state: KeyState): boolean {
  const encoded = encodeKeyValue(key, state);
  const start = Buffer.alloc(9, "_");
  start.writeBigUInt64BE(BigInt(state.modRevision));
  for (let at = file.indexOf(encoded, revisionKeyBytes); at >= 0; at = file.indexOf(encoded, at + 1)) {
    const revisionKey = file.subarray(at - revisionKeyBytes, at);
    if (revisionKey.subarray(0, start.length).equals(start)) return true;
  }
  return false;
}

/** Encodes `mvccpb.KeyValue`. Protobuf omits fields that are empty or zero. */
export function encodeKeyValue(key: string, state: KeyState): Buffer {
  return Buffer.concat([
    bytesField(1, Buffer.from(key, "latin1")),
    integerField(2, BigInt(state.createRevision)),
    integerField(3, BigInt(state.modRevision)),
    integerField(4, BigInt(state.version)),
    bytesField(5, Buffer.from(state.value, "base64")),
    integerField(6, BigInt(state.lease)),
  ]);
}

function bytesField(field: number, bytes: Buffer): Buffer {
  const header = bytes.length === 0 ? [] : [(field << 3) | 2, ...varint(BigInt(bytes.length))];
  return Buffer.concat([Buffer.from(header), bytes]);
}

function integerField(field: number, value: bigint): Buffer {
  return Buffer.from(value === 0n ? [] : [field << 3, ...varint(BigInt.asUintN(64, value))]);
}

function varint(value: bigint): number[] {
  return value < 0x80n ? [Number(value)] : [Number(value & 0x7fn) | 0x80, ...varint(value >> 7n)];
}
