// Records of users and roles, keyed by name. etcd stores names of up to 32,768 bytes, but LMDB keys are limited to 4,026.
// So all longer names with the same first 4,026 bytes share one record under that prefix, which keeps them in order.
// Its value is a zero byte (no protobuf message starts with one), followed by the records in the format of `arena.ts`.

import type { Backend, BackendReader, Bucket } from "./backend.ts";
import { compareBytes, concatBytes, equalBytes } from "./bytes.ts";
import { packArena, packedRecords } from "./collections/arena.ts";

/** bbolt's maximum key length. A longer name crashes etcd. */
export const nameBytesMax = 32_768;
/** The length at which names are truncated to LMDB keys. It is part of the stored format, so it must never change. */
const storedKeyBytesMax = 4_026;
const groupMarkerByte = 0;

export type NamedBucket = Extract<Bucket, "authUsers" | "authRoles">;
type Records = readonly (readonly [key: Uint8Array, value: Uint8Array])[];

export function isNamedBucket(bucket: Bucket): bucket is NamedBucket {
  return bucket === "authUsers" || bucket === "authRoles";
}

/** Converts a stored record into etcd's records, in key order: several for a group of long names, otherwise one. */
export function etcdRecordsOf(bucket: Bucket, key: Uint8Array, value: Uint8Array): Records {
  const isGroup = isNamedBucket(bucket) && key.length === storedKeyBytesMax && value[0] === groupMarkerByte;
  return isGroup ? [...packedRecords(value.subarray(1))] : [[key, value]];
}

export function getByName(
  reader: BackendReader,
  bucket: NamedBucket,
  name: Uint8Array,
): Uint8Array | undefined {
  return groupOf(reader, bucket, name).find(([key]) => equalBytes(key, name))?.[1];
}

/** Stores a record whose name has at most `nameBytesMax` bytes, or deletes it where `value` is undefined. */
export function setByName(
  backend: Backend,
  bucket: NamedBucket,
  name: Uint8Array,
  value: Uint8Array | undefined,
): void {
  const others = name.length < storedKeyBytesMax ? [] : groupOf(backend, bucket, name);
  const group = others.filter(([key]) => !equalBytes(key, name));
  if (value !== undefined) group.push([name, value]);
  group.sort(([a], [b]) => compareBytes(a, b));
  const storedKey = name.subarray(0, storedKeyBytesMax);
  const last = group.at(-1);
  if (last === undefined) backend.delete(bucket, storedKey);
  else if (last[0].length <= storedKeyBytesMax) backend.put(bucket, storedKey, last[1]);
  else {
    const packed = packArena(group.map(([key, one]) => ({ bucket, key, value: one })));
    backend.put(bucket, storedKey, concatBytes([Uint8Array.of(groupMarkerByte), packed]));
  }
}

/** Returns the records whose names are truncated to the same LMDB key as `name`. */
function groupOf(reader: BackendReader, bucket: NamedBucket, name: Uint8Array): Records {
  const storedKey = name.subarray(0, storedKeyBytesMax);
  const stored = reader.get(bucket, storedKey);
  return stored === undefined ? [] : etcdRecordsOf(bucket, storedKey, stored);
}
