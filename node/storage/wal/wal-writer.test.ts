import assert from "node:assert/strict";
import { constants, mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { delayedDisk } from "../../../test/sim/delayed-disk.ts";
import { SimDisk } from "../../../test/sim/disk.ts";
import type { FatalError } from "../../lib/fatal.ts";
import { SeededRandom } from "../../lib/random.ts";
import { nodeAsyncDisk } from "../async-disk.ts";
import { nodeDisk, withoutSyncs } from "../disk.ts";
import { createLog, openLog } from "./open-log.ts";
import { entry, hardState, logOptions, metadata, snapshotAt } from "./testing/log.ts";
import { WalWriter, type WalWriterOptions } from "./wal-writer.ts";

/** A writer on a simulated disk, whose calls wait until the test runs them. */
function simulated(extra: Partial<WalWriterOptions> = {}) {
  const disk = new SimDisk();
  const options = { ...logOptions(disk), ...extra };
  const steps: (() => void)[] = [];
  const [fatal, writes]: [FatalError[], number[]] = [[], []];
  const writer = new WalWriter({
    ...options,
    asyncDisk: delayedDisk(disk, (_, run) => steps.push(run)),
    position: createLog(options, metadata).position,
    onFatal: (error) => fatal.push(error),
    metrics: { onWrite: (bytes) => writes.push(bytes), onSnapFile() {} },
  });
  /** Returns whether steps are left. */
  const run = (countMax = Infinity): boolean => {
    for (let count = 0; count < countMax && steps.length > 0; count++) steps.shift()?.();
    return steps.length > 0;
  };
  return { disk, options, writer, fatal, writes, run };
}

/** Submits appends and snapshots that fill several segments. Returns the indexes that are acknowledged so far. */
function submitScenario(writer: WalWriter): number[] {
  const acknowledged: number[] = [];
  for (let index = 1; index <= 24; index++) {
    const append = { hardState: hardState(index - 1), entries: [entry(index, 700)] };
    writer.append(append, () => acknowledged.push(index));
    if (index % 4 === 0) writer.saveSnapshot(snapshotAt(index - 1), index - 2, () => {});
  }
  return acknowledged;
}

function lastIndexOf(options: Parameters<typeof openLog>[0]): number {
  const { snapshot, entries } = openLog(options).contents;
  return snapshot.index + entries.length;
}

test("appends that are submitted during a write share the next one, and complete in order", () => {
  const { options, writer, writes, run } = simulated({ segmentBytes: 1 << 20 });
  const entries = Array.from({ length: 400 }, (_, i) => entry(i + 1, 100));
  const order: number[] = [];
  for (const one of entries)
    writer.append({ hardState: undefined, entries: [one] }, () => order.push(one.index));
  assert.deepEqual(order, []);
  run();
  assert.equal(writes.length, 2);
  assert.deepEqual(
    order,
    entries.map(({ index }) => index),
  );
  assert.deepEqual(openLog(options).contents.entries, entries);
});

test("a commit index causes no disk call, and is written with the next entry or at the close", () => {
  const { disk, options, writer, run } = simulated();
  writer.append({ hardState: hardState(0), entries: [entry(1)] }, () => {});
  run();
  const { calls } = disk;
  writer.append({ hardState: hardState(1), entries: [] });
  run();
  assert.equal(disk.calls, calls);
  writer.append({ hardState: undefined, entries: [entry(2)] }, () => {});
  run();
  assert.equal(openLog(options).contents.hardState.commit, 1);
  writer.append({ hardState: hardState(2), entries: [] });
  writer.close(() => {});
  run();
  assert.equal(openLog(options).contents.hardState.commit, 2);
});

test("an empty append completes, but not during its submission", () => {
  const { writer, run } = simulated();
  let isDone = false;
  writer.append({ hardState: undefined, entries: [] }, () => {
    isDone = true;
  });
  assert.equal(isDone, false);
  run();
  assert.equal(isDone, true);
});

test("a power cut after any step loses no acknowledged entry", () => {
  for (let count = 0, hasMore = true; hasMore; count++) {
    const { disk, options, writer, run } = simulated();
    const acknowledged = submitScenario(writer);
    hasMore = run(count);
    disk.crash(new SeededRandom(count));
    assert.ok(lastIndexOf(options) >= acknowledged.length, `after ${count} steps`);
    assert.ok(hasMore || (acknowledged.length === 24 && count > 80));
  }
});

for (const [code, reason] of [
  ["EIO", "IO_ERROR"],
  ["ENOSPC", "DISK_FULL"],
] as const) {
  test(`${code} at any disk call is fatal, and nothing is retried or acknowledged afterwards`, () => {
    for (let call = 0; ; call++) {
      const { disk, options, writer, fatal, run } = simulated();
      const lastCall = disk.calls + call + 1;
      disk.failAfter(call, code);
      const acknowledged = submitScenario(writer);
      run();
      if (disk.failures === 0) return assert.ok(call > 60);
      writer.append({ hardState: undefined, entries: [entry(25)] }, assert.fail);
      run();
      assert.deepEqual(
        fatal.map((error) => error.reason),
        [reason],
      );
      assert.equal(disk.calls, lastCall);
      disk.crash(new SeededRandom(call));
      assert.ok(lastIndexOf(options) >= acknowledged.length, `call ${call}`);
    }
  });
}

test("exceeding the queue limit is fatal instead of growing the queue", () => {
  const { writer, fatal, run } = simulated({ queueBytesMax: 2_000 });
  for (let index = 1; index <= 4; index++)
    writer.append({ hardState: undefined, entries: [entry(index, 900)] }, assert.fail);
  run();
  assert.equal(fatal.length, 1);
  assert.equal(fatal[0]?.reason, "IO_ERROR");
  assert.match(String(fatal[0]?.message), /^2700 bytes .* the disk is too slow or accepts no writes/);
});

function onRealDisk(t: TestContext, syncs: boolean) {
  const memberDir = mkdtempSync(join(tmpdir(), "wal-writer-"));
  t.after(() => rmSync(memberDir, { recursive: true }));
  const options = { disk: syncs ? nodeDisk : withoutSyncs(nodeDisk), memberDir, segmentBytes: 1 << 20 };
  const writes: number[] = [];
  const writer = new WalWriter({
    ...options,
    asyncDisk: nodeAsyncDisk(syncs),
    position: createLog(options, metadata).position,
    onFatal: assert.fail,
    metrics: { onWrite: (bytes) => writes.push(bytes), onSnapFile() {} },
  });
  return { options, writer, writes };
}

/** Says for each open file below the directory whether it was opened with O_DSYNC. */
function synchronousFiles(directory: string): boolean[] {
  return readdirSync("/proc/self/fd", { withFileTypes: true }).flatMap(({ name }) => {
    try {
      if (!readlinkSync(`/proc/self/fd/${name}`).includes(directory)) return [];
    } catch {
      // The descriptor of the listing itself is closed by now.
      return [];
    }
    const flags = /^flags:\s+(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${name}`, "utf8"))?.[1] ?? "";
    return [(Number.parseInt(flags, 8) & constants.O_DSYNC) !== 0];
  });
}

for (const syncs of [true, false]) {
  test(`splits a large append, rotates segments and releases them on a real disk ${syncs ? "with" : "without"} syncs`, async (t) => {
    const { options, writer, writes } = onRealDisk(t, syncs);
    assert.deepEqual(synchronousFiles(options.memberDir), [syncs]);
    const entries = Array.from({ length: 60 }, (_, i) => entry(i + 1, 100_000));
    await new Promise<void>((resolve) => writer.append({ hardState: hardState(60), entries }, resolve));
    assert.equal(writes.length, 3);
    await new Promise<void>((resolve) => writer.saveSnapshot(snapshotAt(50), 50, resolve));
    assert.deepEqual(synchronousFiles(options.memberDir), [syncs]);
    await new Promise<void>((resolve) => writer.close(resolve));
    assert.deepEqual(synchronousFiles(options.memberDir), []);
    const { contents, position } = openLog(options);
    assert.deepEqual(contents.snapshot, snapshotAt(50));
    assert.deepEqual(contents.entries, entries.slice(50));
    assert.deepEqual(
      position.segments.map(({ sequence }) => sequence),
      [2, 3],
    );
  });
}
