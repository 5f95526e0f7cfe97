import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { scratchDir } from "../lib/testing/scratch.ts";
import { RotatingFile, type Rotation } from "./rotating-file.ts";

const grows: Rotation = {
  fileBytesMax: 20,
  keepDays: 0,
  keepFiles: 0,
  usesLocalTime: false,
  compresses: false,
};

/** Writes 10-byte lines, 1 s apart, and returns the names of the resulting files. */
async function filesAfter(
  dir: string,
  lines: number,
  rotation: Partial<Rotation>,
): Promise<readonly string[]> {
  let ms = Date.UTC(2026, 0, 2, 3, 4, 5, 678);
  const file = new RotatingFile(join(dir, "member.log"), { ...grows, ...rotation }, () => new Date(ms));
  for (let i = 0; i < lines; i++) {
    file.write(`line ${String(i).padStart(4, "0")}\n`);
    ms += 1000;
  }
  await file.cleanedUp();
  return readdirSync(dir).sort();
}

test("rotates a full file to a timestamped name, as etcd does", async (t) => {
  const dir = scratchDir(t);
  assert.deepEqual(await filesAfter(dir, 5, {}), [
    "member-2026-01-02T03-04-07.678.log",
    "member-2026-01-02T03-04-09.678.log",
    "member.log",
  ]);
  assert.equal(
    readFileSync(join(dir, "member-2026-01-02T03-04-07.678.log"), "utf8"),
    "line 0000\nline 0001\n",
  );
  assert.equal(readFileSync(join(dir, "member.log"), "utf8"), "line 0004\n");
});

test("deletes rotated files by count and age, and keeps unrelated files", async (t) => {
  const dir = scratchDir(t);
  const others = ["member-2025.log", "member-2020-01-01T00-00-00.000.txt", "other.log"];
  const ancient = "member-2025-12-24T00-00-00.000.log";
  for (const name of [...others, ancient]) writeFileSync(join(dir, name), "");
  const found = await filesAfter(dir, 9, { keepFiles: 2, keepDays: 7 });
  assert.deepEqual(
    found,
    [
      ...others,
      "member-2026-01-02T03-04-11.678.log",
      "member-2026-01-02T03-04-13.678.log",
      "member.log",
    ].sort(),
  );
  const aged = scratchDir(t);
  writeFileSync(join(aged, ancient), "");
  assert.deepEqual(await filesAfter(aged, 1, { keepDays: 7 }), ["member.log"]);
});

test("compresses rotated files if configured", async (t) => {
  const dir = scratchDir(t);
  assert.deepEqual(await filesAfter(dir, 3, { compresses: true }), [
    "member-2026-01-02T03-04-07.678.log.gz",
    "member.log",
  ]);
  const packed = readFileSync(join(dir, "member-2026-01-02T03-04-07.678.log.gz"));
  assert.equal(gunzipSync(packed).toString(), "line 0000\nline 0001\n");
});
