import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import type { FatalError } from "../../lib/fatal.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import { type Disk, nodeDisk } from "../disk.ts";
import { createLog, openLog } from "./open-log.ts";
import { segmentName } from "./segments.ts";
import { faultyDisk } from "./testing/faulty-disk.ts";
import { entry, hardState, metadata, snapshotAt } from "./testing/log.ts";
import { type WorkerLogOptions, WorkerLogStore } from "./worker-log-store.ts";

const segmentBytes = 1 << 20;

interface Harness {
  readonly memberDir: string;
  readonly store: WorkerLogStore;
  readonly fatal: Promise<FatalError>;
}

function start(t: TestContext, options: Partial<WorkerLogOptions> = {}): Harness {
  return startIn(t, mkdtempSync(join(tmpdir(), "log-worker-")), options);
}

function startIn(t: TestContext, memberDir: string, options: Partial<WorkerLogOptions>): Harness {
  const { position } = createLog({ disk: nodeDisk, memberDir, segmentBytes }, metadata);
  let onFatal: (error: FatalError) => void = assert.fail;
  const fatal = new Promise<FatalError>((resolve) => {
    onFatal = resolve;
  });
  const store = new WorkerLogStore({ memberDir, position, segmentBytes, onFatal, ...options });
  t.after(() => rmSync(memberDir, { recursive: true }));
  return { memberDir, store, fatal };
}

function synced(store: WorkerLogStore, index: number, dataBytes = 100): Promise<void> {
  return new Promise((resolve) => {
    store.append({ hardState: hardState(index - 1), entries: [entry(index, dataBytes)] }, resolve);
  });
}

function closed(store: WorkerLogStore): Promise<void> {
  return new Promise((resolve) => store.close(resolve));
}

test("completion callbacks run in submission order, and their entries are in the WAL", async (t) => {
  const { memberDir, store } = start(t);
  const order: number[] = [];
  const all = Array.from({ length: 500 }, (_, i) => synced(store, i + 1).then(() => order.push(i)));
  await Promise.all(all);
  assert.deepEqual(
    order,
    [...order].sort((a, b) => a - b),
  );
  const { contents } = openLog({ disk: nodeDisk, memberDir });
  assert.deepEqual(
    contents.entries,
    Array.from({ length: 500 }, (_, i) => entry(i + 1, 100)),
  );
  await closed(store);
});

test("appends submitted during a sync share the next sync", async (t) => {
  let syncs = 0;
  let bytes = 0;
  const metrics = {
    onWrite(batch: { readonly bytes: number; readonly syncSeconds: number | undefined }) {
      if (batch.syncSeconds !== undefined) syncs++;
      bytes += batch.bytes;
    },
  };
  const { store } = start(t, { metrics });
  await Promise.all(Array.from({ length: 400 }, (_, i) => synced(store, i + 1)));
  assert.ok(syncs < 100, `${syncs} syncs`);
  assert.ok(bytes > 400 * 100);
  await closed(store);
});

for (const isAlone of [false, true]) {
  const who = isAlone ? "on a single member" : "on a member with peers";
  test(`an append without a completion callback is written promptly ${who}, and becomes durable with a later sync`, async (t) => {
    const { memberDir, store } = start(t, { isAlone: () => isAlone });
    const segment = join(memberDir, "wal", segmentName({ sequence: 0, firstIndex: 0 }));
    // The appends come before, at and after the end of the worker's timed sleep.
    for (let index = 1; index <= 24; index++) {
      await synced(store, index);
      if (index % 8 > 0) await delay(index % 8);
      const state = hardState(index);
      store.append({ hardState: state, entries: [] });
      await eventually(() => readFileSync(segment).includes(Buffer.from(raftCodecs.HardState.encode(state))));
    }
    assert.equal(openLog({ disk: nodeDisk, memberDir }).contents.hardState.commit, 24);
    store.append({ hardState: undefined, entries: [entry(25), entry(26)] });
    await synced(store, 27);
    assert.equal(openLog({ disk: nodeDisk, memberDir }).contents.entries.length, 27);
    await closed(store);
  });
}

