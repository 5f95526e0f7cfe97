// Requests that arrive during a graceful shutdown must not read a store that is already closed.

import assert from "node:assert/strict";
import { test } from "node:test";
import { freePort, scratchDir } from "../../node/lib/testing/scratch.ts";
import { startMember } from "../tools/member.ts";

const stopCount = 4;
const write = { method: "POST", body: '{"key":"YQ=="}' };

test("a member exits with code 0 while peers, clients and scrapers keep sending requests", async (t) => {
  const dataDir = scratchDir(t);
  const metricsUrl = `http://127.0.0.1:${await freePort()}`;
  const flags = ["--listen-metrics-urls", metricsUrl];
  for (let i = 0; i < stopCount; i++) {
    const { clientUrl, peerUrl, pid, exited } = await startMember(t, { kind: "etcdlike", dataDir, flags });
    const urls = [
      ...["version", "members", "members/hashkv", "downgrade/enabled"].map((path) => `${peerUrl}/${path}`),
      ...["metrics", "health"].map((path) => `${metricsUrl}/${path}`),
      `${clientUrl}/version`,
    ];
    const requests = [
      ...urls.map((url) => () => fetch(url)),
      ...["kv/put", "kv/range", "maintenance/status"].map(
        (path) => () => fetch(`${clientUrl}/v3/${path}`, write),
      ),
    ];
    for (const send of requests) await (await send()).text();
    let isRunning = true;
    const load = requests.map(async (send) => {
      while (isRunning)
        await send()
          .then((response) => response.text())
          .catch(String);
    });
    process.kill(pid, "SIGTERM");
    const code = await exited;
    isRunning = false;
    await Promise.all(load);
    assert.equal(code, 0);
  }
});
