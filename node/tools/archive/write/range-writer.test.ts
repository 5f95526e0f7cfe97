import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import { SeededRandom } from "../../../lib/random.ts";
import { eventually } from "../../../lib/testing/eventually.ts";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { realClock } from "../../../observe/real-clock.ts";
import { packEntries, unpackEntries } from "../../../wire/packed-entries.ts";
import type { Entry } from "../../../wire/raft.ts";
import { FileStore } from "../../object-store/file-store.ts";
import { Archive, checkHashChain, emptyTailOf, entriesOf } from "../format/archive.ts";
import { decodeHead, names } from "../format/format.ts";
import { legacyDefaults } from "../format/legacy.ts";
import type { RangeRecord } from "../format/records.ts";
import type { Batch } from "../source/source.ts";
import { RangeWriter, type RangeWriterOptions } from "./range-writer.ts";

const range: RangeRecord = {
  number: 1,
  id: "a",
  timeline: 1,
  clusterId: "c",
  reason: "first",
  startedMs: 0,
  lastIndex: 0,
  anchor: null,
  parent: null,
  members: [],
};

function batchOf(entries: readonly Entry[]): Batch {
  const lastIndex = entries.at(-1)?.index ?? 0;
  const marks = [{ timeMs: lastIndex, index: lastIndex, revision: lastIndex }];
  const clock = { sent: { timeMs: 0, revision: 0 }, skewMs: 0, isAfterJump: false, oldestMark: undefined };
  return {
    entries: packEntries(entries),
    marks,
    completeMs: 0,
    lastIndex,
    anchor: null,
    connectedMs: 0,
    keyCount: null,
    ...clock,
  };
}

let writerCount = 0;

function writerOn(
  archive: Archive,
  withRetry: RangeWriterOptions["withRetry"],
  more: Partial<RangeWriterOptions> = {},
): RangeWriter {
  const packing = { compression: "none", recipients: [] } as const;
  return new RangeWriter({
    archive,
    range,
    tail: emptyTailOf(range),
    head: undefined,
    isOwnRange: true,
    log: { info() {} },
    usesHostClock: false,
    packing,
    segmentIntervalMs: 0,
    headIntervalMs: 60_000,
    writerId: (++writerCount).toString(16),
    isExclusive: true,
    time: { ...realClock, wallMs: Date.now },
    newestBase: () => null,
    checkedFiles: () => undefined,
    onFork: assert.fail,
    isConnected: () => true,
    withRetry,
    ...more,
  });
}

async function storedEntries(archive: Archive): Promise<readonly Entry[]> {
  const entries: Entry[] = [];
  for (
    let sequence = 1, previous = range.id;
    await archive.at(names.segment(1, sequence)).exists();
    sequence++
  ) {
    const segment = await archive.segment(range, sequence);
    checkHashChain(range, segment, previous);
    previous = segment.checksum;
    assert.equal(segment.header.firstIndex, entries.length + 1);
    entries.push(...unpackEntries(await entriesOf(range, segment, [])));
    assert.equal(segment.header.lastIndex, entries.length);
  }
  return entries;
}

test("concurrent writers with different batches and lost responses store each entry exactly once", async (t) => {
  const archive = new Archive(new FileStore(`${scratchDir(t)}/`));
  const log = Array.from(
    { length: 200 },
    (_, i): Entry => ({ type: "EntryNormal", term: 1, index: i + 1, data: Uint8Array.of(0xff, i) }),
  );
  const write = async (seed: number) => {
    const random = new SeededRandom(seed);
    const writer = writerOn(archive, async (request) => {
      for (let attempt = 0; ; attempt++) {
        const [outcome] = await Promise.allSettled([request()]);
        if (outcome.status === "fulfilled" && random.below(3) > 0) return outcome.value;
        assert.ok(attempt < 100);
      }
    });
    const running = writer.run();
    for (let at = 0; at < log.length; await sleep(random.below(30))) {
      const entries = log.slice(at, at + 1 + random.below(12));
      await writer.add({
        ...batchOf(entries),
        anchor: { index: at + entries.length, term: 1, requestId: "0" },
      });
      at += entries.length;
    }
    writer.end();
    await running;
  };
  await Promise.all([1, 2, 3].map(write));
  assert.deepEqual(await storedEntries(archive), log);
});

