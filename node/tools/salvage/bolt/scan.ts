// Collects the records of one state of a damaged bbolt file: first along its trees, and then, for the gaps in the bucket
// `key`, from all other pages.

import { isTombstoneKey, mainOf } from "../../../core/mvcc/revision.ts";
import { must } from "../../../lib/assert.ts";
import { type Bucket, smallBucketsByName } from "../../../lib/backend.ts";
import { type Loss, strayLoss } from "../losses.ts";
import { RecordTable, ranks } from "../record-table.ts";
import type { BoltFindings, Gap } from "../state.ts";
import { type BucketList, leavesOf, rootPageOf } from "./bucket-list.ts";
import type { Copy, ReadableRecord } from "./catalog.ts";
import { type BoltContext, Evidence } from "./evidence.ts";
import { GapFinder } from "./gaps.ts";
import { KeyTree, type Piece } from "./key-tree.ts";
import { bestPlaceOf } from "./values.ts";

/** The place of a record whose value is held in the table. */
const copied = { rank: ranks.current, position: 0 };

export class BoltScan {
  readonly table: RecordTable;
  readonly findings: BoltFindings;
  readonly #context: BoltContext;
  /** Undefined if the file has no readable list of buckets. */
  readonly #evidence: Evidence | undefined;
  readonly #finder: GapFinder;
  /** For each page, 1 if it is a leaf of the tree. */
  readonly #isInTree: Uint8Array;
  /** True if compacted revisions were reached through a copy of a page, which may be from before the compaction. */
  #usesOldCopy = false;
  /** True if a page among the compacted revisions has kept its earlier content. */
  #hasStaleCompactedPage = false;

  constructor(context: BoltContext, list: BucketList | undefined) {
    this.#context = context;
    this.#isInTree = new Uint8Array(context.file.pageCount);
    this.table = new RecordTable(context.scratchDir, (_bucket, row) => context.catalog.valueOf(row));
    this.table.complete.add("index_chunks");
    for (const bucket of smallBucketsByName) this.#addSmallBucket(bucket, list);
    this.#evidence = list && new Evidence(context, list, this.table);
    this.#finder = new GapFinder(this.table.compactRevision);
    this.#addTree();
    const { gaps, treeEnd } = this.#finishTree();
    for (const gap of gaps) this.#fill(gap);
    if (gaps.length === 0) this.table.complete.add("key");
    this.findings = {
      gaps,
      treeEnd,
      settledRevision: this.#usesOldCopy ? 0 : (list?.finishedCompaction ?? 0),
      strayLosses: () => this.#strayLosses(),
    };
  }

  #addSmallBucket(bucket: Bucket, list: BucketList | undefined): void {
    let isComplete = list !== undefined && !this.#mayBeReused(bucket, list);
    for (const leaf of leavesOf(this.#context.file, bucket, list?.headers.get(bucket))) {
      if (leaf === undefined) isComplete = false;
      for (const { key, value } of leaf ?? []) this.table.add(bucket, key, copied, value);
    }
    if (isComplete) this.table.complete.add(bucket);
  }

