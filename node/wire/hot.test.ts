import assert from "node:assert/strict";
import { test } from "node:test";
import type { DescMessage } from "@bufbuild/protobuf";
import { TxnRequestSchema } from "../../proto/gen/etcdserverpb/rpc_pb.ts";
import { emptyBytes, utf8 } from "../lib/bytes.ts";
import { leaseId, nodeId } from "../lib/ids.ts";
import type { Random } from "../lib/random.ts";
import { SeededRandom } from "../lib/random.ts";
import { codecs, genericCodecs } from "./codecs.ts";
import { WireError } from "./error.ts";
import { decodeHotEntry, type EntryHead, encodePutEntry, encodeTxnEntry } from "./hot-entry.ts";
import { encodeKeyValue, KeyValueScan, withoutValue } from "./hot-kv.ts";
import { encodeEvent, encodeRangeResponse, rangeResponsePieces } from "./hot-responses.ts";
import type {
  Event,
  KeyValue,
  OutgoingTxnResponse,
  PutRequest,
  RequestHeader,
  ResponseHeader,
  TxnRequest,
} from "./rpc.ts";
import { PackedKvs, SharedRange } from "./shared-range.ts";
import { drawMessage, plainOf } from "./testing/random-message.ts";

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");

function drawBytes(random: Random): Uint8Array {
  return Uint8Array.from({ length: random.below(4) * random.below(80) }, () => random.below(256));
}

function drawCount(random: Random): number {
  return random.below(3) === 0 ? 0 : random.bits32() * 2 ** random.below(20);
}

function drawId(random: Random): bigint {
  return random.below(3) === 0 ? 0n : (BigInt(random.bits32()) << 32n) | BigInt(random.bits32());
}

function halvesOf(id: bigint): { readonly idLow: number; readonly idHigh: number } {
  return { idLow: Number(BigInt.asUintN(32, id)), idHigh: Number(id >> 32n) };
}

function drawKeyValue(random: Random): KeyValue {
  return {
    key: drawBytes(random),
    createRevision: drawCount(random),
    modRevision: drawCount(random),
    version: drawCount(random),
    value: drawBytes(random),
    lease: leaseId(BigInt.asIntN(64, drawId(random))),
  };
}

function drawHeader(random: Random): ResponseHeader {
  return {
    clusterId: drawId(random),
    memberId: nodeId(drawId(random)),
    revision: drawCount(random),
    raftTerm: drawCount(random),
  };
}

function drawEvent(random: Random): Event {
  return {
    type: random.below(2),
    kv: random.below(4) === 0 ? undefined : drawKeyValue(random),
    prevKv: random.below(2) === 0 ? undefined : drawKeyValue(random),
  };
}

function drawList<T>(random: Random, draw: (random: Random) => T): T[] {
  return Array.from({ length: random.below(5) }, () => draw(random));
}

function rounds(seed: number, body: (random: Random) => void): void {
  const random = new SeededRandom(seed);
  for (let round = 0; round < 300; round++) body(random);
}

test("a KeyValue encodes as with the generic codec, and KeyValueScan finds its fields", () => {
  rounds(1, (random) => {
    const kv = drawKeyValue(random);
    const bytes = encodeKeyValue(kv);
    assert.equal(hex(bytes), hex(genericCodecs.KeyValue.encode(kv)));
    const { key, createRevision, modRevision, version, value, lease } = new KeyValueScan(bytes);
    assert.deepEqual({ key, createRevision, modRevision, version, value, lease }, kv);
  });
});

test("KeyValueScan returns the key and value without copying them", () => {
  const bytes = encodeKeyValue(codecs.KeyValue.create({ key: utf8("key"), value: utf8("value") }));
  const scan = new KeyValueScan(bytes);
  assert.equal(scan.key.buffer, bytes.buffer);
  assert.equal(scan.value.buffer, bytes.buffer);
  assert.deepEqual(bytes.subarray(scan.valueStart, scan.valueEnd), utf8("value"));
});

test("withoutValue keeps every other field of a KeyValue", () => {
  rounds(2, (random) => {
    const kv = drawKeyValue(random);
    const bare = genericCodecs.KeyValue.encode({ ...kv, value: emptyBytes });
    assert.equal(hex(withoutValue(encodeKeyValue(kv))), hex(bare));
  });
});

