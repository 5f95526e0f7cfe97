import assert from "node:assert/strict";
import { createServer, type Server } from "node:http";
import { type AddressInfo, connect, createServer as createSocketServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { type NodeId, nodeId } from "../../lib/ids.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { compatibleVersion } from "../../lib/version.ts";
import type { Message } from "../../wire/raft.ts";
import { connectWith } from "../tls/connect.ts";
import { messageFrame } from "./frames.ts";
import { PeerCalls } from "./peer-calls.ts";
import { introduce, rawStream, startMember, startPair, type TestMember } from "./testing/members.ts";
import { append, entry, message } from "./testing/messages.ts";

function heartbeat(from: TestMember, to: TestMember, commit = 0): Message {
  return message("MsgHeartbeat", { from: from.id, to: to.id, term: 1, commit });
}

/** The ID of a peer that a fake server plays. */
const other = nodeId(2);

/** Starts a fake peer that handles every request with `onRequest`. Returns its URL. */
async function fakePeer(t: TestContext, onRequest: Parameters<typeof createServer>[1]): Promise<string> {
  const server: Server = createServer({}, onRequest as never);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    server.close();
    server.closeAllConnections();
  });
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("messages arrive in order and intact on both the msgapp stream and the message stream", async (t) => {
  const [one, two] = await startPair(t);
  const fields = { from: one.id, to: two.id, term: 2, logTerm: 2, commit: 3 };
  const appends = [
    append({ ...fields, logTerm: 1, index: 3 }, entry(2, 4, "four")),
    append({ ...fields, index: 4 }, entry(2, 5, "five"), entry(2, 6, "six")),
    append({ ...fields, index: 6 }),
    append({ ...fields, index: 2 }, entry(2, 3, "again")),
  ];
  const others = [1, 2, 3].map((commit) => heartbeat(one, two, commit));
  one.transport.send([...appends.slice(0, 2), ...others, ...appends.slice(2)]);
  await eventually(() => two.received.length === 7);
  assert.deepEqual(
    two.received.filter(({ type }) => type === "MsgApp"),
    appends,
  );
  assert.deepEqual(
    two.received.filter(({ type }) => type === "MsgHeartbeat"),
    others,
  );
  two.transport.send([message("MsgAppResp", { from: two.id, to: one.id, term: 2, index: 6 })]);
  await eventually(() => one.received.length === 1);
  assert.deepEqual(one.unreachable, []);
});

for (const isChunked of [true, false]) {
  test(`a stream ${isChunked ? "with" : "without"} chunks may begin in the packet of its headers, and is reopened when it ends`, async (t) => {
    const one = await startMember(t, 1);
    const sent = Array.from({ length: 20_000 }, (_, commit) =>
      message("MsgHeartbeat", { from: other, to: one.id, term: 1, commit }),
    );
    const halves = [sent.slice(0, 10_000), sent.slice(10_000)];
    const url = await fakePeer(t, (request, response) => {
      const half = request.url?.includes("/message/") ? halves.shift() : undefined;
      if (half === undefined) return;
      const bytes = Buffer.concat(half.map(messageFrame));
      if (!isChunked) response.removeHeader("Transfer-Encoding");
      response.writeHead(200, { "X-Server-Version": compatibleVersion, Connection: "close" });
      response.write(bytes.subarray(0, 200_001));
      setTimeout(() => response.end(bytes.subarray(200_001)), 20);
    });
    one.transport.addPeer(other, [url]);
    await eventually(() => one.received.length >= sent.length);
    assert.deepEqual(one.received, sent);
  });
}

test("a message larger than the write batch size arrives intact", async (t) => {
  const [one, two] = await startPair(t);
  const data = "x".repeat(5 * 1024 * 1024);
  const fields = { from: one.id, to: two.id, term: 1, logTerm: 1, index: 1, commit: 1 };
  one.transport.send([append(fields, entry(1, 2, data)), append({ ...fields, index: 2 }, entry(1, 3, "y"))]);
  await eventually(() => two.received.length === 2);
  assert.deepEqual(two.received[0]?.entries[0]?.data, utf8(data));
});

