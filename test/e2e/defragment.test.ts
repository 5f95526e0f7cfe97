// Online and offline defragmentation: reclaimed space, concurrent requests, and crash safety.

import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import type { TestClient } from "../conformance/client.ts";
import type { Message } from "../conformance/messages.ts";
import { type Member, startMember } from "../tools/member.ts";
import { bulkKey, fill } from "./support/bulk.ts";
import { runCommand } from "./support/command.ts";
import { clientOf, hashKv, keyValue, put, revisionOf, succeed } from "./support/kv.ts";
import { latencyText, putsDuring } from "./support/latency.ts";

const kind = "etcdlike";
const noSpaceCode = 8;
/** The number of kills, spread over the duration of a defragmentation. */
const rounds = isFull ? 40 : 3;

test("after 90 % of the keys are deleted, Defragment reclaims the space during puts and keeps the KV hash", async (t) => {
  const member = await startMember(t, { kind });
  const client = clientOf(t, member);
  const keys = isFull ? 1_000_000 : 20_000;
  await fill(client, keys, 1000);
  const revision = await deleteMostKeys(client, keys);
  const hash = await hashKv(client, revision);
  const before = await sizesOf(client);
  const latencies = await putsDuring(client, succeed(client, "Defragment", {}));
  const after = await sizesOf(client);
  t.diagnostic(`${latencyText(latencies)}; ${text(before)} -> ${text(after)}`);
  assert.ok(latencies.count > 0);
  assert.ok(after.dbSize <= 1.3 * after.dbSizeInUse, text(after));
  assert.ok(after.dbSize < before.dbSize / 4, `${text(before)} ${text(after)}`);
  assert.equal(await hashKv(client, revision), hash);
  await put(client, "later", "x");
  await member.kill();
  assert.deepEqual(storesIn(member.dataDir), ["store-2"]);
  const again = clientOf(t, await startMember(t, { kind, dataDir: member.dataDir }));
  assert.equal(await hashKv(again, revision), hash);
  assert.equal(await keyValue(again, "later"), "x");
});

test("transactions with thousands of keys succeed during and after a defragmentation", async (t) => {
  const client = clientOf(t, await startMember(t, { kind, flags: ["--max-txn-ops=5000"] }));
  await fill(client, 5000, 500);
  for (let round = 0; round < (isFull ? 3 : 1); round++) {
    let isDone = false;
    const running = succeed(client, "Defragment", {}).finally(() => {
      isDone = true;
    });
    do await putMany(client, 5000, `during ${round}`);
    while (!isDone);
    await running;
    await putMany(client, 5000, `after ${round}`);
    assert.equal(await keyValue(client, bulkKey(4999)), `after ${round}`);
  }
});

test("a member recovers from NOSPACE after a delete, a compaction, a defragmentation and an alarm disarm", async (t) => {
  const client = clientOf(
    t,
    await startMember(t, { kind, flags: [`--quota-backend-bytes=${4 * 1024 * 1024}`] }),
  );
  let i = 0;
  while ((await client.call("Put", { key: bulkKey(i), value: "x".repeat(50_000) })).ok) i++;
  const rejected = await client.call("Put", { key: "refused", value: "x" });
  assert.ok(!rejected.ok && rejected.code === noSpaceCode, JSON.stringify(rejected));
  const { header } = await succeed(client, "DeleteRange", { key: "bulk/", range_end: "bulk0" });
  await succeed(client, "Compact", { revision: revisionOf({ header } as Message), physical: true });
  await succeed(client, "Defragment", {});
  const { alarms } = await succeed(client, "Alarm", { action: 0, memberID: 0, alarm: 0 });
  for (const { memberID, alarm } of alarms as readonly Message[]) {
    await succeed(client, "Alarm", { action: 2, memberID: memberID as bigint, alarm: alarmNumber(alarm) });
  }
  await put(client, "taken", "x");
  const { dbSize } = await sizesOf(client);
  assert.ok(dbSize < 1024 * 1024, `${dbSize}`);
});

test("kill -9 at any moment of a defragmentation under load loses nothing and applies nothing twice", async (t) => {
  const dataDir = scratchDir(t);
  let member = await startMember(t, { kind, dataDir });
  let client = clientOf(t, member);
  await fill(client, 10_000, 500);
  const startedMs = performance.now();
  await succeed(client, "Defragment", {});
  const tookMs = performance.now() - startedMs;
  let switched = 0;
  for (let round = 0; round <= rounds; round++) {
    const generation = storesIn(dataDir)[0];
    let acknowledged = 0;
    const counting = (async () => {
      while ((await client.call("Put", { key: "counter", value: `${acknowledged + 1}` })).ok) acknowledged++;
    })();
    const defragmenting = client.call("Defragment", {});
    if (round < rounds) await delay((tookMs * 1.2 * round) / rounds);
    else await defragmenting;
    await member.kill();
    await Promise.all([counting, defragmenting]);
    member = await startMember(t, { kind, dataDir });
    client = clientOf(t, member);
    const stores = storesIn(dataDir);
    assert.equal(stores.length, 1);
    if (stores[0] !== generation) switched++;
    const range = await succeed(client, "Range", { key: "counter" });
    const kv = (range["kvs"] as readonly Message[] | undefined)?.[0];
    const value = kv === undefined ? 0 : Number(new TextDecoder().decode(kv["value"] as Uint8Array));
    assert.ok(value === acknowledged || value === acknowledged + 1, `${value} of ${acknowledged}`);
    // Every put was applied exactly once, so the counter equals the key's version.
    if (kv !== undefined) assert.equal(Number(kv["version"]), value);
    if (kv !== undefined) assert.equal(Number(kv["mod_revision"]), revisionOf(range));
    await succeed(client, "DeleteRange", { key: "counter" });
  }
  t.diagnostic(`${switched} of ${rounds + 1} rounds ended on the new store`);
  assert.ok(switched > 0);
});

