import assert from "node:assert/strict";
import { test } from "node:test";
import { anonymous } from "../../core/auth/requester.ts";
import { SimpleTokens } from "../../core/auth/simple-tokens.ts";
import { RawNode } from "../../core/raft/raw-node.ts";
import { AssertionFailure } from "../../lib/assert.ts";
import { FatalError } from "../../lib/fatal.ts";
import { silentLogger } from "../../lib/log.ts";
import { noTokens } from "../auth/jwt-provider.ts";
import { startOneMember } from "../testing/one-member.ts";
import { reportRequestFailures } from "./request-failures.ts";

/** Reports the error, and returns the resulting side effects. */
function effectsOf(error: unknown): readonly string[] {
  const effects: string[] = [];
  reportRequestFailures({
    log: { ...silentLogger, error: (_message, fields) => effects.push(`logged ${fields?.["error"]}`) },
    counter: { increment: () => effects.push("counted") },
    exit: () => effects.push("exited"),
  })(error);
  return effects;
}

test("a bug in a handler is counted and logged, and the member keeps running", () => {
  assert.deepEqual(effectsOf(new TypeError("a bug")), ["counted", "logged TypeError: a bug"]);
  assert.deepEqual(effectsOf(new AssertionFailure("a bug")), ["counted", "logged AssertionFailure: a bug"]);
});

test("the member exits when a handler finds store corruption", () => {
  assert.deepEqual(effectsOf(new FatalError("STORE_DAMAGED", "a wrong checksum")), ["exited"]);
});

test("the member exits on a bug in Raft, even if a handler's proposal triggers it", async (t) => {
  const simpleTokens = new SimpleTokens({ ttlMs: 60_000, nowMs: () => 0 });
  const { api, stop } = await startOneMember({ tokens: noTokens, simpleTokens, usesCertificates: false });
  t.after(stop);
  const bug = t.mock.method(RawNode.prototype, "proposeAll", () => {
    throw new TypeError("a bug");
  });
  // This many proposals in one event loop iteration are passed to Raft synchronously.
  const proposeMany = (): void => {
    for (let i = 0; i < 1000; i++) api.replica.writes.propose({ authStatus: {} }, () => {}, anonymous);
  };
  assert.throws(proposeMany, (error) => effectsOf(error).join() === "exited");
  bug.mock.restore();
});
