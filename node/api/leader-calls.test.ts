import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import type { Replica } from "../core/replica/replica.ts";
import type { Clock } from "../lib/clock.ts";
import { type NodeId, nodeId, noNode } from "../lib/ids.ts";
import { LeaderAsker } from "./leader-calls.ts";

test("a request that hangs at the leader goes to the next leader as soon as there is one", async () => {
  const timers = new Set<() => void>();
  const clock: Clock = {
    nowMs: () => 0,
    after(_delayMs, fn) {
      timers.add(fn);
      return { cancel: () => timers.delete(fn) };
    },
    defer: (fn) => fn(),
  };
  const fireTimers = async (): Promise<void> => {
    for (const fn of [...timers]) if (timers.delete(fn)) fn();
    await turn();
  };
  const members = { get: (id: NodeId) => ({ peerUrls: [`http://m${id}`] }) };
  const replica = { leader: nodeId(1n), requestTimeoutMs: 7_000, members };
  const asked: string[] = [];
  const answer = new LeaderAsker({ replica: replica as unknown as Replica, clock }).ask(({ host }) => {
    asked.push(host);
    return host === "m1" ? new Promise(() => {}) : Promise.resolve("renewed");
  });
  await fireTimers();
  replica.leader = noNode;
  await fireTimers();
  assert.deepEqual(asked, ["m1"]);
  replica.leader = nodeId(2n);
  await fireTimers();
  await fireTimers();
  assert.deepEqual(asked, ["m1", "m2"]);
  assert.equal(await answer, "renewed");
  assert.equal(timers.size, 0);
});
