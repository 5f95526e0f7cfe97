// Checks LMDB's freelist in a truncated file. The freelist is a separate tree, which LMDB reads only when a write needs
// a page. A truncated file may have lost it although every record is still there, and LMDB would notice in the middle
// of a flush. So all freelist pages are visited before LMDB opens a file that ends before its last page.

import type { Disk, DiskFile } from "../../disk.ts";
import type { DataFile } from "./data-file.ts";
import { depthMax, headerBytes, Page, PageError, pageBuffer } from "./page.ts";
import { pageBytes } from "./page-size.ts";

/** Checks that every page of the freelist is in the file. Returns what is corrupt, or undefined if it is intact. */
export function checkFreeList(disk: Disk, path: string, { newest, fileBytes }: DataFile): string | undefined {
  const { freeListRoot } = newest;
  if (freeListRoot === undefined) return undefined;
  const file = disk.open(path, "readOnly");
  try {
    visit({ disk, file, fileBytes }, freeListRoot, depthMax);
    return undefined;
  } catch (error) {
    if (error instanceof PageError) return `the list of free pages: ${error.message}`;
    throw error;
  } finally {
    disk.close(file);
  }
}

interface OpenFile {
  readonly disk: Disk;
  readonly file: DiskFile;
  readonly fileBytes: number;
}

function visit(source: OpenFile, number: number, depthLeft: number): void {
  if (depthLeft === 0) throw new PageError(number, `is more than ${depthMax} levels below the root`);
  const page = readPage(source, number);
  for (let i = 0; i < page.count; i++) {
    if (page.kind === "branch") visit(source, page.child(i), depthLeft - 1);
    else checkValue(source, page, page.node(i));
  }
}

function checkValue({ fileBytes }: OpenFile, page: Page, node: number): void {
  const first = page.overflowPageOf(node);
  if (first === undefined) return;
  const end = (first + Math.ceil((headerBytes + page.valueBytes(node)) / pageBytes)) * pageBytes;
  if (end > fileBytes)
    throw new PageError(page.number, `lists free pages up to byte ${end}, after the end of the file`);
}

function readPage({ disk, file, fileBytes }: OpenFile, number: number): Page {
  const bytes = pageBuffer(1);
  const isComplete =
    (number + 1) * pageBytes <= fileBytes && disk.pread(file, bytes, number * pageBytes) === pageBytes;
  if (!isComplete) throw new PageError(number, "is after the end of the file");
  const page = new Page(number, bytes, 0);
  if (page.kind === "big") throw new PageError(number, "does not belong to a tree");
  return page;
}