test("the defrag command defragments a stopped member and rejects a running one", async (t) => {
  const dataDir = scratchDir(t);
  const member = await startMember(t, { kind, dataDir });
  const client = clientOf(t, member);
  await fill(client, 5000, 1000);
  const revision = await deleteMostKeys(client, 5000);
  const hash = await hashKv(client, revision);
  const rejected = await runCommand(["defrag", "--data-dir", dataDir]);
  assert.equal(rejected.code, 1);
  assert.match(rejected.stderr, /member\/lock is held by another process/);
  await member.stop();
  const before = statSync(join(dataDir, "member", "store-1", "data.mdb")).size;
  const done = await runCommand(["defrag", "--data-dir", dataDir]);
  assert.equal(done.code, 0, done.stderr);
  assert.match(done.stderr, /finished defragmenting directory/);
  assert.deepEqual(storesIn(dataDir), ["store-2"]);
  const after = statSync(join(dataDir, "member", "store-2", "data.mdb")).size;
  assert.ok(after < before / 4, `${before} -> ${after}`);
  const again = clientOf(t, await startMember(t, { kind, dataDir }));
  assert.equal(await hashKv(again, revision), hash);
  const missing = await runCommand(["defrag", "--data-dir", join(dataDir, "nowhere")]);
  assert.match(missing.stderr, /holds no store of etcdlike/);
});

test("a member defragments at startup if that frees at least --bootstrap-defrag-threshold-megabytes", async (t) => {
  const dataDir = scratchDir(t);
  const first = await startMember(t, { kind, dataDir });
  const client = clientOf(t, first);
  await fill(client, 5000, 1000);
  await deleteMostKeys(client, 5000);
  await first.stop();
  const withThreshold = (megabytes: number): Promise<Member> =>
    startMember(t, { kind, dataDir, flags: ["--bootstrap-defrag-threshold-megabytes", String(megabytes)] });
  const highThreshold = await withThreshold(1000);
  assert.match(readFileSync(highThreshold.logFile, "utf8"), /"msg":"Skipping defragmentation"/);
  assert.deepEqual(storesIn(dataDir), ["store-1"]);
  await highThreshold.stop();
  await withThreshold(1);
  await eventually("the new store is the only one", () => storesIn(dataDir).join() === "store-2");
});

/** Deletes 90 % of the keys and compacts. Returns the next revision, whose hash is not one that a compaction cached. */
async function deleteMostKeys(client: TestClient, keys: number): Promise<number> {
  const range = { key: bulkKey(0), range_end: bulkKey(Math.floor(keys * 0.9)) };
  const revision = revisionOf(await succeed(client, "DeleteRange", range));
  await succeed(client, "Compact", { revision, physical: true });
  return await put(client, "behind", "x");
}

async function putMany(client: TestClient, count: number, value: string): Promise<void> {
  const success = Array.from({ length: count }, (_, i) => ({ request_put: { key: bulkKey(i), value } }));
  await succeed(client, "Txn", { success });
}

interface Sizes {
  readonly dbSize: number;
  readonly dbSizeInUse: number;
}

/** Waits until the store has flushed all earlier writes, so that its sizes are accurate. */
async function sizesOf(client: TestClient): Promise<Sizes> {
  let last: Sizes = { dbSize: 0, dbSizeInUse: 0 };
  await eventually(
    "the sizes are stable",
    async () => {
      const before = last;
      const status = await succeed(client, "Status", {});
      last = { dbSize: Number(status["dbSize"]), dbSizeInUse: Number(status["dbSizeInUse"]) };
      await delay(300);
      return before.dbSize === last.dbSize && before.dbSizeInUse === last.dbSizeInUse;
    },
    120_000,
  );
  return last;
}

function text(sizes: Sizes): string {
  return `dbSize ${sizes.dbSize}, in use ${sizes.dbSizeInUse}`;
}

function storesIn(dataDir: string): string[] {
  const member = join(dataDir, "member");
  const stores = readdirSync(member).filter((name) => name.startsWith("store-"));
  assert.ok(stores.includes(readFileSync(join(member, "CURRENT"), "utf8").trim()));
  return stores;
}

function alarmNumber(alarm: unknown): number {
  return alarm === "NOSPACE" ? 1 : Number(alarm);
}
