// Reads the text of a stream, which may be compressed with gzip.

import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { decodeTextStream } from "../../lib/text/text-file.ts";

/** The first byte of a gzip file. It is a control character, with which no log begins. */
const gzipFirstByte = 0x1f;

/** Yields the text in pieces of any length. Throws if the stream fails, or if its compressed data is damaged. */
export async function* piecesOf(source: AsyncIterable<Uint8Array>): AsyncIterable<string> {
  const chunks = source[Symbol.asyncIterator]();
  const first = await chunks.next();
  if (first.done === true) return;
  const bytes = Readable.from(prepended(first.value, chunks));
  // The pipeline passes every error to its last stream, from which the decoder throws it.
  yield* decodeTextStream(
    first.value[0] === gzipFirstByte ? pipeline(bytes, createGunzip(), () => {}) : bytes,
  );
}

async function* prepended(first: Uint8Array, rest: AsyncIterator<Uint8Array>): AsyncIterable<Uint8Array> {
  yield first;
  yield* { [Symbol.asyncIterator]: () => rest };
}
