// The child process of store-facts.ts. It prints the facts of the store of ours in the folder that it is given.

import { wholeRecords } from "../core/mvcc/unfinished.ts";
import type { BackendReader, Bucket } from "../lib/backend.ts";
import { emptyBytes, textOf } from "../lib/bytes.ts";
import { ignoreSignals } from "../lib/ignore-signals.ts";
import { Environment } from "../storage/lmdb/environment.ts";
import { StoreReader } from "../storage/lmdb/reader.ts";
import { factsOf, type StoreFacts } from "./store-facts.ts";

ignoreSignals();

try {
  process.stdout.write(JSON.stringify(readStore(process.argv[2] ?? "")));
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : error}\n`);
  process.exitCode = 1;
}

function readStore(folder: string): StoreFacts {
  const environment = new Environment(folder, { readOnly: true });
  const reader = new StoreReader({ environment, file: folder, onFatal: () => {} });
  try {
    return factsOf({
      small: (bucket) => smallBucket(reader, bucket),
      lastRecordKey: lastRecordKey(reader),
    });
  } finally {
    reader.close();
    environment.close(() => {});
  }
}

function smallBucket(reader: Pick<BackendReader, "cursor">, bucket: Bucket): ReadonlyMap<string, Uint8Array> {
  const records = new Map<string, Uint8Array>();
  const cursor = reader.cursor(bucket, { start: emptyBytes });
  while (cursor.next()) records.set(textOf(cursor.key), cursor.value);
  cursor.close();
  return records;
}

function lastRecordKey(reader: BackendReader): Uint8Array | undefined {
  const cursor = reader.cursor("key", { ...wholeRecords(reader), reverse: true });
  const key = cursor.next() ? cursor.key : undefined;
  cursor.close();
  return key;
}
