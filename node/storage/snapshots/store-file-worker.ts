// The thread that reads the live store while it is sent as a snapshot: as a bbolt file, or as LMDB's pages. The main
// thread holds the read view only until this thread's next response, so this never delays writes for long. A bbolt file
// begins with its page count, so a first pass counts the pages; it reads only the sizes of records.

import { createHash } from "node:crypto";
import { parentPort, workerData } from "node:worker_threads";
import { assert, must } from "../../lib/assert.ts";
import { type Bucket, etcdBucketsByName } from "../../lib/backend.ts";
import { compareBytes, emptyBytes } from "../../lib/bytes.ts";
import { packedRecords } from "../../lib/collections/arena.ts";
import type { FatalFields } from "../../lib/fatal.ts";
import { GarbageLimit } from "../../lib/memory/garbage.ts";
import { mebibyte } from "../../lib/memory-limit.ts";
import { defaultPageBytes } from "../bbolt/format.ts";
import { PageCounter } from "../bbolt/page-counter.ts";
import { BoltWriter, encodeMetaPages } from "../bbolt/writer.ts";
import { type DiskFile, nodeDisk } from "../disk.ts";
import { trailerBytes } from "../lmdb/envelope.ts";
import { fatalOfStoreError } from "../lmdb/errors.ts";
import { BucketTree } from "../lmdb/pages/bucket-tree.ts";
import type { Meta } from "../lmdb/pages/data-file.ts";
import { checkedValue } from "../lmdb/pages/node-value.ts";
import { PageCopy } from "../lmdb/pages/page-copy.ts";
import { TreeFile } from "../lmdb/pages/tree.ts";
import type { TreeWalk } from "../lmdb/pages/tree-walk.ts";

export interface StoreFileWorkerData {
  /** The descriptor of the store's data file. The main thread closes it. */
  readonly file: DiskFile;
  /** The path of the file, for error messages. */
  readonly path: string;
  readonly content: BoltContent | PagesContent;
}

interface BoltContent {
  readonly format: "bbolt";
  /** The end of the `key` bucket for this snapshot. Records from this key on were written later. */
  readonly keyEnd: Uint8Array;
  /** The records of every bucket except `key`, in batches with the format of `arena.ts`. */
  readonly small: ReadonlyMap<Bucket, readonly Uint8Array<ArrayBuffer>[]>;
}

interface PagesContent {
  readonly format: "pages";
  /** The maximum size of one output chunk, which only a large value can exceed. */
  readonly pieceBytes: number;
}

/** Asks the thread for its next response. The read view in `meta` stays pinned until the thread has responded. */
export interface ToStoreFileWorker {
  readonly meta: Meta;
  /** The buffer of an output chunk that was already sent, which the thread can reuse. */
  readonly spare: ArrayBuffer | undefined;
}

export type FromStoreFileWorker =
  /** The thread has no output yet and needs another request. This lets the main thread release the view. */
  | { readonly kind: "working" }
  /** Few pages are left to copy. All further requests must use one read view, which becomes the copy's state. */
  | { readonly kind: "caughtUp" }
  | { readonly kind: "counted"; readonly fileBytes: number }
  | { readonly kind: "piece"; readonly bytes: Uint8Array<ArrayBuffer> }
  | { readonly kind: "ended"; readonly digest?: Uint8Array }
  /** The store cannot be read, or is damaged. */
  | ({ readonly kind: "failed" } & FatalFields);

const boltChunkBytes = mebibyte;
/** The last pass starts once a pass has copied fewer bytes than this, or after `passesMax` passes. */
const finalPassThresholdBytes = 16 * mebibyte;
const passesMax = 8;
/** The number of records that are counted per batch, which takes a few milliseconds. */
const countBatchSize = 50_000;

const port = must(parentPort ?? undefined, "this file must run as a worker thread");
const { file, path, content } = workerData as StoreFileWorkerData;

/** A resumable scan of the `key` bucket. It can pause in one read view and continue in a newer one. */
class KeyBucketScan {
  readonly #file: TreeFile;
  readonly #tree: BucketTree;
  readonly #end: Uint8Array;
  #start: Uint8Array = emptyBytes;

  constructor(file: TreeFile, end: Uint8Array) {
    this.#end = end;
    this.#file = file;
    this.#tree = new BucketTree(file, "key");
  }

  /**
   * Calls `visit` for each record until that returns false; the next run begins with that record again. Returns false at
   * the end of the snapshot.
   */
  run(visit: (walk: TreeWalk) => boolean): boolean {
    const walk = this.#tree.walk(this.#start, this.#end);
    while (walk.next()) {
      if (visit(walk)) continue;
      this.#start = keyOf(walk).slice();
      return true;
    }
    return false;
  }

  valueOf({ page, node }: TreeWalk): Uint8Array {
    return checkedValue(this.#file, "key", page, node);
  }
}

function keyOf({ page, node }: TreeWalk): Uint8Array {
  return page.key(node);
}

/** Generates the thread's responses. After each one, the main thread sends a request with the next read view. */
type Responses = Generator<FromStoreFileWorker, void>;

/** Accumulates one output chunk in a buffer that can be transferred to the main thread. */
class ChunkBuilder {
  bytes = 0;
  readonly #initialBytes: number;
  #memory = new Uint8Array(0);

