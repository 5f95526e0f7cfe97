// Reads and checks LMDB's free list, and converts one that version 3 of the `lmdb` package has written.
//
// The free list is a tree of its own. A key is the ID of the transaction after which its pages may be reused. A value is
// a count and that many slots of 8 bytes. In LMDB's format, the slots are page numbers in descending order. Version 3,
// which etcdlike used up to 0.3.0, reads that format too, but writes slots in ascending order, empty slots, and runs
// (a negative length, then the first page). The pinned version would use those as page numbers.

import { buckets } from "../../../lib/backend.ts";
import type { Disk, DiskFile } from "../../disk.ts";
import { fatalOfPage } from "../errors.ts";
import { writeUint64s } from "../page-writing/new-pages.ts";
import { PageAppender, TreeWriter } from "../page-writing/tree-writer.ts";
import { commitTransaction, type Meta, readDataFile } from "./data-file.ts";
import { depthMax, headerBytes, type Page, PageError, pageBuffer } from "./page.ts";
import { pageBytes } from "./page-size.ts";
import { TreeFile } from "./tree.ts";

const slotBytes = 8;
/** The slots of a value that fills one overflow page. */
const slotsPerPage = (pageBytes - headerBytes) / slotBytes - 1;

/** Bounds the time of a start. The branch pages of a store of 2 GiB are fewer, unless its keys are very long. */
const startReadsMax = 2048;

export const pageRoles = { other: 0, free: 1, list: 2 } as const;

export interface FreeList {
  /** For each page of the file, whether it is free, holds a part of the list, or neither. See `pageRoles`. */
  readonly roles: Uint8Array;
  /** True if the list has LMDB's format, and names no page twice. */
  isPlain: boolean;
}

/**
 * Reads the free list of a file that nobody is writing, and passes each record to `onRecord`, with the position of its
 * value in the file. Throws a PageError if the list is damaged or cut off.
 */
export function readFreeList(
  file: TreeFile,
  onRecord?: (id: number, value: Uint8Array, position: number) => void,
): FreeList {
  const { freeListRoot, lastPage } = file.meta;
  const list = { roles: new Uint8Array(lastPage + 1), isPlain: true };
  /** Twice the last key, plus 1 if it was that of a record. A record may repeat only the key of the branch above it. */
  let position = -1;
  const visit = (number: number, level: number): void => {
    const page = file.pageInto(number, pageBuffer(1));
    if (page.count === 0 || level === depthMax) throw new PageError(number, "does not belong to a tree");
    page.checkLayout();
    mark(list, { first: number, count: 1, role: pageRoles.list });
    const isLeaf = page.kind === "leaf";
    for (let i = 0; i < page.count; i++) {
      const node = page.node(i);
      if (isLeaf || i > 0) {
        const key = Buffer.from(page.key(node));
        const id = key.length === slotBytes ? Number(key.readBigUInt64LE()) : Infinity;
        if (id > file.transactionId || 2 * id + Number(isLeaf) <= position)
          throw new PageError(number, `has key ${i} of the free list out of order`);
        position = 2 * id + Number(isLeaf);
      }
      if (isLeaf) readRecord(page, node, (position - 1) / 2);
      else visit(page.child(i), level + 1);
    }
  };
  const readRecord = (page: Page, node: number, id: number): void => {
    const first = page.overflowPageOf(node);
    if (first !== undefined) {
      const count = file.overflowHead(page, node, pageBuffer(1)).overflowCount;
      mark(list, { first, count, role: pageRoles.list });
    }
    const value =
      first === undefined
        ? page.view(page.keyEnd(node), page.valueEnd(node))
        : file.readOverflow(first, page.valueBytes(node));
    readSlots(list, first ?? page.number, value);
    const position =
      first === undefined ? page.number * pageBytes + page.keyEnd(node) : first * pageBytes + headerBytes;
    onRecord?.(id, value, position);
  };
  if (freeListRoot !== undefined) visit(freeListRoot, 0);
  return list;
}

function readSlots(list: FreeList, page: number, value: Uint8Array): void {
  const view = new DataView(value.buffer, value.byteOffset, value.length);
  const slot = (i: number): number => {
    if ((i + 1) * slotBytes > value.length) throw new PageError(page, `ends before slot ${i} of its list`);
    return view.getUint32(i * slotBytes, true) + view.getInt32(i * slotBytes + 4, true) * 2 ** 32;
  };
  for (let i = 1, count = slot(0); i <= count; i++) {
    const entry = slot(i);
    if (entry <= 0 || (i > 1 && entry >= slot(i - 1))) list.isPlain = false;
    if (entry > 0) mark(list, { first: entry, count: 1, role: pageRoles.free });
    // The first page of the last run may follow the counted slots.
    else if (entry < 0) mark(list, { first: slot(++i), count: -entry, role: pageRoles.free });
  }
}

function mark(list: FreeList, { first, count, role }: Record<"first" | "count" | "role", number>): void {
  const { roles } = list;
  if (first < 2 || first + count > roles.length)
    throw new PageError(first, `begins ${count} listed pages, but the last page is ${roles.length - 1}`);
  for (let page = first; page < first + count; page++) {
    // Version 3 tolerates a page that is listed twice.
    if (roles[page] === pageRoles.free && role === pageRoles.free) list.isPlain = false;
    else if (roles[page] !== pageRoles.other) throw new PageError(page, "is used twice by the free list");
    roles[page] = role;
  }
}

