// The thread that writes the live store as a bbolt file or a record stream, while that is being sent. It reads the pages
// of the store itself. The main thread keeps the state that it reads (a view) in place until the next answer only, so this
// never delays writes for long. A bbolt file begins with the number of its pages, so a first pass counts them; it reads
// only the sizes of records.

import { createHash } from "node:crypto";
import { parentPort, workerData } from "node:worker_threads";
import { assert, must } from "../../lib/assert.ts";
import { type Bucket, etcdBucketsByName, smallBucketsByName } from "../../lib/backend.ts";
import { compareBytes, emptyBytes } from "../../lib/bytes.ts";
import { packedRecords } from "../../lib/collections/arena.ts";
import type { FatalDetails, FatalReason } from "../../lib/fatal.ts";
import { GarbageLimit } from "../../lib/memory/garbage.ts";
import { fitToMemory, mebibyte } from "../../lib/memory-limit.ts";
import { defaultPageBytes } from "../bbolt/format.ts";
import { PageCounter } from "../bbolt/page-counter.ts";
import { BoltWriter, firstPages } from "../bbolt/writer.ts";
import { type DiskFile, nodeDisk } from "../disk.ts";
import { trailerBytes } from "../lmdb/envelope.ts";
import { fatalOfPage, fatalOfStoreError } from "../lmdb/errors.ts";
import type { Meta } from "../lmdb/pages/data-file.ts";
import { valueOfNode } from "../lmdb/pages/node-value.ts";
import { PageFault } from "../lmdb/pages/page.ts";
import { BucketTree, TreeFile, type TreeWalk } from "../lmdb/pages/tree.ts";
import { streamBytesOf, writeRecord } from "./record-stream.ts";

export interface StoreFileWorkerData {
  readonly format: "bbolt" | "records";
  /** The open file of the store. The code that started the thread closes it. */
  readonly file: DiskFile;
  /** The path of the file, for error messages. */
  readonly path: string;
  /** The end of the bucket `key` for this snapshot. Records from this key on were written later. */
  readonly keyEnd: Uint8Array;
  /** The records of each of the other buckets, in the form of `arena.ts`. */
  readonly small: ReadonlyMap<Bucket, Uint8Array>;
}

/** Asks the thread to work until it has an answer. It may read the store at this view until then. */
export interface ToStoreFileWorker {
  readonly meta: Meta;
  /** The memory of a piece that was sent already, to be used for another piece. */
  readonly spare: ArrayBuffer | undefined;
}

export type FromStoreFileWorker =
  /** The thread is still counting and must be asked again. This lets the main thread release the view. */
  | { readonly kind: "counting" }
  | { readonly kind: "counted"; readonly fileBytes: number }
  | { readonly kind: "piece"; readonly bytes: Uint8Array<ArrayBuffer> }
  | { readonly kind: "ended"; readonly digest?: Uint8Array }
  /** The store cannot be read, or is damaged. */
  | {
      readonly kind: "failed";
      readonly reason: FatalReason;
      readonly message: string;
      readonly details: FatalDetails;
    };

const pieceBytes = mebibyte;
/** The same size as the largest piece that a member with this much memory accepts. */
const streamPieceBytes = Math.min(4 * mebibyte, fitToMemory(16 * mebibyte));
/** The number of records that are counted in one go, which takes a few milliseconds. */
const countedAtOnce = 50_000;

const port = must(parentPort ?? undefined, "this file must run as a worker thread");
const { format, file, path, keyEnd, small } = workerData as StoreFileWorkerData;

/** A walk over the bucket `key`. It can stop in one view and go on in the next. */
class KeyWalk {
  readonly #file: TreeFile;
  readonly #tree: BucketTree;
  #start: Uint8Array = emptyBytes;

  constructor(file: TreeFile) {
    this.#file = file;
    this.#tree = new BucketTree(file, "key");
  }

  /**
   * Calls `visit` for each record until that returns false; the next run begins with that record again. Returns false at
   * the end of the snapshot.
   */
  run(visit: (walk: TreeWalk) => boolean): boolean {
    const walk = this.#tree.walk(this.#start, keyEnd);
    while (walk.next()) {
      if (visit(walk)) continue;
      this.#start = keyOf(walk).slice();
      return true;
    }
    return false;
  }

