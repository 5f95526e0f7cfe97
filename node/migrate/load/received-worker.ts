// The thread that builds a store from another member's snapshot, while the main thread keeps answering the leader. A bbolt
// file is read after it has arrived. A record stream is read while it arrives. The result is a complete store on disk, or
// an error.

import { on } from "node:events";
import { parentPort, workerData } from "node:worker_threads";
import { hasStorageVersion } from "../../core/membership/cluster-version.ts";
import { type DurableState, readDurableState, writeDurableState } from "../../core/replica/durable-state.ts";
import { must } from "../../lib/assert.ts";
import type { Backend, Bucket } from "../../lib/backend.ts";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { FatalError, type FatalReason } from "../../lib/fatal.ts";
import { GarbageLimit } from "../../lib/memory/garbage.ts";
import { storageVersion } from "../../lib/version.ts";
import { BoltReader } from "../../storage/bbolt/reader.ts";
import { StoredSnapshot } from "../../storage/bbolt/snapshot-file.ts";
import { nodeDisk } from "../../storage/disk.ts";
import { checkFreeSpace } from "../../storage/free-space.ts";
import { RecordStreamReader } from "../../storage/snapshots/record-stream.ts";
import { checkTakeover, readEtcdStore } from "../etcd-store.ts";
import { boltSource } from "./bolt-source.ts";
import { loadStore, type StoreSource } from "./load-store.ts";

export interface ReceivedWorkerData {
  /** The path of the received bbolt file. Without it, the thread gets a record stream in messages. */
  readonly file: string | undefined;
  /** The folder of the new generation, which is empty. */
  readonly generation: string;
  /** The leader's description of the snapshot. */
  readonly state: DurableState;
}

/** A piece of the record stream, its end, or the request to stop without a store. */
export type ToReceivedWorker = Uint8Array | "end" | "abort";

export type FromReceivedWorker =
  /** The thread has begun to read the last piece that it was sent. */
  | { readonly kind: "taken" }
  | { readonly kind: "built" }
  /** With a reason, the member cannot continue. Without one, only this snapshot is rejected. */
  | { readonly kind: "failed"; readonly text: string; readonly reason: FatalReason | undefined };

const port = must(parentPort ?? undefined, "this file must run as a worker thread");
const { file, generation, state } = workerData as ReceivedWorkerData;
const what = "the store of a snapshot from another member";

(file === undefined ? buildFromStream() : buildFromFile(file)).then(
  () => answer({ kind: "built" }),
  (error: unknown) => {
    const text = error instanceof Error ? error.message : String(error);
    answer({ kind: "failed", text, reason: error instanceof FatalError ? error.reason : undefined });
  },
);

async function buildFromFile(path: string): Promise<void> {
  const store = readEtcdStore(nodeDisk, path);
  checkIndex(store.index);
  checkTakeover(store);
  const source = new StoredSnapshot(nodeDisk, path);
  try {
    await load(boltSource(new BoltReader(source)), (backend) => {
      writeDurableState(backend, state);
      if (store.storageVersion === undefined && hasStorageVersion(store.clusterVersion))
        backend.put("meta", utf8("storageVersion"), utf8(storageVersion));
    });
  } finally {
    source.close();
  }
}

function buildFromStream(): Promise<void> {
  return load(pieces(), (backend) => {
    const textAt = (bucket: Bucket, name: string): string | undefined => {
      const value = backend.get(bucket, utf8(name));
      return value === undefined ? undefined : textOf(value);
    };
    checkIndex(readDurableState(backend)?.index ?? 0);
    checkTakeover({
      path: "the leader's snapshot",
      storageVersion: textAt("meta", "storageVersion"),
      clusterVersion: textAt("cluster", "clusterVersion"),
    });
  });
}

async function* pieces(): AsyncGenerator<RecordStreamReader> {
  const reader = new RecordStreamReader();
  const garbage = new GarbageLimit();
  for await (const [message] of on(port, "message") as AsyncIterable<[ToReceivedWorker]>) {
    if (message === "abort") throw new Error("the transfer was aborted");
    if (message === "end") break;
    answer({ kind: "taken" });
    reader.push(message);
    yield reader;
    garbage.check();
  }
  reader.end();
}

function load(source: StoreSource, complete: (backend: Backend) => void): Promise<void> {
  const onProgress = (): Promise<void> => checkFreeSpace(generation, { what, wantedBytes: 0 });
  return loadStore(generation, source, { onProgress, complete });
}

function checkIndex(index: number): void {
  if (index === state.index) return;
  throw new Error(
    `the received store has applied index ${index}, but its snapshot message says ${state.index}`,
  );
}

function answer(message: FromReceivedWorker): void {
  port.postMessage(message);
}
