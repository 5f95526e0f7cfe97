import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../test/sim/disk.ts";
import { must } from "../../lib/assert.ts";
import { FatalError } from "../../lib/fatal.ts";
import { nodeId } from "../../lib/ids.ts";
import type { DiskFile } from "../disk.ts";
import { contentsOf, createLog, openLog } from "./open-log.ts";
import { readWal } from "./read.ts";
import { countSegmentsBelow, segmentName } from "./segments.ts";
import {
  appendSynced,
  entry,
  hardState,
  lastSegment,
  logOptions,
  metadata,
  newLog,
  reopened,
  snapshotAt,
} from "./testing/log.ts";
import { SyncWal } from "./testing/sync-wal.ts";

test("a new WAL starts with the bytes that etcd 3.6 writes", () => {
  const { disk, wal } = newLog();
  const etcd = [
    "0400000000000084" + "0804100000000000",
    "2000000000000000" + "0801108882a19f061a160889e1bfa38da4b2a5cc0110ead6d39eefc5e988a501",
    "0e00000000000082" + "080510b0a8ef8a081a04080010000000",
  ].join("");
  const bytes = must(disk.files().get(lastSegment(wal)), "the segment is there");
  assert.equal(Buffer.from(bytes.subarray(0, etcd.length / 2)).toString("hex"), etcd);
  assert.equal(bytes.length, 4096);
});

test("createLog returns the same state as a subsequent openLog", () => {
  const options = logOptions(new SimDisk());
  const created = createLog(options, metadata);
  assert.deepEqual(openLog(options), created);
});

test("a frame is encoded exactly as in etcd 3.6", () => {
  const { disk, wal } = newLog();
  wal.appendHardState({ term: 2, vote: nodeId(0xcc4ac920d46ff089n), commit: 3 });
  wal.write();
  const bytes = must(disk.files().get(lastSegment(wal)), "the segment is there");
  const frame = Buffer.from(bytes.subarray(0, bytes.findLastIndex((byte) => byte !== 0) + 8)).subarray(
    -40,
    -7,
  );
  assert.equal(frame.subarray(0, 11).toString("hex"), "1900000000000087080310");
  assert.equal(frame.subarray(-17).toString("hex"), "1a0f08021089e1bfa38da4b2a5cc011803");
});

test("synced entries are present after reopening", () => {
  const { options, wal } = newLog();
  for (let index = 1; index <= 40; index++) appendSynced(wal, [entry(index, index * 5)]);
  const { contents, repaired } = openLog(options);
  assert.deepEqual(
    contents.entries,
    Array.from({ length: 40 }, (_, i) => entry(i + 1, (i + 1) * 5)),
  );
  assert.deepEqual(contents.hardState, hardState(39));
  assert.equal(contents.nodeId, metadata.nodeId);
  assert.equal(contents.clusterId, metadata.clusterId);
  assert.equal(contents.snapshot.index, 0);
  assert.equal(repaired, undefined);
});

test("a WAL grows over several segments, named by sequence and first index", () => {
  const { options, wal } = newLog();
  for (let index = 1; index <= 30; index++) appendSynced(wal, [entry(index, 400)]);
  assert.ok(wal.segments.length >= 3);
  const { log } = reopened(options);
  assert.deepEqual(log.position.segments, wal.segments);
  assert.equal(log.contents.entries.length, 30);
});

test("reading a WAL verifies every segment once, and rereads only the segments with entries after the snapshot", () => {
  const read: string[] = [];
  class WatchedDisk extends SimDisk {
    override open(path: string, mode: "readOnly" | "readWrite"): DiskFile {
      if (path.endsWith(".wal")) read.push(path);
      return super.open(path, mode);
    }
  }
  const options = logOptions(new WatchedDisk());
  const wal = new SyncWal(options, createLog(options, metadata).position);
  for (let index = 1; index <= 60; index++) appendSynced(wal, [entry(index, 400)]);
  wal.saveSnapshot(snapshotAt(35), 1);
  read.length = 0;
  const directory = "/data/member/wal";
  const { entries } = contentsOf(options.disk, options.memberDir, readWal(options.disk, directory));
  assert.deepEqual(
    entries,
    Array.from({ length: 25 }, (_, i) => entry(36 + i, 400)),
  );
  // Every segment is read once for verification, and those with entries after the snapshot are read again.
  const all = wal.segments.map((segment) => `${directory}/${segmentName(segment)}`);
  const first = wal.segments.findLastIndex(({ firstIndex }) => firstIndex <= 36);
  assert.ok(first > 2 && first < all.length - 2);
  assert.deepEqual(read, [...all, ...all.slice(first)]);
  // The last segment is not reread when it is the only one needed.
  read.length = 0;
  readWal(options.disk, directory).entriesFrom(wal.segments.at(-1)?.firstIndex ?? 0);
  assert.deepEqual(read, all);
});