/** Throws unless these pages of a tree are missing from the free list. LMDB would overwrite them. */
export function checkNotFree({ roles }: FreeList, first: number, count: number): void {
  for (let page = first; page < first + count; page++)
    if (roles[page] !== pageRoles.other)
      throw new PageError(page, "is in use, but also free or in use elsewhere");
}

/**
 * Checks that no page of a tree is free or has two parents. The branch pages name all others except overflow pages, so
 * leaves are read last, and only in buckets with large values. The checker finds what is beyond `readsMax` reads.
 */
function checkPageUse(file: TreeFile, list: FreeList, readsMax: number): void {
  const used = { ...list, roles: list.roles.slice() };
  const use = (first: number, count: number): number => {
    checkNotFree(used, first, count);
    used.roles.fill(pageRoles.list, first, first + count);
    return first;
  };
  use(file.meta.mainRoot ?? 0, 1);
  const roots = buckets.flatMap((bucket) => file.root(bucket) ?? []);
  const unread = roots.map((root) => ({ root, pages: [use(root.page, 1)] }));
  const block = pageBuffer(1);
  const useChildren = (branch: number, children: number[]): void => {
    const page = file.page(branch, file.read(branch, 1, block), 0, "branch");
    for (let i = 0; i < page.count; i++) children.push(use(page.child(i), 1));
  };
  const useOverflowPages = (leaf: number): void => {
    const page = file.page(leaf, file.read(leaf, 1, block), 0, "leaf");
    for (let i = 0; i < page.count; i++) {
      const first = page.overflowPageOf(page.node(i));
      if (first !== undefined) use(first, page.overflowCountOf(page.node(i)));
    }
  };
  let readsLeft = readsMax;
  for (let height = depthMax; height > 0; height--) {
    for (const tree of unread) {
      if (height > tree.root.depth || (height === 1 && tree.root.overflowPages === 0)) continue;
      for (const number of tree.pages.splice(0)) {
        if (readsLeft-- === 0) return;
        if (height > 1) useChildren(number, tree.pages);
        else useOverflowPages(number);
      }
    }
  }
}

/**
 * Checks the free list, and rewrites it unless it has LMDB's format. LMDB must not have the file open. The new list is
 * appended, with 8 bytes for each free page, and committed like a transaction, so a crash leaves the old or the new one.
 * Throws STORE_DAMAGED for a damaged list, and propagates disk errors.
 */
export function prepareFreeList(disk: Disk, path: string): void {
  const { newest } = readDataFile(disk, path);
  const file = disk.open(path, "readWrite");
  try {
    const trees = new TreeFile(disk, file, newest);
    const list = readFreeList(trees);
    checkPageUse(trees, list, startReadsMax);
    const { roles, isPlain } = list;
    if (isPlain) return;
    const pages: number[] = [];
    for (let page = 0; page < roles.length; page++) if (roles[page] !== pageRoles.other) pages.push(page);
    writeFreeList(disk, file, newest, pages);
  } catch (error) {
    throw error instanceof PageError ? fatalOfPage(error, path) : error;
  } finally {
    disk.close(file);
  }
}

function writeFreeList(disk: Disk, file: DiskFile, meta: Meta, ascendingPages: readonly number[]): void {
  const appender = new PageAppender(disk, file, { ...meta, transactionId: meta.transactionId + 1 });
  const tree = new TreeWriter(appender);
  // Each record needs the ID of a past transaction. LMDB splits what it has read among the lower IDs, so use the highest.
  const slotsMax = slotsPerPage * Math.ceil(ascendingPages.length / slotsPerPage / meta.transactionId);
  const recordCount = Math.ceil(ascendingPages.length / slotsMax);
  for (let i = 0; i < recordCount; i++) {
    const pages = ascendingPages.slice(i * slotsMax, (i + 1) * slotsMax).reverse();
    addFreePages(tree, { id: meta.transactionId - recordCount + 1 + i, pages });
  }
  commitTransaction(disk, file, meta, (database) => {
    tree.finish(database);
    appender.flush();
    return { lastPage: appender.lastPage };
  });
}

/** A record of the free list: the pages that transaction `id` has freed, in descending order. */
export interface FreePages {
  readonly id: number;
  readonly pages: readonly number[];
}

/** Decodes the value of a record that has LMDB's format, and that `readFreeList` has checked. */
export function freePagesOf(id: number, value: Uint8Array): FreePages {
  const slots = Buffer.from(value.buffer, value.byteOffset, value.length);
  const pageAt = (_: unknown, i: number) => slots.readUIntLE((i + 1) * slotBytes, 6);
  return { id, pages: Array.from({ length: slots.readUIntLE(0, 6) }, pageAt) };
}

/** Adds a record to a new free list. Like LMDB's own, it may have more slots than it uses. */
export function addFreePages(tree: TreeWriter, { id, pages }: FreePages, slotCount = pages.length): void {
  const [key, value] = [Buffer.alloc(slotBytes), Buffer.alloc((1 + slotCount) * slotBytes)];
  writeUint64s(key, 0, [id]);
  writeUint64s(value, 0, [pages.length].concat(pages));
  tree.addStored(key, value);
}
