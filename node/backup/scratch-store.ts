// Computes the revisions of a restored store, and the hash that HashKV would give for it.

import { type HashKv, HashKvJob } from "../core/mvcc/hash-kv.ts";
import { Overlay } from "../core/mvcc/overlay/overlay.ts";
import { Store } from "../core/mvcc/store.ts";
import type { FatalError } from "../lib/fatal.ts";
import { LmdbEngine } from "../storage/lmdb/engine.ts";

const slice = { recordsMax: 1_000, bytesMax: 4 << 20 };

/** No member may run on the store. Rejects with a FatalError when the store is damaged. */
export async function hashOfStore(memberPath: string): Promise<HashKv> {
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
    return job.result();
  } finally {
    if (failure === undefined) await new Promise<void>((done) => engine.close(done));
  }
}
