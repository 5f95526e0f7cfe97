import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyBytes } from "../../lib/bytes.ts";
import { nodeId } from "../../lib/ids.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import { checkMessage } from "./message-check.ts";
import { message } from "./testing/messages.ts";

const self = nodeId(2n);
const fields = { from: nodeId(1n), to: self, term: 2 };
const confState = { voters: [], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
const snapshotAt = (index: number, term: number) => ({
  data: emptyBytes,
  metadata: { confState, index, term },
});

test("accepts an etcd 3.5 heartbeat, which carries an empty snapshot", () => {
  const bytes = Buffer.from("08081002180120022800300040004a0a12080a0228001000180050005800", "hex");
  const heartbeat = raftCodecs.Message.decode(bytes);
  assert.deepEqual([heartbeat.type, heartbeat.snapshot], ["MsgHeartbeat", snapshotAt(0, 0)]);
  assert.equal(checkMessage(heartbeat, self), undefined);
});

test("MsgSnap requires a non-empty snapshot, and no other message type may have one", () => {
  assert.equal(checkMessage(message("MsgSnap", { ...fields, snapshot: snapshotAt(5, 2) }), self), undefined);
  for (const malformed of [
    message("MsgSnap", fields),
    message("MsgSnap", { ...fields, snapshot: snapshotAt(0, 0) }),
    message("MsgSnap", { ...fields, snapshot: snapshotAt(5, 3) }),
    message("MsgHeartbeat", { ...fields, snapshot: snapshotAt(5, 2) }),
  ]) {
    assert.equal(checkMessage(malformed, self), "malformed");
  }
});
