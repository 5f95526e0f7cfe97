// Snapshots in etcd's protocol. native.test.ts covers transfers between two etcdlike members.

import assert from "node:assert/strict";
import { connect } from "node:net";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { concatBytes, utf8 } from "../../lib/bytes.ts";
import { nodeId } from "../../lib/ids.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import { writeUint64 } from "./byte-queue.ts";
import { messageFrame } from "./frames.ts";
import { nativePath } from "./native-protocol.ts";
import { ask, headersOf, startMember } from "./testing/members.ts";
import { message } from "./testing/messages.ts";
import {
  one,
  type Pair,
  Snapshots,
  snapshotMessage,
  startSnapshotPair,
  store,
  type Tap,
  two,
} from "./testing/snapshots.ts";
import { SteppedClock } from "./testing/stepped-clock.ts";

/** The receiver behaves like etcd, which has no native protocol. */
function startPair(t: TestContext, tap: Tap = () => true): Promise<Pair> {
  return startSnapshotPair(t, {
    tap(chunk, direction) {
      const at = chunk.indexOf(nativePath);
      if (at >= 0) chunk.write("/unknown", at);
      return tap(chunk, direction);
    },
  });
}

test("a snapshot arrives intact, reaches the receiver's Raft, and is reported to the sender as successful", async (t) => {
  const { sender, receiver, sent, got } = await startPair(t);
  sender.transport.send([snapshotMessage]);
  await eventually(() => sender.snapshotReports.length === 1);
  assert.deepEqual(sender.snapshotReports, [[two, true, 70]]);
  assert.deepEqual([got.finished, got.announced], [[store], [store.length]]);
  assert.deepEqual(receiver.received, [snapshotMessage]);
  assert.deepEqual(
    [sent.opened, got.begun, sent.closedCount, got.abortedCount],
    [["bbolt"], ["bbolt"], 1, 0],
  );
});

test("the sender opens its store before it negotiates the snapshot format", async (t) => {
  const { sender, sent } = await startPair(t);
  sender.transport.send([snapshotMessage]);
  assert.deepEqual([sent.openCount, sent.opened], [1, []]);
  await eventually(() => sender.snapshotReports.length === 1);
});

test("accepts a snapshot without a digest, as a real etcd member sends it", async (t) => {
  const { receiver, got } = await startPair(t);
  const body = concatBytes([messageFrame(snapshotMessage), store]);
  const response = await ask(receiver, "/raft/snapshot", { method: "POST", headers: headersOf(1), body });
  assert.equal(response.status, 204);
  assert.deepEqual([got.finished, got.announced], [[store], [undefined]]);
  assert.deepEqual(receiver.received, [snapshotMessage]);
});

test("a snapshot that is corrupted in transit is not installed", async (t) => {
  let isDamaged = false;
  const { sender, receiver, got } = await startPair(t, (chunk) => {
    // Corrupt a byte in the middle of a chunk, so that the HTTP framing stays valid.
    if (!isDamaged && chunk.length > 32 * 1024) {
      isDamaged = true;
      chunk[20_000] = (chunk[20_000] as number) ^ 1;
    }
    return true;
  });
  sender.transport.send([snapshotMessage]);
  await eventually(() => sender.snapshotReports.length === 1);
  assert.deepEqual(sender.snapshotReports, [[two, false]]);
  assert.deepEqual([got.finished.length, got.abortedCount], [0, 1]);
  assert.deepEqual(receiver.received, []);
  assert.ok(sender.warnings.some((text) => text.includes("damaged on its way")));
});

test("a truncated snapshot is not installed", async (t) => {
  const { sender, receiver, sent, got } = await startPair(t);
  sent.failure = new Error("the disk went away");
  sender.transport.send([snapshotMessage]);
  await eventually(() => sender.snapshotReports.length === 1 && got.abortedCount === 1);
  assert.deepEqual(sender.snapshotReports, [[two, false]]);
  assert.deepEqual([got.finished, receiver.received, sent.closedCount], [[], [], 1]);
  assert.deepEqual(sender.unreachable, [two]);
});

