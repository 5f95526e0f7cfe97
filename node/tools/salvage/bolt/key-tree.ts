// Walks the tree of the bucket `key` in one state of a bbolt file. Nothing in a page says which transaction wrote it, so
// a page number may lead to the content of an earlier or a later one. A page is accepted only if it fits its place:
// - it begins with the record that its parent names, and ends before its next sibling;
// - it is as high as its siblings;
// - as a leaf, it has no record that the state's last compaction has removed;
// - as the root, it is not just a subtree.
//
// Each commit rewrites the root and the last branches, so a power cut often damages them, and the file often has older
// copies. Such a copy replaces a page if it continues the history beyond the compaction. A copy further left could bring
// back a deleted key, because the compaction has removed the tombstone from the pages on its right.

import { mainOf, revisionValue } from "../../../core/mvcc/revision.ts";
import { must } from "../../../lib/assert.ts";
import { compareBytes, equalBytes } from "../../../lib/bytes.ts";
import type { Catalog, TreePage } from "./catalog.ts";
import type { Evidence } from "./evidence.ts";
import { type BoltFile, childrenOf, depthMax } from "./file.ts";

export type Piece =
  /** `isOwn` is false if the leaf was reached through a copy of a page. */
  | { readonly kind: "leaf"; readonly number: number; readonly isOwn: boolean }
  /** A lost page. `isStale` is true if another well-formed page is in its place, as after a lost write. */
  | { readonly kind: "hole"; readonly firstId: Uint8Array | undefined; readonly isStale: boolean }
  /** The end of a copy, which may be shorter than the page that it replaces. */
  | { readonly kind: "seam" };

export interface KeyTreeOptions {
  readonly file: BoltFile;
  readonly catalog: Catalog;
  readonly evidence: Evidence;
  readonly rootPage: number;
  readonly compactRevision: number;
}

/** A place in a branch. `page` is undefined if the page there does not fit. `endId` is undefined at the tree's right edge. */
interface Slot {
  readonly number: number;
  readonly firstId: Uint8Array;
  readonly endId: Uint8Array | undefined;
  readonly page: TreePage | undefined;
}

/** How far a subtree is intact. */
interface Reach {
  readonly height: number;
  /** The last record before the first hole; undefined if the first leaf is lost. */
  readonly intactTo: Uint8Array | undefined;
  /** The last record; undefined if the last leaf is lost. */
  readonly lastId: Uint8Array | undefined;
  readonly isWhole: boolean;
}

const lostSubtree: Reach = { height: 1, intactTo: undefined, lastId: undefined, isWhole: false };
/** A page begins with its own number. */
const pageNumberBytes = 8;
const noId = revisionValue(0);

export class KeyTree {
  readonly #file: BoltFile;
  readonly #catalog: Catalog;
  readonly #evidence: Evidence;
  readonly #rootPage: number;
  readonly #compactRevision: number;
  /** By the page number of a branch. */
  readonly #reaches = new Map<number, Reach>();

  constructor({ file, catalog, evidence, rootPage, compactRevision }: KeyTreeOptions) {
    this.#file = file;
    this.#catalog = catalog;
    this.#evidence = evidence;
    this.#rootPage = rootPage;
    this.#compactRevision = compactRevision;
  }

