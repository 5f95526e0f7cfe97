import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "../../../lib/clock.ts";
import { nodeId, noNode } from "../../../lib/ids.ts";
import { silentLogger } from "../../../lib/log.ts";
import { hastenFirstElection } from "./first-election.ts";

interface Situation {
  /** Connected from this look on. */
  readonly peersAtLook?: number;
  readonly peers?: number;
  readonly leaderAtLook?: number;
  readonly stoppedAtLook?: number;
}

/** The ticks that were counted at once, and after how many looks. */
function advanced(situation: Situation): readonly { readonly ticks: number; readonly look: number }[] {
  const { peersAtLook = 1, peers = 2, leaderAtLook = 999, stoppedAtLook = 999 } = situation;
  const due: (() => void)[] = [];
  const told: { ticks: number; look: number }[] = [];
  let look = 0;
  const clock: Clock = {
    nowMs: () => 0,
    after(_delayMs, fn) {
      due.push(fn);
      return { cancel() {} };
    },
    defer: () => assert.fail("nothing is deferred"),
  };
  hastenFirstElection({
    nodeId: nodeId(1n),
    clock,
    electionTicks: 10,
    logger: silentLogger,
    isRunning: () => look < stoppedAtLook,
    leader: () => (look < leaderAtLook ? noNode : nodeId(2n)),
    activePeerCount: () => (look < peersAtLook ? 0 : peers),
    advance: (ticks) => told.push({ ticks, look }),
  });
  for (let fn = due.shift(); fn !== undefined; fn = due.shift()) {
    look++;
    assert.ok(look < 200, "it gives up");
    fn();
  }
  return told;
}

test("all ticks but two of the election timeout are counted once, when two peers are connected", () => {
  assert.deepEqual(advanced({}), [{ ticks: 8, look: 1 }]);
  assert.deepEqual(advanced({ peersAtLook: 7 }), [{ ticks: 8, look: 7 }]);
});

test("nothing is counted with one peer, with a leader, after the end, or after five seconds", () => {
  const cases: Situation[] = [
    { peers: 1 },
    { peersAtLook: 3, leaderAtLook: 2 },
    { peersAtLook: 3, stoppedAtLook: 2 },
    { peersAtLook: 101 },
  ];
  for (const situation of cases) assert.deepEqual(advanced(situation), [], JSON.stringify(situation));
});
