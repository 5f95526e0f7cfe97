// The CRC-32 of short records, for which a call of zlib costs more than the work. It uses slicing-by-8: eight lookup
// tables process eight bytes per step.

/** The length up to which the tables beat a native call (measured for 40 bytes: 0.05 us against 0.3 us). */
export const shortCrcBytesMax = 128;

const polynomial = 0xedb8_8320;
const table = buildTables();

/** Returns what zlib's crc32 returns for the bytes from `start` to `end`. */
export function shortCrc32(bytes: Uint8Array, start: number, end: number, crc: number): number {
  let c = ~crc;
  let i = start;
  for (const wordsEnd = end - 7; i < wordsEnd; i += 8) {
    c = crcStep(c ^ wordAt(bytes, i), wordAt(bytes, i + 4));
  }
  for (; i < end; i++) c = (table[(c ^ (bytes[i] as number)) & 0xff] as number) ^ (c >>> 8);
  return ~c >>> 0;
}

/** Builds 8 tables in one array. Table k, at index k << 8, holds the CRC of each byte followed by k zero bytes. */
function buildTables(): Int32Array {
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
function crcStep(low: number, high: number): number {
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

function wordAt(bytes: Uint8Array, i: number): number {
  return (
    (bytes[i] as number) |
    ((bytes[i + 1] as number) << 8) |
    ((bytes[i + 2] as number) << 16) |
    ((bytes[i + 3] as number) << 24)
  );
}
