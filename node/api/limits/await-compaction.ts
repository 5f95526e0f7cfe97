// Snapshots and hashes of the whole store pause a compaction while they run. If they kept overlapping, the compaction
// would never finish. So new snapshots and hashes wait for a compaction that has already been paused.

import type { Call } from "../call.ts";
import { apiError } from "../errors.ts";
import type { MemberApi } from "../member-api.ts";

const pollMs = 20;

/** Resolves when the caller may pause compactions. Rejects with an ApiError if the client cancels. */
export async function awaitCompaction(api: MemberApi, call: Pick<Call, "isCancelled">): Promise<void> {
  const { compaction } = api.replica.store;
  const { heldRevision } = compaction;
  if (heldRevision === undefined) return;
  while (compaction.heldRevision === heldRevision) {
    await api.delay(pollMs);
    if (call.isCancelled) throw apiError("canceled");
  }
}
