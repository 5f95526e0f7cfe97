// Tests the read-back on a copy of the checked-in archive, which has one base snapshot and five segments.

import assert from "node:assert/strict";
import { cpSync, existsSync, readFileSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { realClock } from "../../../observe/real-clock.ts";
import { FileStore } from "../../object-store/file-store.ts";
import { runInProcess } from "../../testing/run.ts";
import { Archive } from "../format/archive.ts";
import { decodeHead, encodeRecord, names } from "../format/format.ts";
import { segmentLimitIn } from "../write/bases.ts";
import { ReadBackTask } from "../write/read-back-task.ts";
import { damageOf, overviewOf } from "./overview.ts";
import type { RangeState } from "./spans.ts";

const baseFile = "bases/000001-0000000000000005.db.zst";
const hourMs = 3_600_000;

/** Records which base snapshots and segments are read, and can fail to read them. */
class WatchedArchive extends Archive {
  readonly reads: string[] = [];
  failure: Error | undefined;

  override segment(...args: Parameters<Archive["segment"]>) {
    this.reads.push(`segment ${args[1]}`);
    return this.failure === undefined ? super.segment(...args) : Promise.reject(this.failure);
  }

  override snapshot(...args: Parameters<Archive["snapshot"]>) {
    this.reads.push("base");
    return super.snapshot(...args);
  }
}

function setUp(t: TestContext) {
  const location = join(scratchDir(t), "archive");
  cpSync(join(import.meta.dirname, "..", "testing", "format-1"), location, { recursive: true });
  const store = new FileStore(`${location}/`);
  const archive = new WatchedArchive(store);
  const lostBases: (string | undefined)[] = [];
  let [nowMs, ended] = [0, Promise.withResolvers<void>()];
  const task = new ReadBackTask({
    ...{ archive, packing: { compression: "none", recipients: [] }, newId: () => "", stop: t.signal },
    ...{ windowMs: 168 * hourMs, baseIntervalMs: 24 * hourMs, segmentIntervalMs: hourMs },
    segmentLimit: segmentLimitIn({ scheme: "file" }),
    time: { ...realClock, nowMs: () => nowMs, wallMs: Date.now },
    report: () => setImmediate(ended.resolve),
    refresh: async () => {},
    onDamage: (_, lostBase) => lostBases.push(lostBase),
  });
  const overview = () => overviewOf(new Archive(store));
  return {
    ...{ location, archive, lostBases, overview },

    /** Lets time pass, lists the archive, and returns the result of the check that follows. */
    async checkAfter(durationMs: number) {
      nowMs += durationMs;
      ended = Promise.withResolvers();
      const range = (await overview()).ranges[0] as RangeState;
      task.onListed(range);
      await ended.promise;
      const { id } = range.record;
      return {
        isIntact: task.isIntact(id),
        reads: archive.reads.splice(0),
        checked: task.checkedFilesOf(id),
      };
    },

    /** Changes one byte. A failing disk keeps the modification time. */
    damage(name: string, { isModified }: { readonly isModified: boolean }) {
      const path = join(location, name);
      const { mtimeMs } = statSync(path);
      writeFileSync(
        path,
        readFileSync(path).map((byte, i) => (i === 100 ? byte ^ 1 : byte)),
      );
      const seconds = isModified ? mtimeMs / 1000 + 60 : Math.floor(mtimeMs) / 1000;
      utimesSync(path, seconds, seconds);
    },
  };
}

test("intact files are read once, and again only when the interval has passed", async (t) => {
  const { checkAfter } = setUp(t);
  const everything = ["base", ...[1, 2, 3, 4, 5].map((sequence) => `segment ${sequence}`)];
  assert.partialDeepStrictEqual(await checkAfter(0), { isIntact: true, reads: everything });
  assert.deepEqual((await checkAfter(hourMs)).reads, []);
  assert.deepEqual((await checkAfter(12 * hourMs)).reads, everything);
});

for (const name of [baseFile, names.segment(1, 3)]) {
  test(`damage to ${name} is marked, so that the overview has it until the file is replaced`, async (t) => {
    const { location, checkAfter, damage, overview, lostBases } = setUp(t);
    await checkAfter(0);
    damage(name, { isModified: false });
    assert.deepEqual(damageOf(await overview()), []);
    assert.equal((await checkAfter(12 * hourMs)).isIntact, false);
    assert.deepEqual(lostBases, ["bases/000001-0000000000000005.json"]);
    assert.deepEqual(damageOf(await overview()), [
      `${name} is truncated or damaged: its checksum does not match, according to the marker ${name}.damaged`,
    ]);
    assert.equal((await overview()).ranges[0]?.isRestorable, false);
    // The same change again puts the byte back.
    damage(name, { isModified: true });
    assert.deepEqual(damageOf(await overview()), []);
    assert.equal((await checkAfter(hourMs)).isIntact, true);
    assert.ok(existsSync(join(location, names.marker(name))));
  });
}

for (const name of [baseFile, names.segment(1, 3)]) {
  test(`a marker beside an intact ${name} hides nothing from a reader, which deletes it if it may`, async (t) => {
    const { location, overview } = setUp(t);
    const marker = join(location, names.marker(name));
    writeFileSync(marker, "");
    const remove = t.mock.method(FileStore.prototype, "remove", () => Promise.reject(new Error("read-only")));
    assert.partialDeepStrictEqual((await overview()).ranges, [{ isRestorable: true, damage: [] }]);
    remove.mock.restore();
    const exitCodes = [];
    for (const command of ["status", "verify", "status"])
      exitCodes.push((await runInProcess(["archive", command, location])).exitCode);
    assert.deepEqual(exitCodes, [1, 0, 0]);
    assert.equal(existsSync(marker), false);
  });
}

test("a file with a new modification time is read at the next listing", async (t) => {
  const { checkAfter, damage } = setUp(t);
  await checkAfter(0);
  damage(names.segment(1, 2), { isModified: true });
  assert.equal((await checkAfter(hourMs)).isIntact, false);
});

test("a segment in the wrong place needs a new base snapshot, but gets no marker", async (t) => {
  const { location, checkAfter, overview, lostBases } = setUp(t);
  cpSync(join(location, names.segment(1, 2)), join(location, names.segment(1, 3)));
  assert.equal((await checkAfter(0)).isIntact, false);
  assert.equal(lostBases.length, 1);
  assert.deepEqual(damageOf(await overview()), []);
});

test("files that cannot be read three times in a row need one new base snapshot", async (t) => {
  const { archive, checkAfter, lostBases } = setUp(t);
  await checkAfter(0);
  archive.failure = new Error("EIO");
  const verdicts = [];
  for (let i = 0; i < 4; i++) verdicts.push((await checkAfter(12 * hourMs)).isIntact);
  assert.deepEqual(verdicts, [true, true, false, false]);
  assert.equal(lostBases.length, 1);
});

test("status skips the files that the head names as checked, until that expires or one of them changes", async (t) => {
  const { location, checkAfter, damage } = setUp(t);
  const { checked } = await checkAfter(0);
  assert.ok(checked !== undefined);
  const headPath = join(location, names.head(1));
  const exitCodeWith = async (untilMs: number) => {
    const head = decodeHead(readFileSync(headPath), headPath);
    writeFileSync(headPath, encodeRecord({ ...head, checked: { ...checked, untilMs } }));
    return (await runInProcess(["archive", "status", location])).exitCode;
  };
  damage(names.segment(1, 2), { isModified: false });
  assert.equal(await exitCodeWith(checked.untilMs), 0);
  assert.equal(await exitCodeWith(1), 1);
  damage(names.segment(1, 3), { isModified: true });
  assert.equal(await exitCodeWith(checked.untilMs), 1);
});
