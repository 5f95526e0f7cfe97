// Stubs for the members of many clusters in one process, which respond to an operator that forms, scales and updates
// clusters. One server distinguishes them by the requested address. operator-harness.ts starts it, and reports new Pods
// over IPC.
import { create, type DescMessage, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { Server, ServerCredentials, type ServerUnaryCall, type sendUnaryData } from "@grpc/grpc-js";
import {
  AuthStatusResponseSchema,
  MemberAddRequestSchema,
  MemberAddResponseSchema,
  MemberListResponseSchema,
  MemberPromoteRequestSchema,
  MemberPromoteResponseSchema,
  MemberRemoveRequestSchema,
  MemberRemoveResponseSchema,
  MoveLeaderRequestSchema,
  MoveLeaderResponseSchema,
  StatusResponseSchema,
} from "../../proto/gen/etcdserverpb/rpc_pb.ts";

export interface NewMember {
  readonly address: string;
  readonly cluster: string;
  readonly name: string;
  readonly peerUrl: string;
}

interface Entry {
  readonly ID: bigint;
  name: string;
  readonly peerURLs: string[];
  isLearner: boolean;
}

interface Cluster {
  readonly id: bigint;
  /** The first entry is the leader. */
  entries: Entry[];
}

const clusters = new Map<string, Cluster>();
const membersByAddress = new Map<string, { readonly cluster: Cluster; readonly entry: Entry }>();
let ids = 1n;

function register({ address, cluster: key, name, peerUrl }: NewMember): void {
  const cluster = clusters.get(key) ?? { id: ids++, entries: [] };
  clusters.set(key, cluster);
  const known = cluster.entries.find((one) => one.peerURLs[0] === peerUrl);
  const entry = known ?? { ID: ids++, name, peerURLs: [peerUrl], isLearner: false };
  if (known === undefined) cluster.entries.push(entry);
  entry.name = name;
  membersByAddress.set(address, { cluster, entry });
}

function headerOf(cluster: Cluster, entry: Entry) {
  return { clusterId: cluster.id, memberId: entry.ID, revision: 1n, raftTerm: 2n };
}

type Handler = (cluster: Cluster, entry: Entry, request: Uint8Array) => Uint8Array;

function encodeResponse<O extends DescMessage>(schema: O, message: MessageInitShape<O>): Uint8Array {
  return toBinary(schema, create(schema, message));
}

const handlers: Readonly<Record<string, Handler>> = {
  "Maintenance/Status": (cluster, entry) =>
    encodeResponse(StatusResponseSchema, {
      header: headerOf(cluster, entry),
      version: "3.6.14",
      dbSize: 1_000_000n,
      dbSizeInUse: 900_000n,
      dbSizeQuota: 2_147_483_648n,
      leader: cluster.entries[0]?.ID ?? 0n,
      raftIndex: 100n,
      raftTerm: 2n,
      raftAppliedIndex: 100n,
      isLearner: entry.isLearner,
    }),
  "Cluster/MemberList": (cluster, entry) =>
    encodeResponse(MemberListResponseSchema, { header: headerOf(cluster, entry), members: cluster.entries }),
  "Cluster/MemberAdd": (cluster, entry, request) => {
    const { peerURLs } = fromBinary(MemberAddRequestSchema, request);
    cluster.entries.push({ ID: ids++, name: "", peerURLs, isLearner: true });
    return encodeResponse(MemberAddResponseSchema, {
      header: headerOf(cluster, entry),
      members: cluster.entries,
    });
  },
  "Cluster/MemberRemove": (cluster, entry, request) => {
    const { ID } = fromBinary(MemberRemoveRequestSchema, request);
    cluster.entries = cluster.entries.filter((one) => one.ID !== ID);
    return encodeResponse(MemberRemoveResponseSchema, {
      header: headerOf(cluster, entry),
      members: cluster.entries,
    });
  },
  "Maintenance/MoveLeader": (cluster, entry, request) => {
    const { targetID } = fromBinary(MoveLeaderRequestSchema, request);
    cluster.entries.sort((a, b) => Number(b.ID === targetID) - Number(a.ID === targetID));
    return encodeResponse(MoveLeaderResponseSchema, { header: headerOf(cluster, entry) });
  },
  "Auth/AuthStatus": (cluster, entry) =>
    encodeResponse(AuthStatusResponseSchema, { header: headerOf(cluster, entry) }),
  "Cluster/MemberPromote": (cluster, entry, request) => {
    const { ID } = fromBinary(MemberPromoteRequestSchema, request);
    for (const one of cluster.entries) if (one.ID === ID) one.isLearner = false;
    return encodeResponse(MemberPromoteResponseSchema, {
      header: headerOf(cluster, entry),
      members: cluster.entries,
    });
  },
};

const raw = (bytes: Buffer) => bytes;
const server = new Server();
for (const [name, handler] of Object.entries(handlers)) {
  const path = `/etcdserverpb.${name}`;
  const definition = {
    path,
    requestStream: false,
    responseStream: false,
    requestSerialize: raw,
    requestDeserialize: raw,
    responseSerialize: raw,
    responseDeserialize: raw,
  } as const;
  const handle = (call: ServerUnaryCall<Buffer, Buffer>, respond: sendUnaryData<Buffer>) => {
    const found = membersByAddress.get(call.getHost());
    if (found === undefined) respond(new Error(`no member is at ${call.getHost()}`));
    else respond(null, Buffer.from(handler(found.cluster, found.entry, call.request)));
  };
  server.addService({ [path]: definition }, { [path]: handle });
}

process.on("message", (member: NewMember) => {
  register(member);
  server.bindAsync(member.address, ServerCredentials.createInsecure(), (error) => {
    if (error !== null) throw error;
    process.send?.(member.name);
  });
});
process.on("disconnect", () => process.exit(0));
