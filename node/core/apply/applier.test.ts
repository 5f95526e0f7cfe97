import assert from "node:assert/strict";
import { test } from "node:test";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { leaseId, nodeId } from "../../lib/ids.ts";
import { SeededRandom } from "../../lib/random.ts";
import { silentMetrics } from "../../lib/silent-metrics.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { codecs } from "../../wire/codecs.ts";
import {
  AlarmAction,
  AlarmType,
  type Compare,
  CompareResult,
  CompareTarget,
  type InternalRaftRequest,
  type RequestOp,
} from "../../wire/rpc.ts";
import { Lessor } from "../lease/lessor.ts";
import { Members } from "../membership/members.ts";
import { Overlay } from "../mvcc/overlay/overlay.ts";
import { Store } from "../mvcc/store.ts";
import { WatchHub } from "../watch/watch-hub.ts";
import { Applier } from "./applier.ts";
import type { Outcome } from "./outcome.ts";
import { applyNow } from "./testing/apply-now.ts";

function setup() {
  const backend = new Overlay(new MemoryEngine());
  const lessor = new Lessor(backend);
  const store = new Store(backend, { leases: lessor });
  const members = new Members(backend);
  const hub = new WatchHub({ history: store.history, random: new SeededRandom(1), onSyncWanted() {} });
  const parts = { store, lessor, members, hub, backend, nowMs: () => 0, metrics: silentMetrics };
  const applier = new Applier(parts);
  const apply = (fields: Partial<InternalRaftRequest>): Outcome =>
    applyNow(applier, codecs.InternalRaftRequest.create(fields));
  const read = (key: string): string | undefined => {
    const outcome = store.range(codecs.RangeRequest.create({ key: utf8(key) }));
    assert.ok(outcome.ok);
    const kv = outcome.kvs[0];
    return kv === undefined ? undefined : textOf(codecs.KeyValue.decode(kv).value);
  };
  return { ...parts, applier, apply, read };
}

const putOf = (key: string, value: string, more: object = {}) =>
  codecs.PutRequest.create({ key: utf8(key), value: utf8(value), ...more });
const putOp = (key: string, value: string, more: object = {}): RequestOp => ({
  request: { case: "requestPut", value: putOf(key, value, more) },
});
const deleteOp = (key: string, rangeEnd: Uint8Array = utf8("")): RequestOp => ({
  request: {
    case: "requestDeleteRange",
    value: codecs.DeleteRangeRequest.create({ key: utf8(key), rangeEnd }),
  },
});
const rangeOp = (key: string, revision = 0): RequestOp => ({
  request: { case: "requestRange", value: codecs.RangeRequest.create({ key: utf8(key), revision }) },
});
const compare = (key: string, fields: Partial<Compare>): Compare =>
  codecs.Compare.create({ key: utf8(key), ...fields });
const rejectionOf = (outcome: Outcome): string => (outcome.ok ? "none" : outcome.rejection);

test("a put creates one revision and returns it", () => {
  const { apply, read } = setup();
  const outcome = apply({ put: putOf("a", "1") });
  assert.ok(outcome.ok);
  assert.equal(outcome.revision, 2);
  assert.equal(read("a"), "1");
});

test("a rejected put creates no revision", () => {
  const { apply, store } = setup();
  assert.equal(rejectionOf(apply({ put: putOf("a", "1", { lease: leaseId(7n) }) })), "leaseNotFound");
  assert.equal(rejectionOf(apply({ put: putOf("a", "", { ignoreValue: true }) })), "keyNotFound");
  assert.equal(store.currentRevision, 1);
});

test("a put with a missing lease and a missing key fails with leaseNotFound, but with keyNotFound inside a transaction", () => {
  const { apply } = setup();
  const wrongTwice = { ignoreValue: true, lease: leaseId(7n) };
  assert.equal(rejectionOf(apply({ put: putOf("a", "", wrongTwice) })), "leaseNotFound");
  const success = [putOp("a", "", wrongTwice)];
  assert.equal(rejectionOf(apply({ txn: codecs.TxnRequest.create({ success }) })), "keyNotFound");
});

test("a transaction changes nothing if one of its operations is rejected", () => {
  const { apply, store, read } = setup();
  apply({ put: putOf("a", "1") });
  const cases: readonly [RequestOp, string][] = [
    [rangeOp("a", 9), "futureRevision"],
    [putOp("x", "", { ignoreLease: true }), "keyNotFound"],
    [putOp("x", "1", { lease: leaseId(9n) }), "leaseNotFound"],
  ];
  for (const [op, expected] of cases) {
    const request = codecs.TxnRequest.create({ success: [putOp("a", "2"), op] });
    assert.equal(rejectionOf(apply({ txn: request })), expected);
  }
  assert.equal(store.currentRevision, 2);
  assert.equal(read("a"), "1");
});

