import assert from "node:assert/strict";
import { test } from "node:test";
import * as rpc from "../../proto/gen/etcdserverpb/rpc_pb.ts";
import { utf8 } from "../lib/bytes.ts";
import { codecs } from "./codecs.ts";
import { entryText, requestText } from "./request-text.ts";

const key = utf8("a");
const { PutRequest, RangeRequest, InternalRaftRequest } = codecs;

// The expected texts are those of a real etcd 3.6.14 for the same requests.
test("prints the fields of a range, and escapes keys as Go's text format does", () => {
  const range = RangeRequest.create({
    key,
    rangeEnd: utf8("b"),
    limit: 5,
    revision: 2,
    sortOrder: 1,
    sortTarget: 2,
    serializable: true,
    keysOnly: true,
    minModRevision: 1,
  });
  assert.equal(
    requestText(rpc.RangeRequestSchema, RangeRequest.encode(range)),
    'key:"a" range_end:"b" limit:5 revision:2 sort_order:ASCEND sort_target:CREATE serializable:true keys_only:true min_mod_revision:1 ',
  );
  const bytes = Uint8Array.of(0, 1, 255, 34, 39, 92, 9, 13, 10, 127, 195, 169);
  assert.equal(
    requestText(rpc.PutRequestSchema, PutRequest.encode(PutRequest.create({ key: bytes, prevKv: true }))),
    `key:"\\000\\001\\377\\"'\\\\\\t\\r\\n\\177\\303\\251" prev_kv:true `,
  );
});

test("prints an entry's header first, and sizes instead of values", () => {
  const header = { ID: 11288169801067753731n, username: "", authRevision: 0 };
  const text = (operation: object): string =>
    entryText(InternalRaftRequest.encode(InternalRaftRequest.create({ header, ...operation })));
  const put = PutRequest.create({ key, value: utf8("value") });
  assert.equal(text({ put }), 'header:<ID:11288169801067753731 > put:<key:"a" value_size:5 >');
  assert.equal(
    text({ deleteRange: codecs.DeleteRangeRequest.create({ key, rangeEnd: utf8("b"), prevKv: true }) }),
    'header:<ID:11288169801067753731 > delete_range:<key:"a" range_end:"b" prev_kv:true > ',
  );
  assert.equal(
    text({ leaseGrant: { ID: 7n, TTL: 100 } }),
    "header:<ID:11288169801067753731 > lease_grant:<ttl:100-second id:0000000000000007>",
  );
});

test("truncates very long keys and operation lists", () => {
  const put = PutRequest.create({ key: new Uint8Array(20_000).fill(97), value: key });
  assert.equal(
    requestText(rpc.PutRequestSchema, PutRequest.encode(put)),
    `key:"${"a".repeat(16_384)}" and 3616 more bytes value_size:1 `,
  );
  const success = Array.from({ length: 50_000 }, () => ({
    request: { case: "requestPut" as const, value: PutRequest.create({ key, value: key }) },
  }));
  const txn = codecs.TxnRequest.encode(codecs.TxnRequest.create({ success }));
  const one = 'request_put:<key:"a" value_size:1 > ';
  assert.equal(
    requestText(rpc.TxnRequestSchema, txn),
    `compare:<> success:<${one.repeat(1000)}and 49000 more> failure:<>`,
  );
});

test("truncates a list of operations with long keys", () => {
  const value = PutRequest.create({ key: new Uint8Array(16_000).fill(97) });
  const success = Array.from({ length: 90 }, () => ({ request: { case: "requestPut" as const, value } }));
  const text = requestText(
    rpc.TxnRequestSchema,
    codecs.TxnRequest.encode(codecs.TxnRequest.create({ success })),
  );
  assert.match(text.slice(-100), / and 81 more> failure:<>$/);
});

test("never prints passwords", () => {
  const authUserAdd = codecs.AuthUserAddRequest.create({
    name: "u",
    password: "secret",
    hashedPassword: "secret",
  });
  const entry = InternalRaftRequest.create({ authUserAdd });
  assert.equal(entryText(InternalRaftRequest.encode(entry)), "auth_user_add:<name:u>");
});