test("preallocated space and preallocated segment files do not affect the entries that are read", () => {
  const { options, wal, disk } = newLog(3 << 20);
  for (let index = 1; index <= 12; index++) {
    appendSynced(wal, [entry(index, 600_000)]);
    wal.prepare();
  }
  assert.ok(wal.segments.length >= 2);
  assert.equal(openLog(options).contents.entries.length, 12);
  wal.close();
  assert.ok(![...disk.files().keys()].some((path) => path.endsWith(".tmp")));
});

test("an entry that overwrites an earlier index discards all later entries", () => {
  const { options, wal } = newLog();
  appendSynced(wal, [entry(1), entry(2), entry(3), entry(4)]);
  appendSynced(wal, [entry(3, 20, 2)]);
  const { contents } = openLog(options);
  assert.deepEqual(
    contents.entries.map(({ index, term }) => [index, term]),
    [
      [1, 1],
      [2, 1],
      [3, 2],
    ],
  );
});

test("a gap between entries is rejected", () => {
  const { options, wal } = newLog();
  appendSynced(wal, [entry(1), entry(3)]);
  assert.throws(() => openLog(options), fatal("WAL_DAMAGED", /entry 3 after entry 1/));
});

test("a WAL that ends below its commit index is rejected", () => {
  const { options, wal } = newLog();
  appendSynced(wal, [entry(1)]);
  wal.appendHardState(hardState(5));
  wal.write();
  assert.throws(() => openLog(options), fatal("WAL_DAMAGED", /below the committed index 5/));
});

test("rejects a WAL with a missing segment, naming its sequence number", () => {
  const { disk, options, wal } = newLog();
  for (let index = 1; index <= 30; index++) appendSynced(wal, [entry(index, 400)]);
  const names = [...disk.files().keys()].filter((path) => path.endsWith(".wal")).sort();
  disk.unlink(must(names[1], "there is a second segment"));
  assert.throws(
    () => openLog(options),
    fatal("WAL_DAMAGED", /the segment 1, which comes before it, is missing/),
  );
});

test("appends continue after the last record each time the WAL is reopened", () => {
  const { options, wal: first } = newLog();
  let wal = first;
  for (let index = 1; index <= 25; index++) {
    appendSynced(wal, [entry(index, 300)]);
    wal.close();
    wal = reopened(options).wal;
  }
  assert.equal(openLog(options).contents.entries.length, 25);
});

test("after a snapshot is saved, older segments are released and reopening returns only the entries after the snapshot", () => {
  const { disk, options, wal } = newLog();
  for (let index = 1; index <= 40; index++) appendSynced(wal, [entry(index, 400)]);
  const segmentsBefore = wal.segments.length;
  wal.saveSnapshot(snapshotAt(30), 25);
  assert.ok(wal.segments.length < segmentsBefore);
  const { contents } = openLog(options);
  assert.deepEqual(contents.snapshot, snapshotAt(30));
  assert.deepEqual(
    contents.entries.map(({ index }) => index),
    [31, 32, 33, 34, 35, 36, 37, 38, 39, 40],
  );
  assert.ok(must(wal.segments[0], "a log has a segment").firstIndex <= 25);
  assert.equal(disk.readdir("/data/member/snap").length, 1);
});

test("five snapshot files are kept", () => {
  const { disk, wal } = newLog();
  for (let index = 1; index <= 9; index++) {
    appendSynced(wal, [entry(index)]);
    wal.appendHardState(hardState(index));
    wal.saveSnapshot(snapshotAt(index), index);
  }
  const kept = disk.readdir("/data/member/snap").map((name) => Number.parseInt(name.slice(17, 33), 16));
  assert.deepEqual(kept, [5, 6, 7, 8, 9]);
});

test("skips a damaged snapshot file if the WAL reaches back to an older snapshot", () => {
  const { disk, options, wal } = newLog(1 << 16);
  for (const index of [1, 2, 3]) appendSynced(wal, [entry(index)]);
  for (const index of [1, 2]) wal.saveSnapshot(snapshotAt(index), 1);
  const path = "/data/member/snap/0000000000000001-0000000000000002.snap";
  const bytes = must(disk.files().get(path), "the file is there");
  disk.plant(path, bytes.with(bytes.length - 1, 0xff));
  const { contents } = openLog(options);
  assert.equal(contents.snapshot.index, 1);
  assert.deepEqual(contents.entries, [entry(2), entry(3)]);
});

test("opening a WAL fails with an error that names the file when its snapshot file is missing", () => {
  const { disk, options, wal } = newLog();
  for (let index = 1; index <= 30; index++) appendSynced(wal, [entry(index, 400)]);
  wal.saveSnapshot(snapshotAt(29), 29);
  const path = "/data/member/snap/0000000000000001-000000000000001d.snap";
  disk.unlink(path);
  assert.throws(() => openLog(options), fatal("WAL_DAMAGED", /000000000000001d\.snap: the file is missing/));
});

