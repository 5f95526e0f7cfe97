import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { leaseId } from "../../lib/ids.ts";
import { SeededRandom } from "../../lib/random.ts";
import { silentMetrics } from "../../lib/silent-metrics.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { codecs } from "../../wire/codecs.ts";
import { type InternalRaftRequest, PermissionType } from "../../wire/rpc.ts";
import { Lessor } from "../lease/lessor.ts";
import { Members } from "../membership/members.ts";
import { Overlay } from "../mvcc/overlay/overlay.ts";
import { Store } from "../mvcc/store.ts";
import { WatchHub } from "../watch/watch-hub.ts";
import { Applier, type Operations } from "./applier.ts";
import { applyNow } from "./testing/apply-now.ts";

const lease = leaseId(7n);

/** A member whose user "one" may write the keys with the prefix "k". It counts the records that it reads. */
class Harness {
  reads = 0;
  readonly lessor: Lessor;
  readonly applier: Applier;

  constructor() {
    const backend = new Overlay(new MemoryEngine());
    const cursor = backend.cursor.bind(backend);
    backend.cursor = (bucket, range) => {
      const found = cursor(bucket, range);
      const next = found.next.bind(found);
      found.next = () => {
        this.reads++;
        return next();
      };
      return found;
    };
    const lessor = new Lessor(backend);
    const store = new Store(backend, { leases: lessor });
    const members = new Members(backend);
    const hub = new WatchHub({ history: store.history, random: new SeededRandom(1), onSyncWanted() {} });
    const parts = { store, lessor, members, hub, backend, nowMs: () => 0, metrics: silentMetrics };
    this.lessor = lessor;
    this.applier = new Applier(parts);
    this.apply({ leaseGrant: codecs.LeaseGrantRequest.create({ ID: lease, TTL: 100 }) });
    const password = { hashedPassword: btoa("x") };
    this.apply({ authUserAdd: codecs.AuthUserAddRequest.create({ name: "root", ...password }) });
    this.apply({ authUserAdd: codecs.AuthUserAddRequest.create({ name: "one", ...password }) });
    for (const name of ["root", "some"]) this.apply({ authRoleAdd: { name } });
    this.apply({ authUserGrantRole: { user: "root", role: "root" } });
    this.apply({ authUserGrantRole: { user: "one", role: "some" } });
    const perm = { permType: PermissionType.WRITE, key: utf8("k"), rangeEnd: utf8("l") };
    this.apply({ authRoleGrantPermission: { name: "some", perm } });
    this.apply({ authEnable: {} });
  }

  apply(request: Partial<InternalRaftRequest>): void {
    assert.ok(applyNow(this.applier, codecs.InternalRaftRequest.create(request)).ok);
  }

  put(key: string, username = "one"): Operations {
    const put = codecs.PutRequest.create({ key: utf8(key), lease });
    return { put, username, authRevision: this.applier.auth.revision };
  }
}

test("the permission check does not reread all keys of a large lease each time a user attaches another key", () => {
  const harness = new Harness();
  const count = 3000;
  for (let i = 0; i < count; i++) assert.ok(applyNow(harness.applier, harness.put(`k${i}`)).ok);
  assert.ok(harness.reads < 200 * count, `${harness.reads} reads`);
  const { reads } = harness;
  assert.ok(applyNow(harness.applier, harness.put("k")).ok);
  assert.ok(harness.reads - reads < 10, `${harness.reads - reads} reads`);
});

test("spreads the permission check of a large lease over several event loop iterations", () => {
  const harness = new Harness();
  const count = 30_000;
  for (let i = 0; i < count; i++) assert.ok(applyNow(harness.applier, harness.put(`k${i}`, "root")).ok);
  const { budget } = harness.applier;
  budget.begin();
  const work = harness.applier.begin(harness.put("k"), 1, () => true);
  assert.ok(!("ok" in work));
  let turns = 1;
  for (;;) {
    if (budget.isSpent) {
      turns++;
      budget.begin();
    }
    const { done, value } = work.next();
    if (done !== true) continue;
    assert.ok(value.ok);
    break;
  }
  assert.ok(turns >= 3, `${turns} turns`);
});

test("the incremental permission check of a large lease finds a forbidden key at any position", () => {
  for (const foreignAt of [undefined, 0, 1500, 2999]) {
    const harness = new Harness();
    for (let i = 0; i < 3000; i++) {
      assert.ok(applyNow(harness.applier, harness.put(i === foreignAt ? "x" : `k${i}`, "root")).ok);
    }
    const begun = harness.applier.begin(harness.put("k"), 1, () => true);
    const outcome = "ok" in begun ? begun : applyNow(harness.applier, harness.put("k"));
    assert.equal("ok" in begun, foreignAt === 0);
    assert.equal(outcome.ok, foreignAt === undefined);
    // Once the forbidden key is detached, the user may use the lease.
    const put = codecs.PutRequest.create({ key: utf8("x") });
    assert.ok(applyNow(harness.applier, { ...harness.put("", "root"), put }).ok);
    assert.ok(applyNow(harness.applier, harness.put("k")).ok);
    // A forbidden key that is attached after all others is found too.
    assert.ok(applyNow(harness.applier, harness.put("x", "root")).ok);
    assert.ok(!applyNow(harness.applier, harness.put("k")).ok);
  }
});
