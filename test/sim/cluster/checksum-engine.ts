// An in-memory store whose records have the real checksums, so that a bit flipped at rest is handled as in a real
// member: the record is never returned, and the member is notified and exits.

import type { Bucket, Cursor, Engine, EngineOperation, KeyRange } from "../../../node/lib/backend.ts";
import { emptyBytes } from "../../../node/lib/bytes.ts";
import { FatalError } from "../../../node/lib/fatal.ts";
import type { Random } from "../../../node/lib/random.ts";
import { checkRecord, seedOf, trailerBytes, writeTrailer } from "../../../node/storage/lmdb/envelope.ts";
import type { MemoryImage } from "../../../node/storage/testing/memory-engine.ts";
import type { SortedMap } from "../../../node/storage/testing/sorted-map.ts";
import { EngineWrapper } from "./defects.ts";

export interface ChecksumEngineOptions {
  /** Called with a corruption error before it is thrown. */
  readonly onDamaged: (error: FatalError) => void;
  /** An injected defect: skips the checksums, and returns corrupt records as data. */
  readonly skipsChecksums: boolean;
}

export class ChecksumEngine extends EngineWrapper {
  readonly #options: ChecksumEngineOptions;

  constructor(inner: Engine, options: ChecksumEngineOptions) {
    super(inner);
    this.#options = options;
  }

  override get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    const sealed = this.inner.get(bucket, key);
    return sealed === undefined ? undefined : this.#open(bucket, key, sealed);
  }

  override cursor(bucket: Bucket, range: KeyRange): Cursor {
    return new VerifyingCursor(this.inner.cursor(bucket, range), (key, sealed) =>
      this.#open(bucket, key, sealed),
    );
  }

  override flush(operations: Iterable<EngineOperation>, done: () => void): void {
    this.inner.flush([...operations].map(sealedOperation), done);
  }

  #open(bucket: Bucket, key: Uint8Array, sealed: Uint8Array): Uint8Array {
    const problem = this.#options.skipsChecksums
      ? undefined
      : checkRecord(key, sealed, sealed.length, seedOf(bucket));
    if (problem === undefined) return sealed.subarray(0, sealed.length - trailerBytes);
    const text = `bucket ${bucket}, key ${Buffer.from(key).toString("hex")}: ${problem}`;
    const error = new FatalError("STORE_DAMAGED", text);
    this.#options.onDamaged(error);
    throw error;
  }
}

class VerifyingCursor implements Cursor {
  readonly #inner: Cursor;
  readonly #open: (key: Uint8Array, sealed: Uint8Array) => Uint8Array;
  #value: Uint8Array = emptyBytes;

  constructor(inner: Cursor, open: (key: Uint8Array, sealed: Uint8Array) => Uint8Array) {
    this.#inner = inner;
    this.#open = open;
  }

  next(): boolean {
    if (!this.#inner.next()) return false;
    this.#value = this.#open(this.#inner.key, this.#inner.value);
    return true;
  }

  get key(): Uint8Array {
    return this.#inner.key;
  }

  get value(): Uint8Array {
    return this.#value;
  }

  close(): void {
    this.#inner.close();
  }
}

function sealedOperation(operation: EngineOperation): EngineOperation {
  const { bucket, key, value } = operation;
  if (value === undefined) return operation;
  const bytes = new Uint8Array(key.length + value.length + trailerBytes);
  bytes.set(key);
  bytes.set(value, key.length);
  writeTrailer(bytes, 0, key.length + value.length, seedOf(bucket));
  return { bucket, key, value: bytes.subarray(key.length) };
}

/** Returns a copy of the store with one bit of one record flipped; undefined if the store is empty. */
export function withFlippedBit(image: MemoryImage, random: Random): MemoryImage | undefined {
  const filled = [...image.records].filter(([, map]) => map.size > 0);
  const chosen = filled[random.below(Math.max(1, filled.length))];
  if (chosen === undefined) return undefined;
  const [bucket, map] = chosen;
  const changed = map.snapshot();
  flipIn(changed, random);
  return { ...image, records: new Map([...image.records, [bucket, changed]]) };
}

function flipIn(map: SortedMap<Uint8Array>, random: Random): void {
  const cursor = map.cursor({ start: "", end: undefined, reverse: false });
  for (let left = random.below(map.size); left >= 0; left--) cursor.next();
  const { sortKey } = cursor;
  const value = cursor.value.slice();
  const at = random.below(value.length);
  value[at] = (value[at] as number) ^ (1 << random.below(8));
  map.set(sortKey, value);
}
