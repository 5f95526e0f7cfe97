// Copies the pages of a live store as they are, while the store is being written.
//
// One read transaction for the whole copy would keep LMDB from reusing pages, so the file would grow for as long as the
// copy takes. Instead, the copy makes several passes over the trees, and may move to a newer view after every piece.
// Each page has the ID of the transaction that wrote it, and a page is never older than its children. So a pass copies
// only the pages that were written since the previous pass began, and skips older subtrees. The last pass uses one view.
//
// Every page of that view is then in the copy: it has been in place since it was written, so the first pass that began
// afterwards found it by its keys. Free pages are not copied. Every page and record is checked, so that damage does not
// spread to the copy; the checker (file-check.ts) makes a pass for that alone. This file is tested by letting LMDB read
// and change copies that were made under random writes.

import { type Bucket, buckets } from "../../../lib/backend.ts";
import { compareBytes, emptyBytes } from "../../../lib/bytes.ts";
import { checkNode, checkRecord, seedOf } from "../envelope.ts";
import { metaPagesOf } from "./data-file.ts";
import { damagedRecord } from "./node-value.ts";
import { depthMax, headerBytes, type Page, PageError, pageBuffer } from "./page.ts";
import { type Bounds, boundsOfChild, checkBounds, checkNodes, rootBounds } from "./page-check.ts";
import { pageBytes } from "./page-size.ts";
import type { TreeFile } from "./tree.ts";

/** One pass over the store's trees. It yields after every `pieceBytes` that it reads. */
type Pass = Generator<void, void>;

/** Copies a live store's pages in several passes. A pass throws PageError for damage, and propagates disk errors. */
export class PageCopy {
  readonly #file: TreeFile;
  readonly #emit: (pages: Uint8Array) => void;
  readonly #pieceBytes: number;
  /** One reusable page buffer for each tree level. */
  readonly #blocks: Uint8Array[] = [];
  /** The current pass copies the pages of the transactions in (since, until]. */
  #sinceTxnId = -1;
  #untilTxnId = -1;
  #readBytes = 0;
  #recordCount = 0;

  /**
   * `emit` receives whole pages and must copy them. A piece ends after `pieceBytes` were read, so it may be empty, or
   * larger by one value. `pieceBytes` must exceed the size of the pages on a path from the root to a leaf.
   */
  constructor(file: TreeFile, emit: (pages: Uint8Array) => void, pieceBytes: number) {
    this.#file = file;
    this.#emit = emit;
    this.#pieceBytes = pieceBytes;
  }

  /** Copies the pages written since the previous pass began. The caller may switch to a newer read view at each yield. */
  *pass(): Pass {
    this.#sinceTxnId = this.#untilTxnId;
    this.#untilTxnId = this.#file.transactionId;
    for (const bucket of buckets) yield* this.#copyBucket(bucket);
  }

