// RangeStream accepts the sort options that etcd 3.7 accepts, and then returns what Range returns.

import assert from "node:assert/strict";
import { test } from "node:test";
import { TestClient } from "../conformance/client.ts";
import { tool } from "../tools/etcdctl.ts";
import { type Member, startMember } from "../tools/member.ts";
import { put } from "./support/kv.ts";

function get({ endpoint }: Member, ...options: readonly string[]): Promise<string> {
  return tool("etcdctl-3.7", `--endpoints=${endpoint}`, "get", "--prefix", "k", ...options).catch(
    (error: Error) => /desc = (RangeStream[^"\n]*)/.exec(error.message)?.[1] ?? Promise.reject(error),
  );
}

async function fill({ endpoint }: Member, count: number, valueBytes: number): Promise<void> {
  const client = new TestClient(endpoint);
  for (let i = 0; i < count; i++)
    await put(client, `k${(i * 7) % count}`, String((i * 3) % count).padEnd(valueBytes));
  client.close();
}

test("every sort option returns the same result as in etcd 3.7", async (t) => {
  const members = [
    await startMember(t, { kind: "etcdlike" }),
    await startMember(t, { kind: "etcd", tool: "etcd-3.7" }),
  ];
  for (const member of members) await fill(member, 8, 1);
  for (const target of ["", "KEY", "CREATE", "MODIFY", "VALUE"]) {
    for (const order of ["", "ASCEND", "DESCEND"]) {
      const options = ["--stream", `--sort-by=${target}`, `--order=${order}`];
      const [ours, theirs] = await Promise.all(members.map((member) => get(member, ...options)));
      assert.equal(ours, theirs, options.join(" "));
    }
  }
});

test("a streamed range with a custom sort order is fully sorted, or is rejected if it exceeds one chunk", async (t) => {
  const member = await startMember(t, { kind: "etcdlike", flags: ["--max-request-bytes=200000"] });
  await fill(member, 100, 1_000);
  assert.equal(await get(member, "--stream", "--sort-by=VALUE"), await get(member, "--sort-by=VALUE"));
  await fill(member, 100, 3_000);
  assert.match(
    await get(member, "--stream", "--sort-by=VALUE"),
    /custom sort orders for a response of 3\d{5} bytes \(at most 200000\)/,
  );
  assert.equal(await get(member, "--stream", "--order=ASCEND"), await get(member));
});
