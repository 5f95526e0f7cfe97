// A rollback to etcd without an export works only until the member's first Raft snapshot. The member logs whether it is
// still possible.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { staleStoreMessage } from "../../../node/datadir/stale-store.ts";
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

test("on etcd's data directory, etcdlike logs in etcd-can-start-on-it whether etcd can still start on that directory", async (t) => {
  const location = { dataDir: scratchDir(t), ports: await freePorts() };
  const serve = (kind: MemberKind, ...flags: string[]) => startMember(t, { kind, flags, ...location });
  const expectField = async (expected: boolean): Promise<void> => {
    const member = await serve("etcdlike");
    assert.equal((await logged(member, staleStoreMessage))["etcd-can-start-on-it"], expected);
    await member.stop();
  };
  await (await serve("etcd")).stop();
  await expectField(true);
  await (await serve("etcd")).stop();

  const member = await serve("etcdlike", "--snapshot-count=1");
  for (const value of ["1", "2", "3"]) await etcdctl(member, "put", "a", value);
  await logged(member, "saved snapshot to disk");
  await member.stop();
  await expectField(false);
  await assert.rejects(serve("etcd"), /failed to recover v3 backend from snapshot/);
});