test("appends without a completion callback do not get stuck when the ring buffer is full", async (t) => {
  const { memberDir, store } = start(t, { ringBytes: 4096 });
  for (let index = 1; index <= 200; index++) {
    store.append({ hardState: undefined, entries: [entry(index, 100)] });
  }
  await eventually(() => !store.isFull);
  await synced(store, 201);
  assert.equal(openLog({ disk: nodeDisk, memberDir }).contents.entries.length, 201);
  await closed(store);
});

test("a commit index does not wake the main thread, and its bytes are reported with the next write", async (t) => {
  const reported: number[] = [];
  const { memberDir, store } = start(t, { metrics: { onWrite: ({ bytes }) => reported.push(bytes) } });
  const endOfWal = () => openLog({ disk: nodeDisk, memberDir }).position.offset;
  const before = endOfWal();
  store.append({ hardState: hardState(0), entries: [] });
  await eventually(() => store.queuedBytes === 0);
  await synced(store, 1);
  const writes = [...reported];
  await closed(store);
  assert.deepEqual(writes, [endOfWal() - before]);
});

test("an entry that is larger than the ring does not get stuck behind a commit index", async (t) => {
  const { store } = start(t, { ringBytes: 4096 });
  t.after(() => closed(store));
  for (let index = 1; index <= 20; index++) {
    let isDone = false;
    store.append({ hardState: hardState(index - 1), entries: [] });
    store.append({ hardState: undefined, entries: [entry(index, 5000)] }, () => {
      isDone = true;
    });
    await eventually(() => isDone);
  }
});

test("closing completes all submitted appends", async (t) => {
  const { memberDir, store } = start(t);
  let count = 0;
  for (let index = 1; index <= 50; index++) {
    store.append({ hardState: undefined, entries: [entry(index)] }, () => count++);
  }
  await closed(store);
  assert.equal(count, 50);
  assert.equal(openLog({ disk: nodeDisk, memberDir }).contents.entries.length, 50);
});

test("commands keep their order when the ring is full or they are larger than the ring", async (t) => {
  const { memberDir, store } = start(t, { ringBytes: 4096 });
  const sizes = [10, 5000, 900, 3, 1023, 1025, 200_000, 50, 1000, 1000, 1000, 1000, 4000, 0];
  let wasFull = false;
  const all: Promise<void>[] = [];
  for (let index = 1; index <= 140; index++) {
    all.push(synced(store, index, sizes[index % sizes.length]));
    wasFull ||= store.isFull;
  }
  await Promise.all(all);
  assert.ok(wasFull);
  assert.equal(store.isFull, false);
  await closed(store);
  const { contents } = openLog({ disk: nodeDisk, memberDir });
  assert.deepEqual(
    contents.entries,
    Array.from({ length: 140 }, (_, i) => entry(i + 1, sizes[(i + 1) % sizes.length])),
  );
});

test("a snapshot is saved in order with the appends, and segments are released", async (t) => {
  const { memberDir, store } = start(t);
  for (let index = 1; index <= 30; index++) await synced(store, index, 100_000);
  store.append({ hardState: hardState(30), entries: [] });
  await new Promise<void>((resolve) => store.saveSnapshot(snapshotAt(30), 30, resolve));
  await synced(store, 31);
  await closed(store);
  const { contents, position } = openLog({ disk: nodeDisk, memberDir });
  assert.deepEqual(contents.snapshot, snapshotAt(30));
  assert.deepEqual(contents.entries, [entry(31, 100)]);
  assert.ok(position.segments.length === 1 && position.offset > 0);
});

