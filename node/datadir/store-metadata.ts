// Decodes the records with fixed keys (lib/store-keys.ts) of an LMDB or bbolt store.

import { mainOf, type Revision } from "../core/mvcc/revision.ts";
import { counterOf, decodeConfState } from "../core/replica/durable-state.ts";
import type { BackendReader, Bucket } from "../lib/backend.ts";
import { textOf, utf8 } from "../lib/bytes.ts";
import { authKeys, clusterKeys, metaKeys } from "../lib/store-keys.ts";
import type { ConfState } from "../wire/raft.ts";

type ReadRecord = (bucket: Bucket, name: string) => Uint8Array | undefined;

/**
 * Each getter reads and decodes its record when it is accessed, so the store must still be open, and a malformed value
 * fails only the callers that need it. A getter returns undefined if the store does not have the record.
 */
export class StoreMetadata {
  readonly #read: ReadRecord;

  constructor(read: ReadRecord) {
    this.#read = read;
  }

  static of(reader: Pick<BackendReader, "get">): StoreMetadata {
    return new StoreMetadata((bucket, name) => reader.get(bucket, utf8(name)));
  }

  get appliedIndex(): number | undefined {
    return this.#decode("meta", metaKeys.appliedIndex, counterOf);
  }

  get appliedTerm(): number | undefined {
    return this.#decode("meta", metaKeys.appliedTerm, counterOf);
  }

  get confState(): ConfState | undefined {
    return this.#decode("meta", metaKeys.confState, (value) => decodeConfState(textOf(value)));
  }

  /** A compaction makes older revisions unreadable as soon as it is scheduled, so it need not have finished. */
  get compactRevision(): Revision | undefined {
    return this.#decode("meta", metaKeys.scheduledCompaction, mainOf);
  }

  get storageVersion(): string | undefined {
    return this.#decode("meta", metaKeys.storageVersion, textOf);
  }

  get clusterVersion(): string | undefined {
    return this.#decode("cluster", clusterKeys.version, textOf);
  }

  get isAuthEnabled(): boolean {
    return this.#read("auth", authKeys.enabled)?.[0] === 1;
  }

  #decode<T>(bucket: Bucket, name: string, decode: (value: Uint8Array) => T): T | undefined {
    const value = this.#read(bucket, name);
    return value === undefined ? undefined : decode(value);
  }
}
