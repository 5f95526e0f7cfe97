// Votes, election timeouts and leader transfers, as a driver of RawNode sees them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { AssertionFailure, must } from "../../lib/assert.ts";
import { utf8 } from "../../lib/bytes.ts";
import { type NodeId, noNode } from "../../lib/ids.ts";
import { SeededRandom } from "../../lib/random.ts";
import { newMessage } from "../../wire/new-message.ts";
import type { Message } from "../../wire/raft.ts";
import { RawNode } from "./raw-node.ts";
import { acknowledge, configOf, follow, lead, one, run, start, three, two } from "./testing/one-node.ts";

test("a vote response is held back until the vote is on disk", () => {
  const member = start([one, two, three]);
  member.node.step(newMessage({ type: "MsgVote", to: one, from: two, term: 2, logTerm: 1, index: 1 }));
  const ready = member.node.ready();
  assert.deepEqual(ready.messages, []);
  assert.deepEqual(
    ready.messagesAfterAppend.map(({ type, to, reject }) => ({ type, to, reject })),
    [{ type: "MsgVoteResp", to: two, reject: false }],
  );
  assert.equal(ready.mustSync, true);
  assert.deepEqual(ready.hardState, { term: 2, vote: two, commit: 1 });
  assert.throws(() => member.node.ready(), AssertionFailure);
  member.node.advance();
});

test("with async storage writes, a vote response is attached to MsgStorageAppend", () => {
  const member = start([one, two, three], { asyncStorageWrites: true });
  member.node.step(newMessage({ type: "MsgVote", to: one, from: two, term: 2, logTerm: 1, index: 1 }));
  const ready = member.node.ready();
  assert.deepEqual(ready.messages, []);
  assert.deepEqual(ready.messagesAfterAppend, []);
  assert.equal(ready.storageMessages.length, 1);
  const [append] = ready.storageMessages;
  assert.equal(append?.type, "MsgStorageAppend");
  assert.deepEqual(
    append?.responses.map(({ type, to }) => ({ type, to })),
    [{ type: "MsgVoteResp", to: two }],
  );
  assert.equal(member.node.hasReady(), false);
});

test("a member votes once per term, and never for a candidate whose log is behind", () => {
  const member = start([one, two, three]);
  const request = (from: NodeId, term: number, index: number): Message =>
    newMessage({ type: "MsgVote", to: one, from, term, logTerm: 1, index });
  const grants = (): boolean[] => {
    run(member);
    return member.sent.splice(0).map((message) => !message.reject);
  };
  member.node.step(request(two, 2, 0));
  assert.deepEqual(grants(), [false]);
  member.node.step(request(three, 2, 1));
  assert.deepEqual(grants(), [true]);
  member.node.step(request(two, 2, 1));
  assert.deepEqual(grants(), [false]);
  member.node.step(request(three, 2, 1));
  assert.deepEqual(grants(), [true]);
});

test("a candidate with a stale term learns the newer term from the rejection, and campaigns above it", () => {
  const voters = [one, two, three];
  const candidate = start(voters, { checkQuorum: true });
  const ahead = start(voters, { id: three, checkQuorum: true });
  ahead.node.step(newMessage({ type: "MsgHeartbeat", to: three, from: two, term: 7 }));
  run(ahead);
  ahead.sent.length = 0;

  const requestOf = (): Message => {
    candidate.node.campaign();
    run(candidate);
    return must(
      candidate.sent.splice(0).find(({ to }) => to === three),
      "the candidate sends a request to every other voter",
    );
  };
  ahead.node.step(requestOf());
  run(ahead);
  const response = must(ahead.sent.shift(), "a request gets a response");
  assert.deepEqual([response.type, response.reject, response.term], ["MsgVoteResp", true, 7]);
  candidate.node.step(response);
  run(candidate);
  assert.equal(requestOf().term, 8);
});

