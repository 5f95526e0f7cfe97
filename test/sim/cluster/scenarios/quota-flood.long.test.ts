// Floods one prefix through the real write gates of three members, under random faults. The overshoot must stay within 10 %.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Call, Reply } from "../../../../node/api/call.ts";
import { WriteGate } from "../../../../node/api/limits/write-gate.ts";
import { utf8 } from "../../../../node/lib/bytes.ts";
import { nodeId } from "../../../../node/lib/ids.ts";
import { SeededRandom } from "../../../../node/lib/random.ts";
import { isFull } from "../../../../node/lib/testing/mode.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import type { SimMember } from "../sim-member.ts";
import { apiOf } from "./member-api.ts";
import { ScriptedCluster } from "./scripted-cluster.ts";

const ids = [1n, 2n, 3n].map(nodeId);
const keysMax = 200;
const writersPerMember = 10;
const queueBytesMax = 1_000_000;
const call: Call = { metadata: new Map(), isCancelled: false, onCancel() {}, abort() {} };

class Flood {
  readonly cluster = new ScriptedCluster({
    voters: ids.length,
    settings: { snapshotCount: 100, snapshotCatchupEntries: 10 },
  });
  rejectedCount = 0;
  #keyCount = 0;
  readonly #retryMs: number;

  constructor(retryMs: number) {
    this.#retryMs = retryMs;
  }

  /** Starts writers that last until the member crashes. */
  through(member: SimMember): void {
    const [replica, clock] = [this.cluster.replica(member.id), member.clockOf(member.incarnation)];
    replica.store.prefixes.configure([
      { prefix: utf8("t/"), suffix: undefined, bytesMax: Infinity, keysMax },
    ]);
    const api = apiOf(this.cluster, member);
    const gate = new WriteGate(api, queueBytesMax);
    const write = (): void => {
      const operation = { put: codecs.PutRequest.create({ key: utf8(`t/${this.#keyCount++}`) }) };
      const reply: Reply<unknown> = {
        succeed: () => clock.defer(write),
        fail: (error) => {
          if (String(error).includes("prefix quota exceeded")) this.rejectedCount++;
          clock.after(this.#retryMs, write);
        },
      };
      const run = (to: Reply<unknown>) =>
        api.proposeAndReply(operation, "put", api.callers.userOf(call), call, to, () => {});
      gate.admit({ operation, bytes: 1, call, reply, run });
    };
    for (let i = 0; i < writersPerMember; i++) write();
  }

  /** Starts a fault, and ends it after `ms`. */
  fault(kind: number, member: SimMember, ms: number): void {
    const { cluster } = this;
    if (kind === 0) member.crash(true);
    else if (kind === 1) cluster.isolate(member.id);
    else if (kind === 2) for (const id of ids) cluster.network.cut(id, member.id);
    else if (kind === 3) cluster.pause(member.id, ms);
    else member.diskStalledUntilMs = cluster.nowMs + ms;
    cluster.runFor(ms);
    cluster.network.reconnect();
    if (kind !== 0) return;
    member.start();
    this.through(member);
  }
}

test("a flood stops within 10 % of its limit under crashes, partitions, pauses and stalled disks", () => {
  for (let seed = 0; seed < (isFull ? 200 : 15); seed++) {
    const random = new SeededRandom(seed);
    const flood = new Flood(500);
    const { cluster } = flood;
    cluster.awaitLeader();
    for (const id of ids) flood.through(cluster.member(id));
    cluster.runFor(random.below(100));
    for (let i = 0; i < 3; i++) {
      const member = cluster.member(ids[random.below(ids.length)] ?? assert.fail());
      flood.fault((seed + i) % 5, member, random.below(2) === 0 ? 300 : 40_000);
    }
    cluster.runFor(10_000);
    cluster.awaitAgreement();
    for (const replica of cluster.running) cluster.agreement.prefixCounts(replica);
    const keys = cluster.awaitLeader().store.prefixes.uses[0]?.keys ?? 0;
    assert.ok(keys >= keysMax && keys <= 1.1 * keysMax, `seed ${seed}: ${keys} keys`);
    assert.ok(flood.rejectedCount > 0, `seed ${seed}`);
  }
});

test("a writer that retries at once gets about four rejections a second", () => {
  const flood = new Flood(1);
  const { cluster } = flood;
  flood.through(cluster.member(cluster.awaitLeader().nodeId));
  cluster.runUntil(() => flood.rejectedCount > 0, "the limit");
  cluster.runFor(5_000);
  const rate = flood.rejectedCount / writersPerMember / 5;
  assert.ok(rate > 3 && rate < 5, `${rate} a second`);
});

test("floods of many prefixes queue a bounded number of bytes, and leave space for another prefix", () => {
  const cluster = new ScriptedCluster({ voters: 1 });
  const api = apiOf(cluster, cluster.member(cluster.awaitLeader().nodeId));
  const quota = { prefix: utf8("t/"), suffix: utf8("/"), bytesMax: Infinity, keysMax: 10 };
  api.replica.store.prefixes.configure([quota]);
  const gate = new WriteGate(api, queueBytesMax);
  const bytes = 10_000;
  /** The first write to a prefix never completes, so that further ones wait. */
  const isQueued = (name: string): boolean => {
    let isWaiting = true;
    const end = () => {
      isWaiting = false;
    };
    const operation = { put: codecs.PutRequest.create({ key: utf8(`t/${name}/k`) }) };
    gate.admit({ operation, bytes, call, reply: { succeed: end, fail: end }, run: end });
    return isWaiting;
  };
  for (const round of ["first", "after the timeout"]) {
    let queuedBytes = 0;
    for (let i = 0; i < 4_000; i++) if (isQueued(String(i % 20))) queuedBytes += bytes;
    assert.ok(queuedBytes > queueBytesMax && queuedBytes <= 2 * queueBytesMax, `${round}: ${queuedBytes}`);
    assert.deepEqual([isQueued(round), isQueued(round)], [false, true]);
    cluster.runFor(2 * api.replica.requestTimeoutMs);
  }
});
