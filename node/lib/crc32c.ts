// CRC-32C (Castagnoli, reflected polynomial 0x82f63b78). `updateCrc32c` continues a running value, so the result over
// several pieces equals that of one pass over the whole: updateCrc32c(updateCrc32c(0, a), b) = updateCrc32c(0, ab). It
// behaves like the update function of Go's hash/crc32.

import { crc32c } from "node:zlib";
import { nativeCrc } from "./native-crc.ts";

// @types/node lacks this function of Node 26.14.
declare module "node:zlib" {
  function crc32c(data: Uint8Array, value: number): number;
}

/** Below this length, zlib is as fast as the native package. At 64 kB, it takes 1.2 to 2 times as long. */
const nativeBytesMin = 4096;

/** Returns the running CRC-32C, unsigned, after `bytes`. `crc` is the value so far, 0 at first. */
export function updateCrc32c(crc: number, bytes: Uint8Array, start = 0, end: number = bytes.length): number {
  const part = end - start === bytes.length ? bytes : bytes.subarray(start, end);
  const native = end - start < nativeBytesMin ? undefined : nativeCrc();
  return native === undefined ? crc32c(part, crc >>> 0) : native.crc32c(part, crc >>> 0);
}

const batchBufferBytes = 64 * 1024;
let batchBuffer: Uint8Array | undefined;

/**
 * Returns the running CRC-32C after all the bytes that `produce` adds. Short parts are buffered and checksummed
 * together, because a native call costs as much as copying a few KiB. `produce` must not call this function.
 */
export function updateCrc32cWith(crc: number, produce: (add: (bytes: Uint8Array) => void) => void): number {
  batchBuffer ??= new Uint8Array(batchBufferBytes);
  const block = batchBuffer;
  let value = crc;
  let used = 0;
  produce((bytes) => {
    if (used + bytes.length > batchBufferBytes) {
      value = updateCrc32c(value, block.subarray(0, used));
      used = 0;
    }
    if (bytes.length > batchBufferBytes) value = updateCrc32c(value, bytes);
    else {
      block.set(bytes, used);
      used += bytes.length;
    }
  });
  return updateCrc32c(value, block.subarray(0, used));
}

/** Returns the CRC-32C of two concatenated byte strings, from the CRC-32C of each and the second string's length. */
export function joinCrc32c(first: number, second: number, secondBytes: number): number {
  // Appending a zero byte multiplies the checksum's polynomial by x^8, so `first` is multiplied by x^(8 * secondBytes).
  let factor = polynomialOne;
  let square = polynomialX8;
  for (let rest = secondBytes; rest > 0; rest = Math.floor(rest / 2)) {
    if (rest % 2 === 1) factor = multiplyPolynomials(factor, square);
    square = multiplyPolynomials(square, square);
  }
  return (multiplyPolynomials(first, factor) ^ second) >>> 0;
}

/** The polynomials 1 and x^8. In reflected form the top bit is the constant term. */
const polynomialOne = 0x8000_0000;
const polynomialX8 = 0x0080_0000;

/** Returns the product of two reflected polynomials modulo the polynomial of the CRC. */
function multiplyPolynomials(a: number, b: number): number {
  let product = 0;
  let shifted = b;
  for (let bit = 31; bit >= 0; bit--) {
    if ((a >>> bit) & 1) product ^= shifted;
    shifted = shifted & 1 ? (shifted >>> 1) ^ 0x82f6_3b78 : shifted >>> 1;
  }
  return product >>> 0;
}
