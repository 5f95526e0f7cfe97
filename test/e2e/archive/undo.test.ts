// `etcdlike undo` against our members and a real etcd, from the cluster's history, an archive and a snapshot.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { utf8 } from "../../../node/lib/bytes.ts";
import { leaseId } from "../../../node/lib/ids.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { TestCa } from "../../../node/network/tls/testing/test-ca.ts";
import { services } from "../../../node/wire/services.ts";
import { etcdctl, etcdctlLines } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { freePorts } from "../../tools/ports.ts";
import { runCommand, startCommand } from "../support/command.ts";
import { connect, mustRun, put, startArchiver, untilArchived, valuesOf } from "./support.ts";

for (const kind of ["etcdlike", "etcd"] as const) {
  test(`${kind}: undo reverts only keys under the prefix, and skips keys that changed after the preview or lost their lease`, async (t) => {
    const member = await startMember(t, { kind });
    const client = connect(t, member.clientUrl);
    const [alive, gone, late] = [1n, 2n, 3n].map(leaseId) as [never, never, never];
    for (const [name, ID] of Object.entries({ alive, gone, late })) {
      await client.call(services.lease.leaseGrant, { ID, TTL: 600 });
      await put(client, `app/${name}`, "leased", { lease: ID });
    }
    for (let i = 0; i < 100; i++) await put(client, `app/${i}`, "old");
    await put(client, "app/hostile", "", { key: Uint8Array.of(...utf8("app/\u001b[2J\n"), 0xff) });
    const revision = await put(client, "other", "old");
    const { "app/gone": _, "app/late": __, ...wanted } = await valuesOf(client);
    await etcdctl(member, "del", "--prefix", "app/");
    await client.call(services.lease.leaseRevoke, { ID: gone });
    for (const key of ["app/1", "app/2", "app/new", "other"]) await put(client, key, "new");
    await put(client, "app/3", "old");
    const broken = await valuesOf(client);

    const args = [
      "undo",
      "--prefix=app/",
      `--to-revision=${revision}`,
      "--endpoints",
      member.endpoint,
      "--include-leased",
    ];
    const declined = startCommand(args);
    declined.child.stdin.end();
    const { code, stdout } = await declined.finished;
    assert.equal(code, 1);
    assert.match(stdout, /^100 to create, 2 to change, 1 to delete, 1 to skip\.$/m);
    assert.ok(stdout.includes("create  app/\\u001b[2J\\u000a\\xff\n"));
    assert.deepEqual(await valuesOf(client), broken);

    const confirmed = startCommand(args);
    await confirmed.printed("[y/N]");
    await put(client, "app/2", "meanwhile");
    await client.call(services.lease.leaseRevoke, { ID: late });
    confirmed.child.stdin.end("yes\n");
    const result = await confirmed.finished;
    assert.equal(result.code, 3, result.stderr);
    assert.deepEqual(result.stdout.match(/^skip.*$/gm), [
      "skip    app/gone (its lease no longer exists)",
      "skip    app/2 (it has changed since the preview)",
      "skip    app/late (its lease no longer exists)",
    ]);
    assert.deepEqual(await valuesOf(client), { ...wanted, "app/2": "meanwhile", other: "new" });
    assert.match(await etcdctl(member, "lease", "timetolive", "--keys", "1"), /app\/alive/);
    assert.match(
      await mustRun([...args, "--dry-run"]),
      /^0 to create, 1 to change, 0 to delete, 2 to skip\.$/m,
    );
  });

  test(`${kind}: undo leaves a lock to its holder, and prints the command that takes it back`, async (t) => {
    const member = await startMember(t, { kind });
    const client = connect(t, member.clientUrl);
    const { ID: lease } = await client.call(services.lease.leaseGrant, { ID: leaseId(0n), TTL: 600 });
    await put(client, "app/leader", "first", { lease });
    const revision = await put(client, "app/setting", "good");
    await put(client, "app/setting", "mistake");
    await put(client, "app/leader", "second");
    await put(client, "app/lock/1", "", { lease });
    const [before, flags] = [await valuesOf(client), ["--yes", "--endpoints", member.endpoint]];
    const { code, stdout } = await runCommand([
      "undo",
      "--prefix=app/",
      `--to-revision=${revision}`,
      ...flags,
    ]);
    assert.deepEqual([code, await valuesOf(client)], [3, { ...before, "app/setting": "good" }]);
    const [, back = ""] = /^To revert this undo, run: etcdlike (.*)/m.exec(stdout) ?? [];
    await mustRun([...back.split(" "), ...flags]);
    assert.deepEqual(await valuesOf(client), before);
  });
}

