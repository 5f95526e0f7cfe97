// Drives one RawNode in a test, which plays the other members by hand.

import assert from "node:assert/strict";
import { textOf, utf8 } from "../../../lib/bytes.ts";
import { type NodeId, nodeId } from "../../../lib/ids.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { newMessage } from "../../../wire/new-message.ts";
import type { Entry, Message } from "../../../wire/raft.ts";
import { confChangeOf } from "../conf-change.ts";
import { emptyConfState } from "../conf-state.ts";
import type { RaftConfig } from "../config.ts";
import { noLimit } from "../entry-size.ts";
import { MemoryStorage } from "../memory-storage.ts";
import { RawNode } from "../raw-node.ts";
import type { Ready } from "../ready.ts";

export const one = nodeId(1);
export const two = nodeId(2);
export const three = nodeId(3);

export interface TestNode {
  readonly node: RawNode;
  readonly storage: MemoryStorage;
  /** Everything applied so far. */
  readonly applied: Entry[];
  /** All messages sent so far, including those that waited for the disk. */
  readonly sent: Message[];
  readonly readies: Ready[];
}

/** A member that starts from an empty state machine at index 1 of term 1. */
export function start(voters: readonly NodeId[], options: Partial<RaftConfig> = {}): TestNode {
  const storage = new MemoryStorage();
  storage.applySnapshot({
    data: utf8(""),
    metadata: { confState: { ...emptyConfState, voters }, index: 1, term: 1 },
  });
  const config = { ...configOf({ storage }), ...options };
  return { node: new RawNode(config), storage, applied: [], sent: [], readies: [] };
}

/** Processes every pending Ready, with storage that completes immediately. */
export function run(member: TestNode): void {
  while (member.node.hasReady()) {
    const ready = member.node.ready();
    if (ready.hardState !== undefined) member.storage.setHardState(ready.hardState);
    if (ready.snapshot !== undefined) member.storage.applySnapshot(ready.snapshot);
    member.storage.append(ready.entries);
    for (const entry of ready.committedEntries) {
      if (entry.type !== "EntryNormal") {
        const change = confChangeOf(entry);
        if (change !== undefined) member.node.applyConfChange(change);
      }
      member.applied.push(entry);
    }
    member.sent.push(...ready.messages, ...ready.messagesAfterAppend);
    member.readies.push(ready);
    member.node.advance();
  }
}

export function lead(voters: readonly NodeId[], options: Partial<RaftConfig> = {}): TestNode {
  const member = start(voters, options);
  member.node.campaign();
  run(member);
  const { term } = member.node.basicStatus().hardState;
  for (const from of voters) {
    if (from !== one) member.node.step(newMessage({ type: "MsgVoteResp", to: one, from, term }));
  }
  run(member);
  assert.equal(member.node.basicStatus().state, "StateLeader");
  return member;
}

export function follow(
  voters: readonly NodeId[],
  leader: NodeId,
  options: Partial<RaftConfig> = {},
): TestNode {
  const member = start(voters, options);
  member.node.step(newMessage({ type: "MsgHeartbeat", to: one, from: leader, term: 2 }));
  run(member);
  return member;
}

export function acknowledge(member: TestNode, from: NodeId, index: number): void {
  const { term } = member.node.basicStatus().hardState;
  member.node.step(newMessage({ type: "MsgAppResp", to: one, from, term, index }));
  run(member);
}

export function texts(entries: readonly Entry[]): string[] {
  return entries.map((entry) => textOf(entry.data)).filter((text) => text !== "");
}

export function configOf({ storage }: Pick<TestNode, "storage">): RaftConfig {
  return {
    id: one,
    electionTicks: 10,
    heartbeatTicks: 1,
    storage,
    random: new SeededRandom(1),
    messageBytesMax: noLimit,
    inflightMessagesMax: 256,
  };
}
