import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeId } from "../../../lib/ids.ts";
import { silentLogger } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { shippedSettings } from "../../../member/testing/local-replica.ts";
import { emptyConfState } from "../../raft/conf-state.ts";
import { MemoryStorage } from "../../raft/memory-storage.ts";
import type { LogSnapshot, LogStore } from "../log-store.ts";
import type { ReplicaOptions } from "../options.ts";
import { Snapshotter } from "./snapshotter.ts";

const kilobyte = 1000;

class Fixture {
  readonly storage: MemoryStorage;
  readonly saved: LogSnapshot[] = [];
  readonly releaseIndexes: number[] = [];
  readonly reports = { replicatedIndex: 0 };
  readonly saving: (() => void)[] = [];
  readonly snapshotter: Snapshotter;
  raftAppliedIndex = Number.MAX_SAFE_INTEGER;

  constructor(options: Partial<ReplicaOptions & { storage: MemoryStorage; matchIndexes: number[] }> = {}) {
    this.storage = options.storage ?? new MemoryStorage();
    const unused = (): never => assert.fail("only snapshots are saved");
    const log: LogStore = {
      append: unused,
      installSnapshot: unused,
      close: unused,
      saveSnapshot: (snapshot, releaseIndex, done) => {
        this.releaseIndexes.push(releaseIndex);
        this.saved.push(snapshot);
        this.saving.push(done);
      },
    };
    const fixture = this;
    this.snapshotter = new Snapshotter(
      {
        ...shippedSettings(),
        nodeId: nodeId(1),
        log,
        logger: silentLogger,
        random: { below: () => 0, bits32: () => 0 },
        snapshotCount: 1000,
        snapshotCatchupEntries: 500,
        catchupBytesMax: 100 * kilobyte,
        pinnedBytesMax: 2000 * kilobyte,
        ...options,
      },
      {
        reports: this.reports,
        raft: {
          storage: this.storage,
          get appliedIndex() {
            return fixture.raftAppliedIndex;
          },
          // A follower lacks everything, so only snapshots release entries.
          matchIndexes: options.matchIndexes ?? [0],
        },
      },
      0,
    );
  }

  /** Appends entries of `entryBytes` each up to `lastIndex`, and reports a flush at that index. */
  grow(lastIndex: number, entryBytes: number): void {
    for (let index = this.storage.lastIndex() + 1; index <= lastIndex; index++) {
      this.storage.append([{ type: "EntryNormal", term: 1, index, data: new Uint8Array(entryBytes) }]);
    }
    const state = { index: lastIndex, term: 1, confState: emptyConfState };
    this.snapshotter.onFlushed({ ...state, members: [], clusterVersion: undefined });
  }

  finishSaving(): void {
    this.saving.shift()?.();
  }
}

test("small Raft log entries are retained up to the entry count limit", () => {
  const fixture = new Fixture();
  fixture.grow(1000, 10);
  assert.equal(fixture.saved.length, 0);
  fixture.grow(1001, 10);
  fixture.finishSaving();
  assert.deepEqual(
    fixture.saved.map(({ index }) => index),
    [1001],
  );
  assert.equal(fixture.storage.firstIndex(), 502);
});

test("large Raft log entries are retained up to the byte limit, and trigger the next snapshot early", () => {
  const fixture = new Fixture();
  let bytesMax = 0;
  for (let index = 1; index <= 500; index++) {
    fixture.grow(index, 10 * kilobyte);
    bytesMax = Math.max(bytesMax, fixture.storage.bytes);
    fixture.finishSaving();
  }
  assert.ok(fixture.saved.length >= 45, `${fixture.saved.length} snapshots`);
  assert.ok(bytesMax <= 220 * kilobyte, `${bytesMax} bytes`);
  assert.ok(fixture.storage.bytes >= 100 * kilobyte, `${fixture.storage.bytes} bytes`);
});

test("a Raft log that exceeds the byte limit at startup is compacted after the first flush", () => {
  const storage = new MemoryStorage();
  const entries = Array.from({ length: 99 }, (_, i) => ({
    type: "EntryNormal" as const,
    term: 1,
    index: i + 1,
    data: new Uint8Array(10 * kilobyte),
  }));
  storage.append(entries);
  const fixture = new Fixture({ storage });
  fixture.grow(100, 10);
  fixture.finishSaving();
  assert.ok(storage.bytes <= 100 * kilobyte, `${storage.bytes} bytes`);
});

