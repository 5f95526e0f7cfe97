// This directory converts between protobuf bytes and the plain types of the core; it is pure and synchronous. It knows
// etcd's wire formats and the 64-bit integer rule (int64.ts), and nothing of transports, stores or what a message
// means. It is tested against protobuf-es with random messages, and against golden bytes produced by etcd's own code.
//
// This file holds the codecs of all API messages and Raft entry payloads, each under its unqualified name. Raft's own
// messages are in raft-codec.ts; hot-*.ts hold hand-written codecs that produce the same bytes.

import type { DescMessage, Message } from "@bufbuild/protobuf";
import type { GenMessage } from "@bufbuild/protobuf/codegenv2";
import * as auth from "../../proto/gen/authpb/auth_pb.ts";
import * as archive from "../../proto/gen/etcdlikepb/archive_pb.ts";
import * as usage from "../../proto/gen/etcdlikepb/usage_pb.ts";
import * as server from "../../proto/gen/etcdserverpb/etcdserver_pb.ts";
import * as internal from "../../proto/gen/etcdserverpb/raft_internal_pb.ts";
import * as rpc from "../../proto/gen/etcdserverpb/rpc_pb.ts";
import * as health from "../../proto/gen/grpc/health/v1/health_pb.ts";
import * as membership from "../../proto/gen/membershippb/membership_pb.ts";
import * as kv from "../../proto/gen/mvccpb/kv_pb.ts";
import * as election from "../../proto/gen/v3electionpb/v3election_pb.ts";
import * as lock from "../../proto/gen/v3lockpb/v3lock_pb.ts";
import type { Codec } from "./codec.ts";
import { codecOf, entryNestingLevelsMax } from "./codec.ts";
import { encoderOf } from "./fields.ts";
import { decodeKeyValue, encodeKeyValue } from "./hot-kv.ts";
import { decodePutRequest, decodeRangeRequest, putRequestSize, writePutRequest } from "./hot-requests.ts";
import * as responses from "./hot-responses.ts";
import * as txn from "./hot-txn.ts";
import type { Outgoing, Plain } from "./plain.ts";

type MessageOf<S> = S extends { readonly kind: "message" }
  ? S extends GenMessage<infer M extends Message>
    ? M
    : never
  : never;

/** One codec for each message of a generated module, named as the message. */
type CodecsOf<Module> = {
  readonly [K in keyof Module as K extends `${infer Name}Schema`
    ? Module[K] extends { readonly kind: "message" }
      ? Name
      : never
    : never]: Codec<Plain<MessageOf<Module[K]>>, Outgoing<MessageOf<Module[K]>>>;
};

/** All codecs by message name. `Member` is etcdserverpb.Member, and not membershippb.Member. */
export type Codecs = CodecsOf<typeof rpc> &
  CodecsOf<typeof kv> &
  CodecsOf<typeof auth> &
  CodecsOf<typeof internal> &
  CodecsOf<typeof server> &
  CodecsOf<typeof lock> &
  CodecsOf<typeof election> &
  CodecsOf<typeof health> &
  CodecsOf<typeof archive> &
  CodecsOf<typeof usage> &
  Omit<CodecsOf<typeof membership>, "Member">;

/** The generic codec of every message. Tests compare the hand-written codecs with these. */
export const genericCodecs: Codecs = {
  ...compile(membership),
  ...compile(rpc),
  ...compile(kv),
  ...compile(auth),
  ...compile(internal),
  ...compile(server),
  ...compile(lock),
  ...compile(election),
  ...compile(health),
  ...compile(archive),
  ...compile(usage),
  InternalRaftRequest: codecOf(internal.InternalRaftRequestSchema, { levelsMax: entryNestingLevelsMax }),
};

/** The codec of every message: hand-written for the messages on hot paths, generic for the others. */
export const codecs: Codecs = {
  ...genericCodecs,
  DeleteRangeResponse: {
    ...genericCodecs.DeleteRangeResponse,
    ...encoderOf(responses.deleteRangeResponseSize, responses.writeDeleteRangeResponse),
  },
  Event: { ...genericCodecs.Event, encode: responses.encodeEvent },
  KeyValue: { ...genericCodecs.KeyValue, encode: encodeKeyValue, decode: decodeKeyValue },
  LeaseKeepAliveResponse: {
    ...genericCodecs.LeaseKeepAliveResponse,
    ...encoderOf(responses.leaseKeepAliveResponseSize, responses.writeLeaseKeepAliveResponse),
  },
  PutRequest: {
    ...genericCodecs.PutRequest,
    ...encoderOf(putRequestSize, writePutRequest),
    decode: decodePutRequest,
  },
  PutResponse: {
    ...genericCodecs.PutResponse,
    ...encoderOf(responses.putResponseSize, responses.writePutResponse),
  },
  RangeRequest: { ...genericCodecs.RangeRequest, decode: decodeRangeRequest },
  RangeResponse: {
    ...genericCodecs.RangeResponse,
    ...encoderOf(responses.rangeResponseSize, responses.writeRangeResponse),
    encodePieces: responses.rangeResponsePieces,
  },
  RangeStreamResponse: { ...genericCodecs.RangeStreamResponse, encode: responses.encodeRangeStreamResponse },
  TxnRequest: {
    ...genericCodecs.TxnRequest,
    ...encoderOf(txn.txnRequestSize, txn.writeTxnRequest),
    decode: txn.decodeTxnRequest,
  },
  TxnResponse: { ...genericCodecs.TxnResponse, ...encoderOf(txn.txnResponseSize, txn.writeTxnResponse) },
  WatchResponse: {
    ...genericCodecs.WatchResponse,
    ...encoderOf(responses.watchResponseSize, responses.writeWatchResponse),
  },
};

function compile<Module extends object>(module: Module): CodecsOf<Module> {
  const compiled: Record<string, unknown> = {};
  for (const schema of Object.values(module)) {
    if (isMessageSchema(schema)) compiled[schema.name] = codecOf(schema as unknown as GenMessage<Message>);
  }
  return compiled as CodecsOf<Module>;
}

function isMessageSchema(exported: unknown): exported is DescMessage {
  return (
    typeof exported === "object" && exported !== null && "kind" in exported && exported.kind === "message"
  );
}
