// Checks retention on random archives of several ranges against a list of all their time marks. No entry is replayed.
import assert from "node:assert/strict";
import { globSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { SeededRandom } from "../../lib/random.ts";
import { isFull } from "../../lib/testing/mode.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import type { TimeMark } from "../../wire/rpc.ts";
import { FileStore } from "../object-store/file-store.ts";
import { Archive, emptyTailOf, type Tail, tailAfter } from "./archive.ts";
import {
  encodeRecord,
  encodeSegment,
  legacyDefaults,
  names,
  type RangeRecord,
  type SegmentHeader,
} from "./format.ts";
import { overviewOf } from "./overview.ts";
import { findPoint } from "./points.ts";
import { prune } from "./retention.ts";

const plain = { compression: "none", encryption: "none" } as const;
const rangeCount = 3;

/** Returns each range's marks from its first base snapshot on. Segments start just before a directory boundary. */
function writeArchive(dir: string, random: SeededRandom): readonly (readonly TimeMark[])[] {
  const write = (name: string, bytes: Uint8Array) => {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), bytes);
  };
  let mark: TimeMark = { timeMs: 0, index: 0, revision: 0 };
  const nextMark = (): TimeMark => {
    mark = {
      timeMs: mark.timeMs + 1 + random.below(50),
      index: mark.index + 1 + random.below(3),
      revision: mark.revision + 1,
    };
    return mark;
  };
  return Array.from({ length: rangeCount }, (_, i) => {
    const marks = [nextMark()];
    const range: RangeRecord = {
      ...{ number: i + 1, id: `a${i}`, timeline: 1, clusterId: "c", reason: "gap" },
      ...{ startedMs: mark.timeMs, lastIndex: mark.index, anchor: null, parent: null, members: [] },
    };
    write(names.range(range.number), encodeRecord(range));
    let tail: Tail = { ...emptyTailOf(range), sequence: 995 };
    for (let count = 0, countMax = 1 + random.below(12); count < countMax; count++) {
      const link = {
        rangeId: range.id,
        sequence: tail.sequence + 1,
        previous: tail.checksum,
        totalBytes: 0,
        period: legacyDefaults.period,
        ...plain,
      };
      if (count === 0 || random.below(4) === 0) {
        const base = { ...legacyDefaults, ...link, mark, coveredMs: mark.timeMs };
        write(names.snapshot(range.number, base), Uint8Array.of(1));
        write(
          names.base(range.number, base),
          encodeRecord({ ...base, sha256: "0", snapshotBytes: 1, minLeaseTtlSeconds: 2 }),
        );
      }
      const own = Array.from({ length: 1 + random.below(3) }, nextMark);
      marks.push(...own);
      const header: SegmentHeader = {
        ...{ ...link, firstIndex: tail.lastIndex + 1, lastIndex: mark.index, anchor: null, entryBytes: 0 },
        marks: own.map(({ timeMs, index, revision }) => [timeMs, index, revision]),
        lastMark: mark,
        completeMs: mark.timeMs,
        coveredMs: mark.timeMs,
        keyCount: null,
      };
      const { bytes, checksum } = encodeSegment(header, []);
      write(names.segment(range.number, header.sequence), bytes);
      tail = tailAfter({ header, checksum });
    }
    return marks;
  });
}

async function pruneWith(archive: Archive, windowMs: number): Promise<number> {
  const overview = await overviewOf(archive);
  const current = overview.ranges.at(-1) ?? assert.fail("there is no range");
  return prune(archive, overview, { current, windowMs, stop: new AbortController().signal });
}

test("pruning deletes old archive files, and every point in time in the recovery window stays restorable", async (t) => {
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
