import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { SeededRandom } from "../lib/random.ts";
import { scratchDir } from "../lib/testing/scratch.ts";
import { nodeDisk } from "./disk.ts";
import { ExternalSort } from "./external-sort.ts";

/** Enough memory to merge three runs at once. */
const memoryBytes = 48 * 1024;

function drain(sort: ExternalSort): string[] {
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
  const lines: string[] = [];
  for (const entries = sort.sorted(); entries.next();)
    lines.push(`${hex(entries.key)} ${hex(entries.value)}`);
  return lines;
}

/** Adds entries whose keys share prefixes and are prefixes of each other, and returns them as `drain` should. */
function fill(sort: ExternalSort, count: number, random: SeededRandom): string[] {
  const entries = new Map<string, Buffer>();
  while (entries.size < count) {
    const key = Buffer.from(
      Array.from({ length: random.below(14) }, () => [0, 0x7f, 0xff][random.below(3)] as number),
    );
    const value = Buffer.alloc(random.below(100) === 0 ? 15_000 : random.below(20), entries.size);
    if (entries.has(key.toString("hex"))) continue;
    entries.set(key.toString("hex"), value);
    sort.add(key, value);
  }
  return [...entries].map(([key, value]) => `${key} ${value.toString("hex")}`).sort();
}

test("returns entries in order, whether sorted in memory, in one merge or in several merges", (t) => {
  const dir = scratchDir(t);
  const filesSeen = new Set<number>();
  for (const [seed, count] of [0, 1, 50, 400, 700, 1000, 5000].entries()) {
    const sort = new ExternalSort(nodeDisk, `${dir}/runs`, memoryBytes);
    const expected = fill(sort, count, new SeededRandom(seed));
    assert.deepEqual(drain(sort), expected, `${count} entries`);
    filesSeen.add(readdirSync(dir).length);
    sort.close();
    assert.deepEqual(readdirSync(dir), []);
  }
  assert.deepEqual([...filesSeen], [0, 1]);
});

test("the sort fails with the file name and offset when a sorted run was corrupted on disk", (t) => {
  const path = `${scratchDir(t)}/runs`;
  const sort = new ExternalSort(nodeDisk, path, memoryBytes);
  fill(sort, 1000, new SeededRandom(1));
  const bytes = readFileSync(path);
  bytes[20_000] = (bytes[20_000] as number) ^ 1;
  writeFileSync(path, bytes);
  assert.throws(() => drain(sort), /runs is damaged at offset 16384/);
  sort.close();
});
