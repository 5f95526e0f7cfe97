// Checks retention on random archives of several ranges against a list of all their time marks. No entry is replayed.
import assert from "node:assert/strict";
import { globSync, rmSync } from "node:fs";
import { test } from "node:test";
import { SeededRandom } from "../../../lib/random.ts";
import { isFull } from "../../../lib/testing/mode.ts";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import type { TimeMark } from "../../../wire/rpc.ts";
import { FileStore } from "../../object-store/file-store.ts";
import { Archive } from "../format/archive.ts";
import { names } from "../format/format.ts";
import { overviewOf } from "../read/overview.ts";
import { findPoint } from "../read/points.ts";
import { rangeCount, writeArchive } from "../testing/random-archive.ts";
import { prune } from "./retention.ts";

async function pruneWith(archive: Archive, windowMs: number): Promise<number> {
  const overview = await overviewOf(archive);
  const current = overview.ranges.at(-1) ?? assert.fail("there is no range");
  return prune(archive, overview, { current, windowMs, stop: new AbortController().signal });
}

test("pruning deletes old archive files, and every point in time in the recovery window stays restorable [long]", async (t) => {
  let deletedCount = 0;
  for (let seed = 0; seed < (isFull ? 12 : 3); seed++) {
    const dir = scratchDir(t);
    const random = new SeededRandom(seed);
    const ranges = writeArchive(dir, random);
    const archive = new Archive(new FileStore(`${dir}/`));
    // The window is counted back from the end, without the gaps between the ranges.
    const boundsOf = (marks: readonly TimeMark[]) =>
      [marks[0]?.timeMs ?? 0, marks.at(-1)?.timeMs ?? 0] as const;
    const [startMs, endMs] = boundsOf(ranges[random.below(rangeCount)] ?? []);
    const cutoffMs = startMs + random.below(endMs - startMs);
    const windowMs = ranges
      .map(boundsOf)
      .reduce((sum, [first, last]) => sum + Math.max(0, last - Math.max(first, cutoffMs)), 0);
    deletedCount += await pruneWith(archive, windowMs);
    assert.equal(await pruneWith(archive, windowMs), 0);
    const alive = ranges.filter((marks) => (marks.at(-1)?.timeMs ?? 0) >= cutoffMs);
    const left = (await overviewOf(archive)).ranges;
    assert.equal(left.length, alive.length, `seed ${seed}`);
    assert.ok(left.every(({ bases }) => bases.filter(({ mark }) => mark.timeMs <= cutoffMs).length <= 1));
    for (const marks of alive) {
      const [firstMs, lastMs] = [Math.max(cutoffMs, marks[0]?.timeMs ?? 0), marks.at(-1)?.timeMs ?? 0];
      for (const timeMs of [
        firstMs,
        lastMs,
        ...[1, 2, 3].map(() => firstMs + random.below(lastMs - firstMs + 1)),
      ]) {
        const { range, base, lastSequence, end } = await findPoint(archive, { kind: "time", timeMs });
        assert.equal(
          end.index,
          marks.findLast((mark) => mark.timeMs <= timeMs)?.index,
          `seed ${seed} at ${timeMs}`,
        );
        assert.ok(await archive.at(names.snapshot(range.number, base)).exists());
        let reached = 0;
        for await (const { header } of archive.segmentsAfter(range, base, lastSequence))
          reached = header.lastIndex;
        assert.equal(reached, marks.at(-1)?.index);
      }
    }
  }
  assert.ok(deletedCount > (isFull ? 50 : 0));
});

test("pruning deletes nothing while the newest part of the archive has no base snapshot", async (t) => {
  const dir = scratchDir(t);
  writeArchive(dir, new SeededRandom(1));
  for (const name of globSync(`${dir}/bases/00000${rangeCount}-*.db`)) rmSync(name);
  assert.equal(await pruneWith(new Archive(new FileStore(`${dir}/`)), 1), 0);
});
