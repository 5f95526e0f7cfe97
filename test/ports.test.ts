import assert from "node:assert/strict";
import { test } from "node:test";
import { freePorts } from "./tools/ports.ts";

test("the ports of a stopped member are not handed out again while 400 other members start", async () => {
  const seen = new Set<number>();
  for (let i = 0; i <= 400; i++) {
    const { client, peer } = await freePorts();
    seen.add(client).add(peer);
  }
  assert.equal(seen.size, 802);
});

test("a process that starts thousands of members leaves most ports to other processes", async () => {
  const seen = new Set<number>();
  for (let i = 0; i < 2_000; i++) {
    const { client, peer } = await freePorts();
    seen.add(client).add(peer);
  }
  assert.ok(seen.size <= 1_000, `${seen.size} ports`);
});