test("a range response built from stored KeyValue bytes equals the response encoded from objects", () => {
  rounds(3, (random) => {
    const kvs = drawList(random, drawKeyValue);
    const header = random.below(8) === 0 ? undefined : drawHeader(random);
    const response = { header, kvs, more: random.below(2) === 1, count: drawCount(random) };
    const expected = hex(genericCodecs.RangeResponse.encode(response));
    const stored = { ...response, kvs: kvs.map(encodeKeyValue) };
    assert.equal(hex(encodeRangeResponse(response)), expected);
    assert.equal(hex(encodeRangeResponse(stored)), expected);
    const part = hex(genericCodecs.RangeStreamResponse.encode({ rangeResponse: response }));
    assert.equal(hex(codecs.RangeStreamResponse.encode({ rangeResponse: stored })), part);
    assert.equal(
      hex(codecs.RangeStreamResponse.encode({ rangeResponse: encodeRangeResponse(stored) })),
      part,
    );
  });
});

test("a range result shared by several requests is encoded once, and the responses share all encoded chunks except the header", () => {
  const random = new SeededRandom(10);
  for (const keys of [3000, 9000, 0]) {
    const kvs = Array.from({ length: keys }, () =>
      encodeKeyValue({ ...drawKeyValue(random), value: new Uint8Array(1000) }),
    );
    const shared = new SharedRange(PackedKvs.of(kvs), keys > 0, 7000);
    const responses = [1, 2].map(() => {
      const header = drawHeader(random);
      const expected = encodeRangeResponse({ header, kvs, more: keys > 0, count: 7000 });
      assert.ok(Buffer.from(encodeRangeResponse({ header, shared })).equals(expected));
      const { encoding } = codecs.RangeResponse;
      const target = Buffer.alloc(encoding?.size({ header, shared } as never) ?? 0);
      assert.equal(encoding?.writeTo(target, 0, { header, shared } as never), expected.length);
      assert.ok(target.equals(expected));
      const parts: Uint8Array[] = [];
      const pieces = rangeResponsePieces({ header, shared });
      for (let part = pieces?.next(); part !== undefined; part = pieces?.next()) parts.push(part);
      if (keys === 0) assert.equal(pieces, undefined);
      else {
        assert.equal(pieces?.size, expected.length);
        assert.ok(Buffer.concat(parts).equals(expected));
        assert.ok(Math.max(...parts.map((part) => part.length)) < 200_000);
      }
      return parts;
    });
    // The first part holds the header.
    const [one, two] = responses.map((parts) => parts.slice(1, -1));
    assert.ok(
      one?.every((part, i) => part === two?.[i]),
      "pieces are shared, even for a range that is too large to cache",
    );
  }
});

test("a watch response built from pre-encoded events equals the response encoded from objects", () => {
  rounds(4, (random) => {
    const events = Array.from({ length: random.below(16) }, () => drawEvent(random));
    const response = {
      header: drawHeader(random),
      watchId: BigInt.asIntN(64, drawId(random)),
      created: random.below(2) === 1,
      canceled: random.below(2) === 1,
      compactRevision: drawCount(random),
      cancelReason: ["", "etcdserver: mvcc", "grün"][random.below(3)] as string,
      fragment: random.below(2) === 1,
      events,
    };
    const expected = hex(genericCodecs.WatchResponse.encode(response));
    assert.equal(hex(codecs.WatchResponse.encode(response)), expected);
    assert.equal(
      hex(codecs.WatchResponse.encode({ ...response, events: events.map(encodeEvent) })),
      expected,
    );
  });
});

test("an event built from stored KeyValue bytes equals the event encoded from objects", () => {
  rounds(5, (random) => {
    const event = drawEvent(random);
    const spliced = {
      type: event.type,
      kv: event.kv === undefined ? undefined : encodeKeyValue(event.kv),
      prevKv: event.prevKv === undefined ? undefined : encodeKeyValue(event.prevKv),
    };
    assert.equal(hex(encodeEvent(spliced)), hex(genericCodecs.Event.encode(event)));
  });
});

test("a put response encodes as with the generic codec", () => {
  rounds(6, (random) => {
    const prevKv = random.below(2) === 0 ? undefined : drawKeyValue(random);
    const response = { header: drawHeader(random), prevKv };
    const expected = hex(genericCodecs.PutResponse.encode(response));
    assert.equal(hex(codecs.PutResponse.encode(response)), expected);
    const header = genericCodecs.ResponseHeader.encode(response.header);
    const stored = prevKv === undefined ? undefined : encodeKeyValue(prevKv);
    assert.equal(hex(codecs.PutResponse.encode({ header, prevKv: stored })), expected);
  });
});

test("a keepalive response encodes as with the generic codec", () => {
  rounds(6, (random) => {
    const [header, ID, TTL] = [
      drawHeader(random),
      leaseId(BigInt.asIntN(64, drawId(random))),
      drawCount(random),
    ];
    for (const response of [
      { header, ID, TTL },
      { header: undefined, ID, TTL: -TTL },
      { header: genericCodecs.ResponseHeader.encode(header), ID, TTL },
    ]) {
      const expected = hex(genericCodecs.LeaseKeepAliveResponse.encode(response));
      assert.equal(hex(codecs.LeaseKeepAliveResponse.encode(response)), expected);
    }
  });
});

