// The content of a member's snapshot, taken between two entries: etcd's buckets with the index, term and configuration
// at that point. The buckets other than `key` are copied in slices from a point-in-time view. In the bucket `key`,
// nothing at or below the current revision changes while compaction is paused, so the writer of the snapshot file reads
// those records later from the flushed store, while new records are appended after them.

import { must } from "../../../lib/assert.ts";
import { type Backend, type BackendReader, type Bucket, smallBucketsByName } from "../../../lib/backend.ts";
import { emptyBytes, textOf, utf8 } from "../../../lib/bytes.ts";
import { Arena } from "../../../lib/collections/arena.ts";
import type { Job, SliceLimits } from "../../../lib/job.ts";
import { metaKeys } from "../../../lib/store-keys.ts";
import { dataVersionOf, hasStorageVersion } from "../../membership/cluster-version.ts";
import { type Revision, recordKey } from "../../mvcc/revision.ts";
import { SmallBucketScan } from "../../mvcc/small-buckets.ts";
import type { Store } from "../../mvcc/store.ts";
import type { AppliedState } from "../applied.ts";
import { writeDurableState } from "../durable-state.ts";

export class SnapshotSource implements Job {
  /** Otherwise the file could have a put without the deletion that follows it. */
  readonly oldestRevision = -Infinity;
  /** The applied state at the snapshot: index, term, configuration, members. */
  readonly state: AppliedState;
  readonly revision: Revision;
  /** The exclusive end key of the snapshot's records in the bucket `key`. */
  readonly keyEnd: Uint8Array;
  /**
   * The sorted records of each bucket other than `key`, in batches with the format of `arena.ts`. They are complete once
   * `step` is done. Each batch has its own buffer, which a reader may transfer to another thread.
   */
  readonly small: ReadonlyMap<Bucket, Uint8Array<ArrayBuffer>[]> = new Map(
    smallBucketsByName.map((bucket) => [bucket, []]),
  );
  /** The records of the current batch. */
  readonly #arenas = new Map<Bucket, Arena>();
  readonly #buckets: SmallBucketScan;

  /** Opens a snapshot. This must not be called while a Raft entry is partly applied. */
  constructor(backend: Backend, store: Store, state: AppliedState) {
    this.state = state;
    this.revision = store.currentRevision;
    this.keyEnd = recordKey(this.revision + 1, 0, false);
    for (const [key, value] of metaOf(backend, state)) this.#put("meta", utf8(key), value);
    this.#endBatch();
    this.#buckets = new SmallBucketScan(backend, (bucket, key, value) => {
      if (bucket !== "meta") this.#put(bucket, key, value);
    });
  }

  /** Copies the next batch of records from the buckets other than `key`. Returns true when all are copied. */
  step(limits: SliceLimits): boolean {
    const isDone = this.#buckets.step(limits);
    this.#endBatch();
    return isDone;
  }

  close(): void {
    this.#buckets.close();
  }

  #put(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    this.#arenas.getOrInsertComputed(bucket, newArena).put(key, value);
  }

  #endBatch(): void {
    for (const [bucket, arena] of this.#arenas)
      must(this.small.get(bucket), "every small bucket has a list").push(arena.packed());
    this.#arenas.clear();
  }
}

function newArena(bucket: Bucket): Arena {
  return new Arena(bucket);
}

/**
 * Returns the records of `meta` in order, with the current index, term and configuration in place of those that the
 * last flush stored.
 */
function metaOf(reader: BackendReader, state: AppliedState): readonly (readonly [string, Uint8Array])[] {
  const records = new Map<string, Uint8Array>();
  const cursor = reader.cursor("meta", { start: emptyBytes });
  while (cursor.next()) records.set(textOf(cursor.key), cursor.value);
  cursor.close();
  if (hasStorageVersion(state.clusterVersion)) {
    const stored = textOf(records.get(metaKeys.storageVersion) ?? emptyBytes);
    records.set(metaKeys.storageVersion, utf8(dataVersionOf(state.clusterVersion, stored)));
  }
  writeDurableState({ put: (_bucket, key, value) => void records.set(textOf(key), value) }, state);
  return [...records].sort(([a], [b]) => (a < b ? -1 : 1));
}
