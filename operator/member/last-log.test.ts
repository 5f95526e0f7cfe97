import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { readLastLog } from "./last-log.ts";

test("reads a member's last Raft log term and index from its metrics", async (t) => {
  const pages: Readonly<Record<string, string>> = {
    complete:
      "# TYPE etcdlike_raft_last_log_term gauge\netcdlike_raft_last_log_term 3\netcdlike_raft_last_log_index 1200345\n",
    "other metrics": "etcd_server_proposals_committed_total 7\n",
    "half of it": "etcdlike_raft_last_log_index 7\n",
    "no number": "etcdlike_raft_last_log_term NaN\netcdlike_raft_last_log_index 7\n",
    "without end": `${" ".repeat(5 << 20)}\netcdlike_raft_last_log_term 3\netcdlike_raft_last_log_index 7\n`,
  };
  let page = "";
  const server = createServer((_, response) => response.end(pages[page])).listen(0, "127.0.0.1");
  await new Promise((resolve) => server.once("listening", resolve));
  t.after(() => void server.close());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const results: Record<string, unknown> = {};
  for (page of Object.keys(pages)) results[page] = await readLastLog(address);
  assert.deepEqual(results, {
    complete: { term: 3, index: 1_200_345 },
    "other metrics": undefined,
    "half of it": undefined,
    "no number": undefined,
    "without end": undefined,
  });
  server.close();
  server.closeAllConnections();
  assert.deepEqual(await readLastLog(address), undefined, "nobody listens any more");
});
