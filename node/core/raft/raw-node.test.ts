// RawNode's checks of its input, its start and restart, and its storage messages.

import assert from "node:assert/strict";
import { test } from "node:test";
import { AssertionFailure } from "../../lib/assert.ts";
import { utf8 } from "../../lib/bytes.ts";
import { nodeId, noNode } from "../../lib/ids.ts";
import { newMessage } from "../../wire/new-message.ts";
import type { Entry } from "../../wire/raft.ts";
import type { RaftConfig } from "./config.ts";
import { MemoryStorage } from "./memory-storage.ts";
import { appendThread } from "./message.ts";
import { RawNode } from "./raw-node.ts";
import {
  configOf,
  follow,
  lead,
  one,
  run,
  start,
  type TestNode,
  texts,
  three,
  two,
} from "./testing/one-node.ts";

test("rejects a message that refers to entries beyond the log, and changes no state", () => {
  const follower = start([one, two, three]);
  const before = follower.node.status();
  const heartbeat = newMessage({ type: "MsgHeartbeat", to: one, from: two, term: 9, commit: 2 });
  assert.equal(follower.node.step(heartbeat), "beyondLog");
  assert.deepEqual(follower.node.status(), before);
  assert.equal(follower.node.step({ ...heartbeat, commit: 1 }), "accepted");
  assert.equal(
    follower.node.step({ ...heartbeat, term: 8 }),
    "accepted",
    "a stale heartbeat is not checked against the log",
  );

  const leader = lead([one, two, three]);
  const { term } = leader.node.basicStatus().hardState;
  const last = leader.node.lastIndex();
  const leading = leader.node.status();
  const acknowledgement = newMessage({ type: "MsgAppResp", to: one, from: two, term, index: last + 1 });
  assert.equal(leader.node.step(acknowledgement), "beyondLog");
  assert.deepEqual(leader.node.status(), leading);
  assert.equal(leader.node.step({ ...acknowledgement, index: last }), "accepted");
  assert.equal(leader.node.status().progress[1]?.match, last);
});

test("rejects local message types from peers, and responses from unknown peers", () => {
  const member = lead([one, two, three]);
  for (const type of [
    "MsgHup",
    "MsgBeat",
    "MsgCheckQuorum",
    "MsgStorageAppendResp",
    "MsgSnapStatus",
  ] as const) {
    assert.equal(member.node.step(newMessage({ type, to: one, from: two })), "localMessage");
  }
  const unknownPeer = nodeId(99);
  assert.equal(
    member.node.step(newMessage({ type: "MsgAppResp", to: one, from: unknownPeer, term: 1, index: 1 })),
    "unknownPeer",
  );
});

test("ignores a MsgApp whose entries are not consecutive", () => {
  const member = follow([one, two, three], two);
  member.sent.length = 0;
  const entry = (term: number, index: number): Entry => ({
    type: "EntryNormal",
    term,
    index,
    data: utf8(""),
  });
  for (const entries of [
    [entry(2, 3)],
    [entry(2, 2), entry(2, 4)],
    [entry(2, 2), entry(1, 3)],
    [entry(3, 2)],
  ]) {
    member.node.step(
      newMessage({ type: "MsgApp", to: one, from: two, term: 2, logTerm: 1, index: 1, entries }),
    );
  }
  run(member);
  assert.equal(member.storage.lastIndex(), 1);
  assert.deepEqual(member.sent, []);
});

test("a restarted member recovers its hard state and applied index", () => {
  const member = lead([one]);
  member.node.propose(utf8("a"));
  run(member);
  const before = member.node.basicStatus();
  const node = new RawNode({ ...configOf(member), applied: before.applied });
  assert.equal(node.hasReady(), false);
  assert.deepEqual(node.basicStatus().hardState, before.hardState);
  assert.equal(node.basicStatus().applied, before.applied);

  const behind = { ...member, node: new RawNode(configOf(member)), applied: [] };
  run(behind);
  assert.deepEqual(texts(behind.applied), ["a"]);
});

test("a new cluster starts with its members as committed conf changes of term 1", () => {
  const storage = new MemoryStorage();
  const config: RaftConfig = { ...configOf(start([one])), storage };
  const node = new RawNode(config);
  node.bootstrap([
    { id: one, context: utf8("first") },
    { id: two, context: utf8("second") },
  ]);
  const member: TestNode = { node, storage, applied: [], sent: [], readies: [] };
  run(member);
  assert.deepEqual(
    member.applied.map(({ type, term, index }) => ({ type, term, index })),
    [
      { type: "EntryConfChange", term: 1, index: 1 },
      { type: "EntryConfChange", term: 1, index: 2 },
    ],
  );
  assert.deepEqual(node.status().config.voters, [one, two]);
  assert.deepEqual(storage.initialState().hardState, { term: 1, vote: noNode, commit: 2 });
  assert.throws(() => node.bootstrap([{ id: one, context: utf8("") }]), AssertionFailure);
});

test("a MsgStorageAppendResp from an earlier term does not make entries stable", () => {
  const member = start([one, two, three], { asyncStorageWrites: true });
  const { node } = member;
  const entry: Entry = { type: "EntryNormal", term: 2, index: 2, data: utf8("") };
  node.step(
    newMessage({
      type: "MsgApp",
      to: one,
      from: two,
      term: 2,
      logTerm: 1,
      index: 1,
      entries: [entry],
      commit: 2,
    }),
  );
  const [append] = node.ready().storageMessages;
  const response = append?.responses.find(({ type }) => type === "MsgStorageAppendResp");
  assert.ok(append !== undefined && response !== undefined);
  assert.equal(response.from, appendThread);
  member.storage.append(append.entries);
  node.step(newMessage({ type: "MsgHeartbeat", to: one, from: three, term: 3, commit: 2 }));
  node.step(response);
  // The entry is committed but not known to be on disk, so it must not be applied yet. The next write confirms it.
  const next = node.ready();
  assert.deepEqual(next.committedEntries, []);
  const again = next.storageMessages[0]?.responses.find(({ type }) => type === "MsgStorageAppendResp");
  assert.ok(again !== undefined);
  node.step(again);
  assert.deepEqual(node.ready().committedEntries, [entry]);
});

test("rejects invalid and contradictory options", () => {
  const config = configOf(start([one]));
  for (const part of [
    { id: noNode },
    { id: appendThread },
    { heartbeatTicks: 0 },
    { electionTicks: 1 },
    { inflightMessagesMax: 0 },
    { inflightBytesMax: 10, messageBytesMax: 11 },
    { messageBytesMax: 0 },
    { readOnlyOption: "ReadOnlyLeaseBased" as const },
  ]) {
    assert.throws(
      () => new RawNode({ ...config, ...part }),
      AssertionFailure,
      JSON.stringify(Object.keys(part)),
    );
  }
});
