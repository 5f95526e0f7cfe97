// Copies the pages of a live store as they are, while the store is being written.
//
// One read transaction for the whole copy would keep LMDB from reusing pages, so the file would grow for as long as the
// copy takes. Instead, the copy makes several passes over the trees, and may move to a newer view after every piece. Each
// page has the number of the transaction that wrote it, and a page is never older than the pages below it. So a pass takes
// only the pages that were written since the previous pass began, and skips older subtrees. The last pass stays in one view.
//
// Every page of that view is then in the copy: it has been in place since it was written, so the first pass that began
// afterwards found it by its keys. Free pages are not copied. Every record is checked, so that damage does not spread to
// the copy. This file is tested by letting LMDB read and change copies that were made under random writes.

import { type Bucket, buckets } from "../../../lib/backend.ts";
import { compareBytes, emptyBytes } from "../../../lib/bytes.ts";
import { faultOf, faultOfNode, seedOf } from "../envelope.ts";
import { metaPagesOf } from "./data-file.ts";
import { depthMax, headerBytes, type Page, PageFault, pageBuffer } from "./page.ts";
import { pageBytes } from "./page-size.ts";
import type { TreeFile } from "./tree.ts";

/** Yields after every piece. */
type Pass = Generator<void, void>;

/** Its passes throw a PageFault when the store is damaged, and the disk's errors. */
export class PageCopy {
  readonly #file: TreeFile;
  readonly #emit: (pages: Uint8Array) => void;
  readonly #pieceBytes: number;
  /** The memory for the current page of each level. */
  readonly #blocks: Uint8Array[] = [];
  /** The current pass takes the pages of the transactions in (since, until]. */
  #since = -1;
  #until = -1;
  #readBytes = 0;

  /**
   * `emit` gets whole pages and must copy them. A piece ends when `pieceBytes` were read, so it may be empty, or larger by
   * one value. That size must exceed a path from the root to a leaf.
   */
  constructor(file: TreeFile, emit: (pages: Uint8Array) => void, pieceBytes: number) {
    this.#file = file;
    this.#emit = emit;
    this.#pieceBytes = pieceBytes;
  }

  /** Copies what was written since the previous pass began. The file may be renewed after each piece. */
  *pass(): Pass {
    this.#since = this.#until;
    this.#until = this.#file.transactionId;
    for (const bucket of buckets) yield* this.#copyBucket(bucket);
  }

  /** Completes the copy as the file's current view, which must not change until the end. */
  *lastPass(): Pass {
    yield* this.pass();
    // No earlier pass took LMDB's own two trees.
    this.#since = -1;
    const { meta } = this.#file;
    for (const root of [meta.mainRoot, meta.freeListRoot]) {
      if (root === undefined) continue;
      for (const _ of this.#visit(undefined, root, 0, emptyBytes)) yield;
    }
    this.#emit(metaPagesOf(meta));
  }

  *#copyBucket(bucket: Bucket): Pass {
    const file = this.#file;
    let from: Uint8Array = emptyBytes;
    for (let isRenewed = true; isRenewed; ) {
      isRenewed = false;
      const { transactionId } = file;
      const root = file.root(bucket)?.page;
      if (root === undefined) return;
      for (const key of this.#visit(bucket, root, 0, from)) {
        if (compareBytes(key, from) <= 0)
          throw new PageFault(root, "is the root of keys that are out of order");
        from = key.slice();
        yield;
        isRenewed = file.transactionId !== transactionId;
        if (isRenewed) break;
      }
    }
  }

  /** Copies a subtree from the key `from` on. At the end of a piece it yields the key at which the next one begins. */
  *#visit(
    bucket: Bucket | undefined,
    number: number,
    level: number,
    from: Uint8Array,
  ): Generator<Uint8Array> {
    if (level === depthMax) throw new PageFault(number, `is more than ${depthMax} levels below the root`);
    const page = this.#read(number, level);
    if (page.kind === "big" || page.count === 0) throw new PageFault(number, "does not belong to a tree");
    if (page.transactionId <= this.#since) return;
    const isTaken = page.transactionId <= this.#until;
    const isBranch = page.kind === "branch";
    if (isTaken && !isBranch && bucket !== undefined) checkRecords(bucket, page);
    if (isTaken) this.#emit(page.bytes);
    const first = from.length === 0 ? 0 : isBranch ? page.branchOf(from) : page.lowerBound(from);
    for (let i = first; i < page.count; i++) {
      const node = page.node(i);
      const big = isBranch ? undefined : page.bigValueOf(node);
      if (!isBranch && big === undefined) continue;
      if (i > first && this.#readBytes >= this.#pieceBytes) {
        this.#readBytes = 0;
        yield page.key(node);
      }
      if (big === undefined)
        yield* this.#visit(bucket, page.child(i), level + 1, i === first ? from : emptyBytes);
      else this.#copyBigValue(bucket, this.#read(big, level + 1), page, node);
    }
  }

  #copyBigValue(bucket: Bucket | undefined, head: Page, leaf: Page, node: number): void {
    const { number, transactionId, bigPageCount } = head;
    if (head.kind !== "big") throw new PageFault(number, `is a ${head.kind} page, expected a big page`);
    if (transactionId <= this.#since || transactionId > this.#until) return;
    const valueBytes = leaf.valueBytes(node);
    const pages = bigPageCount <= 1 ? head.bytes : this.#file.read(number, bigPageCount);
    if (pages.length !== bigPageCount * pageBytes || headerBytes + valueBytes > pages.length)
      throw new PageFault(number, `is too short for its value of ${valueBytes} bytes`);
    if (bucket !== undefined) {
      const fault = faultOf(leaf.key(node), pages.subarray(headerBytes), valueBytes, seedOf(bucket));
      if (fault !== undefined) throw damagedRecord(number, bucket, fault);
    }
    this.#readBytes += pages.length - pageBytes;
    this.#emit(pages);
  }

  #read(number: number, level: number): Page {
    this.#blocks[level] ??= pageBuffer(1);
    this.#readBytes += pageBytes;
    return this.#file.pageInto(number, this.#blocks[level]);
  }
}

/** Checks the values that are inside a leaf. */
function checkRecords(bucket: Bucket, page: Page): void {
  const seed = seedOf(bucket);
  for (let i = 0; i < page.count; i++) {
    const node = page.node(i);
    if (page.bigValueOf(node) !== undefined) continue;
    const fault = faultOfNode(page, node, seed);
    if (fault !== undefined) throw damagedRecord(page.number, bucket, fault);
  }
}

function damagedRecord(page: number, bucket: Bucket, fault: string): PageFault {
  return new PageFault(page, `has a damaged record of the bucket ${bucket}: ${fault}`);
}
