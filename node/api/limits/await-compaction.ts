// Snapshots and hashes of the whole store pause a compaction while they run. If they kept overlapping, the compaction
// would never finish. So new snapshots and hashes wait for a compaction that has already been paused.

import type { Call } from "../call.ts";
import { apiError } from "../errors.ts";
import type { MemberApi } from "../member-api.ts";

const pollIntervalMs = 20;

/** Waits until the compaction that is currently paused, if any, is done. Rejects if the client cancels. */
export async function awaitCompaction(api: MemberApi, call: Pick<Call, "isCancelled">): Promise<void> {
  const { compaction } = api.replica.store;
  const { heldRevision } = compaction;
  if (heldRevision === undefined) return;
  while (compaction.heldRevision === heldRevision) {
    await api.delay(pollIntervalMs);
    if (call.isCancelled) throw apiError("canceled");
  }
}
