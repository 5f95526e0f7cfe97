// Determines which compaction steps a flush makes durable. Only failpoints need this.

import { buckets } from "../../lib/backend.ts";
import { utf8 } from "../../lib/bytes.ts";
import { ArenaReader } from "../../lib/collections/arena.ts";
import { metaKeys } from "../../lib/store-keys.ts";

/** The steps in the order of one compaction, named as in etcd's failpoints. */
const compactionStepNames = ["CommitScheduledCompact", "CommitBatch", "SetFinishedCompact"] as const;
export type CompactionStep = (typeof compactionStepNames)[number];

const keyBucket = buckets.indexOf("key");
const metaBucket = buckets.indexOf("meta");
const scheduledKey = Buffer.from(utf8(metaKeys.scheduledCompaction));
const finishedKey = Buffer.from(utf8(metaKeys.finishedCompaction));

export function compactionSteps(arena: Uint8Array): readonly CompactionStep[] {
  const found = new Set<CompactionStep>();
  const reader = new ArenaReader(arena);
  while (reader.next()) {
    // Only a compaction deletes from the `key` bucket.
    if (reader.bucketNumber === keyBucket && reader.isDelete) found.add("CommitBatch");
    if (reader.bucketNumber !== metaBucket) continue;
    const key = reader.bytes.subarray(reader.keyStart, reader.keyEnd);
    if (scheduledKey.equals(key)) found.add("CommitScheduledCompact");
    else if (finishedKey.equals(key)) found.add("SetFinishedCompact");
  }
  return compactionStepNames.filter((step) => found.has(step));
}