test("a single entry above the byte limit is retained only until its snapshot is saved", () => {
  const fixture = new Fixture();
  fixture.grow(1, 500 * kilobyte);
  assert.equal(fixture.storage.firstIndex(), 1);
  fixture.finishSaving();
  assert.equal(fixture.storage.firstIndex(), 2);
  assert.equal(fixture.storage.lastIndex(), 1);
});

test("entries after the snapshot index are retained even if they exceed the byte limit", () => {
  const fixture = new Fixture();
  fixture.grow(11, 10 * kilobyte);
  for (let index = 12; index <= 100; index++) fixture.grow(index, 10 * kilobyte);
  assert.equal(fixture.saved.length, 1);
  fixture.finishSaving();
  assert.equal(fixture.storage.firstIndex(), 12);
});

test("entries pinned for an in-flight snapshot are dropped with a warning above pinnedBytesMax", () => {
  const lines: string[] = [];
  const logger = { ...silentLogger, warn: (text: string) => lines.push(text) };
  const fixture = new Fixture({ logger, pinnedBytesMax: 500 * kilobyte });
  fixture.grow(5, 10 * kilobyte);
  const unpin = fixture.snapshotter.pin(5);
  let bytesMax = 0;
  for (let index = 6; index <= 300; index++) {
    fixture.grow(index, 10 * kilobyte);
    fixture.finishSaving();
    bytesMax = Math.max(bytesMax, fixture.storage.bytes);
  }
  assert.ok(bytesMax >= 500 * kilobyte, `${bytesMax} bytes`);
  assert.ok(bytesMax <= 720 * kilobyte, `${bytesMax} bytes`);
  assert.deepEqual(lines, ["gave up log entries that a snapshot on its way needs behind it"]);
  unpin();
});

test("entries pinned for an in-flight snapshot are retained above catchupBytesMax until they are unpinned", () => {
  const fixture = new Fixture();
  fixture.grow(5, 10 * kilobyte);
  const unpin = fixture.snapshotter.pin(5);
  for (let index = 6; index <= 100; index++) {
    fixture.grow(index, 10 * kilobyte);
    fixture.finishSaving();
  }
  assert.equal(fixture.storage.firstIndex(), 6);
  assert.ok(fixture.saved.length < 15, `${fixture.saved.length} snapshots`);
  unpin();
  for (let index = 101; index <= 120; index++) {
    fixture.grow(index, 10 * kilobyte);
    fixture.finishSaving();
  }
  assert.ok(fixture.storage.firstIndex() > 100, `${fixture.storage.firstIndex()}`);
});

test("Raft log entries stay in memory until Raft knows that they are applied", () => {
  const fixture = new Fixture();
  fixture.raftAppliedIndex = 3;
  for (let index = 1; index <= 50; index++) {
    fixture.grow(index, 10 * kilobyte);
    fixture.finishSaving();
  }
  assert.equal(fixture.storage.firstIndex(), 4);
});

test("between snapshots, entries older than the catch-up window are dropped from memory unless a follower still needs them", () => {
  const matchIndexes = [900, 100];
  const fixture = new Fixture({ matchIndexes });
  fixture.grow(900, 10);
  assert.equal(fixture.storage.firstIndex(), 101);
  matchIndexes[1] = 900;
  fixture.grow(901, 10);
  assert.equal(fixture.storage.firstIndex(), 402);
  assert.equal(fixture.storage.snapshot().metadata.index, 901);
  assert.equal(fixture.saved.length, 0);
});

test("entries dropped from memory still count towards the next snapshot's threshold, because a restart reads them from the WAL", () => {
  const fixture = new Fixture({ matchIndexes: [] });
  for (let index = 1; index <= 110; index++) {
    fixture.grow(index, 10 * kilobyte);
    fixture.finishSaving();
    assert.ok(fixture.storage.bytes <= 100 * kilobyte, `${fixture.storage.bytes} bytes`);
  }
  assert.equal(fixture.saved.length, 10);
});