test("a writer buffers a bounded amount during a storage outage, and loses no entry", async (t) => {
  const archive = new Archive(new FileStore(`${scratchDir(t)}/`));
  const outage = Promise.withResolvers<void>();
  const writer = writerOn(archive, (request) => outage.promise.then(request));
  const running = writer.run();
  const data = new Uint8Array(1 << 20);
  let count = 0;
  const isTaken = (adding: Promise<void>) => Promise.race([adding.then(() => true), setImmediate(false)]);
  while (
    ++count < 100 &&
    (await isTaken(writer.add(batchOf([{ type: "EntryNormal", term: 1, index: count, data }]))))
  );
  assert.ok(count >= 8 && count <= 64, `${count} MiB`);
  outage.resolve();
  writer.end();
  await running;
  assert.equal((await storedEntries(archive)).length, count);
});

async function headOf(archive: Archive) {
  const bytes = await archive.read(names.head(1));
  return bytes && decodeHead(bytes, "the head");
}

test("a writer that resumes an idle range stores the first progress at once", async (t) => {
  const archive = new Archive(new FileStore(`${scratchDir(t)}/`));
  const tail = { ...emptyTailOf(range), completeMs: 1_000, period: legacyDefaults.period };
  const base = "bases/000001-0000000000000000.json";
  const writer = writerOn(archive, (request) => request(), {
    tail,
    newestBase: () => base,
    headIntervalMs: 3_600_000,
  });
  const running = writer.run();
  await eventually("the head names the base", async () => (await headOf(archive))?.base === base);
  await writer.add({ ...batchOf([]), completeMs: 90_000, sent: { timeMs: 90_000, revision: 0 } });
  await eventually("the head has the new time", async () => (await headOf(archive))?.completeMs === 90_000);
  assert.equal((await headOf(archive))?.intervalMs, 3_600_000);
  writer.end();
  await running;
  assert.equal((await headOf(archive))?.intervalMs, null);
});

test("the head does not go back when a writer that is behind stops", async (t) => {
  const archive = new Archive(new FileStore(`${scratchDir(t)}/`));
  const stopAt = async (sequence: number, timeMs: number) => {
    const tail = { ...emptyTailOf(range), sequence, completeMs: timeMs, coveredMs: timeMs };
    const writer = writerOn(archive, (request) => request(), { tail });
    writer.end();
    await writer.run();
    const head = await headOf(archive);
    return [head?.sequence, head?.completeMs, head?.coveredMs];
  };
  assert.deepEqual(await stopAt(2, 5_000), [2, 5_000, 5_000]);
  assert.deepEqual(await stopAt(2, 4_000), [2, 5_000, 5_000]);
  assert.deepEqual(await stopAt(1, 3_000), [2, 5_000, 5_000]);
  assert.deepEqual(await stopAt(3, 1_000), [3, 1_000, 1_000]);
});

test("the last progress of an idle member reaches the head although the member has become silent", async (t) => {
  const archive = new Archive(new FileStore(`${scratchDir(t)}/`));
  const tail = { ...emptyTailOf(range), completeMs: 1_000, period: legacyDefaults.period };
  const writer = writerOn(archive, (request) => request(), { tail, headIntervalMs: 300 });
  const running = writer.run();
  for (const timeMs of [2_000, 3_000]) {
    await writer.add({ ...batchOf([]), completeMs: timeMs, sent: { timeMs, revision: 0 } });
    await eventually("the head has the time", async () => (await headOf(archive))?.completeMs === timeMs);
  }
  writer.end();
  await running;
});

test("a writer does not continue the segment of another one whose entry differs", async (t) => {
  const archive = new Archive(new FileStore(`${scratchDir(t)}/`));
  const write = async (terms: readonly number[]) => {
    const entries = terms.map(
      (term, i): Entry => ({ type: "EntryNormal", term, index: i + 1, data: Uint8Array.of(0x08, 1) }),
    );
    const anchor = { index: entries.length, term: terms.at(-1) ?? 0, requestId: "1" };
    const writer = writerOn(archive, (request) => request());
    await writer.add({ ...batchOf(entries), anchor });
    writer.end();
    await writer.run();
    return (await storedEntries(archive)).map(({ term }) => term);
  };
  assert.deepEqual(await write([1]), [1]);
  assert.deepEqual(await write([2, 2]), [1]);
  assert.deepEqual(await write([1, 3]), [1, 3]);
});
