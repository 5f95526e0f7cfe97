import assert from "node:assert/strict";
import { test } from "node:test";
import { Overlay } from "../../core/mvcc/overlay/overlay.ts";
import { Store } from "../../core/mvcc/store.ts";
import { noLease } from "../../lib/ids.ts";
import { unlimited } from "../../lib/job.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import type { Pieces } from "../../wire/codec.ts";
import { codecs } from "../../wire/codecs.ts";
import { encodeRangeResponse, rangeResponsePieces } from "../../wire/hot-responses.ts";
import { type RangeRequest, type RangeResponse, SortOrder, SortTarget } from "../../wire/rpc.ts";
import { ApiError } from "../errors.ts";
import { KvService } from "../kv-service.ts";
import type { ResponseBudget } from "../limits/response-budget.ts";
import { admissionOf } from "../testing/admission.ts";
import { FakeCall, memberApiOf, TurnClock } from "../testing/member.ts";

const keyCount = 3500;
const valueBytes = 100;
const poolForOneResponse = 1.25 * keyCount * valueBytes;
const prefix = Uint8Array.of(0x6b);
const prefixEnd = Uint8Array.of(0x6c);

interface PendingRange {
  /** `pieces` takes the place of `response` if the range is read while it is sent. */
  readonly outcome: { response?: RangeResponse; pieces?: Pieces; error?: unknown };
  /** Releases the memory of the response. */
  release(): void;
  cancel(): void;
}

class Harness {
  readonly store = new Store(new Overlay(new MemoryEngine()));
  readonly encoded: ResponseBudget;
  readonly objects: ResponseBudget;
  readonly clock = new TurnClock();
  readonly #service: KvService;

  constructor(poolBytes = 1 << 30, responseBytesMax = 1 << 30) {
    for (let i = 0; i < keyCount; i++) this.put(`k${String(i).padStart(6, "0")}`);
    const replica = {
      store: this.store,
      members: { isAt37: false },
      clusterId: 1n,
      nodeId: 2n,
      term: 3,
    };
    const admission = admissionOf(this.clock, { poolBytes, responseBytesMax });
    this.encoded = admission.budgets.encoded;
    this.objects = admission.budgets.objects;
    this.#service = new KvService(memberApiOf(replica, this.clock), admission, () => {});
  }

  put(key: string, bytes = valueBytes): void {
    const txn = this.store.beginWrite();
    txn.put({ key: Buffer.from(key), value: new Uint8Array(bytes), lease: noLease });
    txn.end();
  }

  /** Sends a Range request for all keys. */
  send(fields: Partial<RangeRequest> = {}, call = new FakeCall()): PendingRange {
    const request = codecs.RangeRequest.create({
      key: prefix,
      rangeEnd: prefixEnd,
      serializable: true,
      ...fields,
    });
    const outcome: PendingRange["outcome"] = {};
    let release: (() => void) | undefined;
    this.#service.range(request, call, {
      succeed: (response, free) => {
        const pieces = rangeResponsePieces(response);
        if (pieces?.readMore !== undefined) outcome.pieces = pieces;
        else outcome.response = codecs.RangeResponse.decode(encodeRangeResponse(response));
        release = free;
      },
      fail: (error) => {
        outcome.error = error;
      },
    });
    return { outcome, release: () => release?.(), cancel: () => call.cancel() };
  }

  /** Reads a response as a transport does, and calls `between` before each slice. */
  async receive({ outcome: { pieces } }: PendingRange, between = () => {}): Promise<RangeResponse> {
    assert.ok(pieces?.readMore !== undefined);
    const parts: Uint8Array[] = [];
    for (let bytes = 0; bytes < pieces.size;) {
      const piece = pieces.next();
      bytes += piece?.length ?? 0;
      if (piece !== undefined) parts.push(piece);
      else {
        between();
        await Promise.all([pieces.readMore(), this.clock.turn().then(() => this.clock.settle())]);
      }
    }
    assert.equal(Buffer.concat(parts).length, pieces.size);
    return codecs.RangeResponse.decode(Buffer.concat(parts));
  }
}

function expectAll({ outcome }: PendingRange, revision: number): void {
  assert.equal(outcome.error, undefined);
  assert.equal(outcome.response?.count, keyCount);
  assert.equal(outcome.response?.kvs.length, keyCount);
  assert.equal(outcome.response?.header?.revision, revision);
}

