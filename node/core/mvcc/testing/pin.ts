// Pins a job for a test that runs its slices without the scheduler.

import type { Job } from "../../../lib/job.ts";
import type { Store } from "../store.ts";

/** Returns the function that removes the pin. The reader never gives way. */
export function pin(store: Store, { oldestRevision }: Partial<Job> = {}): () => void {
  return store.pins.add(oldestRevision ?? store.compactRevision, () => {});
}

/** The pin of a snapshot, which pauses every compaction. */
export const allRecords = { oldestRevision: -Infinity };
