import assert from "node:assert/strict";
import { test } from "node:test";
import { TokenBucket } from "../../../lib/token-bucket.ts";
import { Keepalive } from "./keepalive.ts";
import { PingPolicy } from "./ping-policy.ts";

const options = { intervalMs: 60_000, timeoutMs: 20_000, minIntervalMs: 5000 };
const quiet = { isInHandshake: false, isMidFrame: false, isStalled: false };

test("an unfinished handshake times out after 10 seconds", () => {
  const keepalive = new Keepalive(options, 0);
  keepalive.onBytes();
  assert.equal(keepalive.sweep(10_000, { ...quiet, isInHandshake: true }), "fine");
  keepalive.onBytes();
  assert.equal(keepalive.sweep(10_001, { ...quiet, isInHandshake: true }), "slow");
});

test("a frame or header block that arrives byte by byte times out after 30 seconds", () => {
  const keepalive = new Keepalive(options, 0);
  keepalive.onFrameBegins(5000);
  for (let ms = 6000; ms <= 35_000; ms += 1000) {
    keepalive.onBytes();
    assert.equal(keepalive.sweep(ms, { ...quiet, isMidFrame: true }), "fine");
  }
  assert.equal(keepalive.sweep(35_001, { ...quiet, isMidFrame: true }), "slow");
});

test("a client that reads nothing for a minute is considered dead", () => {
  const keepalive = new Keepalive(options, 0);
  keepalive.onCongested(1000);
  assert.equal(keepalive.sweep(61_000, { ...quiet, isStalled: true }), "fine");
  assert.equal(keepalive.sweep(61_001, { ...quiet, isStalled: true }), "gone");
});

test("an idle connection is pinged, and considered dead if it does not respond", () => {
  const keepalive = new Keepalive(options, 0);
  assert.equal(keepalive.sweep(59_999, quiet), "fine");
  assert.equal(keepalive.sweep(60_000, quiet), "ping");
  keepalive.onBytes();
  assert.equal(keepalive.sweep(61_000, quiet), "fine");
  assert.equal(keepalive.sweep(121_000, quiet), "ping");
  assert.equal(keepalive.sweep(141_000, quiet), "fine");
  assert.equal(keepalive.sweep(141_001, quiet), "gone");
});

test("a zero keepalive interval disables pings", () => {
  const keepalive = new Keepalive({ ...options, intervalMs: 0 }, 0);
  assert.equal(keepalive.sweep(1e9, quiet), "fine");
});

const calling = { hasCalls: true, hadResponse: false };

test("the fourth ping in quick succession closes a connection, unless a response was sent in between", () => {
  const policy = new PingPolicy(5000);
  for (const ms of [0, 1000, 2000]) assert.ok(policy.onPing(ms, calling));
  assert.ok(policy.onPing(3000, { ...calling, hadResponse: true }));
  for (const ms of [4000, 5000]) assert.ok(policy.onPing(ms, calling));
  assert.equal(policy.onPing(6000, calling), false);
});

test("a client may ping at the minimum interval while it has active calls, but not while it has no calls", () => {
  const policy = new PingPolicy(5000);
  for (let i = 0; i < 100; i++) assert.ok(policy.onPing(i * 5000, calling));
  const idle = new PingPolicy(5000);
  assert.deepEqual(
    Array.from({ length: 4 }, (_, i) => idle.onPing(i * 60_000, { hasCalls: false, hadResponse: false })),
    [true, true, true, false],
  );
});

test("a token bucket allows a burst and then refills at its rate, up to the burst size", () => {
  const bucket = new TokenBucket({ burst: 3, perSecond: 2 }, 0);
  const takes = (nowMs: number, count: number) => Array.from({ length: count }, () => bucket.take(nowMs));
  assert.deepEqual(takes(0, 4), [true, true, true, false]);
  assert.deepEqual(takes(1000, 3), [true, true, false]);
  assert.deepEqual(takes(1e9, 4), [true, true, true, false]);
});
