// Checks a store's file: the little that LMDB needs to open it safely, or all of its pages, records and free space.

import { buckets } from "../../../lib/backend.ts";
import { FatalError } from "../../../lib/fatal.ts";
import type { Disk } from "../../disk.ts";
import { fatalOfStoreError } from "../errors.ts";
import { type DataFile, readDataFile } from "./data-file.ts";
import { checkNotFree, readFreeList } from "./free-list.ts";
import { PageError, pageExtent } from "./page.ts";
import { PageCopy } from "./page-copy.ts";
import { pageBytes } from "./page-size.ts";
import { type TreeFile, withTreeFile } from "./tree.ts";

const stepBytes = 16 * pageBytes;
/** A file lacks only pages that its last transaction has both allocated and freed, which are far fewer than this. */
const missingBytesMax = 2 ** 30;

/**
 * Checks every page that is in use when the check begins, and still is when the check reaches it. The caller may switch
 * to a newer read view at each yield. Throws a PageError for damage.
 */
export function* checkFile(file: TreeFile): Generator<void, void> {
  const list = readFreeList(file);
  checkNotFree(list, file.meta.mainRoot ?? 0, 1);
  const onPages = (pages: Uint8Array): void =>
    checkNotFree(list, pageExtent(pages).number, pages.length / pageBytes);
  yield* new PageCopy(file, onPages, stepBytes).pass();
}

/** Throws STORE_DAMAGED unless LMDB can open the file. It would create a bucket that it does not find. */
export function checkOpenable(disk: Disk, path: string): DataFile {
  if (disk.stat(path) === undefined)
    throw new FatalError("STORE_DAMAGED", `${path} is missing`, { file: path });
  const dataFile = readDataFile(disk, path);
  const { endsEarly, fileBytes, newest } = dataFile;
  try {
    if ((newest.lastPage + 1) * pageBytes - fileBytes > missingBytesMax)
      throw new PageError(newest.lastPage, "is far after the end of the file");
    withTreeFile(disk, path, (file) => {
      for (const bucket of buckets) file.root(bucket);
      if (endsEarly) for (const _ of checkFile(file));
    });
  } catch (error) {
    if (!endsEarly || !(error instanceof PageError)) throw fatalOfStoreError(error, path);
    const text = `${path} ends at byte ${fileBytes}, before its last page: ${error.message}`;
    throw new FatalError("STORE_DAMAGED", text, { file: path, offset: fileBytes });
  }
  return dataFile;
}
