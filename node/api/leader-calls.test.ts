import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import type { Replica } from "../core/replica/replica.ts";
import type { Clock } from "../lib/clock.ts";
import { type NodeId, nodeId, noNode } from "../lib/ids.ts";
import { LeaderClient } from "./leader-calls.ts";

test("a forwarded request that hangs is retried as soon as a new leader is elected", async () => {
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
  const contacted: string[] = [];
  const response = new LeaderClient({ replica: replica as unknown as Replica, clock }).send(({ host }) => {
    contacted.push(host);
    return host === "m1" ? new Promise(() => {}) : Promise.resolve("renewed");
  });
  await fireTimers();
  replica.leader = noNode;
  await fireTimers();
  assert.deepEqual(contacted, ["m1"]);
  replica.leader = nodeId(2n);
  await fireTimers();
  await fireTimers();
  assert.deepEqual(contacted, ["m1", "m2"]);
  assert.equal(await response, "renewed");
  assert.equal(timers.size, 0);
});
