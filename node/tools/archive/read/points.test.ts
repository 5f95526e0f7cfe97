// Checks the choice of a restore point in archives that were written to while their volume was unmounted.

import assert from "node:assert/strict";
import { globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { SeededRandom } from "../../../lib/random.ts";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { FileStore } from "../../object-store/file-store.ts";
import { Archive, asArchiveError } from "../format/archive.ts";
import {
  ArchiveError,
  decodeBase,
  decodeSegment,
  encodeRecord,
  encodeSegment,
  marksOf,
  names,
} from "../format/format.ts";
import { rangeCount, writeArchive } from "../testing/random-archive.ts";
import { overviewOf } from "./overview.ts";
import { findPoint } from "./points.ts";

/** Replaces a segment with another archiver's version, which ends at its first mark. Returns the dropped marks. */
function shorten(path: string) {
  const { header } = decodeSegment(readFileSync(path), path);
  const [lastMark, ...dropped] = marksOf(header);
  assert.ok(lastMark !== undefined);
  const end = {
    marks: header.marks.slice(0, 1),
    lastMark,
    lastIndex: lastMark.index,
    completeMs: lastMark.timeMs,
  };
  writeFileSync(path, encodeSegment({ ...header, ...end }, []).bytes);
  return dropped;
}

test("a time is rejected, and never restored without its writes, if two versions of the segments meet there [long]", async (t) => {
  let rejectedCount = 0;
  for (let seed = 0; seed < 8; seed++) {
    const dir = scratchDir(t);
    const random = new SeededRandom(seed);
    const marks = writeArchive(dir, random)[0] ?? [];
    const paths = globSync(`${dir}/segments/000001/*/*.seg`).sort().slice(0, -1);
    const path = paths[random.below(paths.length + 1)];
    if (path === undefined || shorten(path).length === 0) continue;
    const archive = new Archive(new FileStore(`${dir}/`));
    const overview = await overviewOf(archive);
    for (const { timeMs, index } of marks) {
      const point = await findPoint(archive, { kind: "time", timeMs }, { overview }).catch(asArchiveError);
      if (point instanceof ArchiveError) {
        assert.match(point.message, /\.seg does not follow the segment before it/);
        rejectedCount++;
      } else assert.equal(point.end.index, index, `seed ${seed} at ${timeMs}`);
    }
  }
  assert.ok(rejectedCount > 0);
});

test("if two clusters have the same timeline number, the error offers their times, which can be restored", async (t) => {
  const dir = scratchDir(t);
  const ranges = writeArchive(dir, new SeededRandom(1), (range) => (range === rangeCount ? "b" : "a"));
  const archive = new Archive(new FileStore(`${dir}/`));
  const error = await findPoint(archive, { kind: "latest", timeline: 1 }).catch(asArchiveError);
  assert.ok(error instanceof ArchiveError);
  assert.match(
    error.message,
    /because clusters a and b both have timeline 1\. Choose with a time or a revision: /,
  );
  const time = /timeline 1 of cluster b at (\S+),/.exec(error.message)?.[1] ?? assert.fail(error.message);
  const { range, end } = await findPoint(archive, { kind: "time", timeMs: Date.parse(time) });
  assert.deepEqual([range.clusterId, end.index], ["b", ranges.at(-1)?.at(-1)?.index]);
});

test("a revision or a time is ambiguous if another timeline has it in a base snapshot that is lost", async (t) => {
  const dir = scratchDir(t);
  const ranges = writeArchive(dir, new SeededRandom(1), (range) => (range === rangeCount ? "b" : "a"));
  const { revision, timeMs } = ranges.at(-1)?.at(-1) ?? assert.fail();
  const archive = new Archive(new FileStore(`${dir}/`));
  assert.equal((await findPoint(archive, { kind: "revision", revision })).range.clusterId, "b");

  const [path = ""] = globSync(`${dir}/bases/000001-*.json`);
  const base = decodeBase(readFileSync(path), path);
  writeFileSync(path, encodeRecord({ ...base, mark: { ...base.mark, revision, timeMs } }));
  rmSync(`${dir}/${names.snapshot(1, base)}`);
  await assert.rejects(findPoint(archive, { kind: "revision", revision }), /is on several timelines/);
  await assert.rejects(findPoint(archive, { kind: "time", timeMs }), /is on several timelines/);
});