test("a snapshot whose term differs from that of the entry at its index discards the existing entries", () => {
  const { options, wal } = newLog();
  appendSynced(wal, [entry(1), entry(2), entry(3), entry(4)]);
  wal.appendHardState(hardState(3, 5));
  wal.saveSnapshot(snapshotAt(3, 5), 3);
  assert.deepEqual(openLog(options).contents.entries, []);
  appendSynced(wal, [entry(4, 20, 5)]);
  assert.deepEqual(openLog(options).contents.entries, [entry(4, 20, 5)]);
});

test("ignores a snapshot record above the commit index", () => {
  const { options, wal } = newLog();
  appendSynced(wal, [entry(1), entry(2)]);
  const { index, term, confState } = snapshotAt(2);
  wal.appendSnapshot({ index, term, confState });
  wal.write();
  const { contents } = openLog(options);
  assert.equal(contents.snapshot.index, 0);
  assert.equal(contents.entries.length, 2);
});

test("saving a snapshot of uncommitted entries fails an assertion", () => {
  const { wal } = newLog();
  appendSynced(wal, [entry(1), entry(2)]);
  assert.throws(
    () => wal.saveSnapshot(snapshotAt(2), 0),
    /a snapshot contains entries that are not committed/,
  );
});

test("a segment is released only when a later segment starts at or below the release index", () => {
  const segments = [0, 10, 20, 15, 40].map((firstIndex, sequence) => ({ sequence, firstIndex }));
  assert.equal(countSegmentsBelow(segments, 9), 0);
  assert.equal(countSegmentsBelow(segments, 10), 1);
  assert.equal(countSegmentsBelow(segments, 18), 3);
  assert.equal(countSegmentsBelow(segments, 39), 3);
  assert.equal(countSegmentsBelow(segments, 40), 4);
});

for (const [code, reason] of [
  ["EIO", "IO_ERROR"],
  ["ENOSPC", "DISK_FULL"],
] as const) {
  test(`${code} at any disk operation is fatal and loses no synced entry`, () => {
    for (let call = 0; ; call++) {
      const { disk, options, wal } = newLog(2048);
      appendSynced(wal, [entry(1, 300)]);
      disk.failAfter(call, code);
      let synced = 1;
      try {
        for (let index = 2; index <= 12; index++) {
          appendSynced(wal, [entry(index, 300)]);
          synced = index;
          wal.prepare();
          if (index % 4 === 0) wal.saveSnapshot(snapshotAt(index - 1), index - 2);
        }
        assert.ok(call > 50, "the scenario makes many calls");
        return;
      } catch (error) {
        fatal(reason)(error);
      }
      const { contents } = openLog(options);
      assert.ok(contents.snapshot.index + contents.entries.length >= synced, `call ${call}`);
    }
  });
}

test("the WAL rejects appends and writes after a failure", () => {
  const { disk, options, wal } = newLog();
  wal.appendEntry(entry(1));
  disk.failAfter(0, "EIO");
  assert.throws(() => wal.write(), fatal("IO_ERROR"));
  assert.throws(() => wal.appendEntry(entry(2)), /a write to a log that has failed/);
  assert.throws(() => wal.write(), /a disk call of a log that has failed/);
  assert.ok(new SyncWal(options, openLog(options).position));
});

function fatal(reason: string, message = /./): (error: unknown) => true {
  return (error) => {
    assert.ok(error instanceof FatalError, String(error));
    assert.equal(error.reason, reason);
    assert.match(error.message, message);
    return true;
  };
}

test("zeros are written ahead of small batches but not of large ones, and never over a record", (t) => {
  const { disk, options, wal } = newLog(64 << 20);
  const writes = t.mock.method(disk, "pwrite");
  const zeroBytesOf = (count: number, dataBytes: number): number => {
    writes.mock.resetCalls();
    for (let i = 0; i < count; i++) appendSynced(wal, [entry(wal.lastIndex + 1, dataBytes)]);
    const written = writes.mock.calls.map(({ arguments: [, bytes] }) => bytes);
    return written.reduce(
      (sum, bytes) => sum + (bytes[0] === 0 && bytes.length > 200_000 ? bytes.length : 0),
      0,
    );
  };
  assert.ok(zeroBytesOf(100, 10_000) >= 1_000_000);
  zeroBytesOf(5, 100_000);
  assert.equal(zeroBytesOf(20, 100_000), 0);
  assert.ok(zeroBytesOf(100, 10_000) >= 700_000);
  assert.equal(openLog(options).contents.entries.length, 225);
});
