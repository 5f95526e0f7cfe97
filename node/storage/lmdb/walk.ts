// Reads and checks every record of a closed store, for tests and offline commands. A file with damaged pages may make
// LMDB kill the process, so `probe.ts` runs this in a child process.

import { type Bucket, buckets } from "../../lib/backend.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { Environment } from "./environment.ts";
import { StoreReader } from "./reader.ts";

/** Throws the FatalError of the first damaged record. Calls `done` with the number of records in each bucket. */
export function walkStore(dir: string, done: (counts: ReadonlyMap<Bucket, number>) => void): void {
  const environment = new Environment(dir, { readOnly: true });
  const reader = new StoreReader({ environment, file: dir, onFatal: () => {} });
  const counts = new Map<Bucket, number>();
  try {
    for (const bucket of buckets) {
      const cursor = reader.cursor(bucket, { start: emptyBytes });
      let count = 0;
      while (cursor.next()) count++;
      counts.set(bucket, count);
    }
  } finally {
    reader.close();
    environment.close(() => done(counts));
  }
}