test("4 MiB of entries are retained if every member has them, and the whole window for one that lags", () => {
  for (const [replicatedIndex, firstIndex] of [
    [30, 27],
    [20, 21],
    [0, 15],
  ] as const) {
    const fixture = new Fixture({ matchIndexes: [], catchupBytesMax: 16 << 20 });
    fixture.reports.replicatedIndex = replicatedIndex;
    fixture.grow(30, 1 << 20);
    fixture.finishSaving();
    assert.equal(fixture.storage.firstIndex(), firstIndex);
  }
});

test("a reader's entries are retained like a follower's, and no longer than the window", () => {
  const fixture = new Fixture({ matchIndexes: [], catchupBytesMax: 16 << 20 });
  const firstIndexAt = (lastIndex: number) => {
    fixture.reports.replicatedIndex = lastIndex;
    fixture.grow(lastIndex, 1 << 20);
    fixture.finishSaving();
    return fixture.storage.firstIndex();
  };
  const remove = fixture.snapshotter.addReader({ nextIndex: 3 });
  assert.deepEqual([firstIndexAt(10), firstIndexAt(30)], [3, 15]);
  remove();
  assert.equal(firstIndexAt(31), 28);
});

test("the WAL keeps the catch-up window before a snapshot, however often snapshots are taken", () => {
  for (const snapshotCount of [20, 1000]) {
    for (const [entryBytes, windowEntries] of [
      [10, 500],
      [kilobyte, 100],
    ] as const) {
      const fixture = new Fixture({ snapshotCount, matchIndexes: [], random: new SeededRandom(1) });
      for (let index = 5; index <= 3000; index += 5) {
        fixture.reports.replicatedIndex = index;
        fixture.grow(index, entryBytes);
        fixture.finishSaving();
      }
      assert.ok(fixture.saved.length >= 2);
      assert.deepEqual(
        fixture.releaseIndexes,
        fixture.saved.map(({ index }) => Math.max(0, index - windowEntries)),
      );
    }
  }
});

test("if the WAL does not keep the window, the memory does, although every member has the entries", () => {
  const fixture = new Fixture({ matchIndexes: [], catchupBytesMax: 16 << 20, keepsWindowInWal: false });
  fixture.reports.replicatedIndex = 30;
  fixture.grow(30, 1 << 20);
  fixture.finishSaving();
  assert.deepEqual([fixture.storage.firstIndex(), fixture.releaseIndexes], [15, [30]]);
});

test("members with different seeds take the snapshots for large entries at different indexes", () => {
  const [one = [], other = []] = [1, 2].map((seed) => {
    const fixture = new Fixture({ random: new SeededRandom(seed) });
    for (let index = 1; index <= 1000; index++) {
      fixture.grow(index, kilobyte);
      fixture.finishSaving();
    }
    return fixture.saved.map(({ index }) => index);
  });
  assert.ok(one.length >= 9 && one.length <= 13, `${one}`);
  assert.ok(one.filter((index) => other.includes(index)).length <= 2, `${one} and ${other}`);
});

test("a WAL that was too large to load at startup triggers one snapshot at the first flush", () => {
  const storage = new MemoryStorage();
  storage.append([{ type: "EntryNormal", term: 1, index: 1, data: new Uint8Array(0) }]);
  storage.compact(1);
  const fixture = new Fixture({ storage });
  for (const index of [2, 3]) {
    fixture.grow(index, 10);
    fixture.finishSaving();
  }
  assert.deepEqual(
    fixture.saved.map(({ index }) => index),
    [2],
  );
});

test("entries retained after a flush no longer reference their original buffers", () => {
  const fixture = new Fixture();
  const data = new Uint8Array(new ArrayBuffer(kilobyte), 0, 10).fill(7);
  fixture.storage.append([{ type: "EntryNormal", term: 1, index: 1, data }]);
  fixture.grow(2, 10);
  const kept = fixture.storage.entries(1, 2, kilobyte)?.[0]?.data;
  assert.deepEqual(kept, data);
  assert.notEqual(kept?.buffer, data.buffer);
});
