// Encodes protobuf fields one by one, for the few non-etcd messages: profiles and traces. Each function returns one
// encoded field, or no bytes for a default value that protobuf omits.

import { assert } from "../lib/assert.ts";
import { concatBytes, emptyBytes, utf8 } from "../lib/bytes.ts";

/** Protobuf wire types. */
const wireFixed64 = 1;
const lengthDelimited = 2;
const wireFixed32 = 5;

export type Field = Uint8Array;

export function message(fields: readonly Field[]): Uint8Array {
  return concatBytes(fields);
}

export function integer(number: number, value: number | bigint): Field {
  return BigInt(value) === 0n ? emptyBytes : oneofInteger(number, value);
}

/** Like `integer`, but also writes zero, as a oneof field requires. */
export function oneofInteger(number: number, value: number | bigint): Field {
  return Uint8Array.from([...varint(number << 3), ...varint(value)]);
}

/** A fixed 8-byte value, as used for timestamps in nanoseconds. */
export function fixed64(number: number, value: bigint): Field {
  const digits = Buffer.alloc(8);
  digits.writeBigUInt64LE(value);
  return concatBytes([Uint8Array.from(varint((number << 3) | wireFixed64)), digits]);
}

/** A fixed 4-byte value. */
export function fixed32(number: number, value: number): Field {
  const digits = Buffer.alloc(4);
  digits.writeUInt32LE(value);
  return concatBytes([Uint8Array.from(varint((number << 3) | wireFixed32)), digits]);
}

export function bytes(number: number, value: Uint8Array): Field {
  return concatBytes([
    Uint8Array.from([...varint((number << 3) | lengthDelimited), ...varint(value.length)]),
    value,
  ]);
}

export function text(number: number, value: string): Field {
  return value === "" ? emptyBytes : bytes(number, utf8(value));
}

export function integers(number: number, values: readonly number[]): Field {
  return bytes(number, Uint8Array.from(values.flatMap(varint)));
}

function varint(value: number | bigint): number[] {
  assert(typeof value === "bigint" || Number.isSafeInteger(value), "a plain field holds an integer", {
    value,
  });
  const digits: number[] = [];
  for (let rest = BigInt.asUintN(64, BigInt(value)); ; rest >>= 7n) {
    if (rest < 128n) return [...digits, Number(rest)];
    digits.push(Number(rest & 127n) | 128);
  }
}
