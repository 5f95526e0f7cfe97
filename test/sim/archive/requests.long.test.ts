// What `archive log`, an undo and idle archivers cost, counted in requests to the storage.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { must } from "../../../node/lib/assert.ts";
import { emptyBytes } from "../../../node/lib/bytes.ts";
import { mebibyte } from "../../../node/lib/memory-limit.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { Archive } from "../../../node/tools/archive/format/archive.ts";
import { names } from "../../../node/tools/archive/format/format.ts";
import { overviewOf } from "../../../node/tools/archive/read/overview.ts";
import { findPoint, listingFor } from "../../../node/tools/archive/read/points.ts";
import { listChanges } from "../../../node/tools/archive/restore/changes.ts";
import { withReplay } from "../../../node/tools/archive/restore/replay.ts";
import {
  type BusyArchiveOptions,
  segmentIntervalMs,
  writeBusyArchive,
} from "../../../node/tools/archive/testing/busy-archive.ts";
import { isBaseDue, segmentLimitIn } from "../../../node/tools/archive/write/bases.ts";
import { SimEnvironment } from "./environment.ts";
import { type File, MemoryStore } from "./storage.ts";

const startMs = Date.UTC(2027, 0, 1);
/** Without a jump of the clock, segment N has revision N + 2 at this time. */
const timeOf = (sequence: number) => startMs + sequence * segmentIntervalMs;

async function setUp(
  t: TestContext,
  shape: Pick<BusyArchiveOptions, "segmentCount" | "segmentsPerBase" | "jumpsMs">,
) {
  const files = new Map<string, File>();
  await writeBusyArchive({
    ...shape,
    startMs,
    writeCountOf: () => 1,
    keyCount: 1_000,
    valueBytes: 512,
    directory: scratchDir(t),
    packed: { compression: "none", encryption: "none" },
    pack: (bytes) => bytes,
    write: (name, bytes) => files.set(name, { bytes, modifiedMs: 0 }),
  });
  const counts = { requests: 0, roundTrips: 0 };
  let responses: Promise<void> | undefined;
  // Concurrent requests share a round trip.
  const transmit = () => {
    counts.requests++;
    responses ??= setImmediate().then(() => {
      counts.roundTrips++;
      responses = undefined;
    });
    return responses;
  };
  const bucket = { files, isVolume: false, isExclusive: true, lockMs: 0, trueMs: () => 0 };
  const archive = new Archive(new MemoryStore(bucket, transmit));
  const workspace = () => ({ directory: scratchDir(t), identities: [], onProgress() {} });
  return {
    ...{ archive, files, counts, workspace },

    /** Returns the revisions that `archive log` lists. */
    async log(sinceMs: number, untilMs = Infinity) {
      const revisions: number[] = [];
      const filter = { prefix: emptyBytes, sinceMs, untilMs, timeline: undefined };
      await listChanges({ archive, workspace: workspace() }, filter, ({ revision }) =>
        revisions.push(revision),
      );
      return revisions;
    },
  };
}

test("after a restart, log and undo read only from the base snapshot before their time, and many segments at once", async (t) => {
  const shape = { segmentCount: 1_500, segmentsPerBase: 400, jumpsMs: new Map([[500, 0]]) };
  const { archive, counts, workspace, log } = await setUp(t, shape);
  const listings = t.mock.method(archive, "files");
  const checkCounts = ({ segments }: { readonly segments: number }) => {
    const dirs = listings.mock.calls
      .map((call) => call.arguments[0])
      .filter((dir) => dir.startsWith("segments"));
    assert.deepEqual(dirs, [names.dir(1, 1_000), names.dir(1, 2_000)]);
    assert.ok(counts.requests <= segments + 35 && counts.roundTrips <= 50, JSON.stringify(counts));
    Object.assign(counts, { requests: 0, roundTrips: 0 });
    listings.mock.resetCalls();
  };
  assert.deepEqual(await log(timeOf(1_498)), [1_500, 1_501, 1_502]);
  checkCounts({ segments: 300 });

  const target = { kind: "time", timeMs: timeOf(1_498) } as const;
  const overview = await overviewOf(archive, { from: listingFor(target) });
  const point = await findPoint(archive, target, { overview });
  const job = { archive, point, workspace: workspace() };
  assert.equal(await withReplay(job, ({ store }) => store.currentRevision), 1_500);
  checkCounts({ segments: 300 });
});