for (const [code, reason] of [
  ["EIO", "IO_ERROR"],
  ["ENOSPC", "DISK_FULL"],
] as const) {
  test(`${code} is reported as fatal, and no completion runs afterwards`, async (t) => {
    const worker = new URL("./testing/faulty-worker.ts", import.meta.url);
    const memberDir = mkdtempSync(join(tmpdir(), "log-worker-"));
    const { store, fatal } = startIn(t, memberDir, {
      worker,
      disk: faultyDisk(memberDir),
      isAlone: () => true,
    });
    await synced(store, 1);
    writeFileSync(join(memberDir, code), "");
    let completions = 0;
    for (let index = 2; index <= 20; index++) {
      store.append({ hardState: undefined, entries: [entry(index)] }, () => completions++);
    }
    const error = await fatal;
    assert.equal(error.reason, reason);
    assert.match(String(error.details.file), /0000000000000000-0000000000000000\.wal$/);
    store.append({ hardState: undefined, entries: [entry(21)] }, () => completions++);
    assert.equal(completions, 0);
  });
}

test("writes from the main thread and from the worker form one consistent WAL", async (t) => {
  // With the machine's clock, one write that is preempted would count as a hung disk.
  t.mock.method(performance, "now", () => 0);
  const written = { here: 0, byWorker: 0 };
  let isHere = false;
  const disk: Disk = {
    ...nodeDisk,
    pwrite(file, bytes, position) {
      isHere = true;
      nodeDisk.pwrite(file, bytes, position);
    },
  };
  const onWrite = () => {
    written[isHere ? "here" : "byWorker"]++;
    isHere = false;
  };
  // With syncs off, the main thread never finds the disk too slow. The worker writes large entries, and may stay awake.
  const { memberDir, store } = start(t, { disk, syncs: false, metrics: { onWrite }, isAlone: () => true });
  let index = 0;
  // How long the worker takes to start depends on the machine.
  while (index < 300 || ((written.here < 100 || written.byWorker < 6) && index < 20_000)) {
    await synced(store, ++index, index % 50 === 0 ? 200_000 : 1_000);
    store.append({ hardState: hardState(index), entries: [] });
  }
  await closed(store);
  assert.ok(written.here >= 100 && written.byWorker >= 6, JSON.stringify(written));
  const { contents, position } = openLog({ disk: nodeDisk, memberDir });
  assert.equal(contents.hardState.commit, index);
  assert.deepEqual(
    contents.entries.map((one) => one.index),
    Array.from({ length: index }, (_, i) => i + 1),
  );
  assert.ok(position.segments.length > 1);
});

test("the WAL is written on the main thread only in a single-member cluster, and writes move back to the worker after a disk stall", async (t) => {
  let isAlone = false;
  let here = 0;
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const disk: Disk = {
    ...nodeDisk,
    pwrite(file, bytes, position) {
      here++;
      nodeDisk.pwrite(file, bytes, position);
      nowMs += 30;
    },
  };
  const { store } = start(t, { disk, syncs: false, isAlone: () => isAlone });
  let index = 0;
  const appendSome = async (): Promise<void> => {
    for (let i = 0; i < 30; i++) {
      await synced(store, ++index);
      await delay(1);
    }
  };
  await appendSome();
  assert.equal(here, 0);
  isAlone = true;
  // This thread writes only when it finds the worker asleep.
  for (let round = 0; here === 0 && round < 100; round++) await appendSome();
  await appendSome();
  await closed(store);
  assert.equal(here, 1);
});

test("exceeding the queue limit is fatal instead of growing the queue", async (t) => {
  const { store, fatal } = start(t, { ringBytes: 1024, queueBytesMax: 1 << 20 });
  for (let index = 1; index <= 4; index++) {
    store.append({ hardState: undefined, entries: [entry(index, 900_000)] }, () => {});
  }
  const error = await fatal;
  assert.equal(error.reason, "IO_ERROR");
  assert.match(error.message, /the disk is too slow or accepts no writes/);
});
