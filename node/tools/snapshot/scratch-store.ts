// Computes the revisions, the key count and the KV hash (as in HashKV) of a restored store.

import { type HashKv, HashKvJob } from "../../core/mvcc/hash-kv.ts";
import { Overlay } from "../../core/mvcc/overlay/overlay.ts";
import { Store } from "../../core/mvcc/store.ts";
import { withStore } from "../../datadir/stored-state.ts";
import { must } from "../../lib/assert.ts";

const sliceLimits = { recordsMax: 1_000, bytesMax: 4 << 20 };

/** Hashes a store that no running member has open. Rejects with a FatalError if the store is damaged. */
export function hashOfStore(memberPath: string): Promise<HashKv & { readonly keyCount: number }> {
  return withStore(memberPath, (engine) => {
    const store = new Store(new Overlay(engine));
    const { currentRevision: revision, compactRevision } = store;
    const span = { revision, compactRevision, isForCompaction: false };
    const job = new HashKvJob(new Overlay(engine), span);
    while (!job.step(sliceLimits));
    while (store.keyCount === undefined && !store.stepCounts());
    return { ...job.result(), keyCount: must(store.keyCount, "a restored store ends with a whole revision") };
  });
}