  /** Completes the copy from the file's current view, which must not change until this pass ends. */
  *lastPass(): Pass {
    yield* this.pass();
    // Earlier passes skipped LMDB's two internal trees, the main database and the freelist.
    this.#sinceTxnId = -1;
    const { meta } = this.#file;
    for (const root of [meta.mainRoot, meta.freeListRoot]) {
      if (root === undefined) continue;
      for (const _ of this.#visit(undefined, root, 0, emptyBytes, rootBounds)) yield;
    }
    this.#emit(metaPagesOf(meta));
  }

  *#copyBucket(bucket: Bucket): Pass {
    const file = this.#file;
    let from: Uint8Array = emptyBytes;
    const firstTxnId = file.transactionId;
    this.#recordCount = 0;
    for (let isRenewed = true; isRenewed;) {
      isRenewed = false;
      const { transactionId } = file;
      const root = file.root(bucket)?.page;
      if (root === undefined) return;
      for (const key of this.#visit(bucket, root, 0, from, rootBounds)) {
        if (compareBytes(key, from) <= 0)
          throw new PageError(root, "is the root of keys that are out of order");
        from = key.slice();
        yield;
        isRenewed = file.transactionId !== transactionId;
        if (isRenewed) break;
      }
      const isWhole = this.#sinceTxnId < 0 && transactionId === firstTxnId && !isRenewed;
      if (isWhole && this.#recordCount !== file.recordCount(bucket))
        throw new PageError(
          root,
          `is the root of ${this.#recordCount} records of the bucket ${bucket}, expected ${file.recordCount(bucket)}`,
        );
    }
  }

  /** Copies a subtree, starting at the key `from`. After every `pieceBytes`, yields the key at which to resume. */
  *#visit(
    bucket: Bucket | undefined,
    number: number,
    level: number,
    from: Uint8Array,
    bounds: Bounds,
  ): Generator<Uint8Array> {
    if (level === depthMax) throw new PageError(number, `is more than ${depthMax} levels below the root`);
    const page = this.#file.pageInto(number, this.#block(level));
    if (page.kind === "big" || page.count === 0) throw new PageError(number, "does not belong to a tree");
    if (page.transactionId <= this.#sinceTxnId) return;
    const isCopied = page.transactionId <= this.#untilTxnId;
    const isBranch = page.kind === "branch";
    if (!isBranch) this.#recordCount += page.count;
    if (bucket !== undefined) {
      if (isBranch === (level + 1 === this.#file.root(bucket)?.depth))
        throw new PageError(number, `is a ${page.kind} page at level ${level} of its tree`);
      page.checkLayout();
      checkNodes(page, this.#file.meta.lastPage);
      checkBounds(page, bounds);
      if (isCopied && !isBranch) checkRecords(bucket, page);
    }
    if (isCopied) this.#emit(page.bytes);
    const first = from.length === 0 ? 0 : isBranch ? page.branchOf(from) : page.lowerBound(from);
    for (let i = first; i < page.count; i++) {
      const node = page.node(i);
      const overflow = isBranch ? undefined : page.overflowPageOf(node);
      if (!isBranch && overflow === undefined) continue;
      if (i > first && this.#readBytes >= this.#pieceBytes) {
        this.#readBytes = 0;
        yield page.key(node);
      }
      if (overflow === undefined)
        yield* this.#visit(
          bucket,
          page.child(i),
          level + 1,
          i === first ? from : emptyBytes,
          boundsOfChild(page, i, bounds),
        );
      else
        this.#copyOverflow(bucket, this.#file.overflowHead(page, node, this.#block(level + 1)), page, node);
    }
  }

  #copyOverflow(bucket: Bucket | undefined, head: Page, leaf: Page, node: number): void {
    const { number, transactionId, overflowCount } = head;
    if (transactionId <= this.#sinceTxnId || transactionId > this.#untilTxnId) return;
    const valueBytes = leaf.valueBytes(node);
    const pages = overflowCount <= 1 ? head.bytes : this.#file.read(number, overflowCount);
    if (pages.length !== overflowCount * pageBytes || headerBytes + valueBytes > pages.length)
      throw new PageError(number, `is too short for its value of ${valueBytes} bytes`);
    if (bucket !== undefined) {
      const problem = checkRecord(leaf.key(node), pages.subarray(headerBytes), valueBytes, seedOf(bucket));
      if (problem !== undefined) throw damagedRecord(number, bucket, problem);
    }
    this.#readBytes += pages.length - pageBytes;
    this.#emit(pages);
  }

  /** Returns the buffer for the next read at a level, and counts that read. */
  #block(level: number): Uint8Array {
    this.#blocks[level] ??= pageBuffer(1);
    this.#readBytes += pageBytes;
    return this.#blocks[level];
  }
}

/** Verifies the checksums of the values that are stored inline in a leaf page. */
function checkRecords(bucket: Bucket, page: Page): void {
  const seed = seedOf(bucket);
  for (let i = 0; i < page.count; i++) {
    const node = page.node(i);
    if (page.overflowPageOf(node) !== undefined) continue;
    const problem = checkNode(page, node, seed);
    if (problem !== undefined) throw damagedRecord(page.number, bucket, problem);
  }
}
