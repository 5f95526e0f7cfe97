// Reads a store through the cursors of the `lmdb` package, which the tests of our own page reader compare with.

import assert from "node:assert/strict";
import type { BackendReader, Bucket, Cursor, KeyRange } from "../../../lib/backend.ts";
import { compareBytes } from "../../../lib/bytes.ts";
import { checkRecord, seedOf, trailerBytes } from "../envelope.ts";
import type { Environment, ReadTransaction } from "../environment.ts";

interface Ranges {
  /** A value is in a shared buffer, of which only the first `length` bytes belong to it. */
  getRange(options: object): Iterable<{ key: Uint8Array; value: { bytes: Uint8Array; length: number } }>;
}

export class PackageReader implements BackendReader {
  readonly #environment: Environment;
  #transaction: ReadTransaction;

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#transaction = environment.beginRead();
  }

  renew(): void {
    const before = this.#transaction;
    this.#transaction = this.#environment.beginRead();
    before.done();
  }

  close(): void {
    this.#transaction.done();
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    const database = this.#environment.database(bucket);
    const bytes = database.getBinaryFast(key, { transaction: this.#transaction });
    return bytes && verified(bucket, key, bytes, database.lastSize);
  }

  cursor(bucket: Bucket, { start, end, reverse }: KeyRange): Cursor {
    const database = this.#environment.database(bucket) as unknown as Ranges;
    const records: [Uint8Array, Uint8Array][] = [];
    if (end === undefined || compareBytes(start, end) < 0) {
      for (const { key, value } of database.getRange({ transaction: this.#transaction, start, end }))
        records.push([key, verified(bucket, key, value.bytes, value.length)]);
    }
    if (reverse === true) records.reverse();
    let i = -1;
    return {
      next: () => ++i < records.length,
      get key() {
        return records[i]?.[0] ?? assert.fail("no record");
      },
      get value() {
        return records[i]?.[1] ?? assert.fail("no record");
      },
      close() {},
    };
  }
}

function verified(bucket: Bucket, key: Uint8Array, bytes: Uint8Array, length: number): Uint8Array {
  assert.equal(checkRecord(key, bytes, length, seedOf(bucket)), undefined);
  return new Uint8Array(bytes.buffer, bytes.byteOffset, length - trailerBytes).slice();
}
