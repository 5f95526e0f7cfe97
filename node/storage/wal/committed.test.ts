import assert from "node:assert/strict";
import { test } from "node:test";
import type { WalSpan } from "../../core/replica/log-store.ts";
import { must } from "../../lib/assert.ts";
import { SeededRandom } from "../../lib/random.ts";
import type { Entry } from "../../wire/raft.ts";
import type { Disk } from "../disk.ts";
import { readCommitted } from "./committed.ts";
import { appendSynced, entry, lastSegment, newLog, snapshotAt } from "./testing/log.ts";

function read(disk: Disk, span: WalSpan, afterFirstStep = () => {}): readonly Entry[] | string {
  const entries: Entry[] = [];
  const reading = readCommitted(disk, "/data/member/wal", span);
  for (let i = 0; ; i++) {
    const { done, value } = reading.next();
    if (done === true) return value ?? entries;
    entries.push(...value);
    if (i === 0) afterFirstStep();
  }
}

test("skips overwritten entries, across segments and from any start index", () => {
  for (let seed = 0; seed < 100; seed++) {
    const random = new SeededRandom(seed);
    const { disk, wal } = newLog();
    const log: Entry[] = [];
    for (let term = 1; term <= 8; term++) {
      log.length -= random.below(log.length + 1) >> 1;
      for (let count = 1 + random.below(20); count > 0; count--) {
        log.push(entry(log.length + 1, random.below(400), term));
        appendSynced(wal, log.slice(-1));
        wal.prepare();
      }
    }
    const { index: lastIndex, term: lastTerm } = must(log[random.below(log.length)], "the log has entries");
    const start = 1 + random.below(lastIndex);
    assert.deepEqual(
      read(disk, { start, lastIndex, lastTerm }),
      log.slice(start - 1, lastIndex),
      `seed ${seed}`,
    );
  }
});

test("reads an entry larger than a block, even if its segment is deleted during the read", () => {
  const { disk, wal } = newLog();
  const log = [entry(1), entry(2, 700_000), entry(3), entry(4)];
  for (const one of log) {
    appendSynced(wal, [one]);
    wal.prepare();
  }
  const span = { start: 1, lastIndex: 4, lastTerm: 1 };
  assert.deepEqual(
    read(disk, span, () => assert.equal(wal.release(4), 1)),
    log,
  );
  assert.equal(read(disk, span), "its WAL does not reach back to entry 1");
});

test("uncommitted entries from before a leader's snapshot are never read", () => {
  const { disk, wal } = newLog();
  appendSynced(
    wal,
    [1, 2, 3, 4, 5].map((index) => entry(index)),
  );
  wal.appendSnapshot(snapshotAt(4, 2));
  appendSynced(wal, [entry(5, 20, 2)]);
  assert.equal(read(disk, { start: 3, lastIndex: 5, lastTerm: 2 }), "its WAL does not reach back to entry 3");
  assert.deepEqual(read(disk, { start: 5, lastIndex: 5, lastTerm: 2 }), [entry(5, 20, 2)]);
});

test("does not return a damaged record", () => {
  const { disk, wal } = newLog();
  appendSynced(wal, [entry(1), entry(2), entry(3)]);
  const bytes = must(disk.files().get(lastSegment(wal)), "the segment is there");
  bytes[Buffer.from(bytes).indexOf(entry(2).data)] = 0;
  disk.plant(lastSegment(wal), bytes);
  assert.equal(typeof read(disk, { start: 1, lastIndex: 3, lastTerm: 1 }), "string");
});
