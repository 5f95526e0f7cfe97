import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { LogFields } from "../lib/log.ts";
import { LogLimiter, limitedMessages, type Suppressed } from "./log-limiter.ts";

const failedLogin = "invalid authentication was requested";

function setUp() {
  const state = { nowMs: 0, timers: new Set<() => void>(), reports: [] as Suppressed[] };
  const after = (_: number, fn: () => void) => {
    state.timers.add(fn);
    return { cancel: () => state.timers.delete(fn) };
  };
  const limiter = new LogLimiter({ nowMs: () => state.nowMs, after }, (one) => state.reports.push(one));
  /** Returns how many of the lines are admitted. */
  const flood = (count: number, message: string, fields?: LogFields): number =>
    Array.from({ length: count }).filter(() => limiter.admit(message, fields)).length;
  return { state, limiter, flood };
}

test("admits a burst of rejections, and then 10 per second", () => {
  const { state, flood } = setUp();
  assert.equal(flood(1000, failedLogin), 100);
  state.nowMs += 2000;
  assert.equal(flood(1000, failedLogin), 20);
});

test("a flood of one message, or of one error of a rejected write, hides no other", () => {
  const { flood } = setUp();
  flood(1000, failedLogin);
  assert.equal(flood(1, "invalid auth token"), 1);
  assert.equal(flood(1000, "failed to apply request", { error: "lease not found" }), 100);
  assert.equal(flood(1, "failed to apply request", { error: "auth: permission denied" }), 1);
});

test("never suppresses a grant of root, a slow request other than a login, or a message without a limit", () => {
  const { flood } = setUp();
  assert.equal(flood(20_000, "granted a role to a user", { "added-role-name": "reader" }), 10_000);
  assert.equal(flood(20_000, "granted a role to a user", { "added-role-name": "root" }), 20_000);
  assert.equal(flood(1000, "request stats", { "response type": "/etcdserverpb.Auth/Authenticate" }), 100);
  assert.equal(flood(1000, "request stats", { "response type": "/etcdserverpb.KV/Put" }), 1000);
  assert.equal(flood(20_000, "disabled authentication"), 20_000);
});

test("reports each suppressed line once, without waiting for a later line", () => {
  const { state, limiter, flood } = setUp();
  flood(100, failedLogin);
  assert.equal(state.timers.size, 0);
  for (const count of [50, 7]) {
    flood(count, failedLogin);
    assert.equal(state.timers.size, 1);
    for (const fn of state.timers) fn();
    assert.deepEqual(state.reports.splice(0), [{ message: failedLogin, error: undefined, count }]);
  }
  assert.equal(state.timers.size, 0);
  assert.equal(limiter.totals.get(failedLogin), 57);
  assert.equal(limiter.totals.get("invalid auth token"), 0);
});

test("every limited message is one that the member logs", () => {
  const cwd = join(import.meta.dirname, "..");
  const sources = globSync("{api,core,member,network}/**/*.ts", { cwd, exclude: ["**/*.test.ts"] })
    .map((path) => readFileSync(join(cwd, path), "utf8"))
    .join("\n");
  const composed = /^rejected connection on (client|peer) endpoint$/;
  const unknown = [...limitedMessages.keys()].filter(
    (message) => !sources.includes(`"${message}"`) && !composed.test(message),
  );
  assert.deepEqual(unknown, []);
});