test("rejects a put with ignoreValue when an earlier operation deletes the key", () => {
  const { apply } = setup();
  apply({ put: putOf("a", "1") });
  const success = [deleteOp("\0", utf8("\0")), putOp("a", "", { ignoreValue: true })];
  assert.equal(rejectionOf(apply({ txn: codecs.TxnRequest.create({ success }) })), "keyNotFound");
});

test("all changes of a transaction share one revision, and its ranges see its earlier writes", () => {
  const { apply } = setup();
  const success = [putOp("a", "1"), rangeOp("a"), putOp("b", "2"), rangeOp("b")];
  const outcome = apply({ txn: codecs.TxnRequest.create({ success }) });
  assert.ok(outcome.ok && outcome.applied.case === "txn");
  const revisions = outcome.applied.value.responses.map((op) => {
    const { response } = op as Extract<typeof op, { response: unknown }>;
    assert.ok(response?.case === "responseRange" || response?.case === "responsePut");
    const { header } = response.value as { header: { revision: number } };
    return header.revision;
  });
  assert.deepEqual(revisions, [2, 2, 2, 2]);
  assert.equal(outcome.revision, 2);
});

test("compares of nested transactions see the state before the outer transaction", () => {
  const { apply, read } = setup();
  const isAbsent = compare("a", {
    result: CompareResult.EQUAL,
    target: CompareTarget.VERSION,
    targetUnion: { case: "version", value: 0 },
  });
  const nested = codecs.TxnRequest.create({ compare: [isAbsent], success: [putOp("n", "absent")] });
  const success: RequestOp[] = [putOp("a", "1"), { request: { case: "requestTxn", value: nested } }];
  apply({ txn: codecs.TxnRequest.create({ success }) });
  assert.equal(read("n"), "absent");
});

test("a value compare on a missing key fails, even with NOT_EQUAL", () => {
  const { apply, read } = setup();
  const request = codecs.TxnRequest.create({
    compare: [
      compare("a", {
        result: CompareResult.NOT_EQUAL,
        target: CompareTarget.VALUE,
        targetUnion: { case: "value", value: utf8("x") },
      }),
    ],
    success: [putOp("r", "then")],
    failure: [putOp("r", "else")],
  });
  apply({ txn: request });
  assert.equal(read("r"), "else");
});

test("revoking a lease deletes its keys in one revision, and spares keys that were detached", () => {
  const { apply, store, read } = setup();
  for (const ID of [leaseId(1n), leaseId(2n)]) {
    apply({ leaseGrant: codecs.LeaseGrantRequest.create({ ID, TTL: 60 }) });
  }
  apply({ put: putOf("a", "1", { lease: leaseId(1n) }) });
  apply({ put: putOf("b", "1", { lease: leaseId(1n) }) });
  apply({ put: putOf("moved", "1", { lease: leaseId(1n) }) });
  apply({ put: putOf("moved", "2", { lease: leaseId(2n) }) });
  apply({ put: putOf("freed", "1", { lease: leaseId(1n) }) });
  apply({ put: putOf("freed", "2") });
  const before = store.currentRevision;
  assert.ok(apply({ leaseRevoke: { ID: leaseId(1n) } }).ok);
  assert.equal(store.currentRevision, before + 1);
  assert.deepEqual(
    ["a", "b", "moved", "freed"].map((key) => read(key)),
    [undefined, undefined, "2", "2"],
  );
  assert.equal(rejectionOf(apply({ leaseRevoke: { ID: leaseId(1n) } })), "leaseNotFound");
});

test("a NOSPACE alarm blocks puts until it is disarmed with the exact member ID and alarm type", () => {
  const { apply, applier } = setup();
  const memberID = nodeId(5n);
  apply({ alarm: { action: AlarmAction.ACTIVATE, memberID, alarm: AlarmType.NOSPACE } });
  assert.equal(rejectionOf(apply({ put: putOf("a", "1") })), "noSpace");
  const nested = codecs.TxnRequest.create({ failure: [putOp("a", "1")] });
  const success: RequestOp[] = [{ request: { case: "requestTxn", value: nested } }];
  assert.equal(rejectionOf(apply({ txn: codecs.TxnRequest.create({ success }) })), "noSpace");
  assert.ok(apply({ deleteRange: codecs.DeleteRangeRequest.create({ key: utf8("a") }) }).ok);
  for (const vague of [
    { memberID: nodeId(0n), alarm: AlarmType.NOSPACE },
    { memberID, alarm: AlarmType.NONE },
  ]) {
    apply({ alarm: { action: AlarmAction.DEACTIVATE, ...vague } });
    assert.equal(applier.alarms.raised().length, 1);
  }
  apply({ alarm: { action: AlarmAction.DEACTIVATE, memberID, alarm: AlarmType.NOSPACE } });
  assert.ok(apply({ put: putOf("a", "1") }).ok);
});

