// etcdlike has no `gateway` or `grpc-proxy` command. The docs and the error messages refer users to etcd's, so those
// must work.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { etcdctl, etcdctlCommand } from "../../tools/etcdctl.ts";
import { freePort } from "../../tools/ports.ts";
import { toolPath } from "../../tools/toolchain.ts";
import { TestCluster } from "../support/clusters.ts";
import { Running, runCommand } from "../support/command.ts";

const timeoutMs = 200_000;

for (const word of ["gateway", "grpc-proxy"]) {
  test(`the ${word} command tells the user to run etcd ${word}, which works in front of etcdlike members`, async (t) => {
    const { code, stderr } = await runCommand([word, "start"]);
    assert.equal(code, 1);
    assert.ok(stderr.includes(`"etcd ${word} start"`), stderr);

    const cluster = await TestCluster.start(t, { kinds: ["etcdlike", "etcdlike", "etcdlike"] });
    const endpoints = [0, 1, 2].map((i) => cluster.member(i).endpoint).join();
    const address = `127.0.0.1:${await freePort()}`;
    const flags = [`--endpoints=${endpoints}`, `--listen-addr=${address}`];
    // grpc-proxy connects to this address for its health check, and exits if that fails for five seconds.
    if (word === "grpc-proxy") flags.push(`--advertise-client-url=${address}`);
    const proxy = new Running([await toolPath("etcd"), word, "start", ...flags], {
      cwd: scratchDir(t),
      timeoutMs,
    });
    t.after(() => proxy.child.kill("SIGKILL"));
    const run = (...args: string[]) => etcdctl(address, ...args);
    await eventually(
      "the proxy to serve",
      () =>
        run("get", "a").then(
          () => true,
          () => false,
        ),
      timeoutMs,
    );

    const watch = new Running(await etcdctlCommand(address, "watch", "a", "--rev=1"), { timeoutMs });
    t.after(() => watch.child.kill("SIGKILL"));
    const lease = (await run("lease", "grant", "600")).split(" ")[1] ?? "";
    await run("put", "a", "first", `--lease=${lease}`);
    await watch.printed("first");
    assert.equal(await run("get", "a"), "a\nfirst\n");
    await run("lease", "keep-alive", "--once", lease);
    assert.match(await run("lock", "l", "echo", "held"), /held/);
    await run("lease", "revoke", lease);
    await watch.printed("DELETE");

    await run("user", "add", "root:secret");
    await run("auth", "enable");
    assert.equal(await run("--user=root:secret", "put", "b", "c"), "OK\n");
    await assert.rejects(run("put", "b", "d"), { code: 1 });
  });
}
