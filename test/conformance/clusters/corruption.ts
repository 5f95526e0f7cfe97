// A member whose store was modified while it was stopped: which check detects that, and how the cluster reacts. An etcdlike
// member that differs from a majority exits instead of causing an alarm (test/e2e/mixed), so here there is no majority, or
// the damaged member is etcd.

import { must } from "../../../node/lib/assert.ts";
import type { ClusterMember } from "../../tools/cluster.ts";
import { damageStore } from "../../tools/damage.ts";
import type { Message } from "../messages.ts";
import { type ClusterGroup, type ClusterRun, pause } from "./run.ts";

const originalValue = "a sound value";
const keyCount = 3;

/** Stops the member and changes values in its store, but not in its WAL. */
async function damage(t: ClusterRun, member: ClusterMember): Promise<void> {
  await t.cluster.end(member);
  await damageStore(member, { original: originalValue, damaged: "a wrong value" });
}

async function write(t: ClusterRun): Promise<Record<"leader" | "victim" | "witness", ClusterMember>> {
  const { leader, followers } = await t.roles();
  for (let i = 0; i < keyCount; i++) await t.mustCall(leader, "Put", { key: `k${i}`, value: originalValue });
  const victim = must(followers[0], "there are followers");
  await t.eventually("the follower has the keys", async () => {
    const { kvs } = await t.mustCall(victim, "Range", { key: `k${keyCount - 1}`, serializable: true });
    return (kvs as readonly Message[] | undefined)?.length === 1;
  });
  return { leader, victim, witness: must(followers[1], "there are two followers") };
}

async function recordAlarm(t: ClusterRun, leader: ClusterMember): Promise<void> {
  await t.until(leader, "Alarm", {}, (outcome) => {
    if (!outcome.ok) return false;
    return ((outcome.response["alarms"] as readonly Message[] | undefined)?.length ?? 0) > 0;
  });
  await t.call(leader, "Put", { key: "a", value: "b" });
}

export const corruptionCases: ClusterGroup = {
  name: "corruption, by compactions",
  flags: ["--feature-gates=CompactHashCheck=true", "--compact-hash-check-time=1s"],
  cases: [
    {
      name: "a corrupted member fails the initial check, and without it the compaction hash check raises the alarm",
      async run(t) {
        const { leader, victim, witness } = await write(t);
        await damage(t, victim);
        const gates = "--feature-gates=CompactHashCheck=true,InitialCorruptCheck=true";
        const start = await t.cluster.run(victim, "new", [gates]).then(
          () => "it starts",
          (error: Error) => /found data inconsistency with peers/.exec(error.message)?.[0] ?? error.message,
        );
        t.record(start);
        await t.cluster.run(victim, "new");
        await t.cluster.end(witness);
        await t.mustCall(leader, "Compact", { revision: keyCount });
        await recordAlarm(t, leader);
      },
    },
  ],
};

export const periodicCorruptionCases: ClusterGroup = {
  name: "corruption, from time to time",
  flags: ["--corrupt-check-time=1s"],
  cases: [
    {
      name: "the leader's periodic check detects a corrupted member",
      async run(t) {
        const { leader, victim, witness } = await write(t);
        await damage(t, victim);
        await t.cluster.end(witness);
        // The leader has lost its quorum, and must be the one that is elected again.
        await t.cluster.run(victim, "new", [
          "--election-timeout=30000",
          "--initial-election-tick-advance=false",
        ]);
        await recordAlarm(t, leader);
      },
    },
  ],
};

/** The number of rounds of puts, a deletion and a compaction. Each round waits for a corruption check. */
const roundCount = 4;
const checkMs = 1000;

export const mixedCorruptionCases: ClusterGroup = {
  name: "corruption, among members of both kinds",
  isMixed: true,
  flags: [
    ...["--corrupt-check-time=1s", "--feature-gates=CompactHashCheck=true"],
    "--compact-hash-check-time=1s",
  ],
  cases: [
    {
      name: "identical histories never raise a corruption alarm, whichever member is leader",
      async run(t) {
        for (const leader of [t.cluster.member(1), t.cluster.member(0)]) {
          const before = (await t.roles()).leader;
          if (before !== leader) await t.mustCall(before, "MoveLeader", { targetID: await t.idOf(leader) });
          for (let round = 0; round < roundCount; round++) {
            for (const key of ["a", "b", "c"]) await t.mustCall(leader, "Put", { key, value: `${round}` });
            const { header } = await t.mustCall(leader, "DeleteRange", { key: round % 2 === 0 ? "a" : "b" });
            await t.mustCall(leader, "Compact", { revision: (header as Message)["revision"] as bigint });
            await pause(checkMs);
          }
          await t.call(leader, "Alarm", {});
        }
      },
    },
    {
      name: "corruption is detected between etcd and etcdlike members",
      async run(t) {
        const { leader, victim } = await write(t);
        await damage(t, victim);
        await t.cluster.run(victim, "new");
        await recordAlarm(t, leader);
      },
    },
  ],
};
