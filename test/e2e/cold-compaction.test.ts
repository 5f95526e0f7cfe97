// Compactions of a store that is larger than the member's memory, on a disk that serves few reads. The judge is the
// kernel's count of the bytes that the store's thread reads, because every write waits for that thread. It needs root.

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { must } from "../../node/lib/assert.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import type { TestClient } from "../conformance/client.ts";
import { DiskGroup } from "../tools/disk-group.ts";
import { start } from "../tools/member.ts";
import { MemoryGroup } from "../tools/memory-group.ts";
import { bulkKey, fill } from "./support/bulk.ts";
import { clientOf, revisionOf, succeed } from "./support/kv.ts";

const mebibyte = 2 ** 20;
const keyCount = 60_000;
/** Each value has pages of its own, of which LMDB reads the first to free them. */
const valueBytes = 4_200;
const supersededCount = 10_000;
const readsPerSecond = 500;

function storeThreadReadBytes(pid: number): number {
  const tasks = readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}`);
  const store = tasks.find((task) => readFileSync(`${task}/comm`, "utf8").trim() === "store");
  const io = readFileSync(`${must(store, "the member has a store thread")}/io`, "utf8");
  return Number(/^read_bytes: (\d+)/m.exec(io)?.[1]);
}

/** Puts small values in transactions, from eight clients. Rejects if one fails. */
async function putSmall(client: TestClient, count: number, keyOf: (i: number) => string): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) {
      const keys = Array.from({ length: Math.min(125, count - next) }, () => keyOf(next++));
      await succeed(client, "Txn", {
        success: keys.map((key) => ({ request_put: { key, value: "small" } })),
      });
    }
  };
  await Promise.all(Array.from({ length: 8 }, work));
}

test("a burst of writes does not make the store's thread read a compaction's records from a slow disk", {
  timeout: 600_000,
}, async (t) => {
  const memory = new MemoryGroup(256 * mebibyte);
  const disk = new DiskGroup();
  const member = await start({ kind: "etcdlike", prefix: memory.prefix });
  t.after(async () => {
    await member.kill();
    await member.stop();
    memory.remove();
    disk.remove();
  });
  disk.add(member.pid);
  const client = clientOf(t, member);
  await fill(client, keyCount, valueBytes);
  await putSmall(client, supersededCount, (i) => bulkKey(3 * i));
  disk.limitReads(member.dataDir, readsPerSecond);

  const removedCount = async (): Promise<number> => {
    const metrics = await (await fetch(`${member.clientUrl}/metrics`)).text();
    return Number(/^etcd_debugging_mvcc_db_compaction_keys_total (\d+)/m.exec(metrics)?.[1]);
  };
  const readBytesBefore = storeThreadReadBytes(member.pid);
  await succeed(client, "Compact", { revision: revisionOf(await succeed(client, "Status", {})) });
  await eventually("the compaction has begun to remove records", async () => (await removedCount()) > 0);
  await putSmall(client, 40_000, (i) => `new/${i}`);
  await eventually(
    "the compaction has finished",
    () => readFileSync(member.logFile, "utf8").includes("finished scheduled compaction"),
    300_000,
  );
  assert.equal(await removedCount(), supersededCount);

  const readBytes = storeThreadReadBytes(member.pid) - readBytesBefore;
  t.diagnostic(`the store's thread has read ${readBytes} bytes`);
  const headerBytes = supersededCount * 4_096;
  assert.ok(
    readBytes < headerBytes / 10,
    `it has read ${readBytes} bytes, and the headers have ${headerBytes}`,
  );
});
