// The requests that the operator needs while a CORRUPT alarm is active, on a real etcd and on etcdlike: KV hashes,
// membership changes, and disarming the alarm.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { GrpcMembers } from "../../operator/member/grpc-members.ts";
import { type MemberKind, start } from "../tools/member.ts";

const base64 = (text: string) => Buffer.from(text).toString("base64");

test("KV hashes, membership changes and disarming work while a CORRUPT alarm blocks writes", async (t) => {
  const hashes: (string | undefined)[] = [];
  for (const kind of ["etcd", "etcdlike"] satisfies readonly MemberKind[]) {
    const member = await start({ kind });
    const members = new GrpcMembers();
    t.after(async () => {
      members.close();
      await member.stop();
    });
    const post = async (path: string, body: object): Promise<string> => {
      const request = { method: "POST", body: JSON.stringify(body) };
      return (await fetch(`${member.clientUrl}/v3/${path}`, request)).text();
    };
    const put = () => post("kv/put", { key: base64("a"), value: base64("b") });
    await put();
    const at = { address: member.endpoint };
    const { probe } = await members.probeMember(at);
    assert.ok(probe.hasResponded);
    const memberID = BigInt(`0x${probe.memberId}`).toString();
    await post("maintenance/alarm", { action: "ACTIVATE", memberID, alarm: "CORRUPT" });
    assert.match(await put(), /corrupt cluster/);
    const { memberList } = await members.probeMember(at);
    assert.deepEqual(memberList?.alarms, [{ memberId: probe.memberId, alarm: "CORRUPT" }]);
    hashes.push(await members.hashKv(at));

    const peerUrl = "http://127.0.0.1:1";
    const listed = async () => (await members.probeMember(at)).memberList?.members ?? [];
    // etcd considers itself connected only a few seconds after its start.
    await eventually("the learner is added", () =>
      members.addLearner(at, peerUrl).then(
        () => true,
        (error: unknown) => {
          if (!String(error).includes("unhealthy cluster")) throw error;
          return false;
        },
      ),
    );
    const learner = (await listed()).find((one) => one.peerUrl === peerUrl);
    await members.remove(at, learner?.id ?? "");
    assert.equal((await listed()).length, 1);
    await members.disarm(at, probe.memberId, "CORRUPT");
    assert.match(await put(), /"revision":"3"/);
  }
  assert.match(hashes[0] ?? "", /^2\/-1\/\d+$/);
  assert.equal(hashes[0], hashes[1]);
});
