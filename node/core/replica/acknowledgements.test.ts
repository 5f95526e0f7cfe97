// Tests when a follower syncs its WAL and responds, as its leader sends entries and then only the commit index.

import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyBytes } from "../../lib/bytes.ts";
import { nodeId } from "../../lib/ids.ts";
import { newMessage } from "../../wire/new-message.ts";
import type { Entry } from "../../wire/raft.ts";
import { ManualWal, self, startReplica } from "./testing/manual-wal.ts";
import { TurnClock } from "./testing/turn-clock.ts";

const leader = nodeId(2n);
const other = nodeId(3n);

/** A follower whose log ends at index 3, which is committed. */
function follower() {
  const clock = new TurnClock();
  const log = new ManualWal();
  /** The indexes that the follower has acknowledged. */
  const acknowledged: number[] = [];
  const replica = startReplica([self, leader, other], clock, log, {
    network: {
      send(messages) {
        for (const { type, index } of messages) if (type === "MsgAppResp") acknowledged.push(index);
      },
      addPeer() {},
      updatePeer() {},
      removePeer() {},
      activeSinceMs: () => 0,
    },
  });
  const receive = (sent: { after: number; count: number; commit: number; term?: number }): void => {
    const { after: index, count, commit, term = 1 } = sent;
    const entries = Array.from(
      { length: count },
      (_, i): Entry => ({ type: "EntryNormal", term, index: index + 1 + i, data: emptyBytes }),
    );
    const from = term === 1 ? leader : other;
    replica.peers.receive(
      newMessage({ type: "MsgApp", from, to: self, term, logTerm: 1, index, entries, commit }),
    );
    clock.endTurn();
  };
  return { replica, log, acknowledged, receive };
}

test("a follower needs only one WAL sync and one response to append and commit an entry", () => {
  const { replica, log, acknowledged, receive } = follower();
  receive({ after: 3, count: 1, commit: 3 });
  assert.deepEqual([log.waitingCount, acknowledged], [1, []]);
  log.sync();
  receive({ after: 4, count: 0, commit: 4 });
  assert.deepEqual([log.waitingCount, acknowledged], [0, [4]]);
  assert.equal(log.commits.at(-1), 4);
  assert.equal(replica.appliedIndex, 4);
});

test("a follower responds to a repeated empty MsgApp without syncing", () => {
  const { log, acknowledged, receive } = follower();
  receive({ after: 3, count: 1, commit: 3 });
  log.sync();
  receive({ after: 4, count: 0, commit: 4 });
  receive({ after: 4, count: 0, commit: 4 });
  assert.deepEqual([log.waitingCount, acknowledged], [0, [4, 4]]);
});

test("the response to an empty MsgApp waits until all earlier entries are synced", () => {
  const { log, acknowledged, receive } = follower();
  receive({ after: 3, count: 1, commit: 3 });
  receive({ after: 4, count: 1, commit: 3 });
  receive({ after: 5, count: 0, commit: 3 });
  assert.deepEqual([log.waitingCount, acknowledged], [2, []]);
  log.sync(1);
  assert.deepEqual(acknowledged, [4]);
  log.sync();
  assert.deepEqual(acknowledged, [4, 5, 5]);
});

test("a follower responds to a new leader only after the new term is durable", () => {
  const { log, acknowledged, receive } = follower();
  receive({ after: 3, count: 2, commit: 3 });
  log.sync();
  receive({ after: 3, count: 0, commit: 3, term: 2 });
  receive({ after: 5, count: 0, commit: 4, term: 2 });
  assert.deepEqual(acknowledged, [5]);
  log.sync();
  assert.deepEqual(acknowledged, [5, 3, 5]);
});