test("consecutive large batches arrive unchanged", async (t) => {
  const [one, two] = await startPair(t);
  const fields = { from: one.id, to: two.id, term: 1, logTerm: 1, commit: 1 };
  const sent = Array.from({ length: 24 }, (_, i) =>
    append({ ...fields, index: i + 1 }, entry(1, i + 2, String.fromCharCode(97 + i).repeat(700_000 + i))),
  );
  one.transport.send(sent);
  await eventually(() => two.received.length === sent.length);
  assert.deepEqual(two.received, sent);
});

test("link heartbeats keep idle streams open, and round-trip times are measured", async (t) => {
  // Node's socket timeouts use the real clock. Both ends share the event loop, so a busy machine delays them equally.
  const readTimeoutMs = 2_000;
  const [one, two] = await startPair(t, { limits: { readTimeoutMs } });
  const since = one.transport.activeSinceMs(two.id);
  const start = performance.now();
  await eventually(() => performance.now() - start > 1.5 * readTimeoutMs && one.roundTrips.length > 0);
  assert.equal(one.transport.activeSinceMs(two.id), since);
  assert.ok(one.transport.isFullyConnected(two.id));
});

test("without a stream, a message is sent as a separate request", async (t) => {
  const one = await startMember(t, 1);
  const two = await startMember(t, 2);
  // Member two does not know member one as a peer, so it opens no stream.
  one.transport.addPeer(two.id, [two.url]);
  one.transport.send([heartbeat(one, two, 7)]);
  await eventually(() => two.received.length === 1);
  assert.deepEqual(two.received, [heartbeat(one, two, 7)]);
  // It replies at the URLs from the request's headers.
  two.transport.send([message("MsgHeartbeatResp", { from: two.id, to: one.id, term: 1 })]);
  await eventually(() => one.received.length === 1);
});

test("messages without a recipient, or to unknown or removed peers, are ignored", async (t) => {
  const [one, two] = await startPair(t);
  one.transport.send([message("MsgHeartbeat", { from: one.id }), message("MsgHeartbeat", { to: nodeId(9) })]);
  one.transport.removePeer(two.id);
  one.transport.send([heartbeat(one, two)]);
  two.transport.send([heartbeat(two, one)]);
  await eventually(() => !two.transport.isFullyConnected(one.id));
  assert.deepEqual(two.received, []);
  assert.equal(one.transport.activePeerCount, 0);
});

test("a peer that goes down is reported as unreachable, and reconnected when it returns", async (t) => {
  const [one, two] = await startPair(t);
  two.transport.removePeer(one.id);
  await two.closeServer();
  await eventually(() => one.transport.activeSinceMs(two.id) === undefined);
  one.transport.send([heartbeat(one, two)]);
  await eventually(() => one.unreachable.includes(two.id));
  assert.equal(one.transport.activePeerCount, 0);
  await two.listen();
  two.transport.addPeer(one.id, [one.url]);
  await eventually(() => one.transport.isFullyConnected(two.id));
  one.transport.send([heartbeat(one, two, 5)]);
  await eventually(() => two.received.some(({ commit }) => commit === 5));
});

test("skips a peer's dead URL, and reconnects when its URL is updated", async (t) => {
  const one = await startMember(t, 1);
  const two = await startMember(t, 2);
  two.transport.addPeer(one.id, [one.url]);
  one.transport.addPeer(two.id, ["http://127.0.0.1:1", two.url]);
  await eventually(() => one.transport.isFullyConnected(two.id));
  const third = await startMember(t, 2);
  third.transport.addPeer(one.id, [one.url]);
  one.transport.updatePeer(two.id, [third.url]);
  await two.stop();
  await eventually(() => third.transport.isFullyConnected(one.id));
});