test("an alarm raised for member ID 0 is disarmed with member ID 0", () => {
  const { apply, applier } = setup();
  const named = { memberID: nodeId(0n), alarm: AlarmType.NOSPACE };
  apply({ alarm: { action: AlarmAction.ACTIVATE, ...named } });
  assert.equal(rejectionOf(apply({ put: putOf("a", "1") })), "noSpace");
  const disarmed = apply({ alarm: { action: AlarmAction.DEACTIVATE, ...named } });
  assert.deepEqual(disarmed.ok && disarmed.applied, { case: "alarm", alarms: [named] });
  assert.deepEqual(applier.alarms.raised(), []);
  assert.ok(apply({ put: putOf("a", "1") }).ok);
});

test("alarms survive a restart", () => {
  const { apply, backend, ...parts } = setup();
  apply({ alarm: { action: AlarmAction.ACTIVATE, memberID: nodeId(5n), alarm: AlarmType.CORRUPT } });
  const again = new Applier({ ...parts, backend });
  assert.deepEqual(
    again.alarms.raised().map(({ alarm }) => alarm),
    [AlarmType.CORRUPT],
  );
  assert.equal(
    rejectionOf(applyNow(again, codecs.InternalRaftRequest.create({ put: putOf("a", "1") }))),
    "corrupt",
  );
});

test("metrics count every operation, and count a transaction only if it runs several operations", () => {
  const counts: Record<string, number> = { puts: 0, putBytes: 0, deletes: 0, ranges: 0, txns: 0 };
  const counter = (name: string) => ({
    increment(by = 1): void {
      counts[name] = (counts[name] ?? 0) + by;
    },
  });
  const { applier: _, ...parts } = setup();
  const metrics = {
    ...silentMetrics,
    puts: counter("puts"),
    putBytes: counter("putBytes"),
    deletes: counter("deletes"),
    ranges: counter("ranges"),
    txns: counter("txns"),
  };
  const applier = new Applier({ ...parts, metrics });
  const apply = (fields: Partial<InternalRaftRequest>) =>
    applyNow(applier, codecs.InternalRaftRequest.create(fields));
  for (const key of ["a", "b", "c"]) apply({ put: putOf(key, "12") });
  apply({ deleteRange: codecs.DeleteRangeRequest.create({ key: utf8("a"), rangeEnd: utf8("c") }) });
  apply({ txn: codecs.TxnRequest.create({ success: [putOp("a", "1"), rangeOp("a"), deleteOp("c")] }) });
  apply({ txn: codecs.TxnRequest.create({ success: [putOp("a", "1")], failure: [putOp("b", "1")] }) });
  assert.deepEqual(counts, { puts: 5, putBytes: 13, deletes: 2, ranges: 1, txns: 1 });
});

test("the storage version follows the cluster version", () => {
  const { apply, backend, members } = setup();
  const stored = (): string | undefined => {
    const value = backend.get("meta", utf8("storageVersion"));
    return value === undefined ? undefined : textOf(value);
  };
  const steps: readonly [string, string | undefined][] = [
    ["3.0.0", undefined],
    ["3.6.0", "3.6.0"],
    ["3.5.0", undefined],
    ["3.6.14", "3.6.0"],
  ];
  for (const [ver, expected] of steps) {
    apply({ clusterVersionSet: { ver } });
    assert.equal(stored(), expected, ver);
  }
  assert.equal(members.clusterVersion, "3.6.0");
});

test("lease checkpoints are persisted from cluster version 3.6 on, regardless of flags", () => {
  for (const [ver, expected] of [
    ["3.5.0", 0],
    ["3.6.0", 4],
  ] as const) {
    const { apply, backend, lessor } = setup();
    apply({ clusterVersionSet: { ver } });
    apply({ leaseGrant: { ID: leaseId(7n), TTL: 100 } });
    apply({ leaseCheckpoint: { checkpoints: [{ ID: leaseId(7n), remainingTTL: 4 }] } });
    assert.equal(lessor.has(leaseId(7n)), true);
    const restarted = new Lessor(backend);
    restarted.promote(0, 0);
    const left = restarted.status(leaseId(7n), 0)?.remainingSeconds;
    assert.equal(left, expected === 0 ? 100 : expected, ver);
  }
});

