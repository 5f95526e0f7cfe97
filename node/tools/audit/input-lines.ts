// Reads the lines of a stream, which may be compressed with gzip.

import { createInterface } from "node:readline";
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { decodeTextStream } from "../../lib/text/text-file.ts";

/** The first byte of a gzip file. It is a control character, with which no log begins. */
const gzipFirstByte = 0x1f;

/** Throws if the stream fails, or if its compressed data is damaged. */
export async function* linesOf(source: AsyncIterable<Uint8Array>): AsyncIterable<string> {
  const chunks = source[Symbol.asyncIterator]();
  const first = await chunks.next();
  if (first.done === true) return;
  const bytes = Readable.from(prepended(first.value, chunks));
  // The pipeline passes every error to its last stream, from which the reader of the lines throws it.
  const input = first.value[0] === gzipFirstByte ? pipeline(bytes, createGunzip(), () => {}) : bytes;
  yield* createInterface({ input: Readable.from(decodeTextStream(input)), crlfDelay: Infinity });
}

async function* prepended(first: Uint8Array, rest: AsyncIterator<Uint8Array>): AsyncIterable<Uint8Array> {
  yield first;
  yield* { [Symbol.asyncIterator]: () => rest };
}
