// The control for an ordinary day: one of three Node servers with mTLS that exchange the messages of a put. A follower
// forwards the request, the leader sends it to both followers, all sync it off the main thread, the followers acknowledge
// it, and the leader announces the commit. Each server then sends an event of 8 kB to its watcher. There is no Raft, store
// or decoding, and the first member always leads. It takes a member's flags.
import { once } from "node:events";
import { constants, openSync, readFileSync, write, writeSync } from "node:fs";
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, createServer } from "node:tls";
import { encode, type InputMessage } from "../conformance/messages.ts";
import { respond, type SendMessage, serve } from "./floor-grpc.ts";
import { noBytes, uint32 } from "./frames.ts";

const words = process.argv.flatMap((word) => word.split(/(?<=^--[a-z-]+)=/));
const flag = (name: string): string => words[words.lastIndexOf(`--${name}`) + 1] ?? "";
const addressOf = (url: string) => ({ host: new URL(url).hostname, port: Number(new URL(url).port) });
const tls = {
  ca: readFileSync(flag("trusted-ca-file")),
  cert: readFileSync(flag("cert-file")),
  key: readFileSync(flag("key-file")),
  requestCert: true,
  noDelay: true,
  ALPNProtocols: ["h2"],
};
const members = flag("initial-cluster")
  .split(",")
  .map((one) => one.split("="));
const self = members.findIndex(([name]) => name === flag("name"));

const fileBytes = 64 << 20;
const file = openSync(`${flag("data-dir")}/log`, constants.O_CREAT | constants.O_WRONLY | constants.O_DSYNC);
for (let at = 0; at < fileBytes;) at += writeSync(file, Buffer.alloc(64 << 10));
let offset = 0;

function watchMessage(fields: InputMessage): Buffer {
  const message = encode("WatchResponse", { header: {}, ...fields });
  return Buffer.concat([Buffer.of(0), uint32(message.length), message]);
}
const kv = { key: Buffer.alloc(16), value: Buffer.alloc(4096) };
const event = watchMessage({ events: [{ kv, prev_kv: kv }] });

/** A peer message is its length, its type, the ID of a put, and a body. */
const types = { propose: 0, append: 1, acknowledge: 2, commit: 3, heartbeat: 4, alive: 5 };
const headBytes = 9;
const peers: Socket[] = [];
const watchers: SendMessage[] = [];
const responses = new Map<number, () => void>();
const ackCounts = new Map<number, number>();
let lastId = self;

function send(type: number, id = 0, body: Buffer = noBytes): void {
  const bytes = Buffer.concat([uint32(headBytes + body.length), Buffer.of(type), uint32(id), body]);
  for (const peer of peers) peer.write(bytes);
}

const toLeader = self === 0 ? handle : send;

function toAll(type: number, id: number, body?: Buffer): void {
  send(type, id, body);
  handle(type, id, body);
}

function handle(type: number, id: number, body: Buffer = noBytes): void {
  if (type === types.propose) toAll(types.append, id, body);
  else if (type === types.heartbeat) send(types.alive);
  else if (type === types.append) {
    write(file, body, 0, body.length, offset, (error) => {
      if (error !== null) throw error;
      toLeader(types.acknowledge, id);
    });
    offset = (offset + body.length) % fileBytes;
  } else if (type === types.acknowledge) {
    const count = (ackCounts.get(id) ?? 0) + 1;
    if (count === 3) ackCounts.delete(id);
    else ackCounts.set(id, count);
    if (count === 2) toAll(types.commit, id);
  } else if (type === types.commit) {
    responses.get(id)?.();
    responses.delete(id);
    for (const sendEvent of watchers) sendEvent(event);
  }
}

function addPeer(socket: Socket): void {
  let rest: Buffer = noBytes;
  socket.setNoDelay().on("data", (chunk: Buffer) => {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    while (rest.length >= headBytes && rest.length >= rest.readUInt32BE()) {
      const end = rest.readUInt32BE();
      handle(rest.readUInt8(4), rest.readUInt32BE(5), rest.subarray(headBytes, end));
      rest = rest.subarray(end);
    }
  });
  if (peers.push(socket) < (self === 0 ? 2 : 1)) return;
  createServer(tls, addClient).listen(addressOf(flag("listen-client-urls")), () =>
    console.log("ready to serve client requests"),
  );
}

function addClient(socket: Socket): void {
  const propose = (bytes: Buffer, streamIds: readonly number[]): void => {
    lastId += members.length;
    responses.set(lastId, () => respond(socket, streamIds));
    toLeader(types.propose, lastId, bytes);
  };
  serve(socket, propose, (sendEvent) => {
    sendEvent(watchMessage({ created: true }));
    watchers.push(sendEvent);
  });
}

const leader = addressOf(members[0]?.[1] ?? "");
if (self === 0) {
  createServer(tls, addPeer).listen(leader);
  setInterval(() => send(types.heartbeat), 100);
}
for (let attempt = 0; self > 0 && peers.length === 0 && attempt < 300; attempt++) {
  const socket = connect({ ...tls, ...leader });
  await once(socket, "secureConnect").then(
    () => addPeer(socket),
    () => sleep(100),
  );
}
