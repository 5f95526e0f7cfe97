// Scripted scenarios of writes that do not fit into the store, through the real KV service.

import assert from "node:assert/strict";
import { test } from "node:test";
import { KvService } from "../../../../node/api/kv-service.ts";
import { admissionOf } from "../../../../node/api/testing/admission.ts";
import { FakeCall } from "../../../../node/api/testing/member.ts";
import type { Replica } from "../../../../node/core/replica/replica.ts";
import { utf8 } from "../../../../node/lib/bytes.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import { apiOf } from "./member-api.ts";
import { ScriptedCluster } from "./scripted-cluster.ts";

const quotaBytes = 200_000;
const value = "v".repeat(10_000);
const noSpace = /database space exceeded/;

class Scenario {
  /** While false, heartbeats carry no permit, like those of etcd. */
  givesPermits = false;
  readonly cluster = new ScriptedCluster({
    voters: 3,
    settings: { quotaBytes, flushBytesMax: 5_000 },
    passes: (message) => {
      if (message.type === "MsgHeartbeat" && !this.givesPermits) Object.assign(message, { index: 0 });
      return true;
    },
  });
  readonly leader = this.cluster.awaitLeader();
  readonly followers = this.cluster.running.filter((one) => one !== this.leader) as [Replica, Replica];

  fill(count: number): this {
    for (let i = 0; i < count; i++) this.cluster.write(this.leader.nodeId, `k${i}`, value);
    this.cluster.runFor(1_000);
    return this;
  }

  /** Leaves the followers with files so large that only a defragmentation lets a write fit. */
  emptied(): this {
    const deleteRange = codecs.DeleteRangeRequest.create({ key: utf8("k"), rangeEnd: utf8("l") });
    this.fill(60).leader.writes.propose({ deleteRange }, () => {});
    this.cluster.runFor(10_000);
    for (const { maintenance } of this.followers) assert.equal(maintenance.space.fits(1), false);
    return this;
  }

  /** Starts a put through the first follower. */
  put({ key = "a", bytes = 1 } = {}): { outcome: string; readonly call: FakeCall } {
    const api = apiOf(this.cluster, this.cluster.member(this.followers[0].nodeId));
    const put = { outcome: "waiting", call: new FakeCall() };
    const end = (outcome: unknown): void => {
      put.outcome = String(outcome);
    };
    const request = codecs.PutRequest.create({ key: utf8(key), value: new Uint8Array(bytes) });
    const service = new KvService(api, admissionOf(api.options.clock), () => {});
    try {
      service.put(request, put.call, { succeed: () => end("ok"), fail: end });
    } catch (error) {
      end(error);
    }
    return put;
  }

  /** Lets the second follower hold the permit until the returned function is called. */
  holdPermit(): () => void {
    const { defragmenter } = this.followers[1].maintenance;
    defragmenter.isInProgress = true;
    // The first follower gives back a permit that the leader has granted, but that did not reach it.
    this.followers[0].maintenance.defragmenter.endedAtMs = this.cluster.nowMs;
    this.cluster.runFor(500);
    this.givesPermits = true;
    this.cluster.runFor(1_000);
    return () => {
      defragmenter.isInProgress = false;
    };
  }

  get hasAlarm(): boolean {
    return !this.followers[0].applier.alarms.isEmpty;
  }
}

test("under a leader that gives out no permits, a write gets NOSPACE at once, and the alarm lasts until one does", () => {
  const scenario = new Scenario().emptied();
  assert.match(scenario.put().outcome, noSpace);
  scenario.cluster.runFor(20_000);
  assert.ok(scenario.hasAlarm);
  scenario.givesPermits = true;
  scenario.cluster.runUntil(() => !scenario.hasAlarm, "the alarm is disarmed");
  const put = scenario.put();
  scenario.cluster.runUntil(() => put.outcome === "ok", "the write succeeds");
});

test("a write waits while another member defragments, and then for its own member", () => {
  const scenario = new Scenario().emptied();
  const release = scenario.holdPermit();
  const put = scenario.put();
  scenario.cluster.runFor(4_000);
  assert.equal(put.outcome, "waiting");
  release();
  scenario.cluster.runUntil(() => put.outcome !== "waiting", "the write ends");
  assert.deepEqual([put.outcome, scenario.hasAlarm], ["ok", false]);
});

for (const givesUp of [false, true])
  test(`work that outlasts the request timeout raises the alarm if the client ${givesUp ? "has given up" : "waits"}`, () => {
    const scenario = new Scenario().emptied();
    const release = scenario.holdPermit();
    const put = scenario.put();
    if (givesUp) put.call.cancel();
    scenario.cluster.runFor(scenario.leader.requestTimeoutMs + 500);
    assert.match(put.outcome, givesUp ? /canceled/ : noSpace);
    assert.ok(scenario.hasAlarm);
    release();
    scenario.cluster.runUntil(() => !scenario.hasAlarm, "the alarm is disarmed");
  });

test("a write that needs a defragmentation outlasts the loss of the leader without an alarm", () => {
  const scenario = new Scenario().emptied();
  scenario.holdPermit()();
  scenario.cluster.member(scenario.leader.nodeId).crash(false);
  const put = scenario.put();
  scenario.cluster.runUntil(() => put.outcome !== "waiting", "the write ends");
  assert.deepEqual([put.outcome, scenario.hasAlarm], ["ok", false]);
});

test("the alarm does not flap while a client retries a write that is too large, and is disarmed afterwards", () => {
  const scenario = new Scenario().fill(12);
  const { keeper } = scenario.followers[0].maintenance;
  for (let i = 0; i < 20; i++) {
    const put = scenario.put({ bytes: quotaBytes / 2 });
    scenario.cluster.runFor(1_000);
    assert.match(put.outcome, noSpace);
    assert.deepEqual([scenario.hasAlarm, keeper.counts.disarm], [true, 0]);
  }
  scenario.cluster.runUntil(() => !scenario.hasAlarm, "the alarm is disarmed");
});

test("as in etcd, a full store rejects an invalid put with NOSPACE, but an invalid put never waits", () => {
  const scenario = new Scenario().emptied();
  const release = scenario.holdPermit();
  assert.match(scenario.put({ key: "" }).outcome, /key is not provided/);
  release();
  assert.match(new Scenario().emptied().put({ key: "" }).outcome, noSpace);
});
