// Each release of etcd is archived with TLS and authentication, and starts on what is restored.

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { etcdctl, etcdctlLines } from "../../../tools/etcdctl.ts";
import { runCommand } from "../../support/command.ts";
import { mustRun, startArchiver, statusWhen, stopArchiver, untilArchived } from "../support.ts";
import {
  archiveBeside,
  bumpFlags,
  etcdTools,
  hashOf,
  keysOf,
  restoredEtcd,
  startEtcd,
  urlOf,
  write,
} from "./support.ts";

const login = "--user=root:secret";

for (const tool of etcdTools) {
  test(`${tool} with TLS and authentication is restored by revision and by time`, async (t) => {
    const setup = await startEtcd(t, { tool, isSecure: true, flags: ["--bcrypt-cost=4"] });
    const { cluster, first, location } = setup;
    const [url, access] = [urlOf(first), [...cluster.tls.clientFlags, login]];
    const run = (line: string) => etcdctl(url, ...access, ...line.split(" "));
    for (const line of ["user add root:secret", "user grant-role root root", "auth enable"]) await run(line);
    await run("put before base");
    const archiver = archiveBeside(t, first, location, [...access, "--compression=none"]);
    await untilArchived([location], 2);

    const lease = JSON.parse(
      await run("lease grant 3600 -w json").then((text) => text.replace(/"ID":(\d+)/, '"ID":"$1"')),
    );
    await run(`put leased 1 --lease=${BigInt(lease.ID).toString(16)}`);
    for (const line of ["put a 1", "put b 1", "del before", "user add alice:pw", "compact 6"])
      await run(line);
    const revision = await write(url, "a", "2", ...access);
    const expected = { keys: await keysOf(url, ...access), hash: await hashOf(url, ...access) };
    // The archive knows that the write is earlier once it has reached a later time.
    await untilArchived([location], revision);
    const time = new Date().toISOString();
    await sleep(5);
    await run("del a");
    // Nothing follows the last write, and an idle etcd does not flush its commit index.
    const last = await write(url, "last", "1", ...access);
    await statusWhen([location], ({ ranges }) => ranges.at(-1)?.last.revision === last);

    for (const target of [`--to-revision=${revision}`, `--to-time=${time}`]) {
      const { clientUrl, stop } = await restoredEtcd(t, setup, { tool, flags: [target] });
      assert.deepEqual(
        { keys: await keysOf(clientUrl, login), hash: await hashOf(clientUrl, login) },
        expected,
      );
      assert.equal(await etcdctl(clientUrl, login, "user", "list"), "alice\nroot\n");
      await stop();
    }
    const bumped = await restoredEtcd(t, setup, { tool, flags: bumpFlags });
    assert.deepEqual(await keysOf(bumped.clientUrl, login), await keysOf(url, ...access));
    assert.equal(await write(bumped.clientUrl, "next", "1", login), last + 1_000_000_001);
    await assert.rejects(etcdctl(bumped.clientUrl, login, "get", "a", `--rev=${last}`), /has been compacted/);

    const rehearsal = JSON.parse(
      await mustRun(["archive", "rehearse", location, "--endpoints", url, ...access, "--check"]),
    );
    assert.equal(rehearsal.verification.isCompared, true);
    assert.equal(rehearsal.verification.hash, await hashOf(url, ...access));
    await mustRun(["archive", "verify", location]);
    assert.match(await mustRun(["archive", "log", location]), /root +delete +a\n/);
    await stopArchiver(archiver);

    const tokensIn = (dir: string) =>
      readdirSync(dir, { recursive: true, withFileTypes: true })
        .filter((file) => file.isFile())
        .map((file) => readFileSync(join(file.parentPath, file.name), "latin1"))
        // biome-ignore lint/suspicious/noControlCharactersInRegex: these are the bytes before a token in a login entry
        .flatMap((text) => text.match(/\x04root\x1a\x10[a-zA-Z]{16}/g) ?? []);
    assert.ok(tokensIn(join(first.dataDir, "member", "wal")).length > 5);
    assert.deepEqual(tokensIn(location), []);
  });
}

test("without --etcd-data-dir, the error about an etcd member names that flag", async (t) => {
  const { first, location } = await startEtcd(t);
  await startArchiver(t, [location, "--endpoints", urlOf(first)]).printed("with --etcd-data-dir");
  const args = ["archive", "run", location, "--etcd-data-dir", first.dataDir];
  const { code, stderr } = await runCommand([...args, "--endpoints=http://127.0.0.1:1,http://127.0.0.1:2"]);
  assert.notEqual(code, 0);
  assert.match(stderr, /--endpoints must name only the member with that directory/);
});

test("the archiver warns of a write to the v2 store of etcd 3.5", async (t) => {
  const { first, location } = await startEtcd(t, { tool: "etcd-3.5", flags: ["--enable-v2"] });
  const archiver = archiveBeside(t, first, location);
  await untilArchived([location], 1);
  assert.doesNotMatch(archiver.stderr, /v2 store/);
  await fetch(`${urlOf(first)}/v2/keys/config?value=1`, { method: "PUT" });
  await archiver.printed("a client writes to etcd's v2 store");
});

for (const tool of etcdTools) {
  test(`a rehearsal compares the current revision of ${tool} after a compaction to revision 0`, async (t) => {
    const { first, location } = await startEtcd(t, { tool });
    archiveBeside(t, first, location);
    await untilArchived([location], 1);
    await etcdctlLines(urlOf(first), ["put a 1", "compact 0 --physical", "put b 1"]);
    const result = await mustRun(["archive", "rehearse", location, "--endpoints", urlOf(first), "--check"]);
    assert.equal(JSON.parse(result).verification.revision, 3);
  });
}