  constructor(initialBytes: number) {
    this.#initialBytes = initialBytes;
  }

  readonly add = (more: Uint8Array): void => {
    const bytes = this.bytes + more.length;
    if (bytes > this.#memory.length) {
      const before = this.#memory.subarray(0, this.bytes);
      this.#memory = new Uint8Array(chunkBuffer(Math.max(bytes, this.#initialBytes)));
      this.#memory.set(before);
    }
    this.#memory.set(more, this.bytes);
    this.bytes = bytes;
  };

  take(): Uint8Array<ArrayBuffer> {
    const whole = this.#memory.subarray(0, this.bytes);
    this.#memory = new Uint8Array(0);
    this.bytes = 0;
    return whole;
  }
}

function* pages(tree: TreeFile, { pieceBytes }: PagesContent): Responses {
  const piece = new ChunkBuilder(pieceBytes);
  // Leave a margin: PageCopy yields only after it exceeds the size, and each chunk rereads the path from root to leaf.
  const copy = new PageCopy(tree, piece.add, pieceBytes - (pieceBytes >>> 3));
  let copiedBytes = Number.POSITIVE_INFINITY;
  const response = (): FromStoreFileWorker => {
    copiedBytes += piece.bytes;
    return piece.bytes === 0 ? { kind: "working" } : { kind: "piece", bytes: piece.take() };
  };
  for (let pass = 0; pass < passesMax && copiedBytes > finalPassThresholdBytes; pass++) {
    copiedBytes = 0;
    for (const _ of copy.pass()) yield response();
    yield response();
  }
  yield { kind: "caughtUp" };
  for (const _ of copy.lastPass()) yield response();
  yield response();
  yield { kind: "ended" };
}

function* boltFile(tree: TreeFile, { keyEnd, small }: BoltContent): Responses {
  const counter = new PageCounter();
  for (const name of etcdBucketsByName) {
    counter.beginBucket();
    for (const batch of small.get(name) ?? [])
      for (const [key, value] of packedRecords(batch)) counter.add(key.length, value.length);
    if (name === "key") yield* countKeys(new KeyBucketScan(tree, keyEnd), counter);
  }
  const pageCount = counter.finish();
  yield { kind: "counted", fileBytes: pageCount * defaultPageBytes };

  const digest = createHash("sha256");
  const piece = new ChunkBuilder(boltChunkBytes);
  piece.add(encodeMetaPages(pageCount));
  const writer = new BoltWriter(piece.add);
  const response = (): FromStoreFileWorker => {
    const bytes = piece.take();
    digest.update(bytes);
    return { kind: "piece", bytes };
  };
  for (const name of etcdBucketsByName) {
    writer.beginBucket(name);
    for (const batch of small.get(name) ?? []) {
      if (piece.bytes >= boltChunkBytes) yield response();
      for (const [key, value] of packedRecords(batch)) writer.add(key, value);
    }
    if (name !== "key") continue;
    const walk = new KeyBucketScan(tree, keyEnd);
    const add = (at: TreeWalk): boolean => {
      if (piece.bytes >= boltChunkBytes) return false;
      writer.add(keyOf(at), walk.valueOf(at));
      return true;
    };
    while (walk.run(add)) yield response();
  }
  const first = writer.finish();
  assert(
    compareBytes(first, encodeMetaPages(pageCount)) === 0,
    "the two passes over the store found different records",
  );
  yield response();
  yield { kind: "ended", digest: digest.digest() };
}

/** Returns a buffer of at least `length` bytes for the next output chunk, reusing the spare buffer if it fits. */
function chunkBuffer(length: number): ArrayBuffer {
  const given = spare;
  spare = undefined;
  return given !== undefined && given.byteLength >= length ? given : new ArrayBuffer(length + (length >>> 3));
}

function* countKeys(walk: KeyBucketScan, counter: PageCounter): Responses {
  let left = countBatchSize;
  const count = ({ page, node }: TreeWalk): boolean => {
    if (left-- === 0) return false;
    counter.add(page.keyEnd(node) - page.keyStart(node), page.valueBytes(node) - trailerBytes);
    return true;
  };
  while (walk.run(count)) {
    left = countBatchSize;
    yield { kind: "working" };
  }
}

const garbage = new GarbageLimit();
let tree: TreeFile | undefined;
let spare: ArrayBuffer | undefined;
let work: Responses | undefined;

port.on("message", ({ meta, spare: given }: ToStoreFileWorker) => {
  spare = given ?? spare;
  const response = nextResponse(meta);
  port.postMessage(response, response.kind === "piece" ? [response.bytes.buffer] : []);
  garbage.check();
});

function nextResponse(meta: Meta): FromStoreFileWorker {
  try {
    if (tree === undefined) tree = new TreeFile(nodeDisk, file, meta);
    else tree.renew(meta);
    work ??= content.format === "bbolt" ? boltFile(tree, content) : pages(tree, content);
    return must(work.next().value ?? undefined, "a piece was requested after the end of the file");
  } catch (error) {
    const { reason, message, details } = fatalOfStoreError(error, path);
    return { kind: "failed", reason, message, details };
  }
}