  /** Yields the pieces in the order of their revisions. */
  *pieces(): Generator<Piece> {
    const named = this.#usablePage(this.#rootPage);
    if (named !== undefined && this.#canBeRoot(named) && !this.#endsTooEarly(named))
      return yield* this.#piecesOf(named, undefined, true, 0);
    const earlyPages = [...this.#catalog.pagesStartingIn(noId, this.#evidence.latestRootStart)];
    const copy = this.#bestCopy(
      earlyPages.filter((page) => this.#canBeRoot(page)),
      undefined,
    );
    if (copy === undefined) return yield { kind: "hole", firstId: undefined, isStale: false };
    yield* this.#piecesOf(copy, undefined, false, 0);
    yield { kind: "seam" };
  }

  *#piecesOf(page: TreePage, endId: Uint8Array | undefined, isOwn: boolean, depth: number): Generator<Piece> {
    if (page.isLeaf) return yield { kind: "leaf", number: page.number, isOwn };
    for (const slot of this.#slotsOf(page, endId)) yield* this.#piecesIn(slot, isOwn, depth + 1);
  }

  *#piecesIn({ number, firstId, endId, page }: Slot, isOwn: boolean, depth: number): Generator<Piece> {
    const hole = { kind: "hole", firstId, isStale: this.#catalog.page(number) !== undefined } as const;
    if (depth === depthMax) return yield hole;
    if (page !== undefined && (endId !== undefined || !this.#endsTooEarly(page)))
      return yield* this.#piecesOf(page, endId, isOwn, depth);
    const mayBeReplaced = endId === undefined || mainOf(endId) > this.#compactRevision;
    const copies = mayBeReplaced ? [...this.#catalog.pagesStartingIn(firstId, firstId)] : [];
    const copy = this.#bestCopy(copies, endId);
    if (copy === undefined) return yield hole;
    yield* this.#piecesOf(copy, endId, false, depth);
    yield { kind: "seam" };
  }

  /** Prefers the copy that is intact the furthest, and then the one with the latest last child. */
  #bestCopy(pages: readonly TreePage[], endId: Uint8Array | undefined): TreePage | undefined {
    const isAllowed = (page: TreePage) =>
      !this.#isObsolete(page) &&
      this.#endsBefore(page, endId) &&
      (!page.isLeaf || mainOf(page.lastId) >= this.#compactRevision);
    const intactTo = (page: TreePage) => this.#reachOf(page).intactTo ?? noId;
    const order = (a: TreePage, b: TreePage) =>
      compareBytes(intactTo(a), intactTo(b)) || compareBytes(a.lastId, b.lastId);
    return pages.filter(isAllowed).sort(order).at(-1);
  }

  #slotsOf(branch: TreePage, endId: Uint8Array | undefined): Slot[] {
    const page = must(this.#file.page(branch.number), "the file is changing");
    const children = must(childrenOf(page), "the file is changing");
    const slots = children.map(({ number, firstKey: firstId }, i): Slot => {
      const end = children[i + 1]?.firstKey ?? endId;
      const found = this.#usablePage(number);
      const fits = found !== undefined && equalBytes(found.firstId, firstId) && this.#endsBefore(found, end);
      return { number, firstId, endId: end, page: fits ? found : undefined };
    });
    // A leaf and the branches above it can begin with the same record.
    const heightOf = ({ page }: Slot) => (page === undefined ? 0 : this.#reachOf(page).height);
    const height = Math.max(...slots.map(heightOf));
    return slots.map((slot) => (heightOf(slot) === height ? slot : { ...slot, page: undefined }));
  }

  #reachOf(page: TreePage): Reach {
    if (page.isLeaf) return { height: 1, intactTo: page.lastId, lastId: page.lastId, isWhole: true };
    const known = this.#reaches.get(page.number);
    if (known !== undefined) return known;
    // This value ends a cycle of pages.
    this.#reaches.set(page.number, lostSubtree);
    const children = this.#slotsOf(page, undefined).map((slot) =>
      slot.page ? this.#reachOf(slot.page) : lostSubtree,
    );
    const firstDamaged = children.findIndex(({ isWhole }) => !isWhole);
    const intact = firstDamaged < 0 ? children : children.slice(0, firstDamaged + 1);
    const reach = {
      height: 1 + Math.max(...children.map(({ height }) => height)),
      intactTo: intact.findLast(({ intactTo }) => intactTo !== undefined)?.intactTo,
      lastId: children.at(-1)?.lastId,
      isWhole: firstDamaged < 0,
    };
    this.#reaches.set(page.number, reach);
    return reach;
  }

  #usablePage(number: number): TreePage | undefined {
    const page = this.#catalog.page(number);
    return page === undefined || this.#isObsolete(page) ? undefined : page;
  }

  #isObsolete({ obsoleteAt }: TreePage): boolean {
    return obsoleteAt !== null && obsoleteAt <= this.#evidence.list.finishedCompaction;
  }

  #endsBefore(page: TreePage, endId: Uint8Array | undefined): boolean {
    return endId === undefined || compareBytes(page.lastId, endId) < 0;
  }

  #canBeRoot(page: TreePage): boolean {
    const { height, lastId } = this.#reachOf(page);
    const isNamed = page.number === this.#rootPage;
    const hasRival = isNamed && this.#hasRival(page);
    return this.#evidence.canBeRoot({ isNamed, height, firstId: page.firstId, lastId, hasRival });
  }

  /** Looks for an intact tree that includes this page's first record, and for a page of which this one is a misplaced copy. */
  #hasRival(page: TreePage): boolean {
    const contentOf = ({ number }: TreePage) =>
      this.#file.page(number)?.bytes.subarray(pageNumberBytes) ?? noId;
    for (const other of this.#catalog.pagesStartingIn(noId, page.firstId)) {
      if (other.number === page.number) continue;
      if (equalBytes(other.firstId, page.firstId)) {
        if (equalBytes(contentOf(other), contentOf(page))) return true;
      } else if (!other.isLeaf) {
        const { isWhole, lastId = noId } = this.#reachOf(other);
        if (isWhole && compareBytes(lastId, page.firstId) >= 0) return true;
      }
    }
    return false;
  }

  /** Takes a page at the tree's right edge, and says whether it stops short of the compaction although its end is intact. */
  #endsTooEarly(page: TreePage): boolean {
    const { lastId } = this.#reachOf(page);
    return (
      lastId !== undefined && mainOf(lastId) < this.#compactRevision && !this.#evidence.canEndEarly(lastId)
    );
  }
}
