import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { groupOf } from "./key-group.ts";
import { RecentUsage } from "./recent-usage.ts";

const read = { readCount: 1, writeCount: 0, receivedBytes: 10, sentBytes: 100 };

test("usage counts are exact under light load, and each minute's counts expire four minutes later", () => {
  const usage = new RecentUsage(0);
  for (let minute = 1; minute <= 7; minute++) {
    for (let i = 0; i < 100; i++) usage.noteWrite(utf8("hot"), minute === 1 ? 5000 : i);
    usage.tick(minute * 60_000, [], 1);
    const { keys, startMs } = usage.rows();
    assert.equal(startMs, Math.max(0, minute - 4) * 60_000);
    assert.deepEqual(keys.get("hot"), {
      writeCount: 100 * Math.min(minute, 4),
      largestValueBytes: minute <= 4 ? 5000 : 99,
    });
  }
});

test("with many keys and clients, the usage tables stay bounded and keep the busiest keys, clients and prefixes", () => {
  const usage = new RecentUsage(0);
  const count = 100_000;
  for (let i = 0; i < count; i++) {
    const isHot = i % 5 === 0;
    const key = utf8(isHot ? "/hot/key" : `/tenant-${i}/key`);
    usage.noteWrite(key, i === 77_777 ? 1_000_000 : 100);
    const weight = usage.weightOf(110);
    const client = { user: "", address: isHot ? "hot" : `cold-${i}` };
    if (weight > 0) {
      usage.addToClient(client, read, weight);
      usage.addToPrefix(client, key, read, weight);
    }
    // 10,000 writes per second.
    usage.tick(i / 10, [], 1);
  }
  const { keys, clients, prefixes } = usage.rows();
  assert.ok(keys.size < 1024 && clients.length < 512 && prefixes.length < 512);
  assert.deepEqual(keys.get("/tenant-77777/key"), { writeCount: 1, largestValueBytes: 1_000_000 });
  const estimates = [
    keys.get("/hot/key")?.writeCount,
    clients.find(({ address }) => address === "hot")?.traffic.readCount,
    prefixes.find(({ prefix }) => prefix === "/hot/")?.traffic.readCount,
  ];
  for (const estimate of estimates)
    assert.ok(Math.abs((estimate ?? 0) / (count / 5) - 1) < 0.1, `${estimate}`);
  const rewritten = [...keys].filter(([, { writeCount }]) => writeCount > 1).map(([key]) => key);
  assert.deepEqual(rewritten, ["/hot/key"], "a key that was written once never appears rewritten");
});

test("only the first 512 bytes of a key are kept", () => {
  const usage = new RecentUsage(0);
  for (const end of ["a", "b"]) usage.noteWrite(utf8("k".repeat(100_000) + end), 1);
  assert.deepEqual([...usage.rows().keys], [["k".repeat(512), { writeCount: 2, largestValueBytes: 1 }]]);
});

test("traffic is grouped by key prefix, such as /registry/pods/ for Kubernetes Pods", () => {
  const groups = {
    "/registry/pods/default/web-0": "/registry/pods/",
    "/registry/cilium.io/ciliumnodes/node-1": "/registry/cilium.io/ciliumnodes/",
    "/service/batman/members/db-1": "/service/batman/",
    "/users/4711/name": "/users/",
    "session:9f3a": "session:",
    key000017: "key",
    "4711": "4",
    "\0": "",
    ["x".repeat(1000)]: "x".repeat(128),
  };
  for (const [key, group] of Object.entries(groups)) assert.equal(groupOf(utf8(key)), group);
});
