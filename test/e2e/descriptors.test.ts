// A member with a low file descriptor limit reserves the descriptors that it needs, however many clients connect.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import { test } from "node:test";
import { startMember } from "../tools/member.ts";
import { freePort } from "../tools/ports.ts";
import { clientOf, put, succeed } from "./support/kv.ts";
import { createTlsFixture, curl } from "./tls/support.ts";

const descriptorLimit = 200;
const connectionCount = 400;
const writeCount = 200;
const limitWarning = "rejecting connections";

test("a member with no file descriptors left for clients keeps writing, and logs one warning", async (t) => {
  const member = await startMember(t, {
    kind: "etcdlike",
    prefix: ["prlimit", `--nofile=${descriptorLimit}:${descriptorLimit}`],
  });
  const client = clientOf(t, member);
  await put(client, "before", "x");

  const sockets: Socket[] = [];
  t.after(() => {
    for (const socket of sockets) socket.destroy();
  });
  let closedCount = 0;
  const settled = new Promise<void>((resolve) => {
    for (let i = 0; i < connectionCount; i++) {
      const socket = connect(member.ports.client, "127.0.0.1");
      socket.on("error", () => {});
      socket.on("close", () => {
        closedCount++;
        if (closedCount === connectionCount - descriptorLimit) resolve();
      });
      sockets.push(socket);
    }
  });
  // Large enough to trigger store flushes during the test.
  const value = "x".repeat(100_000);
  await Promise.all([
    settled,
    ...Array.from({ length: writeCount }, (_, i) => put(client, `key/${i}`, value)),
  ]);
  await succeed(client, "Defragment", {});
  const lines = (await readFile(member.logFile, "utf8"))
    .split("\n")
    .filter((line) => line.includes(limitWarning));
  assert.equal(lines.length, 1);
  assert.match(lines[0] ?? "", new RegExp(`"limit":${descriptorLimit}`));
});

for (const scheme of ["http", "https"])
  test(`probes over ${scheme} succeed while idle connections fill every port`, async (t) => {
    const { ca, server } = await createTlsFixture(t);
    const metricsPort = await freePort();
    const url = `${scheme}://127.0.0.1:${metricsPort}`;
    const member = await startMember(t, {
      kind: "etcdlike",
      prefix: ["prlimit", `--nofile=${descriptorLimit}:${descriptorLimit}`],
      flags: ["--listen-metrics-urls", url, "--cert-file", server.certFile, "--key-file", server.keyFile],
    });
    const client = clientOf(t, member);
    await put(client, "before", "x");
    for (const port of [member.ports.client, member.ports.peer, metricsPort]) {
      for (let i = 0; i < descriptorLimit; i++) {
        const socket = connect(port, "127.0.0.1").on("error", () => {});
        t.after(() => socket.destroy());
        await once(socket, "connect");
      }
      for (const path of ["livez", "readyz", "metrics"])
        assert.match(await curl({ ca: ca.caFile }, `${url}/${path}`), /^ok|etcd_server_has_leader 1/);
    }
    await succeed(client, "Defragment", {});
  });
