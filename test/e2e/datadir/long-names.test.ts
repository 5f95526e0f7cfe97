// User and role names are keys in the store, and may be longer than LMDB's maximum key size.

import assert from "node:assert/strict";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { etcdctl, tool } from "../../tools/etcdctl.ts";
import { type Member, startMember } from "../../tools/member.ts";
import { etcdlike } from "../support/command.ts";
import { clientOf, succeed } from "../support/kv.ts";

const flags = ["--bcrypt-cost", "4"];
/** Sorted. The names from 4,026 bytes up share their first 4,026 bytes. 32,768 bytes is etcd's maximum. */
const names = ["a", ...[4_025, 4_026, 4_027, 5_000, 32_768].map((bytes) => "n".repeat(bytes)), "z"];

async function expectAllNames(t: TestContext, member: Member): Promise<void> {
  const client = clientOf(t, member);
  assert.deepEqual((await succeed(client, "UserList", {}))["users"], names);
  assert.deepEqual((await succeed(client, "RoleList", {}))["roles"], names);
  for (const name of names) assert.deepEqual((await succeed(client, "UserGet", { name }))["roles"], [name]);
}

test("users and roles with long names move from etcd to etcdlike and back, by data directory and by snapshot", async (t) => {
  const dir = scratchDir(t);
  const dataDir = join(dir, "data");
  const add = async (member: Member, some: readonly string[]) => {
    const client = clientOf(t, member);
    for (const name of some) {
      await succeed(client, "UserAdd", { name, password: "x" });
      await succeed(client, "RoleAdd", { name });
      await succeed(client, "UserGrantRole", { user: name, role: name });
    }
  };
  const etcd = await startMember(t, { kind: "etcd", dataDir, flags });
  await add(etcd, names.slice(4));
  await etcd.stop();
  const ours = await startMember(t, { kind: "etcdlike", dataDir, flags });
  await add(ours, names.slice(0, 4));
  await expectAllNames(t, ours);
  const { hash } = await succeed(clientOf(t, ours), "Hash", {});
  const [file, restored, out] = [join(dir, "file.db"), join(dir, "restored"), join(dir, "out")];
  await etcdctl(ours, "snapshot", "save", file);
  await ours.stop();

  assert.equal((await etcdlike("export-datadir", "--data-dir", dataDir, "--out", out)).code, 0);
  const onExport = await startMember(t, { kind: "etcd", dataDir: out, ports: ours.ports });
  await expectAllNames(t, onExport);
  assert.equal((await succeed(clientOf(t, onExport), "Hash", {}))["hash"], hash);
  await tool("etcdutl", "snapshot", "restore", file, "--data-dir", restored);
  await expectAllNames(t, await startMember(t, { kind: "etcd", dataDir: restored }));
});

test("no user or role name crashes a member, even in an Authenticate request for an unknown user", async (t) => {
  const member = await startMember(t, { kind: "etcdlike", dataDir: join(scratchDir(t), "data"), flags });
  const client = clientOf(t, member);
  const tooLong = "n".repeat(32_769);
  for (const method of ["UserAdd", "RoleAdd"]) {
    const outcome = await client.call(method, { name: tooLong });
    assert.match(outcome.ok ? "" : outcome.text, /longer than 32768 bytes/);
  }
  await succeed(client, "UserAdd", { name: "root", password: "x" });
  await succeed(client, "UserGrantRole", { user: "root", role: "root" });
  await succeed(client, "AuthEnable", {});
  for (const bytes of [4_027, 5_000, 70_000, 1_000_000]) {
    for (let i = 0; i < 10; i++) {
      const outcome = await client.call("Authenticate", { name: "n".repeat(bytes), password: "x" });
      assert.match(outcome.ok ? "" : outcome.text, /authentication failed/);
    }
  }
});
