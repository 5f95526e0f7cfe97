import assert from "node:assert/strict";
import { test } from "node:test";
import { Overlay } from "../../core/mvcc/overlay/overlay.ts";
import { Store } from "../../core/mvcc/store.ts";
import { noLease } from "../../lib/ids.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { codecs } from "../../wire/codecs.ts";
import { type RangeRequest, type RangeResponse, SortOrder, SortTarget } from "../../wire/rpc.ts";
import { ApiError } from "../errors.ts";
import { KvService } from "../kv-service.ts";
import type { ResponseBudget } from "../limits/response-budget.ts";
import { admissionOf } from "../testing/admission.ts";
import { FakeCall, memberApiOf, TurnClock } from "../testing/member.ts";

const keyCount = 3500;
const valueBytes = 100;
const prefix = Uint8Array.of(0x6b);
const behindPrefix = Uint8Array.of(0x6c);

interface Asked {
  readonly outcome: { response?: RangeResponse; error?: unknown };
  /** What the answer holds is free. */
  release(): void;
  cancel(): void;
}

class Rig {
  readonly store = new Store(new Overlay(new MemoryEngine()));
  readonly answers: ResponseBudget;
  readonly objects: ResponseBudget;
  readonly clock = new TurnClock();
  readonly #service: KvService;

  constructor(poolBytes = 1 << 30, loneBytesMax = 1 << 30) {
    for (let i = 0; i < keyCount; i++) this.put(`k${String(i).padStart(6, "0")}`);
    const replica = {
      store: this.store,
      members: { isAt37: false },
      clusterId: 1n,
      nodeId: 2n,
      term: 3,
    };
    const admission = admissionOf(this.clock, { poolBytes, loneBytesMax });
    this.answers = admission.budgets.encoded;
    this.objects = admission.budgets.objects;
    this.#service = new KvService(memberApiOf(replica, this.clock), admission, () => {});
  }

  put(key: string, bytes = valueBytes): void {
    const txn = this.store.beginWrite();
    txn.put({ key: Buffer.from(key), value: new Uint8Array(bytes), lease: noLease });
    txn.end();
  }

  /** Asks for all keys. */
  ask(fields: Partial<RangeRequest> = {}): Asked {
    const request = codecs.RangeRequest.create({
      key: prefix,
      rangeEnd: behindPrefix,
      serializable: true,
      ...fields,
    });
    const outcome: Asked["outcome"] = {};
    let release: (() => void) | undefined;
    const call = new FakeCall();
    this.#service.range(request, call, {
      succeed: (response, free) => {
        outcome.response = codecs.RangeResponse.decode(codecs.RangeResponse.encode(response as never));
        release = free;
      },
      fail: (error) => {
        outcome.error = error;
      },
    });
    return { outcome, release: () => release?.(), cancel: () => call.cancel() };
  }

  /** What is kept for a while is kept no longer. */
  expire(): void {
    for (const { fn } of this.clock.timers) fn();
    this.clock.timers.clear();
  }
}

function expectAll({ outcome }: Asked, revision: number): void {
  assert.equal(outcome.error, undefined);
  assert.equal(outcome.response?.count, keyCount);
  assert.equal(outcome.response?.kvs.length, keyCount);
  assert.equal(outcome.response?.header?.revision, revision);
}

test("equal ranges at once are read and held once, and what is free again is gone", async () => {
  const rig = new Rig();
  const revision = rig.store.currentRevision;
  const asked = [rig.ask(), rig.ask(), rig.ask()];
  await rig.clock.turn();
  asked.push(rig.ask({ revision }));
  // One reading of four slices, the first of them at once.
  assert.ok((await rig.clock.settle()) <= 3);
  for (const one of asked) expectAll(one, revision);
  const { bytes } = rig.answers;
  assert.ok(bytes > keyCount * valueBytes && bytes < 3 * keyCount * valueBytes, `${bytes} bytes`);
  // As long as one of them is under way it is given to others too, at once.
  for (const one of asked.slice(1)) one.release();
  const late = rig.ask();
  expectAll(late, revision);
  late.release();
  late.release();
  assert.equal(rig.answers.bytes, bytes);
  asked[0]?.release();
  assert.equal(rig.answers.bytes, 0);
  // The last one is kept until its time is over.
  const soon = rig.ask();
  expectAll(soon, revision);
  assert.equal(rig.answers.bytes, bytes);
  soon.release();
  rig.expire();
  const anew = rig.ask();
  assert.equal(anew.outcome.response, undefined);
  await rig.clock.settle();
  expectAll(anew, revision);
  anew.release();
  assert.equal(rig.answers.bytes, 0);
  assert.equal(rig.store.pinCount, 0);
});

