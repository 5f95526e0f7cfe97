// Hostile clients against a real member: Object.prototype property names, protobuf bombs, Raft messages from unknown
// senders, and floods of connections, watches and leases. After each test the same process must still serve a
// well-behaved client.
//
// The individual components have their own tests: node/network/grpc/hostile*.test.ts (frames, messages),
// node/member/clients/hostile-http.test.ts (HTTP routes), node/network/peer/hostile.test.ts (peer port),
// node/member/peers/hostile-peer.test.ts (Raft), node/network/tls/hostile.test.ts (TLS), test/conformance (boundary
// values).

import assert from "node:assert/strict";
import { once } from "node:events";
import { readdir, readFile } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import { after, afterEach, before, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { must } from "../../node/lib/assert.ts";
import { hexId, nodeId } from "../../node/lib/ids.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { Flag, FrameType } from "../../node/network/grpc/http2/protocol.ts";
import {
  frameBytes,
  isEndOf,
  message,
  RawClient,
  uint32,
} from "../../node/network/grpc/testing/raw-client.ts";
import { ask as askPeer, headersOf } from "../../node/network/peer/testing/members.ts";
import { message as raftMessage } from "../../node/network/peer/testing/messages.ts";
import { codecs } from "../../node/wire/codecs.ts";
import type { Entry as RaftEntry, Message as RaftMessage } from "../../node/wire/raft.ts";
import { raftCodecs } from "../../node/wire/raft-codec.ts";
import { TestClient } from "../conformance/client.ts";
import type { Message } from "../conformance/messages.ts";
import { type Member, start, startMember } from "../tools/member.ts";
import { freePorts } from "../tools/ports.ts";
import { membersOf } from "./support/clusters.ts";
import { clientOf, keyValue, put, succeed } from "./support/kv.ts";
import { inMebibytes, type Memory, mebibyte, memoryOf } from "./support/memory.ts";

const prototypeNames = ["__proto__", "constructor", "prototype", "toString", "hasOwnProperty", "valueOf"];
const idleConnections = 10_000;
/** The memory limit per idle connection, several times the actual cost. */
const silentBytesMax = 16 * 1024;
const prefaceOnlyBytesMax = 32 * 1024;
const slowConnections = 500;
/** More than the limit of one stream on a heap of 128 MiB. */
const watches = 200_000;
const leases = isFull ? 100_000 : 10_000;
/** The memory that may remain after a flood, because V8 and the allocator keep freed space. */
const retainedBytesMax = 128 * mebibyte;
const liveness = { timeout: 300_000 };
/** Node's own timeout would close connections with slow headers only after 60 to 90 s. */
const deadlines = { timeout: 45_000 };
const kv = "/etcdserverpb.KV";

let member: Member;
let client: TestClient;
let hasExited = false;
let descriptorsBefore = 0;

before(async () => {
  const ports = await freePorts();
  const flags = ["--name", "__proto__", "--initial-cluster", `__proto__=http://127.0.0.1:${ports.peer}`];
  member = await start({ kind: "etcdlike", ports, flags });
  void member.exited.then(() => {
    hasExited = true;
  });
  client = new TestClient(member.endpoint);
  await put(client, "honest", "0");
  descriptorsBefore = await descriptorsOf(member.pid);
});

afterEach(async () => {
  assert.equal(hasExited, false, "the member is alive");
  await put(client, "honest", "1");
  assert.equal(await keyValue(client, "honest"), "1");
  assert.equal((await fetch(`${member.clientUrl}/health`)).status, 200);
  assert.equal((await fetch(`${member.peerUrl}/version`)).status, 200);
});

after(async () => {
  client.close();
  await member.stop();
});

test("Object.prototype property names work as member names, keys and values, also in watches and transactions", async () => {
  assert.deepEqual(
    (await membersOf(client)).map(({ name }) => name),
    ["__proto__"],
  );
  const stream = client.watch();
  stream.send({ create_request: { key: "_", range_end: "\x7f" } });
  for (const name of prototypeNames) {
    assert.equal(await keyValue(client, name), undefined);
    await put(client, name, name);
    assert.equal(await keyValue(client, name), name);
  }
  const count = (received: readonly Message[]): number =>
    received.flatMap(({ events }) => (events ?? []) as Message[]).length;
  assert.ok(await stream.until((received) => count(received) >= prototypeNames.length, 30_000));
  for (const name of prototypeNames) {
    const compare = [{ key: name, target: "VALUE", result: "EQUAL", value: name }];
    const success = [{ request_delete_range: { key: name } }];
    assert.equal((await succeed(client, "Txn", { compare, success }))["succeeded"], true);
    assert.equal(await keyValue(client, name), undefined);
  }
  stream.cancel();
});

/** Sends a gRPC request with this raw body, and returns its status. */
async function sendRaw(path: string, body: Uint8Array): Promise<{ code: string; text: string }> {
  const raw = await RawClient.open(member.ports.client);
  raw.headers(1, path);
  const framed = message(body);
  for (let at = 0; at < framed.length; at += 16_384) {
    const sent = at + 16_384;
    await raw.until(() => raw.isClosed || sent <= 65_535 + granted(raw, 0));
    raw.data(1, framed.subarray(at, sent), sent >= framed.length);
  }
  const { fields } = await raw.response(1);
  raw.close();
  return { code: fields["grpc-status"] ?? "none", text: fields["grpc-message"] ?? "" };
}

function granted({ frames }: RawClient, streamId: number): number {
  let bytes = 0;
  for (const { type, streamId: id, payload } of frames) {
    if (type === 8 && id === streamId) bytes += payload.readUInt32BE();
  }
  return bytes;
}

function varint(value: number): Buffer {
  const bytes: number[] = [];
  for (let left = value; ; left = Math.floor(left / 128)) {
    if (left < 128) return Buffer.from([...bytes, left]);
    bytes.push((left % 128) | 0x80);
  }
}

/** Encodes a length-delimited protobuf field. */
function field(number: number, bytes: Uint8Array): Buffer {
  return Buffer.concat([varint(number * 8 + 2), varint(bytes.length), bytes]);
}

/** Encodes transactions that are nested `levels` deep. */
function nested(levels: number): Buffer {
  let bytes: Buffer = Buffer.alloc(0);
  for (let level = 0; level < levels; level++) bytes = field(2, field(4, bytes));
  return bytes;
}

test("expensive or malformed protobuf is rejected, or decoded as etcd decodes it", async () => {
  const millions = Buffer.alloc(1_500_000, Buffer.from("1200", "hex"));
  const [exhausted, internal, invalid] = ["8", "13", "3"];
  const table: readonly (readonly [string, string, Uint8Array, string, RegExp])[] = [
    ["750,000 empty operations", "Txn", millions, invalid, /too many operations in txn request/],
    [
      "750,000 empty compares",
      "Txn",
      Buffer.alloc(1_500_000, Buffer.from("0a00", "hex")),
      invalid,
      /too many/,
    ],
    ["10,000 transactions in each other", "Txn", nested(10_000), internal, /nested|levels|unmarshal/],
    ["a varint of eleven bytes", "Range", Buffer.from("18ffffffffffffffffffff01", "hex"), internal, /./],
    ["a length beyond the end", "Range", Buffer.from("0affffffff0f61", "hex"), internal, /./],
    ["a length of 2^63", "Range", Buffer.from("0affffffffffffffff7f", "hex"), internal, /./],
    ["a field that is a number where bytes belong", "Range", Buffer.from("0801", "hex"), internal, /./],
    ["field number 0", "Range", Buffer.from("0201", "hex"), internal, /./],
    ["a group without an end", "Range", Buffer.alloc(1_000, 0x0b), internal, /./],
    ["groups in groups", "Range", Buffer.alloc(1_500_000, 0x7b), internal, /./],
    ["more than a message may be", "Put", field(2, Buffer.alloc(3 * mebibyte)), exhausted, /larger than max/],
  ];
  for (const [what, name, body, code, text] of table) {
    const response = await sendRaw(`${kv}/${name}`, body);
    assert.equal(response.code, code, `${what}: ${response.text}`);
    assert.match(response.text, text, what);
  }
  const put = Buffer.concat([field(1, Buffer.from("k")), field(2, Buffer.from("v"))]);
  const unknown = Buffer.concat([put, field(999, Buffer.alloc(1000)), Buffer.from("f83e01", "hex"), put]);
  assert.equal((await sendRaw(`${kv}/Put`, unknown)).code, "0", "unknown fields are skipped");
  const twice = field(
    2,
    Buffer.concat([field(2, field(1, Buffer.from("k"))), field(1, field(1, Buffer.from("k")))]),
  );
  assert.equal((await sendRaw(`${kv}/Txn`, twice)).code, "0", "of two operations in one the last counts");
});

function plain(port: number, opening: string | Uint8Array): Socket {
  const socket = connect(port, "127.0.0.1");
  socket.on("error", () => {});
  socket.resume();
  socket.write(opening);
  return socket;
}

/** Checks the memory per connection that the member holds open. */
async function assertIdleBytes(bytesMax: number, before: Memory): Promise<void> {
  const sockets = (await descriptorsOf(member.pid)) - descriptorsBefore;
  const bytes = ((await memoryOf(member.pid)).anonymous - before.anonymous) / sockets;
  assert.ok(sockets > idleConnections / 10, `${sockets} connections are held`);
  assert.ok(bytes < bytesMax, `${sockets} connections take ${bytes} bytes each`);
}

async function assertMemoryReleased(before: Memory): Promise<void> {
  const left = (await memoryOf(member.pid)).anonymous - before.anonymous;
  assert.ok(left < retainedBytesMax, `${inMebibytes(left)} are left`);
}

async function allClosed(sockets: readonly Socket[]): Promise<void> {
  await Promise.all(
    sockets.map((socket) => socket.closed || new Promise((resolve) => socket.once("close", resolve))),
  );
}

async function descriptorsOf(pid: number): Promise<number> {
  return (await readdir(`/proc/${pid}/fd`)).length;
}

test("10,000 silent connections use little memory, and are closed", liveness, async () => {
  const before = await memoryOf(member.pid);
  const sockets: Socket[] = [];
  for (let i = 0; i < idleConnections; i++) {
    sockets.push(plain(i % 10 === 0 ? member.ports.peer : member.ports.client, ""));
    if (i % 100 === 99) await put(client, `idle ${i}`, "1");
  }
  await assertIdleBytes(silentBytesMax, before);
  await allClosed(sockets);
  await assertMemoryReleased(before);
});

test("connections that send one byte per second are closed", deadlines, async () => {
  const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
  const settings = frameBytes(4, 0, 0, new Uint8Array());
  const block = Buffer.from([...settings, ...frameBytes(1, 0, 1, Buffer.of(0x82)), 0, 0, 5, 9]);
  const { client: clientPort, peer } = member.ports;
  const slow: readonly (readonly [port: number, opening: Uint8Array, rest: Uint8Array])[] = [
    [clientPort, Buffer.alloc(0), Buffer.from(preface)],
    [clientPort, Buffer.concat([Buffer.from(preface), block]), Buffer.from([0, 0, 0, 0, 1])],
    [clientPort, Buffer.from("GET /version HTTP/1.1\r\n"), Buffer.from("X-Slow: 1234567890")],
    [
      clientPort,
      Buffer.from("POST /version HTTP/1.1\r\nHost: a\r\nContent-Length: 9999\r\n\r\n"),
      Buffer.from("x"),
    ],
    [peer, Buffer.from("POST /raft HTTP/1.1\r\n"), Buffer.from("X-Slow: 1234567890")],
  ];
  const before = await memoryOf(member.pid);
  const sockets: Socket[] = [];
  const drips: NodeJS.Timeout[] = [];
  for (let i = 0; i < slowConnections; i++) {
    const [port, opening, rest] = slow[i % slow.length] as (typeof slow)[number];
    const socket = plain(port, opening);
    sockets.push(socket);
    let at = 0;
    drips.push(
      setInterval(() => !socket.destroyed && socket.write(Buffer.of(rest[at++ % rest.length] ?? 0)), 1000),
    );
  }
  await allClosed(sockets);
  for (const drip of drips) clearInterval(drip);
  await assertMemoryReleased(before);
});

test(
  "10,000 connections that send only the HTTP/2 preface stay open, and use little memory",
  liveness,
  async () => {
    const before = await memoryOf(member.pid);
    const hello = Buffer.concat([
      Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
      frameBytes(FrameType.settings, 0, 0, new Uint8Array()),
    ]);
    const sockets: Socket[] = [];
    for (let i = 0; i < idleConnections; i += 100) {
      const wave = Array.from({ length: 100 }, () => plain(member.ports.client, hello));
      await Promise.all(wave.map((socket) => once(socket, "data")));
      sockets.push(...wave);
      await put(client, `greeted ${i}`, "1");
    }
    await assertIdleBytes(prefaceOnlyBytesMax, before);
    // Longer than the timeout for a silent connection.
    await delay(12_000);
    assert.ok(sockets.every(({ closed }) => !closed));
    assert.equal((await fetch(`${member.clientUrl}/health`)).status, 200);
    for (const socket of sockets) socket.destroy();
    await eventually(
      "the connections are closed",
      async () => (await descriptorsOf(member.pid)) < descriptorsBefore + 100,
      60_000,
    );
    await assertMemoryReleased(before);
  },
);

test(
  "clients that ignore keepalive pings are disconnected, and a client that responds stays connected",
  liveness,
  async (t) => {
    const flags = ["--grpc-keepalive-interval", "1s", "--grpc-keepalive-timeout", "1s"];
    const strict = await startMember(t, { kind: "etcdlike", flags });
    const honest = clientOf(t, strict);
    const stream = honest.watch();
    stream.send({ create_request: { key: "k" } });
    // These clients never acknowledge a ping.
    const gone = await Promise.all(Array.from({ length: 100 }, () => RawClient.open(strict.ports.client)));
    for (const raw of gone) {
      raw.headers(1, "/etcdserverpb.Watch/Watch");
      raw.data(1, message(field(1, field(1, Buffer.from("k")))), false);
    }
    await Promise.all(gone.map((raw) => raw.until(() => raw.isClosed)));
    await put(honest, "k", "1");
    const hasEvent = (received: readonly Message[]): boolean =>
      received.some(({ events }) => ((events ?? []) as Message[]).length > 0);
    assert.ok(await stream.until(hasEvent, 30_000));
    stream.cancel();
  },
);

/** Posts a Raft message that claims to be from member 2, and returns the peer port's response. */
async function post(sent: RaftMessage): Promise<string> {
  const { cluster_id, member_id } = (await succeed(client, "Range", { key: "honest" }))["header"] as Message;
  const to = nodeId(BigInt(member_id as bigint));
  const { status, text } = await askPeer({ port: member.ports.peer }, "/raft", {
    method: "POST",
    headers: headersOf(2, { "X-Etcd-Cluster-ID": hexId(BigInt(cluster_id as bigint)) }),
    body: raftCodecs.Message.encode({ ...sent, from: nodeId(2), to }),
  });
  return `${status} ${text.trim()}`;
}

async function raftTerm(): Promise<unknown> {
  return ((await succeed(client, "Range", { key: "honest" }))["header"] as Message)["raft_term"];
}

test("a proposal that cannot be applied, or a membership change from an unverified sender, is dropped", async () => {
  const propose = (...entries: readonly RaftEntry[]): Promise<string> =>
    post(raftMessage("MsgProp", { entries }));
  const normal = { type: "EntryNormal", term: 0, index: 0 } as const;
  const change = { ...normal, type: "EntryConfChange" } as const;
  for (const entry of [
    { ...normal, data: Buffer.from("no request") },
    { ...normal, data: Buffer.from("fa3e00", "hex") },
    { ...normal, data: Buffer.alloc(0) },
    { ...change, data: Buffer.from("1001180522027b7d", "hex") },
    { ...change, type: "EntryConfChangeV2", data: Buffer.alloc(0) } as const,
  ]) {
    assert.equal(await propose(entry), "204 ");
  }
  await eventually("the rejections are logged", async () => {
    const text = await readFile(member.logFile, "utf8");
    return (text.match(/rejected a proposal/g) ?? []).length === 5;
  });
  const put = codecs.PutRequest.create({ key: Buffer.from("proposed"), value: Buffer.from("1") });
  const header = { ID: 1n, username: "", authRevision: 0 };
  const valid = codecs.InternalRaftRequest.encode(codecs.InternalRaftRequest.create({ header, put }));
  assert.equal(await propose({ ...normal, data: valid }), "204 ");
  await eventually("a valid proposal is applied", async () => (await keyValue(client, "proposed")) === "1");
});

test("Raft messages whose values would crash the member or be unreadable after a restart are rejected", async () => {
  const term = await raftTerm();
  const beyond = { term: 1000, commit: 1_000_000 };
  assert.equal(await post(raftMessage("MsgHeartbeat", beyond)), "204 ");
  await eventually("the rejection is logged", async () => {
    const lines = (await readFile(member.logFile, "utf8")).split("\n");
    return lines.some(
      (line) => /rejected a Raft message.*beyond the log/.test(line) && /"commit":1000000\b/.test(line),
    );
  });
  for (const type of ["MsgHeartbeat", "MsgApp", "MsgVote", "MsgPreVote"] as const) {
    const response = await post(raftMessage(type, { term: 2 ** 53 - 2 }));
    assert.equal(response, `400 raft message with a term or index above ${2 ** 52}`);
    assert.equal(await post(raftMessage(type, { term: 0 })), "400 malformed raft message");
  }
  assert.equal(await raftTerm(), term);
});

test(
  "a flood of watches on one stream gets responses, and its memory is freed when the stream closes",
  liveness,
  async (t) => {
    const env = { NODE_OPTIONS: "--max-old-space-size=128" };
    const small = await startMember(t, { kind: "etcdlike", env });
    const other = clientOf(t, small);
    const before = await memoryOf(small.pid);
    const raw = await RawClient.open(small.ports.client);
    raw.frame(8, 0, 0, uint32(0x7000_0000));
    raw.headers(1, "/etcdserverpb.Watch/Watch");
    const create = message(field(1, field(1, Buffer.from("storm"))));
    const perFrame = 500;
    const frame = Buffer.concat(Array.from({ length: perFrame }, () => create));
    const window = { connection: 65_535, stream: 256 * 1024 };
    let responses = "";
    /** Consumes the received frames: returns flow control credit for responses, and records credit for more requests. */
    const take = (): void => {
      for (const { type, payload, streamId } of raw.frames.splice(0)) {
        if (type === 8) window[streamId === 0 ? "connection" : "stream"] += payload.readUInt32BE();
        if (type !== 0) continue;
        responses = payload.toString("latin1");
        raw.frame(8, 0, 1, uint32(payload.length));
      }
    };
    for (let count = 0; count < watches && !raw.isClosed; count += perFrame) {
      await raw.until(() => {
        take();
        return raw.isClosed || Math.min(window.connection, window.stream) >= frame.length;
      });
      raw.data(1, frame, false);
      window.connection -= frame.length;
      window.stream -= frame.length;
    }
    await raw.until(() => {
      take();
      return raw.isClosed || responses.includes("too many watches on one stream");
    });
    assert.equal(raw.isClosed, false);
    const stream = other.watch();
    stream.send({ create_request: { key: "storm" } });
    assert.ok(await stream.until((received) => received.length > 0, 30_000));
    assert.notEqual(stream.received[0]?.["canceled"], true, "another stream can still watch");
    await put(other, "storm", "1");
    raw.close();
    await put(other, "storm", "2");
    const left = (await memoryOf(small.pid)).anonymous - before.anonymous;
    assert.ok(left < 4 * retainedBytesMax, `${inMebibytes(left)} are left`);
  },
);

test(`${leases} leases are granted, listed and looked up`, liveness, async () => {
  const raw = await RawClient.open(member.ports.client);
  raw.frame(8, 0, 0, uint32(0x7000_0000));
  const perWave = 500;
  const grant = message(Buffer.from("08a09902", "hex"));
  for (let granted = 0; granted < leases; granted += perWave) {
    raw.frames.length = 0;
    const parts: Buffer[] = [];
    for (let id = 2 * granted + 1; id < 2 * (granted + perWave); id += 2) {
      parts.push(frameBytes(1, Flag.endHeaders, id, raw.block("/etcdserverpb.Lease/LeaseGrant")));
      parts.push(frameBytes(0, Flag.endStream, id, grant));
    }
    raw.write(Buffer.concat(parts));
    const ended = (): number => raw.frames.filter((frame) => isEndOf(frame, frame.streamId)).length;
    await raw.until(() => raw.isClosed || ended() === perWave);
    assert.equal(raw.isClosed, false);
  }
  raw.close();
  const listed = (await succeed(client, "LeaseLeases", {}))["leases"] as readonly Message[];
  assert.ok(listed.length >= leases);
  const { ID } = must(listed[leases / 2], "the list has that many leases");
  assert.ok(Number((await succeed(client, "LeaseTimeToLive", { ID: ID as bigint }))["TTL"]) > 0);
});
