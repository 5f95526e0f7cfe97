// Damages stores that are too large to be checked before the member serves. The sweep in test/damage has small ones.

import assert from "node:assert/strict";
import { closeSync, openSync, readFileSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { must } from "../../node/lib/assert.ts";
import { exitCodes } from "../../node/lib/fatal.ts";
import { storeCheck } from "../../node/lib/maintenance-limits.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { nodeDisk } from "../../node/storage/disk.ts";
import { pageBuffer } from "../../node/storage/lmdb/pages/page.ts";
import { pageBytes } from "../../node/storage/lmdb/pages/page-size.ts";
import { withTreeFile } from "../../node/storage/lmdb/pages/tree.ts";
import { metricOf } from "../bench/process.ts";
import { headPattern, zeroBlocksWith } from "../tools/damage.ts";
import { dataFileOf } from "../tools/data-file.ts";
import { type Member, startMember } from "../tools/member.ts";
import { bulkKey, fill, wholeBulk } from "./support/bulk.ts";
import { runCommand } from "./support/command.ts";
import { clientOf, put, succeed } from "./support/kv.ts";

const valueBytes = 1_000;
const keyCount = Math.ceil((2 * storeCheck.atStartBytesMax) / valueBytes);
const middleKey = bulkKey(keyCount >>> 1);

/** Returns the data directory of a stopped member. */
async function filled(t: TestContext): Promise<string> {
  const dataDir = join(scratchDir(t), "data");
  const member = await startMember(t, { kind: "etcdlike", dataDir });
  await fill(clientOf(t, member), keyCount, valueBytes);
  await member.stop();
  return dataDir;
}

async function startChecked(t: TestContext, dataDir: string): Promise<Member> {
  const startedSeconds = Date.now() / 1000;
  const member = await startMember(t, { kind: "etcdlike", dataDir });
  await eventually("the checker has completed a pass", async () => {
    return (await metricOf(member, "etcdlike_store_check_completed_timestamp_seconds")) >= startedSeconds;
  });
  return member;
}

async function assertFoundWithoutRequests(t: TestContext, dataDir: string, problem: RegExp): Promise<void> {
  const inspection = await runCommand(["inspect", dataDir]);
  assert.equal(inspection.code, 1);
  assert.match(inspection.stdout, problem);
  const exit = await startMember(t, { kind: "etcdlike", dataDir }).then(
    async (member) => {
      await member.exited;
      await eventually("the log has the reason", async () =>
        readFileSync(member.logFile, "utf8").includes("exit-code"),
      );
      return readFileSync(member.logFile, "utf8");
    },
    // On a busy machine, the checker may be faster than the start.
    String,
  );
  assert.match(exit, new RegExp(`"exit-code":${exitCodes.STORE_DAMAGED}`));
  assert.match(exit, problem);
}

test("a member finds a damaged record that no request reads, and so does inspect", async (t) => {
  const dataDir = await filled(t);
  const file = dataFileOf({ dataDir });
  const bytes = readFileSync(file);
  // In a record, the field of the create revision follows the key.
  const at = bytes.indexOf(`${middleKey}\x10`) + 500;
  bytes[at] = (bytes[at] as number) ^ 1;
  writeFileSync(file, bytes);
  await assertFoundWithoutRequests(t, dataDir, /has a damaged record of the bucket key/);
});

test("a member finds a lost write to its index, and so does inspect", async (t) => {
  const dataDir = await filled(t);
  const file = dataFileOf({ dataDir });
  const pagesWithHead = (bytes: Buffer): number[] =>
    Array.from(
      bytes.toString("latin1").matchAll(new RegExp(headPattern(middleKey), "g")),
      ({ index }) => index - (index % 8192),
    );
  const before = readFileSync(file);
  const member = await startMember(t, { kind: "etcdlike", dataDir });
  await put(clientOf(t, member), middleKey, "newer");
  await member.stop();
  const after = readFileSync(file);
  const transactionOf = (bytes: Buffer) => (one: number, other: number) =>
    bytes.readUInt32LE(other + 8) - bytes.readUInt32LE(one + 8);
  const leafIn = (bytes: Buffer) =>
    pagesWithHead(bytes)
      .filter((page) => bytes.readUInt16LE(page + 18) === 2)
      .sort(transactionOf(bytes))[0] as number;
  // Everything but the page's number is as it was before the put.
  before.copy(after, leafIn(after) + 8, leafIn(before) + 8, leafIn(before) + 8192);
  writeFileSync(file, after);
  await assertFoundWithoutRequests(t, dataDir, /a record is missing from the key index/);
});

for (const [what, method, request] of [
  ["a list", "Range", { ...wholeBulk, keys_only: true }],
  ["a get", "Range", { key: middleKey }],
  ["a put", "Put", { key: middleKey, value: "again" }],
] as const) {
  test(`${what} ends a running member whose index has lost a block since the last check`, async (t) => {
    const member = await startChecked(t, await filled(t));
    const client = clientOf(t, member);
    // Scattered keys make the member look up the next ones with the `lmdb` package.
    for (const n of [10, keyCount - 10, 600, keyCount - 600, 1200])
      await succeed(client, "Range", { key: bulkKey(n) });
    assert.ok(zeroBlocksWith(dataFileOf(member), headPattern(middleKey)) > 0);
    assert.equal((await client.call(method, request)).ok, false);
    assert.equal(await member.exited, exitCodes.STORE_DAMAGED);
  });
}

test("a get ends a running member with STORE_DAMAGED when the length of a record points past the end of the file", async (t) => {
  const member = await startChecked(t, await filled(t));
  const client = clientOf(t, member);
  for (const n of [10, keyCount - 10, 600, keyCount - 600, 1200])
    await succeed(client, "Range", { key: bulkKey(n) });
  const bytes = readFileSync(dataFileOf(member));
  const pattern = headPattern(middleKey);
  // The length takes the first 4 of the 8 bytes before the key.
  const file = openSync(dataFileOf(member), "r+");
  for (let at = bytes.indexOf(pattern); at >= 0; at = bytes.indexOf(pattern, at + 1))
    writeSync(file, Uint8Array.of(1), 0, 1, at - 5);
  closeSync(file);
  assert.equal((await client.call("Range", { key: middleKey })).ok, false);
  assert.equal(await member.exited, exitCodes.STORE_DAMAGED);
});

/** Adds 256^`byte` to each count in the free list of a running member, and writes until it exits. Returns its exit code. */
async function exitAfterWrongCounts(t: TestContext, dataDir: string, byte: number): Promise<number | null> {
  const member = await startChecked(t, dataDir);
  const client = clientOf(t, member);
  // A physical compaction returns after its flush, so the free list does not change while it is damaged.
  await succeed(client, "Compact", { revision: 2, physical: true });
  withTreeFile(nodeDisk, dataFileOf(member), (trees) => {
    const leaf = trees.pageInto(must(trees.meta.freeListRoot, "no page is free"), pageBuffer(1));
    const file = openSync(dataFileOf(member), "r+");
    // Each value begins with its count.
    for (let i = 0; i < leaf.count; i++)
      writeSync(file, Uint8Array.of(1), 0, 1, leaf.number * pageBytes + leaf.keyEnd(leaf.node(i)) + byte);
    closeSync(file);
  });
  await eventually("a put fails", async () => !(await client.call("Put", { key: middleKey })).ok);
  return member.exited;
}

test("a flush ends a running member with STORE_DAMAGED when a count in the free list points past the end of the file", async (t) => {
  assert.equal(await exitAfterWrongCounts(t, await filled(t), 3), exitCodes.STORE_DAMAGED);
});

test("the next start reports a count in the free list that has crashed LMDB", async (t) => {
  const dataDir = await filled(t);
  await exitAfterWrongCounts(t, dataDir, 5);
  await assertFoundWithoutRequests(t, dataDir, /ends before slot/);
});