test("identical concurrent ranges share one read and one response, whose memory is freed after the last release", async () => {
  const harness = new Harness();
  const revision = harness.store.currentRevision;
  const requests = [harness.send(), harness.send(), harness.send()];
  await harness.clock.turn();
  requests.push(harness.send({ revision }));
  // The shared read has 4 slices, and the first runs synchronously.
  assert.ok((await harness.clock.settle()) <= 3);
  for (const one of requests) expectAll(one, revision);
  const { bytes } = harness.encoded;
  assert.ok(bytes > keyCount * valueBytes && bytes < 3 * keyCount * valueBytes, `${bytes} bytes`);
  // While the response is being sent to any client, new requests get it immediately.
  for (const one of requests.slice(1)) one.release();
  const late = harness.send();
  expectAll(late, revision);
  late.release();
  late.release();
  assert.equal(harness.encoded.bytes, bytes);
  requests[0]?.release();
  assert.equal(harness.encoded.bytes, 0);
  assert.equal(harness.store.pins.count, 0);
});

test("a range request fails with Unavailable if the store is replaced while the range is being read", async () => {
  for (const turnsBefore of [0, 1]) {
    const harness = new Harness();
    const requests = harness.send();
    for (let i = 0; i < turnsBefore; i++) await harness.clock.turn();
    harness.store.restored();
    await harness.clock.settle();
    const { response, error } = requests.outcome;
    assert.equal(response?.count, undefined, "no response mixes keys of two stores");
    assert.ok(error instanceof ApiError && error.code === "Unavailable");
    assert.equal(harness.encoded.bytes, 0);
  }
});

test("ranges with different revisions or options do not share a response", async () => {
  const harness = new Harness();
  const revision = harness.store.currentRevision;
  const first = harness.send();
  harness.put("k000000");
  const newer = harness.send();
  const older = harness.send({ revision });
  const keysOnly = harness.send({ keysOnly: true });
  const limited = harness.send({ limit: 2000 });
  await harness.clock.settle();
  expectAll(first, revision);
  expectAll(newer, revision + 1);
  expectAll(older, revision + 1);
  const modRevision = ({ outcome }: PendingRange) => outcome.response?.kvs[0]?.modRevision;
  assert.equal(modRevision(first), 2);
  assert.equal(modRevision(newer), revision + 1);
  assert.equal(modRevision(older), 2);
  assert.equal(keysOnly.outcome.response?.kvs[0]?.value.length, 0);
  assert.equal(limited.outcome.response?.kvs.length, 2000);
  assert.ok(limited.outcome.response.more);
  for (const one of [first, newer, older, keysOnly, limited]) one.release();
  assert.equal(harness.encoded.bytes, 0);
  assert.equal(harness.store.pins.count, 0);
});

test("a shared read continues while any client waits, and stops when the last client cancels", async () => {
  const harness = new Harness();
  const [one, two] = [harness.send(), harness.send()];
  one.cancel();
  await harness.clock.settle();
  assert.equal(one.outcome.response, undefined);
  expectAll(two, harness.store.currentRevision);
  two.release();

  const [three, four] = [harness.send(), harness.send()];
  await harness.clock.turn();
  three.cancel();
  four.cancel();
  assert.equal(harness.encoded.bytes, 0);
  assert.equal(harness.store.pins.count, 0);
  // A new request does not join the abandoned read.
  const five = harness.send();
  await harness.clock.settle();
  expectAll(five, harness.store.currentRevision);
  assert.equal(four.outcome.response, undefined);
  five.release();
  assert.equal(harness.store.pins.count, 0);
});

test("ranges over the memory budget wait until earlier responses are released, and are served in order", async () => {
  const harness = new Harness(poolForOneResponse);
  const alone = harness.send();
  await harness.clock.settle();
  const limits = [3000, 3001, 3002];
  const later = limits.map((limit) => harness.send({ limit }));
  const cancelled = harness.send({ limit: 2999 });
  let before = alone;
  for (const [i, one] of later.entries()) {
    await harness.clock.settle();
    assert.deepEqual(one.outcome, {});
    assert.equal(harness.store.pins.count, 0, "a call that waits holds no view of the store");
    before.release();
    await harness.clock.settle();
    assert.equal(one.outcome.response?.kvs.length, limits[i]);
    before = one;
  }
  cancelled.cancel();
  before.release();
  await harness.clock.settle();
  assert.equal(cancelled.outcome.response, undefined);
  assert.equal(harness.encoded.bytes, 0);
  assert.equal(harness.store.pins.count, 0);
});

test("concurrent ranges all succeed within a budget that fits only one response", async () => {
  const harness = new Harness(poolForOneResponse);
  const requests = Array.from({ length: 20 }, (_, i) => harness.send({ limit: keyCount - i }));
  for (let round = 0; round < requests.length; round++) {
    await harness.clock.settle();
    assert.ok(harness.encoded.bytes < 2 * keyCount * valueBytes, `${harness.encoded.bytes} bytes`);
    for (const one of requests) one.release();
  }
  for (const [i, { outcome }] of requests.entries()) assert.equal(outcome.response?.kvs.length, keyCount - i);
});

