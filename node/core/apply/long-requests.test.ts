import assert from "node:assert/strict";
import { test } from "node:test";
import { type Bucket, buckets } from "../../lib/backend.ts";
import { emptyBytes, textOf, utf8 } from "../../lib/bytes.ts";
import { leaseId } from "../../lib/ids.ts";
import { unlimited } from "../../lib/job.ts";
import { SeededRandom } from "../../lib/random.ts";
import { silentMetrics } from "../../lib/silent-metrics.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { codecs } from "../../wire/codecs.ts";
import {
  type Compare,
  CompareResult,
  CompareTarget,
  type InternalRaftRequest,
  type RangeRequest,
  SortOrder,
  SortTarget,
} from "../../wire/rpc.ts";
import { Lessor } from "../lease/lessor.ts";
import { Members } from "../membership/members.ts";
import { Overlay } from "../mvcc/overlay/overlay.ts";
import { mainOf } from "../mvcc/revision.ts";
import { Store } from "../mvcc/store.ts";
import { completeRecords } from "../mvcc/unfinished.ts";
import { createRequest } from "../watch/testing/watch-testing.ts";
import { WatchHub } from "../watch/watch-hub.ts";
import { Applier } from "./applier.ts";
import type { Outcome } from "./outcome.ts";
import { applyNow } from "./testing/apply-now.ts";

const keys = Array.from({ length: 30 }, (_, i) => `k${String(i).padStart(2, "0")}`);
const lease = leaseId(7n);

/** A member's state machines between two crashes. The engine outlives them. The budget is 3 records per iteration. */
class TestMember {
  readonly engine: MemoryEngine;
  readonly overlay: Overlay;
  readonly lessor: Lessor;
  readonly store: Store;
  readonly hub: WatchHub;
  readonly applier: Applier;

  constructor(engine: MemoryEngine, responseBytesMax?: number) {
    this.engine = engine;
    const backend = new Overlay(engine);
    this.overlay = backend;
    this.lessor = new Lessor(backend);
    this.store = new Store(backend, { leases: this.lessor });
    const { lessor, store } = this;
    this.hub = new WatchHub({ history: store.history, random: new SeededRandom(1), onSyncWanted() {} });
    this.applier = new Applier({
      store,
      lessor,
      backend,
      hub: this.hub,
      members: new Members(backend),
      nowMs: () => 0,
      metrics: silentMetrics,
      turnRecordsMax: 3,
      responseBytesMax,
    });
  }

  /** Puts every key, and attaches every third key to the lease. */
  fill(): void {
    this.apply({ leaseGrant: codecs.LeaseGrantRequest.create({ ID: lease, TTL: 100 }) });
    // Descending, so that the lease has its keys in another order than the index.
    for (const [i, key] of [...keys].reverse().entries()) {
      const put = { key: utf8(key), value: utf8(`v${i}`), lease: leaseId(i % 3 === 0 ? lease : 0n) };
      this.apply({ put: codecs.PutRequest.create(put) });
    }
  }

  apply(operation: Partial<InternalRaftRequest>): Outcome {
    return applyNow(this.applier, codecs.InternalRaftRequest.create(operation));
  }

  /** Applies a request slice by slice. `between` runs between slices, and aborts the request by returning true. */
  inTurns(operation: Partial<InternalRaftRequest>, between: (turns: number) => boolean): Outcome | undefined {
    const begun = this.applier.begin(codecs.InternalRaftRequest.create(operation), 0, () => true);
    if ("ok" in begun) return begun;
    for (let turns = 1; ; turns++) {
      this.applier.budget.begin();
      const { done, value } = begun.next();
      if (done === true) return value;
      if (between(turns)) return undefined;
    }
  }

  /** Flushes everything, and returns the member as it is after a crash and a restart. */
  crash(): TestMember {
    this.overlay.flush(() => {});
    return new TestMember(this.engine);
  }

  get all(): string[] {
    const outcome = this.store.range(codecs.RangeRequest.create({ key: utf8("k"), rangeEnd: utf8("l") }));
    assert.ok(outcome.ok);
    return outcome.kvs.map((kv) => textOf(codecs.KeyValue.decode(kv).key));
  }

  dump(): string[] {
    const record = (bucket: Bucket): string[] => {
      const lines: string[] = [];
      const cursor = this.overlay.cursor(bucket, { start: emptyBytes });
      while (cursor.next()) lines.push(`${bucket} ${[cursor.key.join()]} ${cursor.value.join()}`);
      cursor.close();
      return lines;
    };
    return buckets.flatMap(record);
  }
}

/** Returns the last complete revision, as offline tools read it from a store that no member has recovered. */
function lastCompleteRevision(engine: MemoryEngine): number {
  const cursor = engine.cursor("key", { ...completeRecords(engine), reverse: true });
  assert.ok(cursor.next());
  const revision = mainOf(cursor.key);
  cursor.close();
  return revision;
}

