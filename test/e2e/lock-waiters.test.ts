// A key that a failed request leaves in a queue would get the lock or the leadership, and keep it until its lease expires.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { TestClient } from "../conformance/client.ts";
import type { Message } from "../conformance/messages.ts";
import { startMember } from "../tools/member.ts";
import { succeed } from "./support/kv.ts";

const methods = ["Campaign", "Lock"];

async function keysOf(client: TestClient): Promise<readonly string[]> {
  const { kvs = [] } = await succeed(client, "Range", { key: "\0", range_end: "\0" });
  return (kvs as readonly Message[]).map(({ key }) => new TextDecoder().decode(key as Uint8Array));
}

test("Lock and Campaign requests that wait at SIGTERM fail, and their keys are gone after the restart", async (t) => {
  const dataDir = scratchDir(t);
  const serve = async () => {
    const member = await startMember(t, { kind: "etcdlike", dataDir });
    const client = new TestClient(member.endpoint, 120_000);
    t.after(() => client.close());
    return { member, client };
  };
  const { member, client } = await serve();
  for (const ID of [1n, 2n]) await succeed(client, "LeaseGrant", { ID, TTL: 600n });
  for (const name of methods) await succeed(client, name, { name, lease: 1n });
  const waiting = methods.map((name) => client.call(name, { name, lease: 2n }));
  await eventually("both requests wait", async () => (await keysOf(client)).length === 4);

  await member.stop();
  for (const outcome of await Promise.all(waiting))
    assert.equal(outcome.ok || outcome.text, "etcdserver: server stopped");
  assert.deepEqual(await keysOf((await serve()).client), ["Campaign/1", "Lock/1"]);
});