test("a queued range request is not starved by new requests that could share a response that is already being sent", async () => {
  const harness = new Harness(poolForOneResponse);
  const first = harness.send();
  await harness.clock.settle();
  const waiting = harness.send({ limit: 3000 });
  await harness.clock.settle();
  const equal = harness.send();
  first.release();
  await harness.clock.settle();
  assert.equal(waiting.outcome.response?.kvs.length, 3000);
  waiting.release();
  await harness.clock.settle();
  expectAll(equal, harness.store.currentRevision);
  equal.release();
  assert.equal(harness.encoded.bytes, 0);
});

test("a read of a large value is queued like a long range, while a small value is returned immediately", async () => {
  const harness = new Harness(poolForOneResponse);
  harness.put("large", 100_000);
  const alone = harness.send();
  await harness.clock.settle();
  const get = (key: string): PendingRange =>
    harness.send({ key: Buffer.from(key), rangeEnd: new Uint8Array() });
  const large = get("large");
  assert.equal(get("k000000").outcome.response?.count, 1);
  await harness.clock.settle();
  assert.equal(large.outcome.response, undefined);
  harness.put("large", 100_001);
  alone.release();
  await harness.clock.settle();
  assert.equal((large.outcome as PendingRange["outcome"]).response?.kvs[0]?.value.length, 100_001);
  assert.ok(harness.encoded.bytes > 100_000);
  large.release();
  assert.equal(harness.encoded.bytes, 0);
});

test("rejects a sorted range above the limit for a single response, even if no other range is running", async () => {
  const limit = keyCount * valueBytes;
  const harness = new Harness(limit / 10, limit);
  const rejected = [
    harness.send({ sortTarget: SortTarget.MOD, sortOrder: SortOrder.DESCEND, limit: 1 }),
    harness.send({ sortOrder: SortOrder.DESCEND }),
  ];
  for (const { outcome } of rejected) {
    await harness.clock.settle();
    assert.ok(
      outcome.error instanceof ApiError && outcome.error.message.includes(`more than ${limit} bytes`),
    );
  }
  const keysOnly = harness.send({ keysOnly: true });
  await harness.clock.settle();
  assert.equal((await harness.receive(keysOnly)).kvs.length, keyCount);
  keysOnly.release();
  assert.equal(harness.encoded.bytes + harness.objects.bytes, 0);
  assert.equal(harness.store.pins.count, 0);
});

for (const fields of [{}, { limit: 3000 }, { minModRevision: 1000, limit: 2000 }]) {
  test(`a range above the memory pool is read while it is sent, also if its revision is compacted: ${JSON.stringify(fields)}`, async () => {
    const [large, small] = [new Harness(), new Harness(100_000, 100_000)];
    const [buffered, streamed] = [large.send(fields), small.send(fields)];
    await Promise.all([large.clock.settle(), small.clock.settle()]);
    let next = keyCount;
    const response = await small.receive(streamed, () => {
      assert.ok(small.encoded.bytes <= 100_000);
      small.put(`k${String(--next - 500).padStart(6, "0")}`, 7);
      small.store.compact(small.store.currentRevision);
      assert.equal(small.store.compaction.runBatch(unlimited) === "removing", false);
    });
    assert.ok(next < keyCount - 1);
    assert.equal(
      codecs.RangeResponse.encode(response).join(),
      codecs.RangeResponse.encode(buffered.outcome.response as RangeResponse).join(),
    );
    streamed.release();
    assert.deepEqual([small.encoded.bytes, small.store.pins.count], [0, 0]);
  });
}

test("a range that is read while it is sent is evicted if its client stops reading", async () => {
  const harness = new Harness(100_000, 100_000);
  let isEvicted = false;
  const delivery = { remote: "", takeReadBytes: () => 0, evict: () => (isEvicted = true) };
  harness.send({}, Object.assign(new FakeCall(), { delivery }));
  await harness.clock.settle();
  for (const { delayMs, fn } of harness.clock.timers) if (delayMs === 60_000) fn();
  assert.ok(isEvicted);
});

test("a range that is read while it is sent fails if the store is replaced", async () => {
  const harness = new Harness(100_000, 100_000);
  const streamed = harness.send();
  await harness.clock.settle();
  await assert.rejects(
    harness.receive(streamed, () => harness.store.restored()),
    { code: "Unavailable" },
  );
});

test("when many long range requests arrive together, only the first request reads a full batch of records synchronously", async () => {
  const harness = new Harness();
  const { store } = harness;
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
  const requests = Array.from({ length: 20 }, (_, i) => harness.send({ limit: keyCount - i }));
  assert.ok(records <= 3_000, `${records} records may be read before other work runs`);
  await harness.clock.settle();
  for (const [i, { outcome, release }] of requests.entries()) {
    assert.equal(outcome.response?.kvs.length, keyCount - i);
    release();
  }
});