test("a range whose store is replaced after any of its slices is refused", async () => {
  for (const turnsBefore of [0, 1]) {
    const rig = new Rig();
    const asked = rig.ask();
    for (let i = 0; i < turnsBefore; i++) await rig.clock.turn();
    rig.store.restored();
    await rig.clock.settle();
    const { response, error } = asked.outcome;
    assert.equal(response?.count, undefined, "no answer has keys of two stores");
    assert.ok(error instanceof ApiError && error.code === "Unavailable");
    assert.equal(rig.answers.bytes, 0);
  }
});

test("another revision or another request is read for itself", async () => {
  const rig = new Rig();
  const revision = rig.store.currentRevision;
  const first = rig.ask();
  rig.put("k000000");
  const newer = rig.ask();
  const older = rig.ask({ revision });
  const keysOnly = rig.ask({ keysOnly: true });
  const limited = rig.ask({ limit: 2000 });
  await rig.clock.settle();
  expectAll(first, revision);
  expectAll(newer, revision + 1);
  expectAll(older, revision + 1);
  const modRevision = ({ outcome }: Asked) => outcome.response?.kvs[0]?.modRevision;
  assert.equal(modRevision(first), 2);
  assert.equal(modRevision(newer), revision + 1);
  assert.equal(modRevision(older), 2);
  assert.equal(keysOnly.outcome.response?.kvs[0]?.value.length, 0);
  assert.equal(limited.outcome.response?.kvs.length, 2000);
  assert.ok(limited.outcome.response.more);
  for (const one of [first, newer, older, keysOnly, limited]) one.release();
  assert.equal(rig.answers.bytes, 0);
  assert.equal(rig.store.pinCount, 0);
});

test("a reading goes on while somebody waits, and ends with the last who goes away", async () => {
  const rig = new Rig();
  const [one, two] = [rig.ask(), rig.ask()];
  one.cancel();
  await rig.clock.settle();
  assert.equal(one.outcome.response, undefined);
  expectAll(two, rig.store.currentRevision);
  two.release();
  rig.expire();

  const [three, four] = [rig.ask(), rig.ask()];
  await rig.clock.turn();
  three.cancel();
  four.cancel();
  assert.equal(rig.answers.bytes, 0);
  assert.equal(rig.store.pinCount, 0);
  // Whoever comes now is not tied to what was given up.
  const five = rig.ask();
  await rig.clock.settle();
  expectAll(five, rig.store.currentRevision);
  assert.equal(four.outcome.response, undefined);
  five.release();
  assert.equal(rig.store.pinCount, 0);
});

test("ranges without room wait until the answers before them are taken, and come in their order", async () => {
  const rig = new Rig(keyCount * valueBytes);
  const alone = rig.ask();
  await rig.clock.settle();
  const limits = [3000, 3001, 3002];
  const later = limits.map((limit) => rig.ask({ limit }));
  const cancelled = rig.ask({ limit: 2999 });
  let before = alone;
  for (const [i, one] of later.entries()) {
    await rig.clock.settle();
    assert.deepEqual(one.outcome, {});
    assert.equal(rig.store.pinCount, 0, "a call that waits holds no view of the store");
    before.release();
    await rig.clock.settle();
    assert.equal(one.outcome.response?.kvs.length, limits[i]);
    before = one;
  }
  cancelled.cancel();
  before.release();
  await rig.clock.settle();
  assert.equal(cancelled.outcome.response, undefined);
  assert.equal(rig.answers.bytes, 0);
  assert.equal(rig.store.pinCount, 0);
});

