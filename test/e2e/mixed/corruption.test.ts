// A member whose data differ from those of the others, from its first start with them to the end of the alarm: who notices,
// what clients see meanwhile, and how the cluster becomes whole again.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import type { Message } from "../../conformance/messages.ts";
import { damageStore } from "../../tools/damage.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import type { MemberKind } from "../../tools/member.ts";
import { expectAgreement, type Place, TestCluster } from "../support/clusters.ts";
import { keyValue, put, revisionOf, succeed } from "../support/kv.ts";

const timeout = 400_000;
const sound = "a sound value";
const damaged = "a wrong value";
const corrupt = { ok: false, code: 15, text: "etcdserver: corrupt cluster" };

interface Check {
  readonly name: string;
  readonly flags: readonly string[];
  /** What the leader prints after each check. */
  readonly done: string;
  /** Gives the check something to look at. */
  readonly begin?: (leader: Place) => Promise<unknown>;
}

const atCompactions: Check = {
  name: "a look at compactions",
  flags: ["--feature-gates=CompactHashCheck=true", "--compact-hash-check-time=1s"],
  done: "finished compaction hash check",
  async begin({ client }) {
    const revision = revisionOf(await succeed(client, "Range", { key: "a" }));
    await succeed(client, "Compact", { revision });
  },
};

const periodic: Check = {
  name: "a look at all data",
  flags: ["--corrupt-check-time=1s"],
  done: "finished peer corruption check",
};

interface World {
  readonly check: Check;
  readonly kinds: readonly MemberKind[];
  /** Places of the members that lead and that have other data. */
  readonly leads: number;
  readonly differs: number;
}

const worlds: readonly World[] = [
  { check: atCompactions, kinds: ["etcdlike", "etcdlike", "etcdlike"], leads: 0, differs: 1 },
  { check: periodic, kinds: ["etcdlike", "etcdlike", "etcd"], leads: 0, differs: 2 },
  { check: atCompactions, kinds: ["etcd", "etcdlike", "etcdlike"], leads: 0, differs: 1 },
];

for (const { check, kinds, leads, differs } of worlds) {
  const name = `${check.name} by a leading ${kinds[leads]} finds an ${kinds[differs]} with other data, and a new member cures it`;
  test(name, { timeout }, async (t) => {
    const cluster = await TestCluster.start(t, { kinds, flags: check.flags });
    const leader = cluster.place(leads);
    const victim = cluster.place(differs);
    await cluster.moveLeader(leader);
    await put(leader.client, "a", sound);
    await expectAgreement(cluster);
    await victim.stop();
    await damageStore(victim, { sound, damaged });

    // The first check: who looks before it serves does not serve.
    const flags = [`--feature-gates=${gatesOf(check)}InitialCorruptCheck=true`];
    await assert.rejects(victim.start("new", { flags }), /found data inconsistency with peers/);

    // Who does not look serves wrong data until the leader's check.
    await victim.start();
    const id = await cluster.hexIdOf(victim, leader);
    await check.begin?.(leader);
    await eventually("the alarm", async () => (await alarmsOf(leader)).length > 0);
    assert.deepEqual(await alarmsOf(leader), [`${id} CORRUPT`]);

    for (const place of cluster.running) {
      await eventually(`${place.name} refuses writes`, async () => {
        const outcome = await place.client.call("Put", { key: "b", value: "" });
        return !outcome.ok && outcome.code === corrupt.code;
      });
      for (const [method, request] of [
        ["Put", { key: "b", value: "" }],
        ["DeleteRange", { key: "a" }],
        ["LeaseGrant", { TTL: 60 }],
      ] as const)
        assert.deepEqual(await place.client.call(method, request), corrupt, `${method} at ${place.name}`);
      assert.equal(await keyValue(place.client, "a"), place === victim ? damaged : sound);
      const answers = await Promise.all(["health", "readyz", "livez"].map((path) => get(place, path)));
      assert.match(answers.join(), /^503 .*ALARM CORRUPT.*,503 .*data_corruption failed.*,200 /s);
    }

    // The cure is another member in its place, with data of the others.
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

function gatesOf({ flags }: Check): string {
  return flags.includes("--feature-gates=CompactHashCheck=true") ? "CompactHashCheck=true," : "";
}

async function alarmsOf({ client }: Place): Promise<readonly string[]> {
  const { alarms } = await succeed(client, "Alarm", {});
  return ((alarms ?? []) as readonly Message[]).map(
    ({ memberID, alarm }) => `${(memberID as bigint).toString(16)} ${alarm}`,
  );
}

async function countOf(place: Place, line: string): Promise<number> {
  return (await place.log()).split(line).length - 1;
}

async function get({ process }: Place, path: string): Promise<string> {
  const response = await fetch(`${process.clientUrl}/${path}`);
  return `${response.status} ${await response.text()}`;
}