  /**
   * Says whether the root page of a bucket was freed after this list, so that it may now hold only a part of the bucket.
   * The WAL's grants and the keys' leases check the bucket `lease`, and `meta` has only one leaf.
   */
  #mayBeReused(bucket: Bucket, list: BucketList): boolean {
    const { file, lists } = this.#context;
    if (
      bucket === "lease" ||
      bucket === "meta" ||
      file.metas.some(({ rootPage }) => rootPage === list.number)
    )
      return false;
    const [own, newest] = [list, lists[0]].map((one) => {
      const header = one?.headers.get(bucket);
      return header === undefined ? 0 : rootPageOf(header);
    });
    return own !== 0 && own !== newest;
  }

  #addTree(): void {
    const { file, catalog } = this.#context;
    const header = this.#evidence?.list.headers.get("key");
    if (this.#evidence === undefined || header === undefined || rootPageOf(header) === 0) {
      this.#addInlineLeaf(header);
      return;
    }
    const tree = new KeyTree({
      file,
      catalog,
      evidence: this.#evidence,
      rootPage: rootPageOf(header),
      compactRevision: this.table.compactRevision,
    });
    for (const piece of tree.pieces()) this.#addPiece(piece);
  }

  #addInlineLeaf(header: Uint8Array | undefined): void {
    const [leaf] = leavesOf(this.#context.file, "key", header);
    if (leaf === undefined) this.#finder.addHole(undefined);
    for (const { key, value } of leaf ?? []) {
      this.#finder.addRecord(key);
      this.table.add("key", key, copied, value);
    }
  }

  #addPiece(piece: Piece): void {
    const { compactRevision } = this.table;
    if (piece.kind === "seam") {
      this.#finder.addSeam();
    } else if (piece.kind === "hole") {
      this.#finder.addHole(piece.firstId);
      const isCompacted = piece.firstId !== undefined && mainOf(piece.firstId) <= compactRevision;
      if (piece.isStale && isCompacted) this.#hasStaleCompactedPage = true;
    } else {
      this.#isInTree[piece.number] = 1;
      for (const copy of this.#context.catalog.copiesIn(piece.number)) {
        this.#finder.addRecord(copy.id);
        this.#addCopy(copy, ranks.current);
        if (!piece.isOwn && mainOf(copy.id) <= compactRevision) this.#usesOldCopy = true;
      }
    }
  }

  #addCopy(copy: Copy, rank: number): void {
    const { catalog, writes } = this.#context;
    this.table.add("key", copy.id, { ...bestPlaceOf(copy, catalog, writes), rank });
  }

  /**
   * The tree has an end if its own last leaf is intact. Records after that end are from a later commit, or show that a
   * page of this one is stale. position.ts checks that the end is that of the applied index.
   */
  #finishTree(): { readonly gaps: Gap[]; readonly treeEnd: number | undefined } {
    const { file, catalog } = this.#context;
    // A compaction may have removed the last record, if that was a tombstone.
    const end = Math.max(this.#finder.lastRevision, this.table.compactRevision);
    const hasLaterRecords = catalog.lastRevision > end;
    const gaps = this.#finder.finish();
    if (this.#finder.isOpen) return { gaps, treeEnd: undefined };
    // A backup is read while the member goes on writing, but it stands for one commit.
    if (hasLaterRecords && !file.isSnapshot) gaps.push({ first: end + 1, last: Infinity });
    return { gaps, treeEnd: end };
  }

  /** A revision's record never changes, so any copy of it is right. Nothing proves that the gap is then complete. */
  #fill(gap: Gap): void {
    const { catalog } = this.#context;
    for (const record of catalog.recordsIn(gap)) {
      if (this.table.find("key", record.id) !== undefined || this.#wasCompacted(record)) continue;
      const [copy] = catalog.copiesOf(record.id);
      this.#addCopy(must(copy, "a record has a copy"), ranks.unknown);
    }
  }

  /** Says whether a put is known to be obsolete at the compact revision, or to belong to a deleted key. */
  #wasCompacted(record: ReadableRecord): boolean {
    const { compactRevision } = this.table;
    if (isTombstoneKey(record.id) || mainOf(record.id) > compactRevision) return false;
    if (record.supersededAt !== null) return record.supersededAt <= compactRevision;
    return record.isRemoved === 1 || this.#evidence?.isDeleted(record) === true;
  }

  /**
   * Compares the table with the other readable records. One that lies between two leaves of the tree is usually that of a
   * deleted key, so it is only reported with a reason.
   */
  *#strayLosses(): Generator<Loss> {
    const evidence = this.#evidence;
    if (evidence === undefined) return;
    if (this.#hasStaleCompactedPage) {
      const text =
        "unknown keys may be lost, because pages that a compaction wrote have kept their earlier content";
      yield { kind: "revisions", revision: 1, lastRevision: this.table.compactRevision, text };
    }
    const isKnown = ({ id, leaf }: ReadableRecord) =>
      this.#isInTree[leaf ?? 0] === 1 || this.table.find("key", id) !== undefined;
    for (const record of evidence.unexplainedRecords({ isKnown })) {
      if (this.#hasStaleCompactedPage || evidence.isCurrentInWal(record))
        yield strayLoss(record.key, mainOf(record.id));
    }
  }
}