test("ranges that arrive together are all answered, in memory that holds one of them", async () => {
  const rig = new Rig(keyCount * valueBytes);
  const asked = Array.from({ length: 20 }, (_, i) => rig.ask({ limit: keyCount - i }));
  for (let round = 0; round < asked.length; round++) {
    await rig.clock.settle();
    assert.ok(rig.answers.bytes < 2 * keyCount * valueBytes, `${rig.answers.bytes} bytes`);
    for (const one of asked) one.release();
  }
  for (const [i, { outcome }] of asked.entries()) assert.equal(outcome.response?.kvs.length, keyCount - i);
});

test("clients that keep asking for a range that is being sent do not keep its memory from one that waits", async () => {
  const rig = new Rig(keyCount * valueBytes);
  const first = rig.ask();
  await rig.clock.settle();
  const waiting = rig.ask({ limit: 3000 });
  await rig.clock.settle();
  const equal = rig.ask();
  first.release();
  await rig.clock.settle();
  assert.equal(waiting.outcome.response?.kvs.length, 3000);
  waiting.release();
  await rig.clock.settle();
  expectAll(equal, rig.store.currentRevision);
  equal.release();
  assert.equal(rig.answers.bytes, 0);
});

test("a large value waits like a long range and is read at its turn, while a small one is answered at once", async () => {
  const rig = new Rig(keyCount * valueBytes);
  rig.put("large", 100_000);
  const alone = rig.ask();
  await rig.clock.settle();
  const get = (key: string): Asked => rig.ask({ key: Buffer.from(key), rangeEnd: new Uint8Array() });
  const large = get("large");
  assert.equal(get("k000000").outcome.response?.count, 1);
  await rig.clock.settle();
  assert.equal(large.outcome.response, undefined);
  rig.put("large", 100_001);
  alone.release();
  await rig.clock.settle();
  assert.equal((large.outcome as Asked["outcome"]).response?.kvs[0]?.value.length, 100_001);
  assert.ok(rig.answers.bytes > 100_000);
  large.release();
  assert.equal(rig.answers.bytes, 0);
});

test("a range that the process could not bear is refused, even when it is alone", async () => {
  const limit = keyCount * valueBytes;
  const rig = new Rig(limit / 10, limit);
  const refused = [
    rig.ask({ sortTarget: SortTarget.MOD, sortOrder: SortOrder.DESCEND, limit: 1 }),
    rig.ask(),
  ];
  for (const { outcome } of refused) {
    await rig.clock.settle();
    assert.ok(
      outcome.error instanceof ApiError && outcome.error.message.includes(`more than ${limit} bytes`),
    );
  }
  const keysOnly = rig.ask({ keysOnly: true });
  await rig.clock.settle();
  expectAll(keysOnly, rig.store.currentRevision);
  keysOnly.release();
  assert.equal(rig.answers.bytes + rig.objects.bytes, 0);
  assert.equal(rig.store.pinCount, 0);
});

test("of many long ranges that arrive together, one reads a whole slice at once", async () => {
  const rig = new Rig();
  const { store } = rig;
  let records = 0;
  const startRange = store.startRange.bind(store);
  store.startRange = (request) => {
    const started = startRange(request);
    if (!started.ok) return started;
    const step = started.job.step.bind(started.job);
    started.job.step = (limits) => {
      records += limits.recordsMax;
      return step(limits);
    };
    return started;
  };
  const asked = Array.from({ length: 20 }, (_, i) => rig.ask({ limit: keyCount - i }));
  assert.ok(records <= 3_000, `${records} records may be read before other work runs`);
  await rig.clock.settle();
  for (const [i, { outcome, release }] of asked.entries()) {
    assert.equal(outcome.response?.kvs.length, keyCount - i);
    release();
  }
});
