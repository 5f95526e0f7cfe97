// Computes 32-bit CRCs with reflected polynomials by slicing-by-8: eight lookup tables process eight bytes per step.

export type CrcTables = Int32Array;

/** Builds 8 tables in one array. Table k, at index k << 8, holds the CRC of each byte followed by k zero bytes. */
export function crcTables(polynomial: number): CrcTables {
  const table = new Int32Array(8 * 256);
  for (let n = 0; n < 256; n++) {
    let c = n;
    for (let bit = 0; bit < 8; bit++) c = c & 1 ? (c >>> 1) ^ polynomial : c >>> 1;
    table[n] = c;
  }
  for (let i = 256; i < table.length; i++) {
    const previous = table[i - 256] as number;
    table[i] = (table[previous & 0xff] as number) ^ (previous >>> 8);
  }
  return table;
}

/** Returns the running CRC after eight more bytes, without the final inversion. `low` is already XORed with the CRC. */
function crcStep(table: CrcTables, low: number, high: number): number {
  return (
    (table[0x700 | (low & 0xff)] as number) ^
    (table[0x600 | ((low >>> 8) & 0xff)] as number) ^
    (table[0x500 | ((low >>> 16) & 0xff)] as number) ^
    (table[0x400 | (low >>> 24)] as number) ^
    (table[0x300 | (high & 0xff)] as number) ^
    (table[0x200 | ((high >>> 8) & 0xff)] as number) ^
    (table[0x100 | ((high >>> 16) & 0xff)] as number) ^
    (table[high >>> 24] as number)
  );
}

/** The input length from which reading whole words through a DataView is worth the cost of creating the DataView. */
const dataViewThresholdBytes = 768;

function wordAt(bytes: Uint8Array, i: number): number {
  return (
    (bytes[i] as number) |
    ((bytes[i + 1] as number) << 8) |
    ((bytes[i + 2] as number) << 16) |
    ((bytes[i + 3] as number) << 24)
  );
}

/** Returns the running CRC, unsigned, after the bytes from `start` to `end`. `crc` is the value so far, 0 at first. */
export function updateCrc(
  table: CrcTables,
  crc: number,
  bytes: Uint8Array,
  start: number,
  end: number,
): number {
  let c = ~crc;
  let i = start;
  if (end - start >= dataViewThresholdBytes) {
    const view = new DataView(bytes.buffer, bytes.byteOffset, end);
    for (const wordsEnd = end - 7; i < wordsEnd; i += 8) {
      c = crcStep(table, c ^ view.getInt32(i, true), view.getInt32(i + 4, true));
    }
  }
  for (const wordsEnd = end - 7; i < wordsEnd; i += 8) {
    c = crcStep(table, c ^ wordAt(bytes, i), wordAt(bytes, i + 4));
  }
  for (; i < end; i++) c = (table[(c ^ (bytes[i] as number)) & 0xff] as number) ^ (c >>> 8);
  return ~c >>> 0;
}
