import assert from "node:assert/strict";
import { test } from "node:test";
import { alarmsOf, GrpcMembers, reasonOf } from "./grpc-members.ts";
import { MemberError } from "./port.ts";

test("alarms are read from the texts of a status", () => {
  assert.deepEqual(alarmsOf(["memberID:10501334649042878790 alarm:NOSPACE ", "etcdserver: no leader"]), [
    { memberId: "91bc3c398fb3c146", alarm: "NOSPACE" },
  ]);
  // Without a majority members cannot tell who is wrong, and a zero is left out.
  assert.deepEqual(alarmsOf(["alarm:CORRUPT "]), [{ memberId: "0", alarm: "CORRUPT" }]);
});

test("the reason why a member does not answer keeps still while nothing changes", () => {
  const deadline = (seconds: string) =>
    reasonOf(new MemberError(4, `Deadline exceeded after ${seconds}s,LB pick: 0.001s`, "Maintenance/Status"));
  assert.equal(deadline("5.003"), "no response within 5 s");
  assert.equal(deadline("5.007"), deadline("5.003"));
  assert.equal(
    reasonOf(new MemberError(14, "No connection established. Last error: x", "y")),
    "it is unreachable",
  );
  assert.equal(reasonOf(new MemberError(9, "etcdserver: not leader", "y")), "etcdserver: not leader");
});

test("a member that nobody listens for is an answer, not an error", async (t) => {
  const members = new GrpcMembers();
  t.after(() => members.close());
  assert.deepEqual(await members.probeMember({ address: "127.0.0.1:1" }), {
    probe: { hasResponded: false, error: "it is unreachable" },
  });
});

test("what was done by an attempt whose answer was lost is told apart from what has to wait", () => {
  const errorOf = (text: string) => new MemberError(9, text, "x");
  assert.equal(errorOf("etcdserver: member not found").isDoneAlready, true);
  assert.equal(errorOf("etcdserver: Peer URLs already exists").isDoneAlready, true);
  assert.equal(errorOf("etcdserver: member ID already exist").isDoneAlready, true);
  assert.equal(errorOf("etcdserver: can only promote a learner member").isDoneAlready, true);
  const notInSync = errorOf("etcdserver: can only promote a learner member which is in sync with leader");
  assert.equal(notInSync.isDoneAlready, false);
  assert.equal(notInSync.isNotInSync, true);
  assert.equal(errorOf("etcdserver: unhealthy cluster").isUnhealthyCluster, true);
});
