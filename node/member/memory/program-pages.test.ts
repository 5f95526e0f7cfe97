import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { mebibyte } from "../../lib/memory/memory-limit.ts";
import { residentFileBytes } from "./mapped-pages.ts";
import { dropProgramPages, unchangedMappings } from "./program-pages.ts";

test("pages of Node's file leave the resident memory, and its code works as before", () => {
  const work = () => createHash("sha256").update(new Intl.NumberFormat("de").format(1234.5)).digest("hex");
  const expected = work();
  const before = residentFileBytes();
  dropProgramPages();
  const dropped = before - residentFileBytes();
  assert.ok(dropped > 10 * mebibyte, `${dropped} bytes`);
  assert.equal(work(), expected);
});

test("no mapping is dropped that may differ from the file", () => {
  const block = (page: number, access: string, { path = "/bin/node", anonymous = 0, swap = 0 } = {}) =>
    `${page}000-${page + 1}000 ${access} 00000000 fe:00 12    ${path}\n` +
    `Rss:   4 kB\nAnonymous:   ${anonymous} kB\nSwap:   ${swap} kB\nVmFlags: rd\n`;
  const smaps = [
    block(1, "r--p"),
    block(2, "r-xp"),
    block(3, "r-xp", { anonymous: 4 }),
    block(4, "r--p", { swap: 4 }),
    block(5, "r--p"),
    block(6, "rw-p"),
    block(7, "r-xp", { path: "/usr/bin/node" }),
    block(8, "r-xp", { path: "/bin/node2" }),
  ].join("");
  assert.deepEqual(unchangedMappings(smaps, "/bin/node"), [
    { address: 0x1000, bytes: 0x1000 },
    { address: 0x2000, bytes: 0x1000 },
  ]);
});
