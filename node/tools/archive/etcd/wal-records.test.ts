import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeId } from "../../../lib/ids.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { MemoryWal } from "./testing/memory-wal.ts";
import type { WalFiles } from "./wal-files.ts";
import { LostRecordsError, WalRecords } from "./wal-records.ts";

/** The reader does not decode data, so the tests tell their records by a type of their own. */
const type = 100;
const state = { term: 1, vote: nodeId(0n), commit: 0 };

const newWal = () => new MemoryWal({ nodeId: nodeId(1n), clusterId: 2n }, 2_048);

function write(wal: MemoryWal, byte: number, count = 1): void {
  wal.add({ kind: "other", type, data: new Uint8Array(count).fill(byte) });
}

const textOf = (data: Uint8Array) => `${data.length} of ${data.at(-1)}`;

/** Returns a function that reads to the end of the WAL, and describes the new records. */
function readerOf(wal: MemoryWal, changes: Partial<WalFiles> = {}): () => string[] {
  const files = {
    path: wal.path,
    identity: () => "",
    list: () => wal.list(),
    read: wal.read.bind(wal),
    ...changes,
  };
  const records = new WalRecords(files, {
    segment: { sequence: 0, firstIndex: 0 },
    offset: 0,
    crc: undefined,
  });
  return () => {
    const texts: string[] = [];
    while (records.read((record) => record.type === type && texts.push(textOf(record.data))));
    return texts;
  };
}

test("every complete record is read once, across partial writes, repairs and cuts", () => {
  for (let seed = 1; seed <= 30; seed++) {
    const [random, wal] = [new SeededRandom(seed), newWal()];
    const read = readerOf(wal);
    const texts: string[] = [];
    for (let step = 0; step < 100; step++) {
      write(wal, step + 1, 1 + random.below(random.below(20) === 0 ? 40_000 : 100));
      wal.flush(random.below(2 * wal.bufferedBytes));
      if (random.below(2) === 0) texts.push(...read());
      if (random.below(8) === 0) wal.repair();
      if (wal.isFull) wal.cut(state);
    }
    const written = wal.written.flatMap((one) =>
      one.kind === "other" && one.type === type ? textOf(one.data) : [],
    );
    assert.deepEqual([...texts, ...read()], written, `seed ${seed}`);
  }
});

test("a record above the size of the buffer is read", () => {
  const wal = newWal();
  write(wal, 7, 1_500_000);
  write(wal, 8);
  wal.flush();
  assert.deepEqual(readerOf(wal)(), ["1500000 of 7", "1 of 8"]);
});

test("a record that is written just before the next segment appears is not skipped", () => {
  const wal = newWal();
  write(wal, 7);
  const list = () => {
    if (wal.list().length === 1) wal.cut(state);
    return wal.list();
  };
  assert.deepEqual(readerOf(wal, { list })(), ["1 of 7"]);
});

test("a purged segment is reported", () => {
  const wal = newWal();
  const read = readerOf(wal);
  read();
  wal.cut(state);
  wal.purge();
  assert.throws(read, /has been purged/);
});

test("a wrong checksum means damage only once a later segment exists", () => {
  const wal = newWal();
  write(wal, 7, 16);
  wal.flush();
  const read = readerOf(wal, {
    read(segment, offset, target) {
      const count = wal.read(segment, offset, target);
      const at = Buffer.from(target.subarray(0, count)).indexOf(Buffer.alloc(16, 7));
      if (at >= 0) target[at] = 8;
      return count;
    },
  });
  assert.deepEqual(read(), []);
  wal.cut(state);
  assert.throws(read, LostRecordsError);
});
