// Writes a profile in the format of `go tool pprof`: profile.proto, compressed with gzip.

import { gzipSync } from "node:zlib";
import { bytes, type Field, integer, integers, message, text } from "../../wire/plain-fields.ts";

export interface Frame {
  readonly functionName: string;
  readonly file: string;
  /** The first line of the function. */
  readonly line: number;
}

export interface Sample {
  /** The call stack, innermost frame first. */
  readonly stack: readonly Frame[];
  /** One value per sample type of the profile. */
  readonly values: readonly number[];
}

export interface ValueType {
  readonly type: string;
  readonly unit: string;
}

export interface Profile {
  readonly types: readonly ValueType[];
  readonly samples: readonly Sample[];
  readonly periodType: ValueType;
  readonly period: number;
  readonly startMs: number;
  readonly durationMs: number;
}

const nanosPerMs = 1e6;

export function encodeProfile(profile: Profile): Uint8Array {
  const strings = new IndexTable<string>((one) => one);
  strings.of("");
  const frames = new IndexTable<Frame>(({ functionName, file, line }) => `${functionName} ${file} ${line}`);
  const typeOf = ({ type, unit }: ValueType): Uint8Array =>
    message([integer(1, strings.of(type)), integer(2, strings.of(unit))]);
  const fields: Field[] = [
    ...profile.types.map((type) => bytes(1, typeOf(type))),
    // Location IDs start at 1.
    ...profile.samples.map(({ stack, values }) =>
      bytes(
        2,
        message([
          integers(
            1,
            stack.map((frame) => frames.of(frame) + 1),
          ),
          integers(2, values),
        ]),
      ),
    ),
  ];
  for (const [at, { functionName, file, line }] of frames.all.entries()) {
    const id = at + 1;
    const place = message([integer(1, id), integer(2, line)]);
    const name = strings.of(functionName);
    fields.push(bytes(4, message([integer(1, id), bytes(4, place)])));
    fields.push(
      bytes(
        5,
        message([
          integer(1, id),
          integer(2, name),
          integer(3, name),
          integer(4, strings.of(file)),
          integer(5, line),
        ]),
      ),
    );
  }
  fields.push(
    bytes(11, typeOf(profile.periodType)),
    integer(9, BigInt(profile.startMs) * BigInt(nanosPerMs)),
    integer(10, profile.durationMs * nanosPerMs),
    integer(12, profile.period),
  );
  // The string table must start with the empty string.
  fields.push(...strings.all.map((one) => (one === "" ? bytes(6, new Uint8Array()) : text(6, one))));
  return gzipSync(message(fields));
}

/** Assigns each distinct value an index, starting at 0. */
class IndexTable<T> {
  readonly all: T[] = [];
  readonly #keyOf: (value: T) => string;
  readonly #numbers = new Map<string, number>();

  constructor(keyOf: (value: T) => string) {
    this.#keyOf = keyOf;
  }

  of(value: T): number {
    return this.#numbers.getOrInsertComputed(this.#keyOf(value), () => this.all.push(value) - 1);
  }
}
