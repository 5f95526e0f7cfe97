// Checks that `snapshot salvage` returns every key whose record is intact, and reports every other difference.
// Further damage must not give a better result.

import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { keyOfRecord } from "../../node/core/mvcc/records.ts";
import { emptyBytes, textOf } from "../../node/lib/bytes.ts";
import { SeededRandom } from "../../node/lib/random.ts";
import { nodeDisk } from "../../node/storage/disk.ts";
import { BucketTree } from "../../node/storage/lmdb/pages/bucket-tree.ts";
import { checkedValue } from "../../node/storage/lmdb/pages/node-value.ts";
import { headerBytes, overflowRefBytes } from "../../node/storage/lmdb/pages/page.ts";
import { pageBytes } from "../../node/storage/lmdb/pages/page-size.ts";
import { withTreeFile } from "../../node/storage/lmdb/pages/tree.ts";
import { salvageInMemory } from "../../node/tools/salvage/testing/in-memory.ts";
import { type Contents, contentsOf } from "../../node/tools/salvage/testing/member-files.ts";
import type { Damage } from "./damages.ts";
import { filesIn, storeFile } from "./fixture.ts";
import { checkMoreDamage } from "./verdict.ts";

type Span = readonly [start: number, end: number];

export interface Intact {
  readonly contents: Contents;
  /** The places in the store's file of each key's newest record. */
  readonly spans: ReadonlyMap<string, readonly Span[]>;
}

export async function readIntact(dataDir: string): Promise<Intact> {
  const { replay, losses } = await salvageInMemory(dataDir);
  assert.deepEqual(losses, []);
  const spans = new Map<string, Span[]>();
  withTreeFile(nodeDisk, join(dataDir, storeFile), (file) => {
    for (const walk = new BucketTree(file, "key").walk(emptyBytes, undefined); walk.next();) {
      const { page, node } = walk;
      const [start, first] = [page.number * pageBytes, page.overflowPageOf(node)];
      const own: Span[] = [
        [
          start + node,
          start + (first === undefined ? page.valueEnd(node) : page.keyEnd(node) + overflowRefBytes),
        ],
      ];
      if (first !== undefined)
        own.push([first * pageBytes, first * pageBytes + headerBytes + page.valueBytes(node)]);
      spans.set(textOf(keyOfRecord(checkedValue(file, "key", page, node))), own);
    }
  });
  return { contents: contentsOf(replay), spans };
}

/**
 * Returns what was lost, and throws if the salvage did wrong. Without `usesWal` it gets only the store, because the WAL of
 * this directory has every write, which would hide what the store gives.
 */
export async function judgeSalvage(
  dataDir: string,
  damage: Damage,
  intact: Intact,
  usesWal: boolean,
): Promise<string> {
  const noWal = join(dataDir, "no-wal");
  mkdirSync(noWal, { recursive: true });
  const { replay, losses } = await salvageInMemory(dataDir, usesWal ? undefined : noWal);
  const { keys, others } = contentsOf(replay);
  const named = new Set(losses.flatMap(({ key }) => (key === undefined ? [] : [textOf(key)])));
  const isDamaged = ([start, end]: Span): boolean =>
    !usesWal &&
    damage.path === storeFile &&
    start < damage.offset + damage.bytes.length &&
    damage.offset < end;
  const differing = [...intact.spans.keys(), ...keys.keys()].filter(
    (key) => keys.get(key) !== intact.contents.keys.get(key),
  );
  for (const key of differing) {
    const shown = key.slice(0, 6) + key.slice(6).slice(-6);
    assert.ok(intact.spans.get(key)?.some(isDamaged), `the salvage changed ${shown}, whose record is intact`);
    const isReported = named.has(key) || (!keys.has(key) && losses.some(({ kind }) => kind === "revisions"));
    assert.ok(isReported, `the salvage changed ${shown} without saying so`);
  }
  assert.ok(others.includes("auth true"), "the salvage disabled authentication");
  const hasOthers = others.join() === intact.contents.others.join();
  assert.ok(
    hasOthers || losses.some(({ kind }) => kind === "auth" || kind === "lease"),
    "the salvage changed a lease, user or role without saying so",
  );
  if (differing.length > 0) {
    const files = new Map([...filesIn(dataDir)].filter(([path]) => usesWal || !path.endsWith(".wal")));
    const expected = intact.contents.keys;
    const target = { dataDir: `${dataDir}-worse`, files, storePath: storeFile };
    await checkMoreDamage(target, { expected, keys }, new SeededRandom(damage.offset));
  }
  return differing.length > 0 ? "reports lost keys" : "returns all keys";
}
