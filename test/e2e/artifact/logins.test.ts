// Restores of data with authentication enabled: salvage needs no credentials, and a trial restore reports whether given
// credentials will work.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { etcdctl, etcdctlLines } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { binPath } from "../support/command.ts";

const enabling = ["user add root:right", "user grant-role root root", "user add shop:own", "auth enable"];

async function agent(env: Readonly<Record<string, string>>, ...args: readonly string[]) {
  const options = { env: { ...process.env, ...env }, timeout: 60_000 };
  const { stdout } = await promisify(execFile)(process.execPath, [binPath, "snapshot", ...args], options);
  return JSON.parse(stdout.trim().split("\n").at(-1) ?? "");
}

test("salvage recovers the data of a member with authentication enabled, and needs no valid credentials", async (t) => {
  const dir = scratchDir(t);
  const [from, dataDir] = [join(dir, "old"), join(dir, "new", "data")];
  const survivor = await startMember(t, { kind: "etcdlike", dataDir: from });
  await etcdctlLines(survivor, [...enabling, "--user=root:right put last write"]);
  await survivor.kill();
  const env = { ETCDCTL_USER: "root", ETCDCTL_PASSWORD: "wrong", ETCDLIKE_ROOT_PASSWORD: "new" };
  const member = ["--name=default", "--initial-advertise-peer-urls=http://127.0.0.1:2380"];
  await agent(env, "salvage", from, `--data-dir=${dataDir}`, ...member);
  const restored = await startMember(t, { kind: "etcdlike", dataDir });
  assert.equal(
    (await etcdctl(restored, "--user=root:new", "get", "last", "--print-value-only")).trim(),
    "write",
  );
});

test("a trial restore reports why the restored cluster would reject the credentials", async (t) => {
  const dir = scratchDir(t);
  const member = await startMember(t, { kind: "etcdlike", dataDir: join(dir, "data") });
  const [open, locked] = [join(dir, "open.db"), join(dir, "locked.db")];
  await etcdctl(member, "snapshot", "save", open);
  await etcdctlLines(member, enabling);
  await etcdctl(member, "--user=root:right", "snapshot", "save", locked);
  const problemOf = async (file: string, user: string, check = "true") => {
    const env = { ETCDCTL_USER: user, ETCDLIKE_CHECK_LOGIN: check, ETCDLIKE_REPORT_ONLY: "true" };
    const { verification } = await agent(env, "verify", file, `--scratch-dir=${dir}`);
    assert.equal(verification.isSound, true);
    return verification.loginProblem;
  };
  assert.equal(await problemOf(open, "root:wrong"), undefined);
  assert.equal(await problemOf(locked, "root:right"), undefined);
  assert.equal(await problemOf(locked, "root:wrong", ""), undefined);
  assert.match(await problemOf(locked, "root:wrong"), /root has another password/);
  assert.match(await problemOf(locked, "shop:own"), /no user shop with the root role/);
  assert.match(await problemOf(locked, ""), /no login/);
});
