// Checks that a store's file has neither leaked nor shared pages.

import assert from "node:assert/strict";
import { buckets } from "../../../lib/backend.ts";
import { nodeDisk } from "../../disk.ts";
import { readFreeList } from "../pages/free-list.ts";
import { pageBuffer } from "../pages/page.ts";
import { TreeFile } from "../pages/tree.ts";

/**
 * Asserts that every page of a file that nobody is writing is in exactly one tree or on the free list, and that the list
 * has the expected format. Returns the number of pages in the buckets' trees.
 */
export function assertPagesAccounted(path: string, { isPlain = true } = {}): number {
  using file = TreeFile.open(nodeDisk, path);
  const list = readFreeList(file);
  assert.equal(list.isPlain, isPlain, `${path}: whether the free list has LMDB's format`);
  const taken = list.roles.fill(1, 0, 2);
  const roots = [file.meta.mainRoot, ...buckets.map((bucket) => file.root(bucket)?.page)];
  const unread = roots.filter((root) => root !== undefined);
  const block = pageBuffer(1);
  // The main database is one page.
  let usedCount = -1;
  for (const number of unread) {
    const page = file.pageInto(number, block);
    for (let i = 0; i < (page.kind === "big" ? page.overflowCount : 1); i++) {
      if (taken[number + i] !== 0)
        assert.fail(`${path}: page ${number + i} is free and in use, or in use twice`);
      taken[number + i] = 1;
      usedCount++;
    }
    for (let i = 0; i < page.count; i++) {
      const next = page.kind === "branch" ? page.child(i) : page.overflowPageOf(page.node(i));
      if (next !== undefined) unread.push(next);
    }
  }
  assert.equal(taken.indexOf(0), -1, `${path}: page ${taken.indexOf(0)} is neither free nor in use`);
  return usedCount;
}
