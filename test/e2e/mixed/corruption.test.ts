// A member whose data differs from its peers': which check detects it, what clients see while the CORRUPT alarm is
// active, and how the cluster recovers. divergence.test.ts has more cases in which the member exits.

import assert from "node:assert/strict";
import { test } from "node:test";
import { exitCodes } from "../../../node/lib/fatal.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import type { Message } from "../../conformance/messages.ts";
import { damageStore } from "../../tools/damage.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import type { MemberKind } from "../../tools/member.ts";
import { fill } from "../support/bulk.ts";
import { expectAgreement, TestCluster, type TestMember } from "../support/clusters.ts";
import { keyValue, put, revisionOf, succeed } from "../support/kv.ts";

const timeout = 400_000;
const original = "a sound value";
const damaged = "a wrong value";
const corrupt = { ok: false, code: 15, text: "etcdserver: corrupt cluster" };

interface Check {
  readonly name: string;
  readonly flags: readonly string[];
  /** The message that the leader logs after each check. */
  readonly done: string;
  /** Creates the work that the check needs, such as a compaction. */
  readonly begin?: (leader: TestMember) => Promise<unknown>;
}

const compactionCheck: Check = {
  name: "the compaction hash check",
  flags: ["--feature-gates=CompactHashCheck=true", "--compact-hash-check-time=1s"],
  done: "finished compaction hash check",
  async begin({ client }) {
    const revision = revisionOf(await succeed(client, "Range", { key: "a" }));
    await succeed(client, "Compact", { revision });
  },
};

const periodic: Check = {
  name: "the periodic check",
  flags: ["--corrupt-check-time=1s"],
  done: "finished peer corruption check",
};

interface Scenario {
  readonly check: Check;
  readonly kinds: readonly MemberKind[];
  /** The indexes of the leader and of the corrupted member. */
  readonly leaderIndex: number;
  readonly corruptIndex: number;
}

const scenarios: readonly Scenario[] = [
  { check: compactionCheck, kinds: ["etcdlike", "etcd", "etcdlike"], leaderIndex: 0, corruptIndex: 1 },
  { check: periodic, kinds: ["etcdlike", "etcdlike", "etcd"], leaderIndex: 0, corruptIndex: 2 },
];

for (const { check, kinds, leaderIndex, corruptIndex } of scenarios) {
  const name = `${check.name} of an ${kinds[leaderIndex]} leader detects a corrupted ${kinds[corruptIndex]} member, and replacing the member fixes it`;
  test(name, { timeout }, async (t) => {
    const cluster = await TestCluster.start(t, { kinds, flags: check.flags });
    const leader = cluster.member(leaderIndex);
    const victim = cluster.member(corruptIndex);
    await cluster.moveLeader(leader);
    await put(leader.client, "a", original);
    await expectAgreement(cluster);
    await victim.stop();
    await damageStore(victim, { original, damaged });

    // With the initial corruption check, the member fails to start.
    const flags = [`--feature-gates=${gatesOf(check)}InitialCorruptCheck=true`];
    await assert.rejects(victim.start("new", { flags }), /found data inconsistency with peers/);

    // Without that check, the member serves wrong data until the leader's check runs.
    await victim.start();
    const id = await cluster.hexIdOf(victim, leader);
    await check.begin?.(leader);
    await eventually("the alarm", async () => (await alarmsOf(leader)).length > 0);
    assert.deepEqual(await alarmsOf(leader), [`${id} CORRUPT`]);

    for (const member of cluster.running) {
      await eventually(`${member.name} rejects writes`, async () => {
        const outcome = await member.client.call("Put", { key: "b", value: "" });
        return !outcome.ok && outcome.code === corrupt.code;
      });
      for (const [method, request] of [
        ["Put", { key: "b", value: "" }],
        ["DeleteRange", { key: "a" }],
        ["LeaseGrant", { TTL: 60 }],
      ] as const)
        assert.deepEqual(await member.client.call(method, request), corrupt, `${method} at ${member.name}`);
      assert.equal(await keyValue(member.client, "a"), member === victim ? damaged : original);
      const responses = await Promise.all(["health", "readyz", "livez"].map((path) => get(member, path)));
      assert.match(responses.join(), /^503 .*ALARM CORRUPT.*,503 .*data_corruption failed.*,200 /s);
    }

    // The fix is to replace the member. The new member gets its data from the others.
    await victim.stop();
    await cluster.remove(victim, leader);
    await cluster.join(victim.kind, leader);
    await expectAgreement(cluster);
    await etcdctl(leader, "alarm", "disarm");
    await put(leader.client, "a", "written again");
    await expectAgreement(cluster);

    const checkedCount = await countOf(await cluster.leader(), check.done);
    await check.begin?.(leader);
    await eventually("two further checks", async () => {
      return (await countOf(await cluster.leader(), check.done)) >= checkedCount + 2;
    });
    assert.deepEqual(await alarmsOf(leader), []);
    assert.match(await get(leader, "health"), /^200 /);
  });
}

