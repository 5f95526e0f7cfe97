// Proposals, appends and commits, as a driver of RawNode sees them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { nodeId, noNode } from "../../lib/ids.ts";
import { newMessage } from "../../wire/new-message.ts";
import type { Entry } from "../../wire/raft.ts";
import { noLimit } from "./entry-size.ts";
import { RawNode } from "./raw-node.ts";
import {
  acknowledge,
  configOf,
  follow,
  lead,
  one,
  run,
  start,
  texts,
  three,
  two,
} from "./testing/one-node.ts";

test("a sole voter commits and applies its own proposals", () => {
  const member = lead([one]);
  assert.equal(member.node.propose(utf8("a")), "accepted");
  assert.equal(member.node.proposeAll([utf8("b"), utf8("c")]), "accepted");
  run(member);
  assert.deepEqual(texts(member.applied), ["a", "b", "c"]);
  assert.equal(member.node.basicStatus().applied, 5);
});

test("a leader commits only entries of its own term", () => {
  const member = start([one, two, three]);
  member.storage.append([{ type: "EntryNormal", term: 1, index: 2, data: utf8("old") }]);
  member.storage.setHardState({ term: 1, vote: noNode, commit: 1 });
  const reopened = { ...member, node: new RawNode({ ...configOf(member), applied: 1 }) };
  reopened.node.campaign();
  run(reopened);
  const { term } = reopened.node.basicStatus().hardState;
  reopened.node.step(newMessage({ type: "MsgVoteResp", to: one, from: two, term }));
  run(reopened);
  acknowledge(reopened, two, 2);
  assert.equal(reopened.node.basicStatus().hardState.commit, 1);
  acknowledge(reopened, two, 3);
  assert.equal(reopened.node.basicStatus().hardState.commit, 3);
  assert.deepEqual(texts(reopened.applied), ["old"]);
});

test("proposals are dropped without a leader, forwarded with one, and not forwarded if that is disabled", () => {
  const alone = start([one, two, three]);
  assert.equal(alone.node.propose(utf8("x")), "proposalDropped");

  const member = follow([one, two, three], two);
  member.sent.length = 0;
  assert.equal(member.node.propose(utf8("x")), "accepted");
  run(member);
  assert.deepEqual(
    member.sent.map(({ type, to, from, term }) => ({ type, to, from, term })),
    [{ type: "MsgProp", to: two, from: one, term: 0 }],
  );

  const strict = follow([one, two, three], two, { disableProposalForwarding: true });
  assert.equal(strict.node.propose(utf8("x")), "proposalDropped");
});

test("a leader drops proposals above the uncommitted size limit, but accepts a proposal of any size while nothing is uncommitted", () => {
  const member = lead([one, two, three], { uncommittedBytesMax: 100 });
  acknowledge(member, two, 2);
  assert.equal(member.node.propose(new Uint8Array(500)), "accepted");
  assert.equal(member.node.propose(new Uint8Array(1)), "proposalDropped");
  assert.equal(member.node.propose(new Uint8Array(0)), "accepted");
  run(member);
  acknowledge(member, two, 4);
  assert.equal(member.node.propose(new Uint8Array(60)), "accepted");
  assert.equal(member.node.propose(new Uint8Array(60)), "proposalDropped");
});

test("append messages respect the message size limit and the inflight window", () => {
  const member = lead([one, two], { messageBytesMax: 40, inflightMessagesMax: 2 });
  acknowledge(member, two, 2);
  member.sent.length = 0;
  member.node.proposeAll(Array.from({ length: 10 }, () => new Uint8Array(10)));
  run(member);
  const counts = (): number[] =>
    member.sent.filter(({ type }) => type === "MsgApp").map(({ entries }) => entries.length);
  // An entry is 16 bytes, so two fit into a message. The second message is sent after the response to the first.
  assert.deepEqual(counts(), [2]);
  acknowledge(member, two, 4);
  assert.deepEqual(
    counts().filter((count) => count > 0),
    [2, 2, 2],
  );
  assert.equal(member.node.status().progress[1]?.inflightIsFull, true);
});

test("a leader repeats an unacknowledged probe without entries, and sends the entries once the follower responds", () => {
  const member = lead([one, two], { retriesWithEmptyProbes: true });
  const { term } = member.node.basicStatus().hardState;
  for (let beat = 0; beat < 2; beat++) {
    member.node.step(newMessage({ type: "MsgHeartbeatResp", to: one, from: two, term }));
    member.node.propose(utf8("a"));
    run(member);
  }
  const counts = (): number[] =>
    member.sent.filter(({ type }) => type === "MsgApp").map(({ entries }) => entries.length);
  assert.deepEqual(counts(), [1, 0, 0]);
  // The first probe was lost, and the member responds to a repeated probe.
  acknowledge(member, two, 1);
  assert.deepEqual(counts(), [1, 0, 0, 3]);
});

test("a leader resumes replication after the index of the snapshot that was actually sent, even if MsgSnap had an older index", () => {
  const member = lead([one, two, three]);
  member.node.proposeAll(["a", "b", "c", "d"].map(utf8));
  run(member);
  const last = member.storage.lastIndex();
  acknowledge(member, three, last);
  member.storage.createSnapshot(3, { data: utf8("old") });
  member.storage.compact(3);
  const { term } = member.node.basicStatus().hardState;
  const hear = (): void => {
    member.node.step(newMessage({ type: "MsgHeartbeatResp", to: one, from: two, term }));
    run(member);
  };
  hear();
  assert.deepEqual(
    member.sent.filter(({ type }) => type === "MsgSnap").map(({ snapshot }) => snapshot?.metadata.index),
    [3],
  );
  member.node.reportSnapshot(two, true, last);
  run(member);
  member.sent.length = 0;
  // The follower is installing the snapshot, and has not acknowledged it yet.
  hear();
  assert.deepEqual(
    member.sent.filter(({ type }) => type === "MsgApp").map(({ index, entries }) => [index, entries.length]),
    [[last, 0]],
  );
});

test("a leader ignores a second conf change until the first is applied, and drops a malformed conf change", () => {
  const member = lead([one, two, three]);
  acknowledge(member, two, 2);
  const add = (id: number): string =>
    member.node.proposeConfChange({
      id: 0n,
      type: "ConfChangeAddNode",
      nodeId: nodeId(id),
      context: utf8(""),
    });
  assert.equal(add(4), "accepted");
  assert.equal(add(5), "accepted");
  run(member);
  assert.deepEqual(
    member.storage.entries(3, 5, noLimit)?.map(({ type }) => type),
    ["EntryConfChange", "EntryNormal"],
  );
  const broken: Entry = { type: "EntryConfChange", term: 0, index: 0, data: Uint8Array.from([0xff]) };
  const proposal = newMessage({ type: "MsgProp", to: one, from: two, entries: [broken] });
  assert.equal(member.node.step(proposal), "proposalDropped");
});
