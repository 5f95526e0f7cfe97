// The chaos scenarios: faults injected into a cluster under traffic. Each scenario ends with the fault removed and
// every member running. It returns evidence that the fault had an effect, or throws if it had none.

import {
  closeSync,
  openSync,
  readdirSync,
  readSync,
  rmSync,
  statSync,
  truncateSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import type { TestMember } from "../e2e/support/clusters.ts";
import type { Harness } from "./harness.ts";

export interface Scenario {
  readonly name: string;
  readonly flags?: readonly string[];
  readonly diskMib?: number;
  readonly valueBytes?: number;
  readonly run: (harness: Harness) => Promise<string>;
}

const faultMs = isFull ? 4_000 : 3_000;
const repeatCount = isFull ? 3 : 2;
const exitTimeoutMs = 60_000;
const snapshotFailure = "failed to send database snapshot";
/** Snapshot attempts back off, so there should be only a few. */
const attemptsMax = 10;
const smallLog = ["--snapshot-count=50", "--snapshot-catchup-entries=10", "--wal-segment-bytes=262144"];

export const scenarios: readonly Scenario[] = [
  {
    name: "kill the leader",
    run: async (harness) => {
      const { leader, one } = await harness.roles();
      await leader.kill();
      const next = await harness.awaitNewLeader(leader, one);
      await harness.awaitProgress();
      await leader.start();
      return `${next} leads`;
    },
  },
  {
    name: "kill a follower repeatedly",
    run: async (harness) => {
      const { one } = await harness.roles();
      for (let kill = 0; kill < repeatCount; kill++) {
        await one.kill();
        await harness.awaitFailure(one);
        await harness.awaitProgress();
        await one.start();
      }
      return `its clients saw failures ${repeatCount} times`;
    },
  },
  {
    name: "kill two of three",
    run: async (harness) => {
      const { leader, one } = await harness.roles();
      await Promise.all([leader.kill(), one.kill()]);
      const stopped = await nothingIsAcknowledged(harness);
      await Promise.all([leader.start(), one.start()]);
      return stopped;
    },
  },
  {
    name: "kill all",
    run: async (harness) => {
      await Promise.all(harness.cluster.members.map((member) => member.kill()));
      await Promise.all(harness.cluster.members.map((member) => harness.awaitFailure(member)));
      const stopped = await nothingIsAcknowledged(harness);
      await Promise.all(harness.cluster.members.map((member) => member.start()));
      return `all clients saw failures, ${stopped}`;
    },
  },
  {
    name: "stop and start all members, one at a time",
    run: async (harness) => {
      for (const member of harness.cluster.members) {
        await member.stop();
        await harness.awaitFailure(member);
        await harness.awaitProgress(50);
        await member.start();
      }
      return "the clients of each member saw failures";
    },
  },
  {
    name: "pause the leader",
    run: async (harness) => {
      const { leader, one } = await harness.roles();
      signal(leader, "SIGSTOP");
      const next = await harness.awaitNewLeader(leader, one);
      await harness.awaitProgress();
      signal(leader, "SIGCONT");
      return `${next} leads`;
    },
  },
  {
    name: "pause a follower",
    run: async (harness) => {
      const { one } = await harness.roles();
      signal(one, "SIGSTOP");
      await harness.awaitProgress();
      const response = await Promise.race([one.client.call("Status", {}), delay(1_000)]);
      signal(one, "SIGCONT");
      if (response !== undefined) throw new Error("a paused member responded");
      return "it did not respond";
    },
  },
  {
    name: "pause all",
    run: async (harness) => {
      for (const member of harness.cluster.members) signal(member, "SIGSTOP");
      const stopped = await nothingIsAcknowledged(harness);
      for (const member of harness.cluster.members) signal(member, "SIGCONT");
      return stopped;
    },
  },
  {
    name: "partition the leader",
    run: async (harness) => {
      const { leader, one } = await harness.roles();
      harness.linkOf(leader).setUp(false);
      const next = await harness.awaitNewLeader(leader, one);
      await harness.awaitProgress();
      harness.linkOf(leader).setUp(true);
      return `${next} leads`;
    },
  },
  {
    name: "partition a follower",
    run: async (harness) => {
      const { one } = await harness.roles();
      harness.linkOf(one).setUp(false);
      await delay(faultMs);
      const response = await Promise.race([one.client.call("Status", {}), delay(500)]);
      harness.linkOf(one).setUp(true);
      if (response !== undefined) throw new Error("a partitioned member responded");
      return "it did not respond";
    },
  },
  {
    name: "flap the leader's link",
    run: async (harness) => {
      const { leader, one } = await harness.roles();
      const before = await harness.termOf(one);
      for (let cut = 0; cut < repeatCount; cut++) {
        harness.linkOf(leader).setUp(false);
        await delay(1_200);
        harness.linkOf(leader).setUp(true);
        await delay(300);
      }
      const after = await harness.termOf(one);
      if (after === before) throw new Error(`the term is still ${before}`);
      return `term ${before} to ${after}`;
    },
  },
  {
    name: "partition all members from each other",
    run: async (harness) => {
      for (const member of harness.cluster.members) dropAll(harness, member);
      const stopped = await nothingIsAcknowledged(harness);
      return `${stopped}, ${heal(harness)}`;
    },
  },
  {
    name: "partition the leader from one follower only",
    run: async (harness) => {
      const { leader, one } = await harness.roles();
      harness.linkOf(leader).dropFrom(harness.linkOf(one));
      harness.linkOf(one).dropFrom(harness.linkOf(leader));
      return withoutElections(harness);
    },
  },
  {
    name: "drop packets from the leader to one follower",
    run: async (harness) => {
      const { leader, one } = await harness.roles();
      harness.linkOf(one).dropFrom(harness.linkOf(leader));
      return withoutElections(harness);
    },
  },
  {
    name: "drop packets from one follower to the leader",
    run: async (harness) => {
      const { leader, one } = await harness.roles();
      harness.linkOf(leader).dropFrom(harness.linkOf(one));
      return withoutElections(harness);
    },
  },
  {
    name: "partition the followers from each other",
    run: async (harness) => {
      const { one, two } = await harness.roles();
      harness.linkOf(one).dropFrom(harness.linkOf(two));
      harness.linkOf(two).dropFrom(harness.linkOf(one));
      return withoutElections(harness);
    },
  },
  {
    name: "drop all packets to the leader",
    run: async (harness) => {
      const { leader, one } = await harness.roles();
      dropAll(harness, leader);
      const next = await harness.awaitNewLeader(leader, one);
      await harness.awaitProgress();
      return `${next} leads, ${heal(harness)}`;
    },
  },
  {
    name: "drop 10% of all packets",
    run: async (harness) => {
      for (const member of harness.cluster.members)
        harness.linkOf(member).loseFrom(harness.otherLinks(member), 0.1);
      await delay(faultMs);
      return heal(harness);
    },
  },
  {
    name: "a follower falls behind the compacted Raft log",
    flags: smallLog,
    run: async (harness) => {
      const { one } = await harness.roles();
      await one.kill();
      await harness.awaitProgress(600);
      await one.start();
      await awaitLogLine(one, "applied snapshot");
      return "it was given a snapshot";
    },
  },
  {
    name: "the leader has no disk space for the snapshot that a follower needs",
    diskMib: 60,
    flags: smallLog,
    run: async (harness) => {
      const { leader, one, two } = await harness.roles();
      await one.kill();
      await harness.awaitProgress(600);
      // The member is ready for clients only when it has the snapshot.
      await one.start("new", { readyText: "serving peer traffic" });
      await awaitLogLine(leader, snapshotFailure);
      await delay(faultMs);
      const logs = await Promise.all([leader.log(), two.log()]);
      const attempts = logs.join("").split(snapshotFailure).length - 1;
      if (attempts > attemptsMax) throw new Error(`${attempts} failed snapshots in ${faultMs} ms`);
      harness.resizeDisks(256);
      await awaitLogLine(one, "applied snapshot");
      await awaitLogLine(one, "ready to serve client requests");
      return `given a snapshot once there was free space, after ${attempts} attempts`;
    },
  },
  {
    name: "fill a follower's disk",
    diskMib: 256,
    valueBytes: 2_000,
    flags: smallLog,
    run: async (harness) => fillDisk((await harness.roles()).one),
  },
  {
    name: "fill the leader's disk",
    diskMib: 256,
    valueBytes: 2_000,
    flags: smallLog,
    run: async (harness) => fillDisk((await harness.roles()).leader),
  },
  {
    name: "corrupt a follower's WAL",
    run: async (harness) => {
      const { one } = await harness.roles();
      await harness.awaitProgress();
      await one.kill();
      const walDir = join(one.dataDir, "member", "wal");
      const file = join(
        walDir,
        readdirSync(walDir)
          .filter((name) => name.endsWith(".wal"))
          .sort()[0] ?? "",
      );
      flipByte(file, 2_000);
      return replaceAfterFailedStart(harness, one, "WAL_DAMAGED");
    },
  },
  {
    name: "truncate a follower's store",
    run: async (harness) => {
      const { one } = await harness.roles();
      await harness.awaitProgress();
      await one.kill();
      const memberDir = join(one.dataDir, "member");
      const store = readdirSync(memberDir).find((name) => name.startsWith("store-")) ?? "";
      const file = join(memberDir, store, "data.mdb");
      truncateSync(file, Math.floor(statSync(file).size / 2));
      return replaceAfterFailedStart(harness, one, "STORE_DAMAGED");
    },
  },
  {
    name: "wipe the disk of a follower",
    run: async (harness) => {
      const { one } = await harness.roles();
      await one.kill();
      rmSync(one.dataDir, { recursive: true });
      return replaceAfterFailedStart(harness, one, "DATA_LOST");
    },
  },
  {
    name: "transfer the leadership repeatedly",
    run: async (harness) => {
      const before = await harness.termOf(harness.cluster.member(0));
      for (let move = 0; move < 2; move++)
        for (const member of harness.cluster.members) await harness.cluster.moveLeader(member);
      return `term ${before} to ${await harness.termOf(harness.cluster.member(0))}`;
    },
  },
  {
    name: "replace the leader, learner first",
    run: async (harness) => {
      const { leader, one } = await harness.roles();
      const { host } = leader;
      const next = await harness.cluster.join("etcdlike", one, { isLearner: true, host });
      await harness.cluster.promote(next, one);
      harness.traffic.addMember(next);
      await harness.cluster.remove(leader, one);
      const { log } = await leader.ended();
      if (!log.includes('"reason":"REMOVED"'))
        throw new Error(`the removed leader exited for another reason: ${log}`);
      return "it exited with REMOVED";
    },
  },
];

function signal({ process: child }: TestMember, name: NodeJS.Signals): void {
  process.kill(child.pid, name);
}

function dropAll(harness: Harness, member: TestMember): void {
  for (const other of harness.cluster.members)
    if (other !== member) harness.linkOf(member).dropFrom(harness.linkOf(other));
}

function heal(harness: Harness): string {
  let dropped = 0;
  for (const member of harness.cluster.members) dropped += harness.linkOf(member).heal();
  if (dropped === 0) throw new Error("no packet was dropped");
  return `${dropped} packets dropped`;
}

async function nothingIsAcknowledged(harness: Harness): Promise<string> {
  // Requests in flight may still be acknowledged.
  await delay(1_500);
  const before = harness.traffic.acknowledgedCount;
  await delay(faultMs - 1_500);
  const { acknowledgedCount } = harness.traffic;
  if (acknowledgedCount > before)
    throw new Error(`${acknowledgedCount - before} operations without a quorum`);
  return "nothing was acknowledged";
}

/** A leader that reaches a quorum stays: a member that cannot reach it must not disrupt the others or the traffic. */
async function withoutElections(harness: Harness): Promise<string> {
  const before = harness.traffic.acknowledgedCount;
  const witness = harness.cluster.member(0);
  const term = await harness.termOf(witness);
  await delay(faultMs);
  const rise = (await harness.termOf(witness)) - term;
  const dropped = heal(harness);
  if (rise > 2) throw new Error(`${rise} terms in ${faultMs} ms`);
  if (harness.traffic.acknowledgedCount === before) throw new Error("nothing was acknowledged any more");
  return `${dropped}, ${rise} new terms`;
}

async function fillDisk(member: TestMember): Promise<string> {
  const filler = join(member.dataDir, "filler");
  const file = openSync(filler, "w");
  const block = new Uint8Array(64 * 1024);
  let bytes = 0;
  try {
    while (true) bytes += writeSync(file, block);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
  } finally {
    closeSync(file);
  }
  const timer = setTimeout(() => signal(member, "SIGKILL"), exitTimeoutMs);
  const { log } = await member.ended();
  clearTimeout(timer);
  rmSync(filler);
  if (!log.includes('"reason":"DISK_FULL"'))
    throw new Error(`a member whose disk is full exited for another reason: ${log.slice(-2_000)}`);
  await member.start();
  return `${bytes} bytes filled the disk, it exited with DISK_FULL`;
}

function flipByte(path: string, position: number): void {
  const file = openSync(path, "r+");
  const byte = new Uint8Array(1);
  readSync(file, byte, 0, 1, position);
  writeSync(file, Uint8Array.of((byte[0] ?? 0) ^ 0xff), 0, 1, position);
  closeSync(file);
}

/** Asserts that the member fails to start with `reason`, then replaces it with a new member. */
async function replaceAfterFailedStart(
  harness: Harness,
  member: TestMember,
  reason: string,
): Promise<string> {
  const startError = await member.start().then(
    () => "it started",
    (error: Error) => error.message,
  );
  if (!startError.includes(`"reason":"${reason}"`))
    throw new Error(`did not fail to start with ${reason}: ${startError}`);
  const via = await harness.cluster.leader();
  const { host } = member;
  await harness.cluster.remove(member, via);
  const next = await harness.cluster.join("etcdlike", via, { host });
  harness.traffic.addMember(next);
  return `failed to start with ${reason}`;
}

async function awaitLogLine(member: TestMember, text: string): Promise<void> {
  await eventually(`${member.name} printed "${text}"`, async () => (await member.log()).includes(text));
}
