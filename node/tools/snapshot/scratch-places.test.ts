import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { must } from "../../lib/assert.ts";
import { utf8 } from "../../lib/bytes.ts";
import { defaultScratchPlaces, spoolInFirstUsable } from "./scratch-places.ts";
import { ScratchError } from "./spool.ts";

test("without a usable directory, a snapshot that is small enough is kept in memory", async () => {
  const places = defaultScratchPlaces("/backups", 0);
  assert.deepEqual(places.map(({ scratchDir }) => scratchDir).slice(-2), ["memory", "/backups"]);
  const file = await must(places.at(-2)?.createFile, "memory is a place")("memory");
  await assert.rejects(file.checkSpace(10 ** 15), /only \d+ bytes of memory may be used/);
  for (const text of ["abc", "def", "ghi"]) await file.append(utf8(text));
  assert.equal(String(await buffer(file.read())), "abcdefghi");
  const target = Buffer.alloc(5);
  assert.deepEqual([file.readAt(target, 2), String(target)], [5, "cdefg"]);
  assert.equal(file.readAt(target, 7), 2);
});

test("a directory on the destination's file system needs space for both files", async () => {
  const [first] = defaultScratchPlaces(`${tmpdir()}/new/backups`, 10 ** 15);
  await assert.rejects(must(first?.createFile, "it has a check")(tmpdir()), /2000000000000000 more bytes/);
});

test("only a problem with the place leads to the next one, and the error names all places", async () => {
  const places = [{ scratchDir: "/a" }, { scratchDir: "/b" }];
  await assert.rejects(
    spoolInFirstUsable(places, ({ scratchDir }) => Promise.reject(new ScratchError([`${scratchDir}: full`]))),
    /cannot keep the snapshot in \/a: full; nor in \/b: full\. Pass .* --scratch-dir$/,
  );
  await assert.rejects(
    spoolInFirstUsable(places, ({ scratchDir }) => Promise.reject(new Error(`canceled in ${scratchDir}`))),
    /canceled in \/a/,
  );
});