  valueOf({ page, node }: TreeWalk): Uint8Array {
    const value = valueOfNode(this.#file, "key", page, node);
    if (typeof value !== "string") return value;
    throw new PageFault(page.number, `has a damaged record of the bucket key: ${value}`);
  }
}

function keyOf({ page, node }: TreeWalk): Uint8Array {
  return page.key(node);
}

/** Yields all answers. After each one the main thread sends a request with the next view. */
type Answers = Generator<FromStoreFileWorker, void>;

function* recordStream(walkOf: () => KeyWalk): Answers {
  let piece = Buffer.alloc(0);
  let used = 0;
  /** Returns false when the record belongs in the next piece. */
  const add = (bucket: Bucket, key: Uint8Array, value: Uint8Array): boolean => {
    const bytes = streamBytesOf(key, value);
    if (used === 0) piece = Buffer.from(bufferOf(Math.max(streamPieceBytes, bytes)));
    else if (used + bytes > streamPieceBytes) return false;
    used = writeRecord(piece, used, { bucket, key, value });
    return true;
  };
  const take = (): FromStoreFileWorker => {
    const bytes = new Uint8Array(piece.buffer, 0, used);
    used = 0;
    return { kind: "piece", bytes };
  };
  const walk = walkOf();
  while (walk.run((at) => add("key", keyOf(at), walk.valueOf(at)))) yield take();
  for (const bucket of smallBucketsByName) {
    for (const [key, value] of packedRecords(small.get(bucket) ?? emptyBytes))
      while (!add(bucket, key, value)) yield take();
  }
  if (used > 0) yield take();
  yield { kind: "ended" };
}

function* boltFile(walkOf: () => KeyWalk): Answers {
  const counter = new PageCounter();
  for (const name of etcdBucketsByName) {
    counter.beginBucket();
    for (const [key, value] of packedRecords(small.get(name) ?? emptyBytes))
      counter.add(key.length, value.length);
    if (name === "key") yield* countKeys(walkOf(), counter);
  }
  const pageCount = counter.finish();
  yield { kind: "counted", fileBytes: pageCount * defaultPageBytes };

  const digest = createHash("sha256");
  let pages: Uint8Array[] = [firstPages(pageCount)];
  let bytes = pages[0]?.length ?? 0;
  const writer = new BoltWriter((page) => {
    pages.push(page);
    bytes += page.length;
  });
  const piece = (): FromStoreFileWorker => {
    const whole = joined(pages, bytes);
    pages = [];
    bytes = 0;
    digest.update(whole);
    return { kind: "piece", bytes: whole };
  };
  for (const name of etcdBucketsByName) {
    writer.beginBucket(name);
    for (const [key, value] of packedRecords(small.get(name) ?? emptyBytes)) writer.add(key, value);
    if (name !== "key") continue;
    const walk = walkOf();
    const add = (at: TreeWalk): boolean => {
      if (bytes >= pieceBytes) return false;
      writer.add(keyOf(at), walk.valueOf(at));
      return true;
    };
    while (walk.run(add)) yield piece();
  }
  const first = writer.finish();
  assert(
    compareBytes(first, firstPages(pageCount)) === 0,
    "the two passes over the store found different records",
  );
  yield piece();
  yield { kind: "ended", digest: digest.digest() };
}

/** Returns at least so many bytes of memory for the next piece. */
function bufferOf(length: number): ArrayBuffer {
  const given = spare;
  spare = undefined;
  return given !== undefined && given.byteLength >= length ? given : new ArrayBuffer(length + (length >>> 3));
}

function joined(parts: readonly Uint8Array[], length: number): Uint8Array<ArrayBuffer> {
  const whole = new Uint8Array(bufferOf(length), 0, length);
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

function* countKeys(walk: KeyWalk, counter: PageCounter): Answers {
  let left = countedAtOnce;
  const count = ({ page, node }: TreeWalk): boolean => {
    if (left-- === 0) return false;
    counter.add(page.keyEnd(node) - page.keyStart(node), page.valueBytes(node) - trailerBytes);
    return true;
  };
  while (walk.run(count)) {
    left = countedAtOnce;
    yield { kind: "counting" };
  }
}

const garbage = new GarbageLimit();
let tree: TreeFile | undefined;
let spare: ArrayBuffer | undefined;
const work = (format === "bbolt" ? boltFile : recordStream)(
  () => new KeyWalk(must(tree, "work began before the store was opened")),
);

port.on("message", ({ meta, spare: given }: ToStoreFileWorker) => {
  spare = given ?? spare;
  const answer = nextAnswer(meta);
  port.postMessage(answer, answer.kind === "piece" ? [answer.bytes.buffer] : []);
  garbage.check();
});

function nextAnswer(meta: Meta): FromStoreFileWorker {
  try {
    if (tree === undefined) tree = new TreeFile(nodeDisk, file, meta);
    else tree.renew(meta);
    return must(work.next().value ?? undefined, "a piece was requested after the end of the file");
  } catch (error) {
    const fatal = error instanceof PageFault ? fatalOfPage(error, path) : fatalOfStoreError(error, path);
    const { reason, message, details } = fatal;
    return { kind: "failed", reason, message, details };
  }
}
