import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { Overlay } from "../core/mvcc/overlay/overlay.ts";
import { Store } from "../core/mvcc/store.ts";
import { Scheduler } from "../core/replica/scheduler.ts";
import { concatBytes } from "../lib/bytes.ts";
import { MemoryEngine } from "../storage/testing/memory-engine.ts";
import type { SnapshotFiles } from "./snapshot-port.ts";
import { chunkBytes, SnapshotService } from "./snapshot-service.ts";
import { FakeCall, ManualClock, memberApiOf } from "./testing/member.ts";

interface Setup {
  readonly service: SnapshotService;
  readonly clock: ManualClock;
  readonly compaction: { heldRevision: number | undefined; finish?: (isFinished: boolean) => void };
  readonly pins: Store["pins"];
  readonly scheduler: Scheduler;
  /** The number of open replica snapshots and of open snapshot files. */
  readonly open: { snapshots: number; files: number };
}

function setUp({
  leaseCount = 0,
  pieces = [new Uint8Array(300_000).fill(7)],
  isInstalling = false,
  canSpool = true,
} = {}): Setup {
  const open = { snapshots: 0, files: 0 };
  const compaction: Setup["compaction"] = { heldRevision: undefined };
  const [clock, engine] = [new ManualClock(), new MemoryEngine()];
  const store = new Store(new Overlay(engine));
  const scheduler = new Scheduler({ clock, engine }, store);
  const finish = (_: number, done: (isFinished: boolean) => void): void => {
    compaction.finish = done;
  };
  const replica = {
    lessor: { size: leaseCount },
    leaseCountMax: 100,
    scheduler,
    maintenance: { compactor: { finish }, space: { quotaBytes: 0, bytes: () => 0 } },
    sizes: { sizeBytes: 0 },
    store: { compaction },
    applier: { storageVersion: "3.6.0" },
    isInstalling,
    flush: (done: () => void) => done(),
    openSnapshot() {
      open.snapshots++;
      let isOpen = true;
      const close = (): void => {
        if (isOpen) open.snapshots--;
        isOpen = false;
      };
      return { oldestRevision: -Infinity, step: () => true, close };
    },
  };
  const files: SnapshotFiles = {
    async open(_source, isCancelled) {
      if (isCancelled()) return undefined;
      open.files++;
      const left = [...pieces];
      const file = concatBytes(pieces);
      return {
        bytes: file.length,
        next: async () => left.shift(),
        digest: createHash("sha256").update(file).digest(),
        spool: () => (canSpool ? Promise.resolve() : Promise.reject(new Error("no space"))),
        close: () => void open.files--,
      };
    },
  };
  const service = new SnapshotService(memberApiOf(replica, clock), files, 4);
  return { service, clock, compaction, pins: store.pins, scheduler, open };
}

test("sends the file in chunks with decreasing remainingBytes, followed by its SHA-256", async () => {
  const pieces = [chunkBytes * 3, chunkBytes * 2, 4096].map((length, i) => new Uint8Array(length).fill(i));
  const { service, open } = setUp({ pieces });
  const blobs: Uint8Array[] = [];
  const remaining: number[] = [];
  for await (const message of service.snapshot({}, new FakeCall())) {
    assert.equal(message.version, "3.6.0");
    blobs.push(message.blob);
    remaining.push(message.remainingBytes);
  }
  const digest = blobs.pop();
  remaining.pop();
  const file = concatBytes(blobs);
  assert.deepEqual(file, concatBytes(pieces));
  assert.deepEqual(digest, createHash("sha256").update(file).digest());
  assert.ok(blobs.slice(0, -1).every(({ length }) => length === chunkBytes));
  assert.deepEqual(
    remaining,
    blobs.map((_, i) => Math.max(0, file.length - (i + 1) * chunkBytes)),
  );
  assert.deepEqual(open, { snapshots: 0, files: 0 });
});

test("aborts a snapshot whose client reads nothing for 60 s", async () => {
  const { service, clock } = setUp();
  const call = new FakeCall();
  const pieces = service.snapshot({}, call)[Symbol.asyncIterator]();
  await pieces.next();
  const [first] = [...clock.timers];
  await pieces.next();
  const [second, ...others] = [...clock.timers];
  assert.notEqual(first, second);
  assert.deepEqual(others, []);
  assert.equal(second?.delayMs, 60_000);
  second?.fn();
  assert.match(call.aborted?.message ?? "", /took nothing of the snapshot for 60s/);
  await pieces.return?.();
  assert.equal(clock.timers.size, 0);
});