const range = { key: utf8("k"), rangeEnd: utf8("l") };
const deleteAll = codecs.DeleteRangeRequest.create({ ...range, prevKv: true });
const compare = (target: number, targetUnion: Compare["targetUnion"]): Compare => ({
  ...range,
  result: CompareResult.GREATER,
  target,
  targetUnion,
});
const put = (key: string) => ({
  request: { case: "requestPut" as const, value: codecs.PutRequest.create({ key: utf8(key) }) },
});

const requests: Readonly<Record<string, Partial<InternalRaftRequest>>> = {
  "a delete of a range": { deleteRange: deleteAll },
  "a lease revocation": { leaseRevoke: codecs.LeaseRevokeRequest.create({ ID: lease }) },
  "a transaction": {
    txn: codecs.TxnRequest.create({
      compare: [
        compare(CompareTarget.VERSION, { case: "version", value: 0 }),
        compare(CompareTarget.VALUE, { case: "value", value: utf8("v") }),
      ],
      success: [
        put("a"),
        put("k99"),
        { request: { case: "requestRange", value: codecs.RangeRequest.create(range) } },
        {
          request: {
            case: "requestDeleteRange",
            value: codecs.DeleteRangeRequest.create({ key: utf8("k"), rangeEnd: utf8("k15") }),
          },
        },
        {
          request: {
            case: "requestTxn",
            value: codecs.TxnRequest.create({
              compare: [compare(CompareTarget.LEASE, { case: "lease", value: lease })],
              success: [put("never")],
              failure: [{ request: { case: "requestDeleteRange", value: deleteAll } }, put("k05"), put("b")],
            }),
          },
        },
      ],
      failure: [put("never")],
    }),
  },
};

const read = (fields: Partial<RangeRequest>) => ({
  request: { case: "requestRange" as const, value: codecs.RangeRequest.create({ ...range, ...fields }) },
});
const betweenPuts = (...ops: ReturnType<typeof read>[]) => ({
  txn: codecs.TxnRequest.create({ success: [put("a"), ...ops, put("b")] }),
});
const gets = keys.map((key) => read({ key: utf8(key), rangeEnd: emptyBytes }));

for (const [name, request] of Object.entries<Partial<InternalRaftRequest>>({
  "a deletion with previous values": { deleteRange: deleteAll },
  "a range": betweenPuts(read({})),
  "a sorted range": betweenPuts(
    read({ limit: 1, sortOrder: SortOrder.ASCEND, sortTarget: SortTarget.VALUE }),
  ),
  "a historical range": betweenPuts(read({ revision: 25 })),
  "many single keys": betweenPuts(...gets),
})) {
  test(`when ${name} exceeds the response size limit, the member drops the response but still applies the same changes as other members`, () => {
    const [large, small] = [
      new TestMember(new MemoryEngine(), 100_000),
      new TestMember(new MemoryEngine(), 1000),
    ];
    for (const member of [large, small]) member.fill();
    const whole = large.apply(request);
    assert.ok(whole.ok && whole.applied.case !== "responseDropped");
    assert.deepEqual(small.apply(request), { ...whole, applied: { case: "responseDropped" } });
    assert.deepEqual(small.dump(), large.dump());
  });
}

test("a member skips a transaction's single-key reads when no local client is waiting for the response", () => {
  const member = new TestMember(new MemoryEngine());
  member.fill();
  const work = member.applier.begin(codecs.InternalRaftRequest.create(betweenPuts(...gets)), 0, () => false);
  assert.ok(!("ok" in work));
  while (work.next().done !== true) member.applier.budget.begin();
  assert.deepEqual([member.store.currentRevision, member.store.counters.ranges], [32, 0]);
});

for (const [name, request] of Object.entries(requests)) {
  test(`${name} is atomic, and a crash between any two slices does not change the result`, () => {
    const whole = new TestMember(new MemoryEngine());
    whole.fill();
    const expected = whole.apply(request);
    const after = whole.dump();
    assert.ok(expected.ok);

    const sliced = new TestMember(new MemoryEngine());
    sliced.fill();
    let turns = 0;
    const outcome = sliced.inTurns(request, () => {
      turns++;
      assert.deepEqual(sliced.all, keys);
      assert.equal(sliced.store.currentRevision, 31);
      return false;
    });
    assert.deepEqual(outcome, expected);
    assert.deepEqual(sliced.dump(), after);
    assert.ok(turns >= 3, `${turns} turns`);

    for (let cut = 1; cut <= turns; cut++) {
      let member = new TestMember(new MemoryEngine());
      member.fill();
      for (const crashAt of [cut, turns - cut]) {
        if (crashAt > 0 && member.inTurns(request, (now) => now === crashAt) !== undefined) break;
        member = member.crash();
        assert.equal(lastCompleteRevision(member.engine), 31);
        assert.deepEqual(member.all, keys);
        assert.equal(member.store.currentRevision, 31);
      }
      if (member.store.currentRevision === 31) member.apply(request);
      assert.deepEqual(member.dump(), after, `crashes after ${cut} and ${turns - cut} turns`);
      assert.equal(member.crash().store.currentRevision, expected.revision);
    }
  });
}

