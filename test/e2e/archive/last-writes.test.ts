// A member's last acknowledged write must reach the archive. Tests the write fence and the shutdown order.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import type { MemberClient } from "../../../node/common/etcd-client/member-client.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { services } from "../../../node/wire/services.ts";
import { GrpcMembers } from "../../../operator/member/grpc-members.ts";
import { etcdctlLines } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { connect, put, valuesOf } from "./support.ts";

/** Runs concurrent writers until each has had a write rejected. Resolves to the last acknowledged revision. */
async function writeUntilRejected(
  client: MemberClient,
  onWrite: (revision: number) => void,
): Promise<number> {
  let last = 0;
  const write = async (key: string) => {
    for (;;) {
      const revision = await put(client, key, "x");
      last = Math.max(last, revision);
      onWrite(revision);
    }
  };
  await Promise.allSettled(["a", "b", "c", "d", "e", "f"].map(write));
  return last;
}

test("a member with a write fence rejects writes until the fence expires, but still serves reads and authentication", async (t) => {
  const member = await startMember(t, { kind: "etcdlike", dataDir: join(scratchDir(t), "data") });
  await etcdctlLines(member, ["user add root:secret", "user grant-role root root", "auth enable"]);
  const login = { name: "root", password: "secret" };
  const members = new GrpcMembers();
  t.after(() => members.close());
  const at = { address: member.endpoint, logins: [login] };
  let fenced: Promise<number> | undefined;
  const last = await writeUntilRejected(connect(t, member.clientUrl, { login }), (revision) => {
    if (revision === 100) fenced = members.fenceWrites(at, 300);
  });
  assert.equal(await fenced, last);

  const client = connect(t, member.clientUrl, { login });
  assert.equal((await valuesOf(client))["a"], "x");
  await assert.rejects(put(client, "late", "x"), /server stopped/);
  await assert.rejects(
    client.call(services.lease.leaseGrant, { ID: 0n as never, TTL: 60 }),
    /server stopped/,
  );
  await assert.rejects(members.fenceWrites(at, 301), /ttl_seconds is 301/);
  assert.equal(await members.fenceWrites(at, 1), last);
  await eventually(
    "the fence expires",
    async () => (await put(client, "late", "x").catch(() => 0)) === last + 1,
  );
});

test("a member that shuts down sends the archiver every write that it has acknowledged", async (t) => {
  const member = await startMember(t, { kind: "etcdlike", dataDir: join(scratchDir(t), "data") });
  const responses = connect(t, member.clientUrl).stream(
    services.archive.entries,
    { startIndex: 0 },
    t.signal,
  );
  await responses.next();
  let sent = 0;
  const following = assert.rejects(async () => {
    for await (const { header } of responses) sent = header?.revision ?? 0;
  });
  const last = await writeUntilRejected(connect(t, member.clientUrl), (revision) => {
    if (revision === 100) process.kill(member.pid, "SIGTERM");
  });
  await following;
  assert.ok(sent >= last, `revision ${last} was acknowledged, but the stream ended at ${sent}`);
});
