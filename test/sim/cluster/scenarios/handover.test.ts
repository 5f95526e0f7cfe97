// Scripted scenarios of the leadership transfer before a leader stops.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { handOffLeadership } from "../../../../node/api/leadership.ts";
import { type NodeId, nodeId } from "../../../../node/lib/ids.ts";
import { silentLogger } from "../../../../node/lib/log.ts";
import type { Message } from "../../../../node/wire/raft.ts";
import { AlarmAction, AlarmType } from "../../../../node/wire/rpc.ts";
import { apiOf } from "./member-api.ts";
import { ScriptedCluster } from "./scripted-cluster.ts";

const [leader, favourite, second] = [5n, 4n, 3n].map(nodeId) as [NodeId, NodeId, NodeId];
const finished = "leadership transfer finished";

/** Five members, whose priorities are their IDs. The favourite is 80 ms away. */
class Handover {
  drops = (_message: Message): boolean => false;
  readonly cluster = new ScriptedCluster({
    voters: 5,
    settings: { priorityOf: Number },
    passes: (message) => !this.drops(message),
    delayMs: ({ from, to }) => (from === favourite || to === favourite ? 80 : 0),
  });

  constructor() {
    this.cluster.runUntil(() => this.cluster.replica(leader).isLeader, "the highest priority leads");
    this.cluster.runFor(1_000);
  }

  /** Resolves to the members that were tried, and the last log message. */
  async run(): Promise<[NodeId[], string]> {
    const { cluster } = this;
    const tried: NodeId[] = [];
    let last = "";
    const note: typeof silentLogger.info = (message, fields) => {
      if (message.endsWith("starting")) tried.push(nodeId(BigInt(`0x${fields?.["transferee-member-id"]}`)));
      last = message;
    };
    const log = { ...silentLogger, info: note, warn: note };
    const done = handOffLeadership(apiOf(cluster, cluster.member(leader)), log).then(() => true);
    for (let step = 0; !(await Promise.race([done, nextTurn(false)])); step++) {
      assert.ok(step < 6_000, "the handover ends");
      cluster.runFor(10);
    }
    if (last === finished) assert.equal(cluster.awaitLeader().nodeId, tried.at(-1));
    return [tried, last];
  }
}

test("a stopping leader waits for a distant favourite that keeps up", async () => {
  const handover = new Handover();
  for (let ms = 0; ms < 1_000; ms += 20)
    handover.cluster.after(ms, () => handover.cluster.put(leader, "k", "v"));
  handover.cluster.runFor(200);
  assert.deepEqual(await handover.run(), [[favourite], finished]);
});

const faults: Record<string, (handover: Handover) => void> = {
  "has a hung disk": ({ cluster }) => {
    cluster.member(favourite).diskStalledUntilMs = cluster.nowMs + 60_000;
  },
  "is frozen": ({ cluster }) => cluster.pause(favourite, 60_000),
  "has just crashed": ({ cluster }) => cluster.member(favourite).crash(false),
  "gets only heartbeats": (handover) => {
    handover.drops = ({ type, to }) => to === favourite && type !== "MsgHeartbeat";
  },
};
for (const [name, inject] of Object.entries(faults)) {
  for (const isIdle of [true, false]) {
    test(`a stopping leader skips a favourite that ${name}, ${isIdle ? "without" : "after"} writes`, async () => {
      const handover = new Handover();
      inject(handover);
      if (!isIdle) handover.cluster.write(leader, "k", "v");
      assert.deepEqual(await handover.run(), [[second], finished]);
    });
  }
}

test("a stopping leader skips a favourite with a CORRUPT alarm", async () => {
  const handover = new Handover();
  const alarm = { action: AlarmAction.ACTIVATE, memberID: favourite, alarm: AlarmType.CORRUPT };
  handover.cluster.replica(leader).writes.propose({ alarm }, () => {});
  handover.cluster.runFor(500);
  assert.deepEqual(await handover.run(), [[second], finished]);
});

test("a stopping leader tries the next member when a transfer fails", async () => {
  const handover = new Handover();
  handover.drops = ({ type, to }) => type === "MsgTimeoutNow" && to === favourite;
  assert.deepEqual(await handover.run(), [[favourite, second], finished]);
});

test("a stopping leader gives up after it has tried each member once", async () => {
  const handover = new Handover();
  handover.drops = ({ type }) => type === "MsgTimeoutNow";
  assert.deepEqual(await handover.run(), [[4n, 3n, 2n, 1n], "leadership transfer failed"]);
});

test("a stopping leader replaces a pending transfer to a member that is behind", async () => {
  const handover = new Handover();
  handover.drops = ({ type, to }) => type === "MsgApp" && to === favourite;
  handover.cluster.write(leader, "k", "v");
  handover.cluster.replica(leader).transferLeadership(favourite);
  assert.deepEqual(await handover.run(), [[second], finished]);
});

test("a stopping leader does not wait for an election once all other members are gone", async () => {
  const handover = new Handover();
  const replica = handover.cluster.replica(leader);
  replica.activeSinceMs = () => (replica.isLeader ? 0 : undefined);
  // The election would end later, and so would show that the leader has waited.
  assert.deepEqual(await handover.run(), [[favourite], "leadership transfer failed"]);
});
