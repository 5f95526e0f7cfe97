// A rollback to etcd without an export works only until the member's first Raft snapshot. The member logs whether it is
// still possible.

import assert from "node:assert/strict";
import { copyFileSync, readFileSync, renameSync } from "node:fs";
import { test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { type Member, type MemberKind, startMember } from "../../tools/member.ts";
import { freePorts } from "../../tools/ports.ts";
import { logLines } from "../support/command.ts";

function logged({ logFile }: Member, message: string) {
  const wholeLines = () => readFileSync(logFile, "utf8").replace(/[^\n]*$/, "");
  return eventually(message, () => logLines(wholeLines()).find(({ msg }) => msg === message));
}

test("on etcd's data directory, etcdlike logs in etcd-can-start-on-it whether etcd can still start on its original store", async (t) => {
  const location = { dataDir: scratchDir(t), ports: await freePorts() };
  const serve = (kind: MemberKind, ...flags: string[]) => startMember(t, { kind, flags, ...location });
  const expectField = async (expected: boolean): Promise<void> => {
    const member = await serve("etcdlike");
    assert.equal(
      (await logged(member, "the original store of etcd is kept for a rollback"))["etcd-can-start-on-it"],
      expected,
    );
    await member.stop();
  };
  const db = `${location.dataDir}/member/snap/db`;
  const putBack = () => renameSync(`${db}.before-etcdlike`, db);
  await (await serve("etcd")).stop();
  await expectField(true);
  const first = await serve("etcdlike");
  await etcdctl(first, "put", "a", "0");
  await first.stop();
  await assert.rejects(serve("etcd"), /invalid database/);
  putBack();
  const etcd = await serve("etcd");
  assert.equal(await etcdctl(etcd, "get", "--print-value-only", "a"), "0\n");
  await etcd.stop();

  const member = await serve("etcdlike", "--snapshot-count=1");
  for (const value of ["1", "2", "3"]) await etcdctl(member, "put", "a", value);
  await logged(member, "saved snapshot to disk");
  await member.stop();
  await expectField(false);
  putBack();
  await assert.rejects(serve("etcd"), /failed to recover v3 backend from snapshot/);
  assert.equal(await etcdctl(await serve("etcdlike"), "get", "--print-value-only", "a"), "3\n");
});

test("a copy of the original store onto member/snap/db loses no write, whether or not etcd then runs", async (t) => {
  const location = { dataDir: scratchDir(t), ports: await freePorts() };
  const db = `${location.dataDir}/member/snap/db`;
  let count = 0;
  const write = async (kind: MemberKind): Promise<void> => {
    const member = await startMember(t, { kind, ...location });
    await etcdctl(member, "put", `k${++count}`, "v");
    const keys = await etcdctl(member, "get", "--prefix", "--keys-only", "k");
    assert.equal(keys.trim().split(/\s+/).length, count);
    await member.stop();
  };
  await write("etcd");
  await write("etcdlike");
  copyFileSync(`${db}.before-etcdlike`, db);
  await write("etcd");
  await write("etcdlike");
  copyFileSync(`${db}.before-etcdlike`, db);
  await write("etcdlike");
  await write("etcdlike");
});

test("after a takeover from etcd 3.5, the log names only the releases that start on the raised cluster version", async (t) => {
  const location = { dataDir: scratchDir(t), ports: await freePorts() };
  const serveEtcd = (tool: string) => startMember(t, { kind: "etcd", tool, ...location });
  const original = await serveEtcd("etcd-3.5");
  await etcdctl(original, "put", "a", "0");
  await original.stop();
  const member = await startMember(t, { kind: "etcdlike", ...location });
  const line = await logged(member, "the original store of etcd is kept for a rollback");
  assert.deepEqual([line["etcd-can-start-on-it"], line["etcd-releases"]], [false, ["3.6", "3.7"]]);
  await logged(member, "updated cluster version");
  await member.stop();
  const db = `${location.dataDir}/member/snap/db`;
  renameSync(`${db}.before-etcdlike`, db);
  await assert.rejects(serveEtcd("etcd-3.5"), /invalid downgrade/);
  assert.equal(await etcdctl(await serveEtcd("etcd"), "get", "--print-value-only", "a"), "0\n");
});
