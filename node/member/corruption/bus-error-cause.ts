// Tells a damaged page from a failed disk. Both can raise SIGBUS in LMDB, and the operator acts differently on them.

import type { FatalError } from "../../lib/fatal.ts";
import { dataDirPaths } from "../../storage/data-dir.ts";
import { nodeDisk } from "../../storage/disk.ts";
import { dataFileName } from "../../storage/lmdb/environment.ts";
import { fatalOfPage } from "../../storage/lmdb/errors.ts";
import { readFreeList } from "../../storage/lmdb/pages/free-list.ts";
import { PageError } from "../../storage/lmdb/pages/page.ts";
import { withTreeFile } from "../../storage/lmdb/pages/tree.ts";
import { errorOfRunningLookup } from "../../storage/lmdb/reader.ts";
import { findLiveStore } from "../../storage/lmdb/store-dir.ts";

export function causeOfBusError(error: FatalError, dataDir: string): FatalError {
  return errorOfRunningLookup() ?? damageOfFreeList(dataDir) ?? error;
}

/** A flush checks the pages that it changes beforehand, but not the free list, which can be large. */
function damageOfFreeList(dataDir: string): FatalError | undefined {
  let file = "";
  try {
    file = `${findLiveStore(dataDirPaths(dataDir).member, 0)}/${dataFileName}`;
    withTreeFile(nodeDisk, file, readFreeList);
    return undefined;
  } catch (error) {
    // A file that cannot be read is no evidence of damage.
    return error instanceof PageError ? fatalOfPage(error, file) : undefined;
  }
}
