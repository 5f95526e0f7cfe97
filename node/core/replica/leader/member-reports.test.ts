import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyBytes } from "../../../lib/bytes.ts";
import { nodeId } from "../../../lib/ids.ts";
import type { Message } from "../../../wire/raft.ts";
import type { Members } from "../../membership/members.ts";
import { MemberReports } from "./member-reports.ts";

const follower = nodeId(2n);
const members = { get: () => ({}) } as unknown as Members;

function messageOf(type: Message["type"], fields: Partial<Message> = {}): Message {
  const zeros = { term: 1, index: 0, logTerm: 0, rejectHint: 0, reject: false, context: emptyBytes };
  return { type, from: follower, to: follower, ...zeros, ...fields } as Message;
}

interface Situation {
  readonly electionTicks?: number;
  /** The follower's response to an append before each tick, if there is one. */
  readonly ack?: (tick: number) => Partial<Message> | undefined;
  readonly heartbeat?: Partial<Message>;
  readonly report?: Partial<Message>;
  readonly hasPermitHolder?: boolean;
}

/** Returns those of twelve ticks at which the leader sends a heartbeat. */
function heartbeatTicks({ electionTicks = 10, ack = () => ({}), ...situation }: Situation): number[] {
  const reports = new MemberReports({ electionTicks, leaseCountMax: 100 }, members);
  if (situation.hasPermitHolder) reports.permitHolder = nodeId(3n);
  const ticks: number[] = [];
  for (let tick = 1; tick <= 12; tick++) {
    const response = ack(tick);
    if (response !== undefined) reports.onReceived(messageOf("MsgAppResp", response));
    reports.onTick({});
    if (reports.annotate([messageOf("MsgHeartbeat", situation.heartbeat)]).length === 0) continue;
    ticks.push(tick);
    reports.onReceived(messageOf("MsgHeartbeatResp", situation.report));
  }
  return ticks;
}

test("a follower that acknowledges appends gets every fifth heartbeat, and two in an election timeout", () => {
  assert.deepEqual(heartbeatTicks({}), [1, 6, 11]);
  assert.deepEqual(heartbeatTicks({ electionTicks: 50 }), [1, 6, 11]);
  assert.deepEqual(heartbeatTicks({ electionTicks: 6 }), [1, 4, 7, 10]);
});

test("heartbeats resume at the first tick without an acknowledgement", () => {
  assert.deepEqual(heartbeatTicks({ ack: (tick) => (tick <= 9 ? {} : undefined) }), [1, 6, 10, 11, 12]);
});

for (const [reason, situation] of Object.entries<Situation>({
  "rejects appends": { ack: () => ({ reject: true }) },
  "must confirm a read": { heartbeat: { context: Uint8Array.of(1) } },
  "has a watcher that is behind": { report: { index: 5 } },
  "wants to defragment": { report: { logTerm: 3 } },
  "must learn who has the permit to defragment": { hasPermitHolder: true },
})) {
  test(`a follower that ${reason} gets every heartbeat`, () => {
    assert.equal(heartbeatTicks(situation).length, 12);
  });
}

test("all members learn the lowest lease limit, which holds while its member is down and ends with its removal", () => {
  let isRemoved = false;
  const cluster = { get: () => (isRemoved ? undefined : {}) } as unknown as Members;
  const create = (leaseCountMax: number) => new MemberReports({ electionTicks: 10, leaseCountMax }, cluster);
  const [leader, small, large] = [create(500), create(100), create(900)];
  const send = (from: MemberReports, to: MemberReports, message: Message) => {
    for (const annotated of from.annotate([message])) to.onReceived(annotated);
  };
  send(small, leader, messageOf("MsgHeartbeatResp"));
  // etcd reports no limit.
  leader.onReceived(messageOf("MsgHeartbeatResp", { from: nodeId(3n), commit: 0 }));
  for (let tick = 0; tick < 20; tick++) leader.onTick({});
  send(leader, large, messageOf("MsgHeartbeat"));
  assert.deepEqual([leader.leaseCountMax, large.leaseCountMax], [100, 100]);
  isRemoved = true;
  leader.onTick({});
  send(leader, large, messageOf("MsgHeartbeat"));
  assert.deepEqual([leader.leaseCountMax, large.leaseCountMax], [500, 500]);
  large.onReceived(messageOf("MsgHeartbeat"));
  assert.equal(large.leaseCountMax, 900);
});