test("a peer that does not read never blocks the sender: excess messages are dropped and reported", async (t) => {
  const one = await startMember(t, 1, { limits: { queueMessagesMax: 100, writeTimeoutMs: 600 } });
  one.transport.addPeer(other, ["http://127.0.0.1:1"]);
  const socket = rawStream(t, one, "/raft/stream/msgapp/2", 2);
  const closed = new Promise((resolve) => socket.once("close", resolve));
  socket.on("error", () => {});
  await new Promise((resolve) => socket.once("data", resolve));
  socket.pause();
  const big = entry(1, 1, "x".repeat(128 * 1024));
  for (let i = 0; i < 400; i++) {
    one.transport.send([append({ from: one.id, to: other, term: 1, logTerm: 0, index: 0, commit: 0 }, big)]);
    await new Promise<void>((resolve) => setImmediate(resolve));
  }
  assert.ok(one.unreachable.includes(other), "drops are reported");
  // A few MiB are in the kernel's buffers and 100 messages are queued, so the write timeout closes the connection.
  await eventually(() => one.warnings.some((text) => text.includes("the peer took nothing for 600 ms")));
  socket.resume();
  await closed;
});

test("a peer that reads slowly but steadily keeps its stream and loses no messages", async (t) => {
  const one = await startMember(t, 1, { limits: { writeTimeoutMs: 450 } });
  one.transport.addPeer(other, ["http://127.0.0.1:1"]);
  const socket = rawStream(t, one, "/raft/stream/msgapp/2", 2);
  await new Promise((resolve) => socket.once("data", resolve));
  let bytes = 0;
  socket.on("data", (chunk) => {
    bytes += chunk.length;
    // Read 64 KiB every 8 ms, so that a batch takes longer than the write timeout.
    socket.pause();
    setTimeout(() => socket.resume(), 8);
  });
  const big = entry(1, 1, "x".repeat(1024 * 1024));
  const fields = { from: one.id, to: other, term: 1, logTerm: 0, index: 0, commit: 0 };
  one.transport.send(Array.from({ length: 24 }, () => append(fields, big)));
  await eventually(() => bytes > 24 * 1024 * 1024);
  assert.deepEqual(
    one.warnings.filter((text) => text.includes("lost TCP streaming")),
    [],
  );
  assert.deepEqual(one.unreachable, []);
});

test("a silent stream times out and is reopened", async (t) => {
  let streams = 0;
  const url = await fakePeer(t, (request, response) => {
    if (!request.url?.startsWith("/raft/stream/message")) return;
    streams++;
    response.writeHead(200, { "X-Server-Version": compatibleVersion });
    response.flushHeaders();
  });
  const one = await startMember(t, 1, { limits: { readTimeoutMs: 100 } });
  one.transport.addPeer(other, [url]);
  await eventually(() => streams >= 3);
  assert.deepEqual(one.received, []);
});

test("garbage bytes close a stream and do not reach Raft", async (t) => {
  let streams = 0;
  const valid = message("MsgHeartbeat", { from: other, to: nodeId(1), term: 1 });
  const url = await fakePeer(t, (request, response) => {
    if (!request.url?.startsWith("/raft/stream/message")) {
      response.writeHead(404).end();
      return;
    }
    streams++;
    response.writeHead(200, { "X-Server-Version": compatibleVersion });
    response.write(messageFrame(valid));
    response.write(new Uint8Array(64).fill(streams % 2 === 0 ? 0xff : 0));
  });
  const one = await startMember(t, 1, { limits: { readTimeoutMs: 200 } });
  one.transport.addPeer(other, [url]);
  await eventually(() => streams >= 4 && one.receivedFailures.includes("2"));
  for (const got of one.received) assert.deepEqual(got, valid);
});

