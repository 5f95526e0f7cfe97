// Large responses in a production-like setup: etcdctl reads from a follower of a three-member cluster, with a memory
// limit, TLS and password authentication. The cgroups need root.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { createInterface } from "node:readline";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { etcdctlCommand, etcdctlLines } from "../../tools/etcdctl.ts";
import { loopback } from "../../tools/member.ts";
import { MemoryGroup } from "../../tools/memory-group.ts";
import { freePorts } from "../../tools/ports.ts";
import { fill } from "../support/bulk.ts";
import { TestCluster } from "../support/clusters.ts";
import { put } from "../support/kv.ts";

const keyCount = 52_000;
/** This many 1 MB values nearly fill the memory pool for responses. */
const largeCount = 60;

test("a follower with 512 MiB of memory serves large responses over TLS with authentication", {
  timeout: 600_000,
}, async (t) => {
  const groups = [1, 2, 3].map(() => new MemoryGroup(512 * 1024 * 1024));
  const cluster = await TestCluster.start(t, {
    kinds: ["etcdlike", "etcdlike", "etcdlike"],
    hosts: groups.map(({ prefix }) => ({ address: loopback, prefix })),
    flags: ["--election-timeout=5000"],
  });
  t.after(() => {
    for (const group of groups) group.remove();
  });
  const leader = await cluster.leader();
  await fill(leader.client, keyCount, 10);
  for (let i = 0; i < largeCount; i++) await put(leader.client, `large/${i}`, new Uint8Array(1_000_000));
  const follower = cluster.running.find((one) => one !== leader);
  assert.ok(follower);
  const url = `https://${loopback}:${(await freePorts()).client}`;
  await follower.stop();
  await follower.start("existing", {
    flags: ["--auto-tls", `--listen-client-urls=http://${follower.endpoint},${url}`],
  });
  await etcdctlLines(follower, [
    "user add root:secret",
    "user add app:secret",
    "role add app",
    "role grant-permission app readwrite --prefix bulk/",
    "role grant-permission app read --prefix large/",
    "user grant-role app app",
    "auth enable",
  ]);

  const [program, ...flags] = await etcdctlCommand(
    url,
    "--insecure-skip-tls-verify",
    "--command-timeout=120s",
  );
  const begin = (user: string, command: string) =>
    spawn(program, [...flags, `--user=${user}:secret`, ...command.split(" ")], {
      stdio: ["ignore", "pipe", "inherit"],
    });
  const outputBytes = async (user: string, command: string): Promise<number> => {
    const child = begin(user, command);
    const [chunks, [code]] = await Promise.all([child.stdout.toArray(), once(child, "close")]);
    assert.equal(code, 0, command);
    return Buffer.concat(chunks).length;
  };
  const post = async (path: string, body: object, headers = {}): Promise<IncomingMessage> => {
    const sent = request(`${url}/v3/${path}`, { method: "POST", headers, rejectUnauthorized: false });
    return (await once(sent.end(JSON.stringify(body)), "response"))[0];
  };

  await t.test("a client that stops reading is evicted when another client is waiting", async () => {
    const login = await post("auth/authenticate", { name: "app", password: "secret" });
    const { token } = (await json(login)) as { token: string };
    const range = { key: btoa("large/"), range_end: btoa("large0"), limit: largeCount - 1 };
    const paused = await post("kv/range", range, { authorization: token });
    assert.equal(paused.statusCode, 200);
    assert.ok((await outputBytes("app", "get --prefix large/")) > largeCount * 1_000_000);
    await assert.rejects(paused.toArray(), { code: "ECONNRESET" });
  });

  await t.test(
    "a watcher gets a large deletion in one response, although a compaction follows",
    async (t) => {
      const watcher = begin("app", "watch --prefix bulk/ --write-out=json");
      t.after(() => void watcher.kill());
      const responses: { Events: { type?: number }[] }[] = [];
      createInterface(watcher.stdout).on("line", (line) => responses.push(JSON.parse(line)));
      await eventually("the watch has begun", async () => {
        await outputBytes("app", "put bulk/00000000 again");
        return responses.length > 0;
      });
      await outputBytes("app", "del --prefix bulk/");
      const status = (await json(begin("root", "put last x --write-out=json").stdout)) as {
        header: { revision: number };
      };
      await outputBytes("root", `compact --physical ${status.header.revision}`);
      const deletions = () => responses.filter(({ Events }) => Events[0]?.type === 1);
      await eventually("the deletion arrives", () => deletions().length > 0);
      assert.deepEqual(
        deletions().map(({ Events }) => Events.length),
        [keyCount],
      );
    },
  );
});
