import assert from "node:assert/strict";
import { test } from "node:test";
import type { WalSpan } from "../../core/replica/log-store.ts";
import { must } from "../../lib/assert.ts";
import { SeededRandom } from "../../lib/random.ts";
import type { Entry } from "../../wire/raft.ts";
import type { Disk } from "../disk.ts";
import { runSteps } from "../disk-steps.ts";
import { CommittedReader } from "./committed.ts";
import { appendSynced, entry, lastSegment, newLog, reopened, snapshotAt } from "./testing/log.ts";
import type { SyncWal } from "./testing/sync-wal.ts";

const readerOf = (wal: SyncWal) => new CommittedReader("/data/member/wal", wal.index);

function read(disk: Disk, wal: SyncWal, span: WalSpan, afterFirstStep = () => {}): readonly Entry[] | string {
  const entries: Entry[] = [];
  const reader = readerOf(wal);
  for (let i = 0; span.start + entries.length <= span.lastIndex; i++) {
    const result = runSteps(disk, reader.read({ ...span, start: span.start + entries.length }));
    if (typeof result === "string") return result;
    entries.push(...result);
    if (i === 0) afterFirstStep();
  }
  return entries;
}

test("skips overwritten entries, across segments and restarts, and from any start index", () => {
  for (let seed = 0; seed < 100; seed++) {
    const random = new SeededRandom(seed);
    const { disk, options, wal: first } = newLog();
    let wal = first;
    const log: Entry[] = [];
    for (let term = 1; term <= 8; term++) {
      log.length -= random.below(log.length + 1) >> 1;
      for (let count = 1 + random.below(20); count > 0; count--) {
        log.push(entry(log.length + 1, random.below(400), term));
        appendSynced(wal, log.slice(-1));
        wal.prepare();
      }
      if (term === seed % 10) wal = reopened(options).wal;
    }
    const { index: lastIndex, term: lastTerm } = must(log[random.below(log.length)], "the log has entries");
    const start = 1 + random.below(lastIndex);
    assert.deepEqual(
      read(disk, wal, { start, lastIndex, lastTerm }),
      log.slice(start - 1, lastIndex),
      `seed ${seed}`,
    );
  }
});

test("reads little more than the entries, although the span grows and ends in unwritten records", (t) => {
  const { disk, wal } = newLog(8 << 20);
  const { data } = entry(1, 10_000);
  const entryAt = (index: number) => ({ ...entry(index), data });
  for (let index = 1; index <= 600; index++) wal.appendEntry(entryAt(index));
  wal.write();
  wal.appendEntry(entryAt(601));
  const pread = t.mock.method(disk, "pread");
  const reader = readerOf(wal);
  for (let start = 401; start <= 600;) {
    const span = { start, lastIndex: Math.min(600, start + 100), lastTerm: 1 };
    const entries = runSteps(disk, reader.read(span));
    assert.ok(typeof entries !== "string");
    for (const { index } of entries) assert.equal(index, start++);
  }
  const readBytes = pread.mock.calls.reduce((sum, { result = 0 }) => sum + result, 0);
  assert.ok(readBytes > 2_000_000 && readBytes < 2_600_000, `${readBytes} bytes`);
});

test("an entry that is written again with the same term is read from its later record", () => {
  const { disk, wal } = newLog();
  appendSynced(wal, [entry(1), entry(2), entry(3)]);
  appendSynced(wal, [entry(2, 20, 2)]);
  appendSynced(wal, [entry(2), entry(3), entry(4)]);
  assert.deepEqual(
    read(disk, wal, { start: 1, lastIndex: 4, lastTerm: 1 }),
    [1, 2, 3, 4].map((index) => entry(index)),
  );
});

test("reads an entry larger than an extent, even if its segment is deleted during the read", () => {
  const { disk, wal } = newLog();
  const log = [entry(1), entry(2, 700_000), entry(3), entry(4)];
  for (const one of log) {
    appendSynced(wal, [one]);
    wal.prepare();
  }
  const span = { start: 1, lastIndex: 4, lastTerm: 1 };
  assert.deepEqual(
    read(disk, wal, span, () => assert.equal(wal.release(4), 1)),
    log,
  );
  assert.equal(read(disk, wal, span), "its WAL does not reach back to entry 1");
});

test("uncommitted entries from before a leader's snapshot are never read", () => {
  const { disk, wal } = newLog();
  appendSynced(
    wal,
    [1, 2, 3, 4, 5].map((index) => entry(index)),
  );
  wal.appendSnapshot(snapshotAt(4, 2));
  appendSynced(wal, [entry(5, 20, 2)]);
  assert.equal(
    read(disk, wal, { start: 3, lastIndex: 5, lastTerm: 2 }),
    "its WAL does not reach back to entry 3",
  );
  assert.deepEqual(read(disk, wal, { start: 5, lastIndex: 5, lastTerm: 2 }), [entry(5, 20, 2)]);
});

test("does not return a damaged record", () => {
  const { disk, wal } = newLog();
  appendSynced(wal, [entry(1), entry(2), entry(3)]);
  const bytes = must(disk.files().get(lastSegment(wal)), "the segment is there");
  bytes[Buffer.from(bytes).indexOf(entry(2).data)] = 0;
  disk.plant(lastSegment(wal), bytes);
  assert.equal(typeof read(disk, wal, { start: 1, lastIndex: 3, lastTerm: 1 }), "string");
});
