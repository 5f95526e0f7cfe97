// The confirmation of linearizable reads, as a driver of RawNode sees it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { newMessage } from "../../wire/new-message.ts";
import type { Message } from "../../wire/raft.ts";
import { acknowledge, lead, one, run, three, two } from "./testing/one-node.ts";

test("a read is confirmed only when a quorum responds to a heartbeat that was sent after the read", () => {
  const member = lead([one, two, three]);
  acknowledge(member, two, 2);
  const heartbeats = (): Message[] =>
    member.sent.splice(0).filter((message) => message.type === "MsgHeartbeat" && message.to === two);
  const response = (to: Message): void => {
    const { term, context } = to;
    member.node.step(newMessage({ type: "MsgHeartbeatResp", to: one, from: two, term, context }));
    run(member);
  };
  const confirmed = (): string[] =>
    member.readies.splice(0).flatMap((ready) => ready.readStates.map(({ context }) => textOf(context)));

  member.sent.length = 0;
  member.node.readIndex(utf8("first"));
  run(member);
  const [firstRound] = heartbeats();
  assert.ok(firstRound !== undefined);
  member.node.readIndex(utf8("second"));
  run(member);
  const [secondRound] = heartbeats();
  assert.ok(secondRound !== undefined);
  response(firstRound);
  assert.deepEqual(confirmed(), ["first"]);
  // A duplicate response to the first round does not confirm the second.
  response(firstRound);
  assert.deepEqual(confirmed(), []);
  response(secondRound);
  assert.deepEqual(confirmed(), ["second"]);
});

test("a leader that was removed from the cluster confirms a read only after the remaining voter responds", () => {
  const member = lead([one, two]);
  acknowledge(member, two, 2);
  const removal = { id: 0n, type: "ConfChangeRemoveNode", nodeId: one, context: new Uint8Array(0) } as const;
  member.node.applyConfChange(removal);
  run(member);
  member.readies.length = 0;
  member.sent.length = 0;
  member.node.readIndex(utf8("read"));
  run(member);
  const confirmed = (): number => member.readies.splice(0).flatMap(({ readStates }) => readStates).length;
  assert.equal(confirmed(), 0);
  const heartbeat = member.sent.find(({ type, to }) => type === "MsgHeartbeat" && to === two);
  assert.ok(heartbeat !== undefined);
  const { term, context } = heartbeat;
  member.node.step(newMessage({ type: "MsgHeartbeatResp", to: one, from: two, term, context }));
  run(member);
  assert.equal(confirmed(), 1);
});

test("a forged heartbeat context does not confirm future reads", () => {
  const member = lead([one, two, three]);
  acknowledge(member, two, 2);
  const { term } = member.node.basicStatus().hardState;
  const context = new Uint8Array(8).fill(0xff);
  member.node.step(newMessage({ type: "MsgHeartbeatResp", to: one, from: two, term, context }));
  member.node.readIndex(utf8("read"));
  run(member);
  assert.deepEqual(
    member.readies.flatMap((ready) => ready.readStates),
    [],
  );
});

test("a re-elected leader discards the reads that were pending in its earlier term", () => {
  const member = lead([one, two, three]);
  member.node.readIndex(utf8("old"));
  member.node.step(newMessage({ type: "MsgHeartbeat", to: one, from: two, term: 9 }));
  run(member);
  member.node.campaign();
  run(member);
  member.node.step(newMessage({ type: "MsgVoteResp", to: one, from: two, term: 10 }));
  run(member);
  member.sent.length = 0;
  acknowledge(member, two, 3);
  assert.deepEqual(
    member.sent.filter(({ type }) => type === "MsgHeartbeat"),
    [],
  );
});
