// Tests the native snapshot transfer over connections that break and corrupt bytes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { concatBytes, utf8 } from "../../lib/bytes.ts";
import { nodeId } from "../../lib/ids.ts";
import { updateCrc32 } from "../../lib/native-crc.ts";
import { SeededRandom } from "../../lib/random.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import type { Message } from "../../wire/raft.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import { messageFrame } from "./frames.ts";
import {
  checksumHeader,
  lastPieceHeader,
  nativePath,
  pieceHeader,
  transferHeader,
} from "./native-protocol.ts";
import { ask, headersOf, type TestMember } from "./testing/members.ts";
import { message } from "./testing/messages.ts";
import {
  lastMessage,
  one,
  type Pair,
  snapshotMessage,
  startSnapshotPair,
  store,
  two,
} from "./testing/snapshots.ts";
import { SteppedClock } from "./testing/stepped-clock.ts";

const smallPieces = { snapshotPieceBytesMax: 128 * 1024 };

async function send({ sender }: Pair): Promise<unknown> {
  const count = sender.snapshotReports.length;
  sender.transport.send([snapshotMessage]);
  await eventually(() => sender.snapshotReports.length > count);
  return sender.snapshotReports.at(-1);
}

/** Posts a piece directly, and returns the status and text of the response. */
async function post(
  receiver: TestMember,
  id: string,
  piece: number | string,
  content: Message | Uint8Array,
): Promise<string> {
  const body = content instanceof Uint8Array ? content : raftCodecs.Message.encode(content);
  const headers = headersOf(1, {
    [transferHeader]: id,
    [pieceHeader]: `${piece}`,
    [checksumHeader]: `${updateCrc32(0, body)}`,
    ...(content instanceof Uint8Array || piece === 0 ? {} : { [lastPieceHeader]: "true" }),
  });
  const { status, text } = await ask(receiver, nativePath, { method: "POST", headers, body });
  return `${status} ${text}`.trim();
}

test("etcdlike members transfer a snapshot as LMDB pages, in chunks whose size the receiver chooses", async (t) => {
  const pair = await startSnapshotPair(t, { limits: smallPieces });
  const { receiver, sent, got } = pair;
  assert.deepEqual(await send(pair), [two, true, 80]);
  assert.deepEqual([sent.opened, got.begun, got.announced], [["pages"], ["pages"], [store.length]]);
  assert.deepEqual([got.finished, receiver.received], [[store], [lastMessage]]);
  assert.deepEqual([sent.closedCount, got.abortedCount], [1, 0]);
});

test("a transfer resumes after broken connections, lost responses and corrupted bytes", async (t) => {
  const random = new SeededRandom(1);
  const faults = { broken: 0, lost: 0, damaged: 0 };
  let isLastResponseLost = false;
  let bytes = 0;
  const pair: Pair = await startSnapshotPair(t, {
    limits: smallPieces,
    tap(chunk, direction) {
      if (direction === "toSender") {
        if (!chunk.includes("HTTP/1.1 204")) return true;
        const isLast = pair.got.finished.length > 0 && !isLastResponseLost;
        isLastResponseLost ||= isLast;
        if (!isLast && random.below(6) > 0) return true;
        faults.lost++;
        return false;
      }
      // Inject a fault every 400 kB, but only in large chunks, whose last byte is inside a piece.
      const isDue = Math.floor((bytes + chunk.length) / 400_000) > faults.broken + faults.damaged;
      bytes += chunk.length;
      if (!isDue || chunk.length < 2000) return true;
      if (faults.broken <= faults.damaged) {
        faults.broken++;
        return false;
      }
      faults.damaged++;
      chunk[chunk.length - 1] = (chunk.at(-1) as number) ^ 1;
      return true;
    },
  });
  assert.deepEqual(await send(pair), [two, true, 80]);
  assert.ok(isLastResponseLost && Object.values(faults).every((count) => count > 1), JSON.stringify(faults));
  assert.deepEqual([pair.sent.opened, pair.got.begun], [["pages"], ["pages"]]);
  assert.deepEqual([pair.got.finished, pair.receiver.received], [[store], [lastMessage]]);
  assert.ok(pair.sender.warnings.some((text) => text.includes("was damaged on its way")));
});

test("both sides give up when the link stays broken, and the next transfer works", async (t) => {
  let isBroken = true;
  const receiverClock = new SteppedClock();
  const pair = await startSnapshotPair(t, {
    limits: { ...smallPieces, snapshotResumeMs: 100, snapshotPieceTimeoutMs: 1500 },
    receiverClock,
    tap: (chunk) => !(isBroken && chunk.includes(`${pieceHeader}: 3\r`)),
  });
  assert.deepEqual(await send(pair), [two, false]);
  await eventually(() => {
    receiverClock.advance(1500);
    return pair.got.abortedCount === 1;
  });
  assert.deepEqual([pair.sent.closedCount, pair.receiver.received], [1, []]);
  isBroken = false;
  assert.deepEqual(await send(pair), [two, true, 80]);
  assert.deepEqual(pair.got.finished, [store]);
});

