import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { test } from "node:test";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { diskReserveBytes } from "../free-space.ts";
import { ReceivedFile } from "./received-file.ts";

const mebibyte = 1024 * 1024;

test("a snapshot of known size is rejected up front if the disk cannot hold both the file and the store built from it", async (t) => {
  const dir = scratchDir(t);
  const free = async (): Promise<number> => diskReserveBytes + 1999;
  await assert.rejects(ReceivedFile.create(dir, "file", 1000, free), {
    code: "ENOSPC",
    message:
      `a snapshot from another member needs 2000 bytes and a reserve of ${diskReserveBytes}, ` +
      `but only ${diskReserveBytes + 1999} bytes are free in ${dir}`,
  });
  assert.deepEqual(readdirSync(dir), []);
  const file = await ReceivedFile.create(dir, "file", 999, free);
  await file.abort();
  assert.deepEqual(readdirSync(dir), []);
});

test("writing a snapshot of unknown size fails with ENOSPC when free disk space falls to the reserved minimum", async (t) => {
  const dir = scratchDir(t);
  let freeBytes = diskReserveBytes + 40 * mebibyte;
  const file = await ReceivedFile.create(dir, "file", undefined, async () => freeBytes);
  const write = async (): Promise<void> => {
    freeBytes -= mebibyte;
    await file.write(new Uint8Array(mebibyte));
  };
  for (let written = 0; written < 32; written++) await write();
  await assert.rejects(
    async () => {
      for (let written = 32; written < 64; written++) await write();
    },
    { code: "ENOSPC" },
  );
  assert.ok(freeBytes > diskReserveBytes - 16 * mebibyte, "it is noticed early");
  await file.abort();
  assert.deepEqual(readdirSync(dir), []);
});

test("finishing a snapshot file keeps it on disk, and fails if there is no space for the store that will be built from it", async (t) => {
  const dir = scratchDir(t);
  let freeBytes = diskReserveBytes + 10;
  const file = await ReceivedFile.create(dir, "file", undefined, async () => freeBytes);
  await file.write(Uint8Array.of(1, 2, 3));
  await file.finish();
  assert.deepEqual([...readFileSync(file.path)], [1, 2, 3]);
  await file.remove();
  assert.deepEqual(readdirSync(dir), []);

  const other = await ReceivedFile.create(dir, "other", undefined, async () => freeBytes);
  await other.write(new Uint8Array(11));
  freeBytes = diskReserveBytes;
  await assert.rejects(other.finish(), /the store of a snapshot from another member needs 11 bytes/);
  await other.remove();
});

test("buffers small writes, and stores all bytes in order", async (t) => {
  const file = await ReceivedFile.create(scratchDir(t), "file", undefined);
  const sizes = new Set<number>();
  const pieces: Uint8Array[] = [];
  for (let number = 0; number < 40; number++) {
    const piece = new Uint8Array(65_537).fill(number);
    pieces.push(piece);
    await file.write(piece);
    sizes.add(statSync(file.path).size);
  }
  assert.deepEqual([...sizes], [0, mebibyte, 2 * mebibyte]);
  await file.finish();
  assert.ok(readFileSync(file.path).equals(Buffer.concat(pieces)));
});
