import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "../../../lib/clock.ts";
import { type NodeId, nodeId, noNode } from "../../../lib/ids.ts";
import { localOptions, noNetwork } from "../../../member/testing/local-replica.ts";
import { advanceFirstElection } from "./first-election.ts";

interface Situation {
  /** The first poll at which the peers are connected. */
  readonly peersAtPoll?: number;
  readonly peers?: number;
  readonly leaderAtPoll?: number;
  readonly stoppedAtPoll?: number;
}

/** Returns each fast-forward: its number of ticks, and the poll at which it happened. */
function advanced(situation: Situation): readonly { readonly ticks: number; readonly poll: number }[] {
  const { peersAtPoll = 1, peers = 2, leaderAtPoll = 999, stoppedAtPoll = 999 } = situation;
  const due: (() => void)[] = [];
  const advances: { ticks: number; poll: number }[] = [];
  let poll = 0;
  const clock: Clock = {
    nowMs: () => 0,
    after(_delayMs, fn) {
      due.push(fn);
      return { cancel() {} };
    },
    defer: () => assert.fail("nothing is deferred"),
  };
  const connectedCount = () => (poll < peersAtPoll ? 0 : peers);
  const activeSinceMs = (id: NodeId) => (id <= 1 + connectedCount() ? 0 : undefined);
  let ticks = 0;
  advanceFirstElection(localOptions({ clock, network: { ...noNetwork, activeSinceMs } }), {
    raft: {
      get leader() {
        return poll < leaderAtPoll ? noNode : nodeId(2n);
      },
      rawNode: { tick: () => ticks++ },
    },
    members: { list: () => [1n, 2n, 3n].map((id) => ({ id: nodeId(id) })) },
    loop: {
      get isRunning() {
        return poll < stoppedAtPoll;
      },
      drive: () => advances.push({ ticks, poll }),
    },
  });
  for (let fn = due.shift(); fn !== undefined; fn = due.shift()) {
    poll++;
    assert.ok(poll < 200, "polling stops eventually");
    fn();
  }
  return advances;
}

test("once two peers are connected, the election timer is fast-forwarded a single time, to two ticks before its timeout", () => {
  assert.deepEqual(advanced({}), [{ ticks: 8, poll: 1 }]);
  assert.deepEqual(advanced({ peersAtPoll: 7 }), [{ ticks: 8, poll: 7 }]);
});

test("the election timer is not fast-forwarded if only one peer is connected, a leader is known, the member has stopped, or 5 s have passed", () => {
  const cases: Situation[] = [
    { peers: 1 },
    { peersAtPoll: 3, leaderAtPoll: 2 },
    { peersAtPoll: 3, stoppedAtPoll: 2 },
    { peersAtPoll: 101 },
  ];
  for (const situation of cases) assert.deepEqual(advanced(situation), [], JSON.stringify(situation));
});
