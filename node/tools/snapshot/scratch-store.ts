// Computes the revisions, the key count and the KV hash (as in HashKV) of a restored store.

import { type HashKv, HashKvJob } from "../../core/mvcc/hash-kv.ts";
import { Overlay } from "../../core/mvcc/overlay/overlay.ts";
import { Store } from "../../core/mvcc/store.ts";
import { must } from "../../lib/assert.ts";
import type { FatalError } from "../../lib/fatal.ts";
import { LmdbEngine } from "../../storage/lmdb/engine.ts";

const slice = { recordsMax: 1_000, bytesMax: 4 << 20 };

/** No member may run on the store. Rejects with a FatalError when the store is damaged. */
export async function hashOfStore(memberPath: string): Promise<HashKv & { readonly keyCount: number }> {
  let failure: FatalError | undefined;
  const engine = new LmdbEngine({
    memberPath,
    onFatal: (error) => {
      failure = error;
    },
  });
  try {
    const store = new Store(new Overlay(engine));
    const { currentRevision: revision, compactRevision } = store;
    const span = { revision, compactRevision, isOfCompaction: false };
    const job = new HashKvJob(new Overlay(engine), span);
    while (!job.step(slice)) if (failure !== undefined) throw failure;
    while (store.keyCount === undefined && store.stepCounts());
    return { ...job.result(), keyCount: must(store.keyCount, "a restored store ends with a whole revision") };
  } finally {
    if (failure === undefined) await new Promise<void>((done) => engine.close(done));
  }
}
