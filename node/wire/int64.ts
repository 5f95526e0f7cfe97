// The only place where 64-bit wire integers become numbers and back.
//
// Counters such as revisions are `number`s. Inbound values saturate at +-MAX_SAFE_INTEGER. No stored value reaches that
// limit, so every comparison with a client's integer keeps its exact result. An outbound number is split into two
// 32-bit halves without creating a bigint; saturated values are encoded as the int64 limits, so that a client that sent
// an int64 limit gets it back. IDs are bigints and pass through unchanged.

import { assert } from "../lib/assert.ts";

const int31Mask = 0x7fff_ffff;
const twoPow32 = 0x1_0000_0000;
/** The upper 32 bits of 2^53, the first integer above MAX_SAFE_INTEGER. */
const highLimit = 0x20_0000;

/** Returns the lower 32 bits of a safe integer in two's complement. Saturated values map to the int64 limits. */
export function lowHalf(value: number): number {
  return value === Number.MIN_SAFE_INTEGER ? 0 : value >>> 0;
}

/** Returns the upper 32 bits of a safe integer in two's complement, unsigned. See `lowHalf` for saturated values. */
export function highHalf(value: number): number {
  if (value === Number.MAX_SAFE_INTEGER) return 0x7fff_ffff;
  return value === Number.MIN_SAFE_INTEGER ? 0x8000_0000 : Math.floor(value / twoPow32) >>> 0;
}

/** Returns an int64 from its unsigned halves, saturating at +-MAX_SAFE_INTEGER. */
export function saturatedInt64(low: number, high: number): number {
  const signedHigh = high | 0;
  if (signedHigh >= highLimit) return Number.MAX_SAFE_INTEGER;
  // -2^53 is just below MIN_SAFE_INTEGER, so the lowest exact value is -2^53 + 1.
  if (signedHigh < -highLimit || (signedHigh === -highLimit && low === 0)) return Number.MIN_SAFE_INTEGER;
  return signedHigh * twoPow32 + low;
}

/** Returns a uint64 from its unsigned halves, saturating at MAX_SAFE_INTEGER. */
export function saturatedUint64(low: number, high: number): number {
  return high >= highLimit ? Number.MAX_SAFE_INTEGER : high * twoPow32 + low;
}

/** Returns the exact int64 from its unsigned halves. */
export function bigInt64(low: number, high: number): bigint {
  return high === 0 ? BigInt(low) : (BigInt(high | 0) << 32n) | BigInt(low);
}

/** Returns the exact uint64 from its unsigned halves. */
export function bigUint64(low: number, high: number): bigint {
  return high === 0 ? BigInt(low) : (BigInt(high) << 32n) | BigInt(low);
}

/** Returns the varint size of a 64-bit integer that is given as its low and high 32 bits. */
export function varintSize(low: number, high: number): number {
  if (high === 0) {
    if (low < 0x80) return 1;
    if (low < 0x4000) return 2;
    if (low < 0x20_0000) return 3;
    return low < 0x1000_0000 ? 4 : 5;
  }
  if (high < 0x8) return 5;
  if (high < 0x400) return 6;
  if (high < 0x2_0000) return 7;
  if (high < 0x100_0000) return 8;
  return high < 0x8000_0000 ? 9 : 10;
}

/** Returns how many bytes the varint of a safe integer takes; a negative one takes 10. */
export function numberSize(value: number): number {
  // Most numbers are small, and need no division. This runs about 20 times per put.
  if ((value & int31Mask) === value) return varintSize(value & int31Mask, 0);
  return varintSize(lowHalf(value), highHalf(value));
}

/** Returns how many bytes the varint of a 64-bit id takes. */
export function bigintSize(value: bigint): number {
  const bits = BigInt.asUintN(64, value);
  return varintSize(Number(bits & 0xffff_ffffn), Number(bits >> 32n));
}

/** Writes a 64-bit integer, given as its low and high 32 bits, as a varint. Returns the offset after it. */
export function writeVarint(target: Uint8Array, offset: number, low: number, high: number): number {
  let at = offset;
  let rest = low;
  let upper = high;
  while (upper !== 0) {
    target[at++] = (rest & 0x7f) | 0x80;
    rest = ((rest >>> 7) | (upper << 25)) >>> 0;
    upper >>>= 7;
  }
  while (rest >= 0x80) {
    target[at++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  target[at++] = rest;
  return at;
}

/** Writes a safe integer as a varint and returns the offset after it. */
export function writeNumber(target: Uint8Array, offset: number, value: number): number {
  if ((value & 0x7f) === value) {
    target[offset] = value;
    return offset + 1;
  }
  if ((value & int31Mask) === value) return writeVarint(target, offset, value & int31Mask, 0);
  assert(Number.isSafeInteger(value), "a wire integer is a safe integer", { value });
  return writeVarint(target, offset, lowHalf(value), highHalf(value));
}

/** Writes a 64-bit id as a varint and returns the offset after it. */
export function writeBigint(target: Uint8Array, offset: number, value: bigint): number {
  const bits = BigInt.asUintN(64, value);
  return writeVarint(target, offset, Number(bits & 0xffff_ffffn), Number(bits >> 32n));
}