test("a downgrade is stored in etcd's encoding and survives a restart", () => {
  const { apply, backend, members } = setup();
  const stored = (): string => textOf(backend.get("cluster", utf8("downgrade")) ?? utf8(""));
  apply({ downgradeInfoSet: { enabled: true, ver: "3.5.0" } });
  assert.equal(stored(), '{"target-version":"3.5.0","enabled":true}');
  assert.deepEqual(new Members(backend).downgrade, { isEnabled: true, target: "3.5.0" });
  apply({ downgradeInfoSet: { enabled: false, ver: "3.5.0" } });
  assert.equal(stored(), '{"target-version":"","enabled":false}');
  assert.deepEqual(members.downgrade, { isEnabled: false });
  assert.deepEqual(new Members(backend).downgrade, { isEnabled: false });
});

test("read-only entries and etcd's DowngradeVersionTest entry change nothing", () => {
  const { apply, store } = setup();
  for (const fields of [
    { range: codecs.RangeRequest.create({ key: utf8("a") }) },
    { authStatus: {} },
    { downgradeVersionTest: codecs.DowngradeVersionTestRequest.create() },
  ]) {
    const outcome = apply(fields);
    assert.ok(outcome.ok);
    assert.equal(outcome.applied.case, "nothing");
  }
  assert.equal(store.currentRevision, 1);
});

test("requests that read large values yield to the event loop after a few values", () => {
  const value = "v".repeat(600_000);
  const all = { key: utf8("k"), rangeEnd: utf8("l") };
  const requests: Partial<InternalRaftRequest>[] = [
    { deleteRange: codecs.DeleteRangeRequest.create({ ...all, prevKv: true }) },
    {
      txn: codecs.TxnRequest.create({
        compare: [
          codecs.Compare.create({ ...all, target: CompareTarget.VALUE, result: CompareResult.NOT_EQUAL }),
        ],
        success: [putOp("a", "b")],
      }),
    },
    { txn: codecs.TxnRequest.create({ success: [putOp("a", "b"), ...Array(1000).fill(rangeOp("k1"))] }) },
  ];
  for (const request of requests) {
    const { applier, apply } = setup();
    for (let i = 0; i < 8; i++) apply({ put: putOf(`k${i}`, value) });
    const work = applier.begin(codecs.InternalRaftRequest.create(request), 0, () => true);
    assert.ok(!("ok" in work));
    let turns = 0;
    for (let isDone = false; !isDone && turns < 20; turns++) {
      applier.budget.begin();
      isDone = work.next().done === true;
    }
    assert.ok(turns >= 4, `${turns} turns`);
  }
});

test("only a compare by value reads the value of its key", (t) => {
  const { apply, backend } = setup();
  apply({ put: putOf("a", "1") });
  const get = t.mock.method(backend, "get");
  const valuesRead = (fields: Partial<Compare>): number => {
    const outcome = apply({
      txn: { compare: [compare("a", fields)], success: [putOp("b", "1")], failure: [] },
    });
    assert.ok(outcome.ok && outcome.revision > 2, "the compare holds");
    return get.mock.calls.filter(({ arguments: [bucket] }) => bucket === "key").length;
  };
  assert.equal(valuesRead({ target: CompareTarget.MOD, targetUnion: { case: "modRevision", value: 2 } }), 0);
  assert.equal(
    valuesRead({ target: CompareTarget.VALUE, targetUnion: { case: "value", value: utf8("1") } }),
    1,
  );
});

test("every operation of a short transaction counts towards the limit on apply work per event loop iteration", () => {
  const { applier, apply } = setup();
  const success = Array.from({ length: 125 }, (_, i) => putOp(`k${i}`, "1"));
  applier.budget.begin();
  for (let i = 0; i < 8; i++) apply({ txn: { compare: [], success, failure: [] } });
  assert.ok(applier.budget.isSpent);
});

test("a transaction with an unknown sort target or sort order is applied, since etcd 3.5 proposes it without validation", () => {
  const { apply } = setup();
  for (const sort of [{ sortTarget: 99 }, { sortTarget: -1, sortOrder: 2 }, { sortOrder: 99 }]) {
    const value = codecs.RangeRequest.create({ key: utf8("a"), rangeEnd: utf8("z"), ...sort });
    const success = [putOp("a", "1"), putOp("b", "2"), { request: { case: "requestRange", value } } as const];
    assert.ok(apply({ txn: codecs.TxnRequest.create({ success }) }).ok);
  }
});
