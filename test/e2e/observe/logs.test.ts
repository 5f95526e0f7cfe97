// People and tools search logs for etcd's messages. These tests trigger each message on real members, and compare the
// per-request lines with those of a real etcd.

import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import type { InputMessage } from "../../conformance/messages.ts";
import { type MemberKind, startMember } from "../../tools/member.ts";
import { preloadLibrary } from "../../tools/preload.ts";
import { TestCluster, type TestMember } from "../support/clusters.ts";
import { logLines } from "../support/command.ts";
import { clientOf, put, succeed } from "../support/kv.ts";

type Line = Readonly<Record<string, unknown>>;

const timeout = 300_000;
const lineTimeoutMs = 60_000;

async function linesOf(member: TestMember, message: string): Promise<readonly Line[]> {
  return logLines(await member.log()).filter(({ msg }) => String(msg).includes(message));
}

/** Waits for a line, and returns the names of its fields. */
async function fieldsOf(member: TestMember, message: string): Promise<string> {
  let found: Line | undefined;
  const isThere = async (): Promise<boolean> => {
    found = (await linesOf(member, message))[0];
    return found !== undefined;
  };
  await eventually(`the line "${message}"`, isThere, lineTimeoutMs);
  const { ts: _ts, caller: _caller, msg: _msg, ...fields } = found as Line;
  return Object.keys(fields).join(" ");
}

const range = { request_range: { key: "a" } };
const requests: readonly (readonly [string, InputMessage])[] = [
  ["Put", { key: "a", value: "value" }],
  ["Put", { key: new Uint8Array([0, 34, 39, 92, 9, 13, 10, 127, 195, 169]), prev_kv: true }],
  ["Range", { key: "a" }],
  [
    "Range",
    { key: "a", range_end: "b", limit: 5, revision: 2, sort_order: 1, sort_target: 2, serializable: true },
  ],
  ["Range", { key: "a", revision: 99 }],
  ["Txn", { compare: [{ result: 0, target: 3, key: "a", value: "value" }], success: [range] }],
  [
    "Txn",
    { success: [range, { request_put: { key: "b", value: "1" } }, { request_txn: { success: [range] } }] },
  ],
  ["DeleteRange", { key: "a", range_end: "b", prev_kv: true }],
  ["LeaseGrant", { ID: 7, TTL: 100 }],
  ["Put", { key: "l", value: "1", lease: 77 }],
  ["Compact", { revision: 2 }],
  ["UserAdd", { name: "u", password: "secret" }],
  ["MemberList", {}],
];

/** Makes every request count as slow, and returns the resulting log lines without the values that vary between runs. */
async function slowLines(kind: MemberKind): Promise<readonly string[]> {
  const flags = ["--warning-apply-duration=1ns", "--warning-unary-request-duration=1ns"];
  const cluster = await TestCluster.open({ kinds: [kind], flags });
  try {
    const member = cluster.member(0);
    const before = (await member.log()).length;
    for (const [method, request] of requests) await member.client.call(method, request);
    await eventually("the last request is logged", async () => (await member.log()).includes("MemberList"));
    const wanted = ["apply request took too long", "request stats"];
    return (
      logLines((await member.log()).slice(before))
        .filter(({ msg }) => wanted.includes(String(msg)))
        // The leader may set the version of the cluster late.
        .filter(({ request }) => !String(request).includes("cluster_version_set"))
        .map(({ ts: _ts, caller: _caller, ...line }) => JSON.stringify(masked(line)))
    );
  } finally {
    await cluster.stop();
  }
}

function masked(line: Line): Line {
  const own = new Set(["took", "time spent", "start time", "remote", "response size", "error"]);
  return Object.fromEntries(
    Object.entries(line).map(([name, value]) => {
      if (own.has(name)) return [name, typeof value];
      if (typeof value !== "string") return [name, value];
      return [name, value.replace(/ID:\d+/, "ID:*").replace(/^size:\d+$/, "size:*")];
    }),
  );
}

test("log lines about slow requests match those of a real etcd", { timeout }, async () => {
  assert.deepEqual(await slowLines("etcdlike"), await slowLines("etcd"));
});

test("a leader logs etcd's messages for snapshots, compactions, late heartbeats, alarms and slow ReadIndex requests", {
  timeout,
}, async (t) => {
  const flags = [
    "--snapshot-count=10",
    "--snapshot-catchup-entries=1",
    "--feature-gates=CompactHashCheck=true",
  ];
  const cluster = await TestCluster.start(t, {
    kinds: ["etcdlike"],
    flags: [...flags, "--compact-hash-check-time=1s"],
  });
  const leader = cluster.member(0);
  for (let i = 0; i < 20; i++) await put(leader.client, "key", "value");
  assert.equal(await fieldsOf(leader, "elected leader"), "level logger");
  const follower = await cluster.join("etcdlike", leader, { isLearner: true });
  assert.equal(
    await fieldsOf(leader, "sent database snapshot"),
    "level snapshot-index remote-peer-id bytes size",
  );
  assert.equal(await fieldsOf(follower, "applySnapshot: opened snapshot backend"), "level");
  assert.equal(
    await fieldsOf(follower, "applied snapshot"),
    "level current-snapshot-index current-applied-index incoming-leader-snapshot-index incoming-leader-snapshot-term",
  );
  await cluster.promote(follower, leader);

  await succeed(leader.client, "Compact", { revision: 10, physical: true });
  assert.equal(
    await fieldsOf(leader, "finished scheduled compaction"),
    "level compact-revision took hash current-db-size-bytes current-db-size current-db-size-in-use-bytes current-db-size-in-use",
  );
  assert.equal(await fieldsOf(leader, "finished compaction hash check"), "level number-of-hashes-checked");

  process.kill(leader.process.pid, "SIGSTOP");
  await delay(400);
  process.kill(leader.process.pid, "SIGCONT");
  assert.equal(
    await fieldsOf(
      leader,
      "leader failed to send out heartbeat on time; took too long, leader is overloaded",
    ),
    "level to heartbeat-interval expected-duration exceeded-duration",
  );

  await succeed(leader.client, "Alarm", { action: 1, memberID: 7, alarm: 1 });
  await fetch(`http://${leader.endpoint}/health`);
  await fieldsOf(leader, "serving /health false due to an alarm");
  const [alarm] = await linesOf(leader, "serving /health false due to an alarm");
  assert.equal(alarm?.["alarm"], "memberID:7 alarm:NOSPACE ");

  await follower.kill();
  void leader.client.call("Range", { key: "key" });
  assert.equal(
    await fieldsOf(leader, "waiting for ReadIndex response took too long, retrying"),
    "level sent-request-id retry-timeout",
  );
});

test("a slow fdatasync is logged", { timeout }, async (t) => {
  const trigger = join(scratchDir(t), "trigger");
  const member = await startMember(t, {
    kind: "etcdlike",
    readyTimeoutMs: 90_000,
    env: {
      LD_PRELOAD: preloadLibrary(join(import.meta.dirname, "..", "support", "disk-fault.c")),
      FAULT_TRIGGER: trigger,
      FAULT_PATH: "/wal/",
      FAULT_CALL: "sync",
      FAULT_DELAY_MS: "1500",
      UV_USE_IO_URING: "0",
    },
  });
  const client = clientOf(t, member);
  await writeFile(trigger, "");
  await put(client, "key", "value");
  await eventually("the line", async () =>
    (await readFile(member.logFile, "utf8")).includes("slow fdatasync"),
  );
});
