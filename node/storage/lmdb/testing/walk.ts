// Reads and checks every record of a closed store, through LMDB and with the checker.

import { buckets } from "../../../lib/backend.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import { nodeDisk } from "../../disk.ts";
import { Environment } from "../environment.ts";
import { checkFile } from "../pages/file-check.ts";
import { withTreeFile } from "../pages/tree.ts";
import { PackageReader } from "./package-reader.ts";

/** Throws for the first damaged page or record. */
export async function walkStore(dir: string): Promise<void> {
  const environment = new Environment(dir);
  const reader = new PackageReader(environment);
  try {
    withTreeFile(nodeDisk, environment.file, (file) => Array.from(checkFile(file)));
    for (const bucket of buckets) reader.cursor(bucket, { start: emptyBytes });
  } finally {
    reader.close();
    await new Promise<void>((done) => environment.close(done));
  }
}