/** Returns a random request header, with or without a user, so that consecutive names may repeat or change. */
function drawHead(random: Random): RequestHeader {
  const username = ["", "root", "ada", "grüße"][random.below(4)] as string;
  return { ID: drawId(random), username, authRevision: random.below(2) === 0 ? 0 : drawCount(random) };
}

function headOf({ ID, username, authRevision }: RequestHeader): EntryHead {
  return { ...halvesOf(ID), username, authRevision };
}

function readsAsPut(entry: Uint8Array): boolean {
  try {
    return decodeHotEntry(entry) !== undefined;
  } catch (error) {
    assert.ok(error instanceof WireError);
    return false;
  }
}

test("the fast decoder leaves an entry to the generic codec unless the entry has exactly a header and a put", () => {
  const { InternalRaftRequest } = genericCodecs;
  const put = codecs.PutRequest.create({ key: utf8("k") });
  const header = { ID: 7n, username: "", authRevision: 0 };
  const others = [
    { header, put, leaseRevoke: { ID: leaseId(3n) } },
    { header, deleteRange: genericCodecs.DeleteRangeRequest.create({ key: utf8("k") }) },
    { put },
    { header },
    {},
  ];
  for (const fields of others) {
    const entry = InternalRaftRequest.encode(InternalRaftRequest.create(fields));
    assert.equal(decodeHotEntry(entry), undefined, hex(entry));
  }
  const plain = encodePutEntry({ idLow: 7, idHigh: 0, username: "ada", authRevision: 3, put });
  assert.equal(decodeHotEntry(Uint8Array.of(...plain, 0xc0, 0x3e, 1)), undefined, "a trailing unknown field");
  for (let cut = 0; cut < plain.length; cut++) {
    assert.ok(!readsAsPut(plain.subarray(0, cut)), `the first ${cut} bytes`);
  }
});

test("a transaction's Raft entry encodes as with the generic codec", () => {
  rounds(8, (random) => {
    const drawn = drawMessage(TxnRequestSchema as unknown as DescMessage, random, { onlySafe: true });
    const txn = plainOf(TxnRequestSchema as unknown as DescMessage, drawn) as unknown as TxnRequest;
    const header = drawHead(random);
    const expected = genericCodecs.InternalRaftRequest.encode(
      genericCodecs.InternalRaftRequest.create({ header, txn }),
    );
    const entry = encodeTxnEntry({ ...headOf(header), txn });
    assert.equal(hex(entry), hex(expected));
    assert.deepEqual(decodeHotEntry(entry), { ...headOf(header), txn });
  });
});

test("a transaction response built from stored KeyValue bytes equals the response encoded from objects", () => {
  rounds(9, (random) => {
    const kvs = drawList(random, drawKeyValue);
    const response = (stored: boolean): OutgoingTxnResponse => {
      const all = stored ? kvs.map(encodeKeyValue) : kvs;
      const inner = { clusterId: 0n, memberId: nodeId(0n), revision: 7, raftTerm: 0 };
      return {
        header: undefined,
        succeeded: true,
        responses: [
          { response: { case: "responseRange", value: { header: inner, kvs: all, more: false, count: 3 } } },
          { response: { case: "responsePut", value: { header: inner, prevKv: all[0] } } },
          { response: { case: "responseDeleteRange", value: { header: inner, deleted: 2, prevKvs: all } } },
          { response: { case: "responseTxn", value: { header: inner, succeeded: false, responses: [] } } },
          { response: undefined },
        ],
      };
    };
    const expected = hex(genericCodecs.TxnResponse.encode(response(false)));
    assert.equal(hex(codecs.TxnResponse.encode(response(false))), expected);
    assert.equal(hex(codecs.TxnResponse.encode(response(true))), expected);
  });
});

test("a put's Raft entry encodes as with the generic codec", () => {
  rounds(7, (random) => {
    const put: PutRequest = {
      key: drawBytes(random),
      value: drawBytes(random),
      lease: leaseId(BigInt.asIntN(64, drawId(random))),
      prevKv: random.below(2) === 1,
      ignoreValue: random.below(2) === 1,
      ignoreLease: random.below(2) === 1,
    };
    const header = drawHead(random);
    const expected = genericCodecs.InternalRaftRequest.encode(
      genericCodecs.InternalRaftRequest.create({ header, put }),
    );
    const entry = encodePutEntry({ ...headOf(header), put });
    assert.equal(hex(entry), hex(expected));
    assert.deepEqual(decodeHotEntry(entry), { ...headOf(header), put });
    assert.equal(hex(codecs.PutRequest.encode(put)), hex(genericCodecs.PutRequest.encode(put)));
  });
});