test("a long-running request that is rejected or matches no keys leaves the store unchanged", () => {
  const member = new TestMember(new MemoryEngine());
  member.fill();
  const before = member.dump();
  const nothing = codecs.DeleteRangeRequest.create({ key: utf8("x"), rangeEnd: utf8("y") });
  const outcome = member.apply({ deleteRange: nothing });
  assert.ok(outcome.ok && outcome.revision === 31);
  const rejectedTxn = member.apply({
    txn: codecs.TxnRequest.create({
      success: [
        { request: { case: "requestDeleteRange", value: deleteAll } },
        {
          request: {
            case: "requestPut",
            value: codecs.PutRequest.create({ key: utf8("k01"), ignoreValue: true }),
          },
        },
      ],
    }),
  });
  assert.deepEqual(rejectedTxn, { ok: false, rejection: "keyNotFound" });
  assert.deepEqual(member.dump(), before);
});

test("a lease with more keys than one sort batch is revoked in key order, even across a crash", () => {
  // With 250 keys the lease's keys are read several times. With 700 keys the key index is walked.
  for (const count of [250, 700]) {
    let member = new TestMember(new MemoryEngine());
    member.apply({ leaseGrant: codecs.LeaseGrantRequest.create({ ID: lease, TTL: 100 }) });
    const names = Array.from({ length: count }, (_, i) => `k${String(i).padStart(3, "0")}`);
    for (let i = 0; i < count; i++) {
      const key = utf8(names[(i * 211) % count] ?? "");
      member.apply({ put: codecs.PutRequest.create({ key, lease }) });
    }
    member.apply({ put: codecs.PutRequest.create({ key: utf8("k1") }) });
    const revocation = { leaseRevoke: codecs.LeaseRevokeRequest.create({ ID: lease }) };
    assert.equal(
      member.inTurns(revocation, (turns) => turns === 240),
      undefined,
    );
    member = member.crash();
    const outcome = member.apply(revocation);
    assert.ok(outcome.ok);
    assert.deepEqual(member.all, ["k1"]);
    const { events } = member.store.history.readPart({ revision: outcome.revision, sub: 0 }, unlimited);
    assert.deepEqual(
      events.map(({ event }) => textOf(event.key)),
      names,
    );
  }
});

test("a watcher gets each event of a long-running request once and in order, even if the watcher is created during the request", () => {
  const member = new TestMember(new MemoryEngine());
  member.fill();
  const stream = member.hub.openStream(() => {}, 0);
  const watch = () => stream.create({ ...createRequest(""), ...range });
  watch();
  let turns = 0;
  member.inTurns({ deleteRange: deleteAll }, () => {
    turns++;
    watch();
    return false;
  });
  while (!member.hub.syncStep());
  const seen = new Map<bigint, string[]>();
  for (let next = stream.next(); next !== undefined; next = stream.next()) {
    const list = seen.getOrInsert(next.watchId, []);
    for (const event of next.events) list.push(textOf(codecs.Event.decode(event).kv?.key ?? emptyBytes));
  }
  assert.equal(seen.size, turns + 1);
  for (const list of seen.values()) assert.deepEqual(list, keys);
});

test("watchers stay synced when they are created after a long-running request that changed nothing", () => {
  const member = new TestMember(new MemoryEngine());
  member.fill();
  const nothing = codecs.DeleteRangeRequest.create({ key: utf8("x"), rangeEnd: utf8("y") });
  const success = [
    { request: { case: "requestRange" as const, value: codecs.RangeRequest.create(range) } },
    { request: { case: "requestDeleteRange" as const, value: nothing } },
  ];
  const txn = codecs.TxnRequest.create({ success });
  assert.equal(member.inTurns({ txn }, () => false)?.ok, true);
  assert.equal(member.store.currentRevision, 31);
  const stream = member.hub.openStream(() => {}, 0);
  stream.create(createRequest("other"));
  member.apply({ deleteRange: deleteAll });
  assert.equal(member.store.currentRevision, 32);
  assert.equal(member.hub.laggingCount, 0);
});

test("a transaction with many operations or compares runs in slices, however they are nested", () => {
  const member = new TestMember(new MemoryEngine());
  member.fill();
  const nested = (value: Parameters<typeof codecs.TxnRequest.create>[0]) => ({
    request: { case: "requestTxn" as const, value: codecs.TxnRequest.create(value) },
  });
  const keeping = {
    request: {
      case: "requestPut" as const,
      value: codecs.PutRequest.create({ key: utf8("k01"), ignoreValue: true }),
    },
  };
  const version = { target: CompareTarget.VERSION, result: CompareResult.GREATER };
  const compares = Array(101).fill(codecs.Compare.create({ ...version, key: utf8("k00") }));
  const shapes = [{ success: Array(101).fill(keeping) }, { compare: compares, failure: [put("never")] }];
  for (const shape of shapes) {
    let turns = 0;
    const txn = codecs.TxnRequest.create({ success: Array(10).fill(nested(shape)) });
    const outcome = member.inTurns({ txn }, () => {
      turns++;
      return false;
    });
    assert.ok(outcome?.ok);
    assert.ok(turns > 300, `${turns} turns`);
  }
});
