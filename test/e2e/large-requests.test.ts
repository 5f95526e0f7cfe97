// Single requests that are large, or that touch more keys than the heap could hold.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { isFull } from "../../node/lib/testing/mode.ts";
import { fill } from "../scale/bulk.ts";
import { type MemberOptions, startMember } from "../tools/member.ts";
import { clientOf, keyValue, put, succeed } from "./support/kv.ts";

/** Raises the request timeout, which is two election timeouts plus 5 s. A single member does not wait for an election. */
const longTimeoutFlag = "--election-timeout=50000";

async function serve(t: TestContext, options: Omit<MemberOptions, "kind">) {
  const member = await startMember(t, { kind: "etcdlike", ...options });
  return { member, client: clientOf(t, member, 120_000) };
}

test("a put of 70 MB, which exceeds the member's queues, succeeds when --max-request-bytes allows it", async (t) => {
  const { client } = await serve(t, { flags: [longTimeoutFlag, "--max-request-bytes=100000000"] });
  const value = Buffer.alloc(70_000_000, "0123456789");
  await put(client, "large", value);
  assert.ok((await keyValue(client, "large")) === value.toString(), "the value is read back");
});

const { count, heapMib } = isFull ? { count: 1_500_000, heapMib: 512 } : { count: 150_000, heapMib: 48 };

test(`a member with a heap of ${heapMib} MiB deletes ${count} keys in one request`, async (t) => {
  const env = { NODE_OPTIONS: `--max-old-space-size=${heapMib}` };
  const { member, client } = await serve(t, { flags: [longTimeoutFlag, "--max-txn-ops=1000"], env });
  await fill(member, { prefix: "k", count, valueBytes: 8 });
  const all = { key: "k", range_end: "l" };
  assert.equal(Number((await succeed(client, "DeleteRange", all))["deleted"]), count);
  assert.equal((await succeed(client, "Range", { ...all, count_only: true }))["count"], undefined);
});
