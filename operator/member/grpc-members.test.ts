import assert from "node:assert/strict";
import { test } from "node:test";
import { alarmsOf, GrpcMembers, reasonOf } from "./grpc-members.ts";
import { MemberError } from "./port.ts";

test("parses alarms from the errors of a Status response", () => {
  assert.deepEqual(alarmsOf(["memberID:10501334649042878790 alarm:NOSPACE ", "etcdserver: no leader"]), [
    { memberId: "91bc3c398fb3c146", alarm: "NOSPACE" },
  ]);
  // Without a majority, etcd raises CORRUPT for member 0, and the text omits the zero.
  assert.deepEqual(alarmsOf(["alarm:CORRUPT "]), [{ memberId: "0", alarm: "CORRUPT" }]);
});

test("describes the same kind of failure with the same text every time", () => {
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

test("reports an unreachable member in the probe result instead of throwing", async (t) => {
  const members = new GrpcMembers();
  t.after(() => members.close());
  assert.deepEqual(await members.probeMember({ address: "127.0.0.1:1" }), {
    probe: { hasResponded: false, error: "it is unreachable" },
  });
});

test("distinguishes errors for a change that was already made from errors that need a retry", () => {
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
