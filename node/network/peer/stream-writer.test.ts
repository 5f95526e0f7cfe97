// Sends through a connection that accepts every write immediately, as the kernel does for a fast peer.

import assert from "node:assert/strict";
import { IncomingMessage, ServerResponse } from "node:http";
import { Socket } from "node:net";
import { test } from "node:test";
import { nodeId } from "../../lib/ids.ts";
import { silentLogger } from "../../lib/log.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import { realClock } from "../../observe/real-clock.ts";
import type { Message } from "../../wire/raft.ts";
import { Dialer } from "./dialer.ts";
import { PeerStatus } from "./peer-status.ts";
import { silentPeerMetrics, silentRaft } from "./port.ts";
import { defaultLimits, type PeerSettings } from "./settings.ts";
import { StreamWriter } from "./stream-writer.ts";
import { append } from "./testing/messages.ts";

const mib = 1024 * 1024;
const leader = nodeId(1);
const follower = nodeId(2);

const settings: PeerSettings = {
  local: { nodeId: leader, clusterId: 1n, peerUrls: () => [] },
  raft: silentRaft,
  snapshots: undefined,
  clock: realClock,
  logger: silentLogger,
  metrics: silentPeerMetrics,
  limits: defaultLimits,
  dialer: new Dialer(),
};

/** Returns a response, and the bytes written to its connection in each turn of the event loop. */
function quickConnection(): { readonly response: ServerResponse; readonly turns: number[] } {
  const turns: number[] = [];
  let isTurnNew = true;
  const socket = new Socket();
  // Without this method, Node passes every chunk to _write.
  Object.assign(socket, { _writev: null });
  socket._write = (chunk: Uint8Array, _encoding, done) => {
    if (isTurnNew) {
      turns.push(0);
      setImmediate(() => {
        isTurnNew = true;
      });
    }
    isTurnNew = false;
    turns.push((turns.pop() ?? 0) + chunk.length);
    done();
  };
  const response = new ServerResponse(new IncomingMessage(socket));
  response.assignSocket(socket);
  response.removeHeader("Transfer-Encoding");
  response.flushHeaders();
  return { response, turns };
}

function megabyte(number: number): Message {
  const data = new Uint8Array(mib);
  const entry = { type: "EntryNormal", term: 1, index: number + 1, data } as const;
  return append({ from: leader, to: follower, term: 1, logTerm: 1, index: number, commit: 0 }, entry);
}

for (const isBusy of [true, false]) {
  test(`a ${isBusy ? "busy member delays" : "member that is not busy writes"} the first message, and spreads a large backlog over event loop turns`, async () => {
    const own = { ...settings, wasBusy: () => isBusy };
    const status = new PeerStatus(own, follower);
    const writer = new StreamWriter({ settings: own, kind: "append", peerId: follower, status, onLost() {} });
    const { response, turns } = quickConnection();
    writer.attach(response);
    const count = 32;
    for (let i = 0; i < count; i++) writer.send(megabyte(i));
    const writtenMib = (): number => Math.floor(turns.reduce((sum, bytes) => sum + bytes, 0) / mib);
    const atOnce = writtenMib();
    await eventually(() => writtenMib() === count);
    writer.stop();
    assert.equal(atOnce, isBusy ? 0 : 1);
    assert.ok(Math.max(...turns) < 4 * mib, `one turn of the event loop sent ${Math.max(...turns)} bytes`);
  });
}

test("an empty queue accepts a message above its byte limit, since Raft would otherwise retry it forever", async () => {
  const small = { ...settings, limits: { ...defaultLimits, queueBytesMax: mib / 2 } };
  const status = new PeerStatus(small, follower);
  const writer = new StreamWriter({
    settings: small,
    kind: "append",
    peerId: follower,
    status,
    onLost() {},
  });
  const { response, turns } = quickConnection();
  writer.attach(response);
  assert.deepEqual([writer.send(megabyte(0)), writer.send(megabyte(1))], [true, false]);
  await eventually(() => turns.reduce((sum, bytes) => sum + bytes, 0) > mib);
  assert.equal(writer.send(megabyte(1)), true);
  writer.stop();
});
