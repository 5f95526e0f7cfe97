// The thread that builds a store from another member's bbolt file, while the main thread keeps responding to the
// leader. The result is a complete store on disk, or an error.

import { parentPort, workerData } from "node:worker_threads";
import { dataVersionOf, hasStorageVersion } from "../../core/membership/cluster-version.ts";
import { type DurableState, writeDurableState } from "../../core/replica/durable-state.ts";
import { must } from "../../lib/assert.ts";
import { utf8 } from "../../lib/bytes.ts";
import { FatalError, type FatalReason } from "../../lib/fatal.ts";
import { metaKeys } from "../../lib/store-keys.ts";
import { BoltReader } from "../../storage/bbolt/reader.ts";
import { StoredSnapshot } from "../../storage/bbolt/snapshot-file.ts";
import { checkFreeSpace } from "../../storage/free-space.ts";
import { checkReceivedStore, readEtcdStore } from "../etcd-store.ts";
import { loadStore } from "./load-store.ts";

export interface ReceivedWorkerData {
  /** The path of the received bbolt file. */
  readonly file: string;
  /** The directory of the new generation, which is empty. */
  readonly generation: string;
  /** The snapshot's index, term and Raft configuration, as sent by the leader. */
  readonly state: DurableState;
}

export type FromReceivedWorker =
  | { readonly kind: "built" }
  /** If `reason` is set, the failure is fatal to the member. Otherwise only this snapshot is rejected. */
  | { readonly kind: "failed"; readonly text: string; readonly reason: FatalReason | undefined };

const port = must(parentPort ?? undefined, "this file must run as a worker thread");
const { file, generation, state } = workerData as ReceivedWorkerData;
const fileDescription = "the store of a snapshot from another member";

build().then(
  () => respond({ kind: "built" }),
  (error: unknown) => {
    const text = error instanceof Error ? error.message : String(error);
    respond({ kind: "failed", text, reason: error instanceof FatalError ? error.reason : undefined });
  },
);

async function build(): Promise<void> {
  const store = readEtcdStore(file);
  checkReceivedStore(store, state.index);
  using source = new StoredSnapshot(file);
  await loadStore(generation, new BoltReader(source), {
    onProgress: () => checkFreeSpace(generation, { what: fileDescription, wantedBytes: 0 }),
    complete(backend) {
      writeDurableState(backend, state);
      if (store.storageVersion === undefined && hasStorageVersion(store.clusterVersion))
        backend.put(
          "meta",
          utf8(metaKeys.storageVersion),
          utf8(dataVersionOf(store.clusterVersion, undefined)),
        );
    },
  });
}

function respond(message: FromReceivedWorker): void {
  port.postMessage(message);
}
