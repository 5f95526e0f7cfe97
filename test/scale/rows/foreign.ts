// Huge revisions created by a real etcd: a learner receives a snapshot that contains one, and then applies more from
// the log.

import { setTimeout as delay } from "node:timers/promises";
import type { Message } from "../../conformance/messages.ts";
import { succeed } from "../../e2e/support/kv.ts";
import { freePorts } from "../../tools/ports.ts";
import { deleteAll, fill } from "../bulk.ts";
import { expect, type Row, type Subject } from "../row-run.ts";

const pollIntervalMs = 20;
const all = { key: "k", range_end: "l" };
const large = ["--max-request-bytes", String(256 * 1024 * 1024)];

export const foreign: Row = {
  name: "foreign",
  unit: "changes in one revision of a real etcd",
  size: 1_000_000,
  async run(rowRun) {
    const leader = await rowRun.start({ kind: "etcd", flags: large });
    const bulk = { prefix: "k", count: rowRun.size, valueBytes: 100 };
    await fill(leader.member, bulk);
    await deleteAll(leader.client, all);

    const ports = await freePorts();
    const peerUrl = `http://127.0.0.1:${ports.peer}`;
    await succeed(leader.client, "MemberAdd", { peerURLs: [peerUrl], isLearner: true });
    const initialCluster = `default=${leader.member.peerUrl},learner=${peerUrl}`;
    const learner = await rowRun.measureProcess("join and receive the store", async (onSpawned) => {
      const joined = await rowRun.start({
        ports,
        onSpawned,
        flags: [
          ...large,
          "--name",
          "learner",
          "--initial-cluster",
          initialCluster,
          "--initial-cluster-state",
          "existing",
        ],
      });
      await caughtUp(joined, leader);
      return joined;
    });
    await rowRun.measure("apply a transaction of a tenth as many puts", learner, async () => {
      await fill(leader.member, { ...bulk, count: rowRun.size / 10, keysPerTxn: rowRun.size / 10 });
      await caughtUp(learner, leader);
    });
    await fill(leader.member, bulk);
    await caughtUp(learner, leader);
    await rowRun.measure("apply a deletion of all", learner, async () => {
      await deleteAll(leader.client, all);
      await caughtUp(learner, leader);
    });
    const { count } = await succeed(learner.client, "Range", {
      ...all,
      count_only: true,
      serializable: true,
    });
    expect(count === undefined, `no key is left, not ${count}`);
  },
};

async function revisionOf({ client }: Subject): Promise<number> {
  const outcome = await client.call("Range", { key: "none", serializable: true });
  return outcome.ok ? Number((outcome.response["header"] as Message)["revision"]) : 0;
}

async function caughtUp(learner: Subject, leader: Subject): Promise<void> {
  const revision = await revisionOf(leader);
  while ((await revisionOf(learner)) < revision) await delay(pollIntervalMs);
}
