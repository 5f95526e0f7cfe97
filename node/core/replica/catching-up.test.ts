// Tests a leader that replicates its whole Raft log to a new learner.

import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { nodeId, noLease } from "../../lib/ids.ts";
import { newMessage } from "../../wire/new-message.ts";
import type { Message } from "../../wire/raft.ts";
import { ManualWal, startSoleLeader } from "./testing/manual-wal.ts";
import { TurnClock } from "./testing/turn-clock.ts";

const mib = 1024 * 1024;
const learner = nodeId(2);

test("a leader limits the bytes in flight to a lagging member, and sends more as the member acknowledges them", () => {
  const clock = new TurnClock();
  const log = new ManualWal();
  const appends: Message[] = [];
  const replica = startSoleLeader(clock, log, {
    network: {
      send: (messages) => appends.push(...messages.filter(({ type }) => type === "MsgApp")),
      addPeer() {},
      updatePeer() {},
      removePeer() {},
      activeSinceMs: () => undefined,
    },
  });
  const settle = (): void => {
    for (let turn = 0; turn < 4; turn++) {
      log.sync();
      clock.runDeferred();
    }
  };
  const member = { id: learner, name: "", peerUrls: ["http://m2:2380"], clientUrls: [], isLearner: true };
  replica.writes.proposeChange({ kind: "add", member }, () => {});
  settle();
  const value = new Uint8Array(mib - 1024);
  const count = 100;
  for (let number = 0; number < count; number++) {
    const key = utf8(`k${number}`);
    const put = { key, value, lease: noLease, prevKv: false, ignoreValue: false, ignoreLease: false };
    replica.writes.propose({ put }, () => {});
  }
  settle();

  let confirmed = 0;
  let bytesMax = 0;
  const { term } = replica;
  while (confirmed < replica.lastLogEntry.index) {
    const arrived = appends.splice(0);
    assert.ok(arrived.length > 0, `nothing comes after entry ${confirmed}`);
    const bytes = arrived.flatMap(({ entries }) => entries).reduce((sum, { data }) => sum + data.length, 0);
    bytesMax = Math.max(bytesMax, bytes);
    for (const { index, entries } of arrived) {
      const isGap = index > confirmed;
      if (!isGap) confirmed = Math.max(confirmed, index + entries.length);
      const response = isGap ? { index, reject: true, rejectHint: confirmed } : { index: confirmed };
      replica.peers.receive(
        newMessage({ type: "MsgAppResp", from: learner, to: replica.nodeId, term, ...response }),
      );
    }
    settle();
  }
  assert.ok(bytesMax > 8 * mib, `only ${bytesMax} bytes were in flight at a time`);
  assert.ok(bytesMax <= 33 * mib, `${bytesMax} bytes were in flight at a time`);
});
