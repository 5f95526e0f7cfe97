// Tries what a developer uses first: a member, the key commands, `startMember`, a failover and the demo. It needs nothing
// but Node, so it also runs on macOS and on musl.
//
//   node test/install/smoke.mjs [DIR]    DIR has the installed package; the default is this checkout
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";

const root = process.argv[2] ?? fileURLToPath(new URL("../..", import.meta.url));
const entry = ["node/index.ts", "dist/node/index.js"].map((path) => join(root, path)).find(existsSync);
const { startCluster, startMember } = await import(pathToFileURL(entry).href);
const launcher = join(root, "node", "bin.mjs");

async function etcdlike(env, ...args) {
  const options = { env: { ...process.env, ...env }, timeout: 120_000 };
  return (await promisify(execFile)(process.execPath, [launcher, ...args, "--dial-timeout=30s"], options))
    .stdout;
}

const member = await startMember();
const single = { ETCDCTL_ENDPOINTS: member.endpoints.join() };
// A value of this size takes the native checksum where there is one.
const value = "v".repeat(5_000);
assert.equal(await etcdlike(single, "put", "k", value), "OK\n");
assert.equal(await etcdlike(single, "get", "k"), `k\n${value}\n`);
assert.match(await (await fetch(`${member.endpoints[0]}/metrics`)).text(), /^etcd_server_has_leader 1$/m);
await member.stop();

const cluster = await startCluster({ tls: true, auth: true });
assert.equal(await etcdlike(cluster.env, "put", "k", value), "OK\n");
const first = await cluster.leader();
await first.kill();
assert.notEqual(await cluster.leader(), first);
await first.restart();
assert.equal(
  await etcdlike({ ...cluster.env, ETCDCTL_ENDPOINTS: first.endpoint }, "get", "k"),
  `k\n${value}\n`,
);
await cluster.stop();

const demo = spawn(process.execPath, [launcher, "demo", "--members=1", "--listen=127.0.0.1:0"], {
  stdio: ["ignore", "pipe", "ignore"],
  timeout: 120_000,
});
const exited = once(demo, "exit");
const [url] = await Promise.race([once(createInterface({ input: demo.stdout }), "line"), exited]);
assert.equal((await fetch(url)).status, 200);
demo.kill("SIGINT");
assert.deepEqual(await exited, [0, null]);
console.log("ok");