test("does not install a snapshot whose transfer fails at the sender or the receiver", async (t) => {
  const pair = await startSnapshotPair(t);
  const { sender, receiver, sent, got } = pair;
  sent.failure = new Error("the disk went away");
  assert.deepEqual(await send(pair), [two, false]);
  sent.failure = undefined;
  got.failure = new Error("no space left");
  assert.deepEqual(await send(pair), [two, false]);
  assert.ok(sender.warnings.some((text) => text.includes("failed to save KV snapshot (no space left)")));
  assert.deepEqual([sent.closedCount, got.abortedCount, got.finished, receiver.received], [2, 1, [], []]);
});

test("a new snapshot from the same or a later term replaces an unfinished transfer, whether it arrives as LMDB pages or as a bbolt file", async (t) => {
  const { receiver, got } = await startSnapshotPair(t);
  const later = { ...snapshotMessage, term: 4 };
  assert.equal(await post(receiver, "a", 0, later), "204");
  assert.match(await post(receiver, "stale", 0, snapshotMessage), /^500 .*another snapshot/);
  assert.equal(await post(receiver, "a", 1, utf8("first")), "204");
  assert.equal(await post(receiver, "b", 0, later), "204");
  assert.match(await post(receiver, "a", 2, later), /^409 /);
  const body = concatBytes([messageFrame(later), utf8("file")]);
  assert.equal(
    (await ask(receiver, "/raft/snapshot", { method: "POST", headers: headersOf(1), body })).status,
    204,
  );
  assert.match(await post(receiver, "b", 1, later), /^500 .*a newer snapshot has replaced this one/);
  assert.deepEqual([got.abortedCount, got.finished, receiver.received], [2, [utf8("file")], [later]]);
});

test("a leader runs one transfer per peer, so that two transfers cannot keep replacing each other", async (t) => {
  const { sender, sent, got } = await startSnapshotPair(t, { limits: smallPieces });
  sender.transport.send([snapshotMessage, snapshotMessage]);
  await eventually(() => sender.snapshotReports.length > 0);
  assert.deepEqual([sender.snapshotReports, sent.opened.length], [[[two, true, 80]], 1]);
  // The transfer of an earlier term is useless, and its failure says nothing about the later one.
  sender.transport.send([snapshotMessage, { ...snapshotMessage, term: 4 }]);
  await eventually(() => sender.snapshotReports.length > 1);
  assert.deepEqual([sender.snapshotReports.slice(1), got.finished.length], [[[two, true, 80]], 2]);
});

test("a stopping receiver discards an unfinished transfer", async (t) => {
  const { receiver, got } = await startSnapshotPair(t);
  assert.equal(await post(receiver, "a", 0, snapshotMessage), "204");
  await receiver.stop();
  assert.equal(got.abortedCount, 1);
});

test("malformed, out-of-order and oversized pieces are rejected and change nothing", async (t) => {
  const { receiver, got } = await startSnapshotPair(t, { limits: { snapshotPieceBytesMax: 2000 } });
  assert.equal(await post(receiver, "a", 0, snapshotMessage), "204");
  for (const [id, piece, content, expected] of [
    ["b", 0, utf8("no message"), /^400 failed to decode raft message/],
    ["b", 0, message("MsgHeartbeat", { from: one, to: two }), /^400 wrong raft message type/],
    ["b", 0, { ...snapshotMessage, to: nodeId(9) }, /^412 to field mismatch/],
    ["b", 0, { ...snapshotMessage, snapshot: undefined }, /^400 malformed raft message/],
    ["b", 1, utf8("x"), /^409 got piece 1 of a snapshot, expected piece 0 of a new transfer/],
    ["a", 2, utf8("x"), /^409 got piece 2 of a snapshot, expected piece 1/],
    ["a", "one", utf8("x"), /^409 got piece NaN/],
    ["a", 1, { ...lastMessage, term: 4 }, /^400 the last message has another sender or term/],
    ["a", 1, { ...lastMessage, snapshot: undefined }, /^400 malformed raft message/],
    ["a", 1, new Uint8Array(2001), /^413 /],
  ] as const)
    assert.match(await post(receiver, id, piece, content), expected);
  for (const [piece, body] of [
    [1, utf8("ab")],
    [1, utf8("ab")],
    [2, lastMessage],
    [2, lastMessage],
  ] as const)
    assert.equal(await post(receiver, "a", piece, body), "204");
  assert.match(await post(receiver, "a", 3, lastMessage), /^409 /);
  assert.deepEqual([got.begun.length, got.finished, receiver.received], [1, [utf8("ab")], [lastMessage]]);
  receiver.removed.add(one);
  assert.match(await post(receiver, "c", 0, snapshotMessage), /^403 /);
});
