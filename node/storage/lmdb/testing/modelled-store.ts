// A store with a model of its records, for the tests of the two ways to write a flush.

import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { type BackendReader, type Bucket, buckets, type EngineOperation } from "../../../lib/backend.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { nodeDisk } from "../../disk.ts";
import { Environment } from "../environment.ts";
import { checkFile } from "../pages/file-check.ts";
import { withTreeFile } from "../pages/tree.ts";
import { PackageReader } from "./package-reader.ts";
import { assertPagesAccounted } from "./page-accounts.ts";

/** Maps `bucket/key` to the value, both in latin1. */
export type Records = Map<string, string>;

const latin1 = (bytes: Uint8Array) =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");

export function applyTo(records: Records, operations: readonly EngineOperation[]): void {
  for (const { bucket, key, value } of operations) {
    if (value === undefined) records.delete(`${bucket}/${latin1(key)}`);
    else records.set(`${bucket}/${latin1(key)}`, latin1(value));
  }
}

export function keysOf(records: Records, bucket: Bucket): Uint8Array[] {
  const names = [...records.keys()].filter((name) => name.startsWith(`${bucket}/`)).sort();
  return names.map((name) => Buffer.from(name.slice(bucket.length + 1), "latin1"));
}

export function assertHolds(reader: BackendReader, expected: Records, label: string): void {
  const found: Records = new Map();
  for (const bucket of buckets) {
    for (const cursor = reader.cursor(bucket, { start: emptyBytes }); cursor.next();) {
      applyTo(found, [{ bucket, key: cursor.key, value: cursor.value }]);
      assert.ok(reader.get(bucket, cursor.key) !== undefined, `${label}: a search misses a key`);
    }
  }
  assert.equal(found.size, expected.size, `${label}: the number of records`);
  for (const [name, value] of expected) assert.ok(found.get(name) === value, `${label}: a record differs`);
}

/** Checks the records through LMDB, every page with the checker, and that LMDB's counts of the pages are right. */
export function assertIntact(environment: Environment, expected: Records, label: string): void {
  const reader = new PackageReader(environment);
  assertHolds(reader, expected, label);
  const { pages } = environment.pageUsage();
  reader.close();
  withTreeFile(nodeDisk, environment.file, (file) => Array.from(checkFile(file)));
  assert.equal(pages, assertPagesAccounted(environment.file), `${label}: the pages in use`);
}

/** Opens a new store that is closed after the test. `prepare` may first write to the file of the empty store. */
export async function newEnvironment(t: TestContext, prepare?: (path: string) => void): Promise<Environment> {
  const dir = scratchDir(t);
  const close = (environment: Environment) => new Promise<void>((done) => environment.close(done));
  const empty = new Environment(dir, { syncs: false });
  await close(empty);
  prepare?.(empty.file);
  const environment = new Environment(dir, { syncs: false });
  t.after(() => close(environment));
  return environment;
}