test("aborts a slow snapshot client (one chunk every 10 s) only if another snapshot is waiting [long]", async () => {
  const { service, clock } = setUp({ pieces: [new Uint8Array(1000 * chunkBytes)] });
  let nowMs = 0;
  clock.nowMs = () => nowMs;
  const call = new FakeCall();
  const pieces = service.snapshot({}, call)[Symbol.asyncIterator]();
  const read = async (everyMs: number): Promise<string | undefined> => {
    for (let i = 0; i < 30; i++, nowMs += everyMs) {
      await pieces.next();
      for (const { delayMs, fn } of clock.timers) if (delayMs <= everyMs) fn();
    }
    return call.aborted?.message;
  };
  assert.equal(await read(10_000), undefined);
  await read(3_000);
  for (let i = 0; i < 4; i++) void service.snapshot({}, new FakeCall())[Symbol.asyncIterator]().next();
  assert.equal(await read(3_000), undefined);
  assert.match((await read(10_000)) ?? "", /took too little of the snapshot for 60s/);
});

test("a new snapshot does not start while an earlier snapshot is blocking a compaction", async () => {
  const { service, compaction, open } = setUp();
  compaction.heldRevision = 5;
  const pieces = service.snapshot({}, new FakeCall())[Symbol.asyncIterator]();
  const first = pieces.next();
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(open.snapshots, 0);
  compaction.finish?.(true);
  assert.equal((await first).done, false);
  await pieces.return?.();
});

test("a client that cancels before the file is opened leaves no snapshot open", async () => {
  const { service, open } = setUp();
  const call = new FakeCall();
  call.isCancelled = true;
  const pieces = service.snapshot({}, call)[Symbol.asyncIterator]();
  assert.equal((await pieces.next()).done, true);
  assert.deepEqual(open, { snapshots: 0, files: 0 });
});

test("a fifth concurrent snapshot waits for a free slot", async () => {
  const { service } = setUp();
  const running = [1, 2, 3, 4].map(() => service.snapshot({}, new FakeCall())[Symbol.asyncIterator]());
  for (const pieces of running) await pieces.next();
  let hasStarted = false;
  const fifth = service.snapshot({}, new FakeCall())[Symbol.asyncIterator]();
  const first = fifth.next().then((result) => {
    hasStarted = true;
    return result;
  });
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(hasStarted, false);
  for (const pieces of running) await pieces.return?.();
  assert.equal((await first).done, false);
  await fifth.return?.();
});

test("with many leases, a second concurrent snapshot waits for the first", async () => {
  const { service, open } = setUp({ leaseCount: 51 });
  const start = () => service.snapshot({}, new FakeCall())[Symbol.asyncIterator]();
  const [first, second] = [start(), start()];
  await first.next();
  const waiting = second.next();
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(open.snapshots, 1);
  await first.return?.();
  assert.equal((await waiting).done, false);
  await second.return?.();
});

test("rejects a Snapshot request while a received snapshot is being installed, and leaves nothing open", async () => {
  const { service, open } = setUp({ isInstalling: true });
  const pieces = service.snapshot({}, new FakeCall())[Symbol.asyncIterator]();
  await assert.rejects(pieces.next(), { name: "ApiError", code: "Unavailable" });
  assert.deepEqual(open, { snapshots: 0, files: 0 });
});

test("cancelled Snapshot requests leave the queue", async () => {
  const { service } = setUp();
  const start = (call: FakeCall) => service.snapshot({}, call)[Symbol.asyncIterator]().next();
  for (let i = 0; i < 4; i++) await start(new FakeCall());
  for (let i = 0; i < 20; i++) {
    const call = new FakeCall();
    const waiting = start(call);
    call.cancel();
    await assert.rejects(waiting, { code: "Canceled" });
  }
});

for (const canSpool of [true, false]) {
  test(`a snapshot that ${canSpool ? "has" : "has not"} moved to a temporary file ends only for ${canSpool ? "disk space" : "a full store"}`, async () => {
    const { service, pins, scheduler, open } = setUp({ canSpool });
    await service.snapshot({}, new FakeCall())[Symbol.asyncIterator]().next();
    pins.demand("wanted", 1);
    await new Promise((resolve) => setImmediate(resolve));
    pins.demand(canSpool ? "critical" : "needed", 1);
    assert.deepEqual(open, { snapshots: canSpool ? 0 : 1, files: 1 });
    if (canSpool) scheduler.freeDisk();
    else pins.demand("critical", 1);
    assert.equal(open.files, 0);
  });
}