test("a snapshot transfer that stalls is aborted, but a slow and steady transfer is accepted", {
  timeout: 60_000,
}, async (t) => {
  const got = new Snapshots();
  const clock = new SteppedClock();
  const receiver = await startMember(t, 2, { snapshots: got, clock, limits: { snapshotIdleMs: 1500 } });
  const frame = messageFrame(snapshotMessage);
  /** Sends `start`, then `piece` every 20 ms until done or disconnected. Returns the response. */
  const send = async (
    start: Uint8Array,
    piece: Uint8Array,
    pieces = Number.POSITIVE_INFINITY,
  ): Promise<string> => {
    const socket = connect(receiver.port, "127.0.0.1").setNoDelay(true);
    let text = "";
    socket.on("error", () => {});
    socket.on("data", (chunk) => {
      text += chunk.toString("latin1");
    });
    const bytes = pieces === Number.POSITIVE_INFINITY ? 1_000_000 : start.length + pieces * piece.length;
    const fields = { ...headersOf(1), Host: "a", Connection: "close", "Content-Length": String(bytes) };
    const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\r\n`);
    socket.write(`POST /raft/snapshot HTTP/1.1\r\n${lines.join("")}\r\n`);
    socket.write(start);
    const closed = new Promise((resolve) => socket.once("close", resolve));
    for (let sent = 0; sent < pieces && !socket.destroyed; sent++) {
      await new Promise((resolve) => socket.write(piece, resolve));
      // The receiver shares this event loop, and reads in its next turn.
      await turn();
      clock.advance(20);
    }
    await closed;
    return text;
  };
  await send(frame.subarray(0, 9), Uint8Array.of(1));
  assert.deepEqual(got.announced, []);
  await send(frame, Uint8Array.of(1));
  assert.deepEqual([got.announced.length, got.abortedCount, receiver.received], [1, 1, []]);
  assert.match(await send(frame, new Uint8Array(40_000), 150), /^HTTP\/1\.1 204/);
  assert.deepEqual([got.finished.length, receiver.received], [1, [snapshotMessage]]);
});

test("a snapshot that the receiver cannot install is reported as failed on the sender", async (t) => {
  const { sender, receiver, got } = await startPair(t);
  got.failure = new Error("no space left");
  sender.transport.send([snapshotMessage]);
  await eventually(() => sender.snapshotReports.length === 1);
  assert.deepEqual(sender.snapshotReports, [[two, false]]);
  assert.deepEqual(receiver.received, []);
  assert.ok(sender.warnings.some((text) => text.includes("failed to save KV snapshot (no space left)")));
});

test("sending a snapshot fails immediately if the peer is unreachable or the sender has no snapshot source", async (t) => {
  const snapshots = new Snapshots();
  const sender = await startMember(t, 1, { snapshots });
  sender.transport.addPeer(two, ["http://127.0.0.1:1"]);
  sender.transport.send([snapshotMessage]);
  await eventually(() => sender.snapshotReports.length === 1);
  assert.deepEqual([sender.snapshotReports, snapshots.opened], [[[two, false]], []]);
  const bare = await startMember(t, 1);
  bare.transport.addPeer(two, ["http://127.0.0.1:1"]);
  bare.transport.send([snapshotMessage]);
  await eventually(() => bare.snapshotReports.length === 1);
  assert.deepEqual(bare.snapshotReports, [[two, false]]);
});

test("rejects a snapshot request that does not start with a valid MsgSnap", async (t) => {
  const { receiver, got } = await startPair(t);
  const lengthOnly = new Uint8Array(8);
  writeUint64(lengthOnly, 0, 65 * 1024 * 1024);
  const heartbeat = message("MsgHeartbeat", { from: one, to: two });
  const table: readonly (readonly [Uint8Array, number, RegExp])[] = [
    [lengthOnly, 400, /^failed to decode raft message \(rafthttp: error limit exceeded\)/],
    [utf8("short"), 400, /^failed to decode raft message/],
    [messageFrame(snapshotMessage).subarray(0, 30), 400, /^failed to decode raft message/],
    [messageFrame(heartbeat), 400, /^wrong raft message type/],
    [messageFrame({ ...snapshotMessage, to: nodeId(9) }), 412, /^to field mismatch/],
    [messageFrame({ ...snapshotMessage, snapshot: undefined }), 400, /^malformed raft message/],
  ];
  for (const [body, status, text] of table) {
    const response = await ask(receiver, "/raft/snapshot", { method: "POST", headers: headersOf(1), body });
    assert.equal(response.status, status);
    assert.match(response.text, text);
  }
  receiver.removed.add(one);
  const body = messageFrame(snapshotMessage);
  const response = await ask(receiver, "/raft/snapshot", { method: "POST", headers: headersOf(1), body });
  assert.equal(response.status, 403);
  assert.deepEqual([receiver.received, got.finished], [[], []]);
});