test("invalid or misaddressed messages on a stream are dropped, and the stream stays open", async (t) => {
  const one = nodeId(1);
  const good = message("MsgHeartbeat", { from: other, to: one, term: 1, commit: 1 });
  const gap = { from: other, to: one, term: 2, logTerm: 1, index: 5, commit: 1 };
  const bad: readonly Message[] = [
    // From this member itself.
    message("MsgHeartbeat", { from: one, to: one, term: 9 }),
    // For another member that had this address before.
    message("MsgHeartbeat", { from: other, to: nodeId(7), term: 9 }),
    message("MsgHup", { from: other, to: one }),
    message("MsgStorageAppendResp", { from: other, to: one }),
    message("MsgHeartbeat", { from: 0xffff_ffff_ffff_ffffn as NodeId, to: one }),
    message("MsgHeartbeat", { from: nodeId(8), to: one, term: 9 }),
    append(gap, entry(2, 7)),
    append(gap, entry(3, 6)),
    append(gap, entry(2, 6), entry(1, 7)),
    message("MsgSnap", {
      from: other,
      to: one,
      snapshot: {
        data: utf8("{}"),
        metadata: {
          confState: { voters: [one], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false },
          index: 9,
          term: 2,
        },
      },
    }),
  ];
  const url = await fakePeer(t, (request, response) => {
    if (!request.url?.startsWith("/raft/stream/message")) {
      response.writeHead(404).end();
      return;
    }
    response.writeHead(200, { "X-Server-Version": compatibleVersion });
    for (const wrong of bad) response.write(messageFrame(wrong));
    response.write(messageFrame(good));
  });
  const member = await startMember(t, 1);
  member.removed.add(nodeId(8));
  member.transport.addPeer(other, [url]);
  await eventually(() => member.received.length > 0);
  assert.deepEqual(member.received[0], good);
  assert.ok(member.receivedFailures.length >= bad.length);
});

test("a removed member learns of its removal from both stream and pipeline responses", async (t) => {
  const one = await startMember(t, 1);
  const two = await startMember(t, 2);
  one.removed.add(two.id);
  two.transport.addPeer(one.id, [one.url]);
  await eventually(() => two.removedCount >= 2);
  const before = two.removedCount;
  two.transport.send([heartbeat(two, one)]);
  await eventually(() => two.removedCount > before && two.unreachable.includes(one.id));
  assert.deepEqual(one.received, []);
});

test("status 410 from a web server at a peer's URL is not taken for this member's removal", async (t) => {
  let streams = 0;
  const url = await fakePeer(t, (request, response) => {
    if (request.url?.startsWith("/raft/stream/message")) streams++;
    response.writeHead(410).end("Gone");
  });
  const one = await startMember(t, 1);
  one.transport.addPeer(other, [url]);
  await eventually(() => streams >= 3);
  assert.equal(one.removedCount, 0);
});

test("members of two different clusters never exchange a message", async (t) => {
  const one = await startMember(t, 1);
  const two = await startMember(t, 2, { clusterId: 1n });
  introduce(one, two);
  one.transport.send([heartbeat(one, two)]);
  two.transport.send([heartbeat(two, one)]);
  await eventually(() => one.unreachable.length > 0 && two.unreachable.length > 0);
  assert.deepEqual([one.received, two.received], [[], []]);
  assert.deepEqual([one.removedCount, two.removedCount], [0, 0]);
});

test("messages queued on a stream before stop() are still delivered", async (t) => {
  const [one, two] = await startPair(t);
  one.transport.send([message("MsgTimeoutNow", { from: one.id, to: two.id, term: 1 })]);
  one.transport.stop();
  await eventually(() => two.received.length === 1);
  assert.equal(two.received[0]?.type, "MsgTimeoutNow");
});

test("supports a custom dialer and listener, as TLS requires", async (t) => {
  const dialed = new Set<string>();
  const accepting = createSocketServer((socket) => two.serve(socket));
  await new Promise<void>((resolve) => accepting.listen(0, "127.0.0.1", resolve));
  t.after(() => accepting.close());
  const { port } = accepting.address() as AddressInfo;
  const one = await startMember(t, 1, {
    connect(url) {
      dialed.add(url.href);
      return connect(port, "127.0.0.1");
    },
  });
  const two = await startMember(t, 2);
  one.transport.addPeer(two.id, ["https://two.test:2380"]);
  two.transport.addPeer(one.id, [one.url]);
  await eventually(() => one.transport.isFullyConnected(two.id));
  one.transport.send([heartbeat(one, two)]);
  await eventually(() => two.received.length === 1);
  assert.deepEqual([...dialed], ["https://two.test:2380/"]);
});

