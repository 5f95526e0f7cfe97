import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { leaseId, nodeId } from "../../lib/ids.ts";
import { codecs } from "../../wire/codecs.ts";
import { newMessage } from "../../wire/new-message.ts";
import type { Operation } from "./proposals/proposer.ts";
import { ManualWal, startSoleLeader } from "./testing/manual-wal.ts";
import { TurnClock } from "./testing/turn-clock.ts";

test("a leader drops forwarded grants at twice the lease limit, and no other proposals", () => {
  const [clock, log] = [new TurnClock(), new ManualWal()];
  const replica = startSoleLeader(clock, log, { leaseCountMax: 4 });
  const forward = (...operations: readonly Operation[]): void => {
    const entries = operations.map((operation) => {
      const request = codecs.InternalRaftRequest.create(operation);
      return {
        type: "EntryNormal",
        term: 0,
        index: 0,
        data: codecs.InternalRaftRequest.encode(request),
      } as const;
    });
    replica.peers.receive(newMessage({ type: "MsgProp", from: nodeId(2n), to: replica.nodeId, entries }));
    for (let turn = 0; turn < 10; turn++) {
      log.sync();
      clock.endTurn();
    }
  };
  const grant = (id: number): Operation => ({ leaseGrant: { ID: leaseId(id), TTL: 60 } });
  for (let id = 1; id <= 10; id++) forward(grant(id));
  assert.equal(replica.lessor.size, 8);
  forward(
    grant(11),
    { put: codecs.PutRequest.create({ key: utf8("a") }) },
    { leaseRevoke: { ID: leaseId(1) } },
  );
  assert.deepEqual([replica.lessor.size, replica.store.currentRevision], [7, 2]);
});