test("a vote survives a restart", () => {
  const member = start([one, two, three]);
  member.node.step(newMessage({ type: "MsgVote", to: one, from: two, term: 2, logTerm: 1, index: 1 }));
  run(member);
  const reopened = new RawNode(configOf(member));
  reopened.step(newMessage({ type: "MsgVote", to: one, from: three, term: 2, logTerm: 1, index: 1 }));
  assert.deepEqual(
    reopened.ready().messagesAfterAppend.map(({ reject }) => reject),
    [true],
  );
});

test("a follower whose leader is silent campaigns between one and two election timeouts", () => {
  const timeouts = new Set<number>();
  for (let seed = 0; seed < 200; seed++) {
    const member = start([one, two, three], { random: new SeededRandom(seed) });
    let ticks = 0;
    while (member.node.basicStatus().state === "StateFollower") {
      member.node.tick();
      ticks++;
    }
    timeouts.add(ticks);
  }
  assert.equal(Math.min(...timeouts), 10);
  assert.equal(Math.max(...timeouts), 19);
});

test("a rejected pre-vote leaves the term and the vote unchanged", () => {
  const member = start([one, two, three], { preVote: true });
  member.node.campaign();
  run(member);
  assert.equal(member.node.basicStatus().state, "StatePreCandidate");
  assert.deepEqual(
    member.sent.map(({ type, term }) => ({ type, term })),
    [
      { type: "MsgPreVote", term: 1 },
      { type: "MsgPreVote", term: 1 },
    ],
  );
  assert.equal(member.node.basicStatus().hardState.term, 0);
  for (const from of [two, three]) {
    member.node.step(newMessage({ type: "MsgPreVoteResp", to: one, from, term: 0, reject: true }));
  }
  assert.equal(member.node.basicStatus().state, "StateFollower");
  assert.equal(member.node.basicStatus().hardState.term, 0);
});

test("a follower with an active leader ignores vote requests, except for a leader transfer", () => {
  const member = follow([one, two, three], two, { checkQuorum: true });
  const request = newMessage({ type: "MsgVote", to: one, from: three, term: 5, logTerm: 1, index: 1 });
  member.node.step(request);
  assert.equal(member.node.basicStatus().hardState.term, 2);
  member.node.step({ ...request, context: utf8("CampaignTransfer") });
  assert.equal(member.node.basicStatus().hardState.term, 5);
});

test("a leader steps down after an election timeout without contact with a quorum", () => {
  const member = lead([one, two, three], { checkQuorum: true });
  acknowledge(member, two, 2);
  for (let i = 0; i < 10; i++) member.node.tick();
  assert.equal(member.node.basicStatus().state, "StateLeader");
  for (let i = 0; i < 10; i++) member.node.tick();
  assert.equal(member.node.basicStatus().state, "StateFollower");
  assert.equal(member.node.basicStatus().lead, noNode);
});

test("a leader transfer waits for a lagging follower, and is aborted after an election timeout", () => {
  const member = lead([one, two, three]);
  member.sent.length = 0;
  member.node.transferLeader(two);
  assert.equal(member.node.basicStatus().leadTransferee, two);
  assert.equal(member.node.propose(utf8("x")), "proposalDropped");
  run(member);
  assert.deepEqual(
    member.sent.filter(({ type }) => type === "MsgTimeoutNow"),
    [],
  );
  for (let i = 0; i < 10; i++) member.node.tick();
  assert.equal(member.node.basicStatus().leadTransferee, noNode);

  member.node.transferLeader(two);
  acknowledge(member, two, 2);
  assert.deepEqual(
    member.sent.filter(({ type }) => type === "MsgTimeoutNow").map(({ to }) => to),
    [two],
  );
});

test("a follower forwards another member's transfer request to the leader with the current term", () => {
  const member = follow([one, two, three], two);
  member.sent.length = 0;
  member.node.step(newMessage({ type: "MsgTransferLeader", to: one, from: three, term: 2 }));
  run(member);
  assert.deepEqual(
    member.sent.map(({ type, to, from, term }) => ({ type, to, from, term })),
    [{ type: "MsgTransferLeader", to: two, from: three, term: 2 }],
  );
});
