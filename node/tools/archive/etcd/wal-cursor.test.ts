import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeId } from "../../../lib/ids.ts";
import type { Segment } from "../../../storage/wal/segments.ts";
import { UnknownEntryError } from "./errors.ts";
import { MemoryWal } from "./testing/memory-wal.ts";
import { checkpointAt, RewrittenError, WalCursor } from "./wal-cursor.ts";
import { LostRecordsError } from "./wal-records.ts";

const newWal = () => new MemoryWal({ nodeId: nodeId(1n), clusterId: 2n }, 4_096);
const stateOf = (commit: number) => ({ term: 9, vote: nodeId(0n), commit });

/**
 * Returns a cursor that has read a script. "3@2" writes entry 3 of term 2, "commit:3" a HardState, and "snapshot:3@2" a
 * snapshot record. "applied:3@2" is what the member reports.
 */
function cursorAfter(script: string, startIndex = 1, wal = newWal()): WalCursor {
  const cursor = new WalCursor(wal, checkpointAt(wal.list()[0] as Segment), startIndex);
  for (const word of script.split(" ")) {
    const [index = 0, term = 0] = word.replace(/^\w+:/, "").split("@").map(Number);
    if (word.startsWith("applied")) cursor.noteApplied({ index, term });
    else if (word.startsWith("commit")) wal.add({ kind: "state", state: stateOf(index) });
    else if (word.startsWith("snapshot")) wal.add({ kind: "snapshot", index, term });
    else wal.add({ kind: "entry", entry: { type: "EntryNormal", index, term, data: Uint8Array.of(1) } });
    wal.flush();
    while (cursor.read());
  }
  return cursor;
}

function take(cursor: WalCursor, limits = { lastIndex: 100, bytesMax: 1_000 }): string {
  return cursor
    .take(limits)
    .map(({ index, term }) => `${index}@${term}`)
    .join(" ");
}

const cases: readonly (readonly [name: string, script: string, committed: string, startIndex?: number])[] = [
  ["an entry without proof is not committed", "1@1 2@1", ""],
  ["a HardState commits the entries up to its index", "1@1 2@1 3@1 commit:2", "1@1 2@1"],
  ["an applied entry commits itself and the entries before it", "1@1 2@2 3@2 applied:2@2", "1@1 2@2"],
  ["an applied entry of another term commits nothing", "1@1 2@1 applied:2@2", ""],
  ["an applied entry that the WAL lacks commits nothing", "1@1 2@1 applied:3@1", ""],
  ["a lower HardState does not undo a commit", "1@1 2@1 applied:2@1 3@1 commit:1", "1@1 2@1"],
  [
    "a repeated index replaces that entry and all later ones",
    "1@1 2@1 3@1 2@2 applied:3@1 commit:2",
    "1@1 2@2",
  ],
  ["the member's own snapshot keeps the entries", "1@1 2@1 snapshot:2@1 3@1 commit:3", "1@1 2@1 3@1"],
  [
    "a snapshot record without its HardState changes nothing",
    "1@1 2@1 snapshot:5@2 3@1 commit:3",
    "1@1 2@1 3@1",
  ],
  [
    "entries can still reach a snapshot that a crash has interrupted",
    "1@1 2@1 snapshot:3@2 2@2 3@2 commit:3",
    "1@1 2@2 3@2",
  ],
  [
    "the entries after a received snapshot are read",
    "1@1 snapshot:5@2 6@2 commit:5 7@2 commit:7",
    "6@2 7@2",
    6,
  ],
  [
    "a received snapshot drops the old entries above it",
    "1@1 2@1 3@1 snapshot:2@2 commit:2 applied:3@1",
    "",
    3,
  ],
];

for (const [name, script, committed, startIndex] of cases)
  test(name, () => assert.equal(take(cursorAfter(script, startIndex)), committed));

test("a received snapshot is a gap after the entries that were committed before it", () => {
  for (const snapshot of ["snapshot:3@2 commit:3", "snapshot:9@2 commit:9", "snapshot:3@2 4@2 commit:4"]) {
    const cursor = cursorAfter(`1@1 commit:1 2@1 3@1 4@1 ${snapshot}`);
    assert.equal(take(cursor), "1@1", snapshot);
    assert.throws(() => take(cursor), LostRecordsError, snapshot);
  }
});

test("the last request is never one before a received snapshot", () => {
  assert.equal(cursorAfter("1@1 2@1 commit:1").lastRequestIndex, 1);
  assert.equal(cursorAfter("1@1 commit:1 snapshot:5@2 commit:5").lastRequestIndex, undefined);
  assert.equal(cursorAfter("1@1 commit:1 snapshot:5@2 6@2 commit:6").lastRequestIndex, 6);
});

test("there is no checkpoint while a snapshot record is undecided", () => {
  assert.equal(cursorAfter("1@1 2@1 snapshot:5@2").checkpoint, undefined);
  assert.equal(cursorAfter("1@1 2@1 snapshot:5@2 commit:5").checkpoint?.firstIndex, 6);
});

test("take stops at its limits, but returns at least one entry", () => {
  const cursor = cursorAfter("1@1 2@1 3@1 4@1 commit:4");
  assert.equal(take(cursor, { lastIndex: 4, bytesMax: 1 }), "1@1");
  assert.equal(take(cursor, { lastIndex: 3, bytesMax: 1_000 }), "2@1 3@1");
});

test("overwriting a committed entry is reported, as after --force-new-cluster", () => {
  assert.throws(() => cursorAfter("1@1 2@1 commit:1 applied:2@1 2@2"), RewrittenError);
});

test("a record of an unknown type, or one that cannot be decoded, stops the cursor", () => {
  for (const type of [6, 2]) {
    const wal = newWal();
    wal.add({ kind: "other", type, data: Uint8Array.of(0xff) });
    assert.throws(() => cursorAfter("1@1", 1, wal), UnknownEntryError);
  }
});