test("each peer is reached over its own unix socket", async (t) => {
  const dir = scratchDir(t);
  const one = await startMember(t, 1, { connect: connectWith(undefined) });
  const calls = new PeerCalls(one.transport.settings);
  for (const id of [2, 3]) {
    const other = await startMember(t, id, { member: { membersJson: () => `[${id}]` } });
    const accepting = createSocketServer((socket) => other.serve(socket));
    await new Promise<void>((resolve) => accepting.listen(`${dir}/peer ${id}:1`, resolve));
    t.after(() => accepting.close());
    const url = `unix://${dir}/peer ${id}:1`;
    one.transport.addPeer(other.id, [url]);
    other.transport.addPeer(one.id, [one.url]);
    await eventually(() => one.transport.isFullyConnected(other.id));
    one.transport.send([heartbeat(one, other)]);
    await eventually(() => other.received.length === 1);
    assert.equal((await calls.members(new URL(url))).membersJson, `[${id}]`);
  }
});

test("an https peer is reported as unreachable when TLS is not configured", async (t) => {
  const one = await startMember(t, 1);
  one.transport.addPeer(other, ["https://127.0.0.1:1"]);
  one.transport.send([message("MsgHeartbeat", { from: one.id, to: other, term: 1 })]);
  await eventually(() => one.unreachable.length === 1);
  await eventually(() => one.warnings.some((text) => text.includes("only http is set up")));
});

class FailedDials {
  readonly #ports: number[] = [];

  readonly connect = (url: URL): Socket =>
    connect(Number(url.port), url.hostname).once("close", () => this.#ports.push(Number(url.port)));

  /** Resolves when both streams and the prober have had time for several more attempts at this port. */
  async more(port: number): Promise<void> {
    const start = this.#ports.length;
    await eventually(() => this.#ports.slice(start).filter((one) => one === port).length >= 12);
  }
}

test("a peer whose process has exited is reported as gone when the outage begins, and not on every redial", async (t) => {
  const dials = new FailedDials();
  const [one, two] = await startPair(t, { connect: dials.connect });
  for (let round = 1; round <= 2; round++) {
    await two.closeServer();
    await eventually(() => one.gone.length >= round);
    // Both streams were open, and each keeps redialing.
    await dials.more(two.port);
    assert.ok(one.gone.length <= 2 * round, `${one.gone.length} reports`);
    assert.ok(one.gone.every((id) => id === two.id));
    one.gone.length = round;
    await two.listen();
    await eventually(() => one.transport.isFullyConnected(two.id));
  }
});

test("a peer is not reported as gone if it was never reachable or if it resets connections", async (t) => {
  const dials = new FailedDials();
  const one = await startMember(t, 1, { connect: dials.connect });
  const resetting = createSocketServer((socket) => socket.resetAndDestroy());
  await new Promise<void>((resolve) => resetting.listen(0, "127.0.0.1", resolve));
  t.after(() => resetting.close());
  const { port } = resetting.address() as AddressInfo;
  one.transport.addPeer(nodeId(2), ["http://127.0.0.1:1"]);
  one.transport.addPeer(nodeId(3), [`http://127.0.0.1:${port}`]);
  await Promise.all([dials.more(1), dials.more(port)]);
  assert.deepEqual(one.gone, []);
});

test("logs etcd's warning when a peer of another cluster rejects a stream", async (t) => {
  const one = await startMember(t, 1);
  introduce(one, await startMember(t, 2, { clusterId: 7n }));
  const warning = "request sent was ignored by remote peer due to cluster ID mismatch: cluster ID mismatch";
  await eventually("the warning", () => one.warnings.includes(warning));
});