for (const tool of ["etcd", "etcd-3.5"] as const) {
  test(`${tool}: undo writes nothing if the keys would exceed the quota`, async (t) => {
    const member = await startMember(t, { kind: "etcd", tool, flags: ["--quota-backend-bytes=5000000"] });
    const client = connect(t, member.clientUrl);
    let revision = 0;
    for (let i = 0; i < 100; i++) revision = await put(client, `app/${i}`, "x".repeat(30_000));
    await etcdctl(member, "del", "--prefix", "app/");
    const undo = ["undo", `--to-revision=${revision}`, "--yes", "--endpoints", member.endpoint];
    const { code, stderr } = await runCommand([...undo, "--prefix=app/"]);
    assert.deepEqual(
      [code, /needs about .* Nothing was changed/.test(stderr), await valuesOf(client)],
      [1, true, {}],
      stderr,
    );
    await mustRun([...undo, "--key=app/0"]);
  });
}

test("a user limited to a prefix can run undo over TLS, and can use an archive or a snapshot after a compaction", async (t) => {
  const dir = scratchDir(t);
  const ca = await TestCa.create(dir);
  const pair = await ca.issue({ name: "server", hosts: ["127.0.0.1"] });
  const [ports, { client: port }] = [await freePorts(), await freePorts()];
  const urls = `--listen-client-urls=http://127.0.0.1:${ports.client},https://127.0.0.1:${port}`;
  const flags = [urls, "--cert-file", pair.certFile, "--key-file", pair.keyFile, "--bcrypt-cost=4"];
  const member = await startMember(t, { kind: "etcdlike", ports, flags });
  await etcdctlLines(member, [
    ...["user add root:r", "user grant-role root root", "user add tenant:t", "role add app"],
    ...["role grant-permission app readwrite app/ --prefix", "user grant-role tenant app", "auth enable"],
  ]);
  const root = connect(t, member.clientUrl, { login: { name: "root", password: "r" } });
  const env = {
    ETCDCTL_ENDPOINTS: `127.0.0.1:${port}`,
    ETCDCTL_CACERT: ca.caFile,
    ETCDCTL_USER: "tenant:t",
  };
  const location = join(dir, "archive");
  const denied = await startArchiver(t, [join(dir, "denied")], env).finished;
  assert.deepEqual([denied.code, /permission denied/.test(denied.stdout)], [1, true]);
  startArchiver(t, [location, "--user=root:r"], env);
  await untilArchived([location], 1);
  const revision = await put(root, "app/a", "good");
  await etcdctl(member, "--user=root:r", "snapshot", "save", join(dir, "s.db"));
  await sleep(200);
  const time = `--to-time=${new Date().toISOString()}`;
  await sleep(200);

  const undo = ["undo", "--prefix=app/", "--yes"];
  const undone = async (source: RegExp, ...more: string[]) => {
    await put(root, "app/a", "bad");
    assert.match(await mustRun([...undo, ...more], env), source);
    assert.deepEqual(await valuesOf(root), { "app/a": "good" });
  };
  await undone(/from the cluster's history/, time);
  await undone(/from the cluster's history/, time, "--cert", pair.certFile, "--key", pair.keyFile);
  const oneKey = ["undo", "--key=app/a", time, "--cert", pair.certFile];
  assert.match((await runCommand(oneKey, { env })).stderr, /the private key is --key-file/);
  assert.match(await mustRun([...oneKey, "--key-file", pair.keyFile], env), /0 to create, 0 to change/);
  const last = await put(root, "app/a", "good");
  await root.call(services.kv.compact, { revision: last, physical: true });
  await untilArchived([location], last);
  assert.match(
    (await runCommand([...undo, `--to-revision=${revision}`], { env })).stderr,
    /is compacted .* pass --archive/,
  );
  await undone(/from timeline 1 of the archive/, time, "--archive", location);
  await undone(/from the snapshot/, "--snapshot", join(dir, "s.db"));
  const foreign = await runCommand(["undo", "--prefix=", "--yes", "--snapshot", join(dir, "s.db")], {
    env,
  });
  assert.match(foreign.stderr, /permission denied/);
});

test("undo reverts a single key or an escaped binary prefix, and skips a key that the user cannot write", async (t) => {
  const member = await startMember(t, { kind: "etcdlike", flags: ["--bcrypt-cost=4"] });
  await etcdctlLines(member, [
    ...[
      "user add root:r",
      "user grant-role root root",
      "user add tenant:t",
      "role add app",
      "user grant-role tenant app",
    ],
    ...[
      "role grant-permission app read app/ app0",
      "role grant-permission app write app/a app/m",
      "role grant-permission app write app/n app0",
    ],
    "auth enable",
  ]);
  const root = connect(t, member.clientUrl, { login: { name: "root", password: "r" } });
  const keys = ["app/a", "app/ab", "app/m", "app/z"];
  await put(root, "", "old", { key: Uint8Array.of(...utf8("app/"), 0xff, 1) });
  let revision = 0;
  for (const key of keys) revision = await put(root, key, "old");
  await etcdctl(member, "--user=root:r", "del", "--prefix", "app/");
  const undo = [
    "undo",
    `--to-revision=${revision}`,
    "--yes",
    "--user=tenant:t",
    "--endpoints",
    member.endpoint,
  ];
  assert.match(
    await mustRun([...undo, "--key=app/a"]),
    /^Revision \d+ was written at or before \S+Z\.\ncreate {2}app\/a\n1 to create/m,
  );
  assert.match(await mustRun([...undo, "--prefix=app/\\xff"]), /^create {2}app\/\\xff\\u0001\n1 to create/m);
  const { code, stdout } = await runCommand([...undo, "--prefix=app/"]);
  assert.equal(code, 3);
  assert.match(
    stdout,
    /^skip {4}app\/m \(it cannot be written: etcdserver: permission denied\)\nPut back 2 keys/m,
  );
  assert.deepEqual(Object.keys(await valuesOf(root)).slice(0, -1), ["app/a", "app/ab", "app/z"]);
});

test("etcd: undo needs keys that prove the archive to be the cluster's, because a twin has the same IDs", async (t) => {
  const dir = scratchDir(t);
  const [location, snapshot] = [join(dir, "archive"), join(dir, "s.db")];
  const theirs = await startMember(t, { kind: "etcd" });
  const client = connect(t, theirs.clientUrl);
  const compact = (revision: number) => etcdctl(theirs, "compact", `${revision}`);
  startArchiver(t, [location, "--endpoints", theirs.clientUrl, "--etcd-data-dir", theirs.dataDir]);
  await untilArchived([location], 1);
  await put(client, "common", "");
  await untilArchived([location], await put(client, "app/a", "theirs"));
  await etcdctl(theirs, "snapshot", "save", snapshot);
  await sleep(500);
  const targets = [`--to-time=${new Date().toISOString()}`, "--to-revision=3"];
  const undo = ["undo", "--prefix=app/", "--endpoints", theirs.endpoint];
  const expectPreviews = async (revision: number) => {
    await untilArchived([location], revision);
    for (const target of targets)
      assert.match(await mustRun([...undo, target, `--archive=${location}`, "--dry-run"]), /^1 to create/m);
  };
  await etcdctl(theirs, "del", "app/a");
  await expectPreviews(4);
  await compact(4);
  await expectPreviews(4);
  await theirs.kill();

  const ours = await startMember(t, { kind: "etcd", ports: theirs.ports });
  for (const key of ["common", "other", "other", "app/b", "app/b"]) await etcdctl(ours, "put", key, "");
  const expectRejection = async (...flags: string[]) => {
    const { code, stderr } = await runCommand([...undo, ...flags, "--yes"]);
    assert.deepEqual([code, /Nothing was changed.* --allow-other-cluster/.test(stderr)], [1, true], stderr);
  };
  await expectRejection(targets[0] as string, `--archive=${location}`);
  await compact(6);
  for (const target of targets) await expectRejection(target, `--archive=${location}`);
  await expectRejection(`--snapshot=${snapshot}`);
  // The only key that is left is one that both clusters have, from before the target.
  await etcdctl(ours, "del", "other");
  await expectRejection("--to-revision=3", `--archive=${location}`);
});

test("undo rejects another cluster's archive or snapshot, even if that cluster has the same IDs", async (t) => {
  const dir = scratchDir(t);
  const [location, snapshot] = [join(dir, "archive"), join(dir, "s.db")];
  const theirs = await startMember(t, { kind: "etcdlike" });
  await put(connect(t, theirs.clientUrl), "app/a", "theirs");
  startArchiver(t, [location, "--endpoints", theirs.clientUrl]);
  await untilArchived([location], 2);
  await etcdctl(theirs, "snapshot", "save", snapshot);
  await theirs.kill();
  for (const ports of [await freePorts(), theirs.ports]) {
    const ours = await startMember(t, { kind: "etcdlike", ports });
    const client = connect(t, ours.clientUrl);
    await put(client, "app/b", "ours");
    await client.call(services.kv.compact, { revision: await put(client, "other", ""), physical: true });
    const undo = ["undo", "--prefix=app/", "--to-revision=2", "--yes", "--endpoints", ours.endpoint];
    for (const source of [`--archive=${location}`, `--snapshot=${snapshot}`]) {
      const { code, stderr } = await runCommand([...undo, source]);
      assert.deepEqual([code, /Nothing was changed.* --allow-other-cluster/.test(stderr)], [1, true], stderr);
    }
    assert.deepEqual(await valuesOf(client), { "app/b": "ours", other: "" });
    await mustRun([...undo, `--archive=${location}`, "--allow-other-cluster"]);
    assert.deepEqual(await valuesOf(client), { "app/a": "theirs", other: "" });
  }
});
