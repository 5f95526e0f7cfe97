// Byte keys as latin1 strings. They keep exact byte order, work as keys of a Map, and compare several times faster than
// byte arrays.

/** The bytes of a key as a latin1 string. Order and equality are the same as those of the bytes. */
export type SortKey = string;

/** V8 hashes a longer string by its length alone, so a Map would compare all keys of the same length. */
export const hashedKeyBytesMax = 16_383;

/** Unlike `toString("latin1")`, `latin1Slice` works on any byte array, so no Buffer view has to be created. */
const { latin1Slice } = Buffer.prototype as unknown as {
  latin1Slice(this: Uint8Array, start: number, end: number): string;
};

export function sortKeyOf(key: Uint8Array): SortKey {
  return latin1Slice.call(key, 0, key.length);
}

export function bytesOfSortKey(sortKey: SortKey): Uint8Array {
  const bytes = new Uint8Array(sortKey.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = sortKey.charCodeAt(i);
  return bytes;
}