test("log lists both changes of a time that the clock has shown twice, and fails if one may be lost", async (t) => {
  const jumpsMs = new Map([[21, -15 * segmentIntervalMs]]);
  const { files, log } = await setUp(t, { segmentCount: 50, segmentsPerBase: 4, jumpsMs });
  assert.deepEqual(await log(timeOf(18), timeOf(19)), [20, 21, 35, 36]);
  assert.deepEqual(await log(timeOf(2), timeOf(3)), [4, 5]);
  assert.deepEqual(await log(timeOf(34)), [51, 52]);
  files.delete(names.segment(1, 18));
  await assert.rejects(log(timeOf(18), timeOf(19)), /0018\.seg is missing/);
});

test("a base snapshot is due after 1,200 segments, once they have cost four times as much as it would", async (t) => {
  const { archive } = await setUp(t, { segmentCount: 1, segmentsPerBase: 1, jumpsMs: new Map() });
  const range = must((await overviewOf(archive)).ranges[0], "it has a range");
  const tail = must(range.tail, "it has a segment");
  for (const [scheme, storeMib, entryMib, firstDue] of [
    ["s3", 1, 0, 1_200],
    ["s3", 300, 0, 1_200],
    ["azure", 1_000, 0, 4_000],
    ["s3", 1_000, 500, 3_500],
    ["s3", 10, 1_024, 1],
    ["file", 10, 40, 1_200],
    ["file", 10, 39, undefined],
  ] as const) {
    const bases = range.bases.map((base) => ({ ...base, snapshotBytes: storeMib * mebibyte }));
    const schedule = { intervalMs: Infinity, segmentLimit: segmentLimitIn({ scheme }) };
    const isDue = (sequence: number) =>
      isBaseDue({ ...range, bases }, { ...tail, sequence, totalBytes: entryMib * mebibyte }, schedule);
    const sequences = Array.from({ length: 5_000 }, (_, i) => i + 1);
    assert.equal(sequences.find(isDue), firstDue, `${scheme}, ${storeMib} MiB`);
  }
});

test("the records of many base snapshots take few round trips", async (t) => {
  const { archive, counts } = await setUp(t, { segmentCount: 40, segmentsPerBase: 1, jumpsMs: new Map() });
  assert.equal((await overviewOf(archive)).ranges[0]?.bases.length, 40);
  assert.ok(counts.roundTrips <= 15, JSON.stringify(counts));
});

test("three archivers of an idle cluster cost at most 1.5 times as much as one", async () => {
  const costOf = async (count: number) => {
    let writeCount = 0;
    const env = new SimEnvironment({ seed: 2, source: "service" }, { onWrite: () => writeCount++ });
    Object.assign(env, { windowMs: 7 * 86_400_000, baseIntervalMs: 86_400_000, segmentIntervalMs: 3_000 });
    Object.assign(env.main, { append() {} });
    for (let i = 0; i < count; i++) env.addHost(new Map([["member", () => env.main.members]]));
    await env.runFor(70_000);
    // S3 charges 12.5 times as much for a write or a listing as for a read.
    const cost = () => 12.5 * (writeCount + (env.bucket.listingCount ?? 0)) + (env.bucket.readCount ?? 0);
    const before = cost();
    await env.runFor(15 * 60_000);
    return cost() - before;
  };
  const [one, three] = [await costOf(1), await costOf(3)];
  assert.ok(three <= 1.5 * one, `${three} against ${one}`);
});