for (const kinds of [
  ["etcdlike", "etcd", "etcdlike"],
  ["etcd", "etcdlike", "etcdlike"],
] as const) {
  const name = `an ${kinds[0]} leader detects a corrupted ${kinds[1]} member in a store that is too large for a hash in every compaction`;
  test(name, { timeout }, async (t) => {
    const cluster = await TestCluster.start(t, { kinds, flags: compactionCheck.flags });
    const [leader, victim, other] = [cluster.member(0), cluster.member(1), cluster.member(2)];
    await cluster.moveLeader(leader);
    await put(leader.client, "a", original);
    await fill(leader.client, 7_000, 10_000);
    await expectAgreement(cluster);
    await victim.stop();
    await damageStore(victim, { original, damaged });
    await victim.start();
    await cluster.moveLeader(leader);
    const id = await cluster.hexIdOf(victim, leader);

    const compact = async () => {
      const revision = revisionOf(await succeed(leader.client, "Put", { key: "b", value: "" })) - 1;
      await succeed(leader.client, "Compact", { revision });
    };
    const compactions = async () => (await other.log()).match(/"finished scheduled compaction".*/g) ?? [];
    await compact();
    await eventually("the compaction", async () => (await compactions()).length > 0);
    assert.doesNotMatch((await compactions()).join(), /"hash"/);
    // etcd compares only the hashes of compactions, which etcdlike computes after the first request for one.
    if (leader.kind === "etcd") {
      const checkedCount = await countOf(leader, compactionCheck.done);
      await eventually(
        "two checks",
        async () => (await countOf(leader, compactionCheck.done)) >= checkedCount + 2,
      );
      // If a check came when only the victim had finished, etcd would find no majority, and name no member.
      process.kill(victim.process.pid, "SIGSTOP");
      await compact();
      await eventually("the second compaction", async () => (await compactions()).length > 1);
      process.kill(victim.process.pid, "SIGCONT");
    }
    await eventually("the alarm", async () => (await alarmsOf(leader)).length > 0);
    assert.deepEqual(await alarmsOf(leader), [`${id} CORRUPT`]);
    if (victim.kind === "etcdlike") assert.equal((await victim.ended()).code, exitCodes.STORE_DAMAGED);
  });
}

test("a large store is compared in parts during writes and compactions, up to its last record", {
  timeout,
}, async (t) => {
  const kinds = ["etcdlike", "etcdlike", "etcdlike"] as const;
  const cluster = await TestCluster.start(t, { kinds, flags: compactionCheck.flags });
  const [leader, victim, other] = [cluster.member(0), cluster.member(1), cluster.member(2)];
  await cluster.moveLeader(leader);
  await fill(leader.client, 7_000, 10_000);
  await put(leader.client, "a", original);
  await eventually("the flushed store is large", async () => {
    return Number((await succeed(leader.client, "Status", {}))["dbSizeInUse"]) > 64 * 1024 ** 2;
  });
  await eventually("a successful check", async () => {
    const revision = revisionOf(await succeed(leader.client, "Put", { key: "b", value: "" }));
    await succeed(leader.client, "Compact", { revision });
    return (await countOf(leader, "successfully checked hash on whole cluster")) > 0;
  });
  assert.deepEqual(await alarmsOf(leader), []);
  assert.doesNotMatch(await leader.log(), /"finished scheduled compaction".*"hash"/);

  await victim.stop();
  await damageStore(victim, { original, damaged });
  await victim.start();
  assert.equal(await keyValue(victim.client, "a"), damaged);
  // A new leader starts a check at once.
  await cluster.moveLeader(other);
  assert.equal((await victim.ended()).code, exitCodes.STORE_DAMAGED);
  await put(other.client, "b", "");
  assert.deepEqual(await alarmsOf(other), []);
});

function gatesOf({ flags }: Check): string {
  return flags.includes("--feature-gates=CompactHashCheck=true") ? "CompactHashCheck=true," : "";
}

async function alarmsOf({ client }: TestMember): Promise<readonly string[]> {
  const { alarms } = await succeed(client, "Alarm", {});
  return ((alarms ?? []) as readonly Message[]).map(
    ({ memberID, alarm }) => `${(memberID as bigint).toString(16)} ${alarm}`,
  );
}

async function countOf(member: TestMember, line: string): Promise<number> {
  return (await member.log()).split(line).length - 1;
}

async function get({ process }: TestMember, path: string): Promise<string> {
  const response = await fetch(`${process.clientUrl}/${path}`);
  return `${response.status} ${await response.text()}`;
}
