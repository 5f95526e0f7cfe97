// A five-member cluster loses three disks while one of the two survivors lags. The operator must choose the survivor
// that has every acknowledged write, and salvage must recover all of them from its disk.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { GrpcMembers } from "../../../operator/member/grpc-members.ts";
import { chooseSurvivor } from "../../../operator/model/survivor.ts";
import { TestClient } from "../../conformance/client.ts";
import { Cluster, type ClusterMember } from "../../tools/cluster.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { binPath } from "../support/command.ts";
import { put } from "../support/kv.ts";

const writes = 25;
/** Large enough that the writes overflow the socket buffers, which a paused member still reads when it resumes. */
const value = "x".repeat(1_000_000);

function isLeader({ leaderId, memberId }: { readonly leaderId: string; readonly memberId: string }): boolean {
  return leaderId === memberId;
}

test("the most up-to-date surviving member has every acknowledged write", async (t) => {
  const dir = scratchDir(t);
  const cluster = await Cluster.start({ kinds: Array.from({ length: 5 }, () => "etcdlike" as const) });
  t.after(() => cluster.stop());
  const members = new GrpcMembers();
  t.after(() => members.close());
  const probeOf = async ({ process: running }: ClusterMember) => {
    const address = running?.endpoint ?? "";
    // The client port serves metrics too.
    const { probe } = await members.probeMember({ address, metricsAddress: address });
    assert.ok(probe.hasResponded);
    return probe;
  };
  // The leader is one of the lost members.
  const probes = await Promise.all(
    cluster.members.map(async (member) => ({ member, probe: await probeOf(member) })),
  );
  const order = probes.toSorted((a, b) => Number(isLeader(a.probe)) - Number(isLeader(b.probe)));
  const [ahead, behind, ...lost] = order.map(({ member }) => member);
  assert.ok(ahead?.process && behind?.process);
  process.kill(behind.process.pid, "SIGSTOP");
  const client = new TestClient(ahead.process.endpoint);
  t.after(() => client.close());
  for (let i = 0; i < writes; i++) await put(client, `after/${i}`, value);
  await Promise.all(lost.map((member) => cluster.kill(member)));
  process.kill(behind.process.pid, "SIGCONT");

  const candidates = await Promise.all(
    [behind, ahead].map(async (member) => {
      const { raftIndex, lastLog, isParticipating } = await probeOf(member);
      assert.ok(lastLog !== undefined, "a member tells where its log ends");
      return { name: member.name, raftIndex, lastLog, isCurrent: isParticipating };
    }),
  );
  assert.deepEqual(chooseSurvivor({}, candidates), { ok: true, member: ahead.name });
  assert.equal(chooseSurvivor({ member: behind.name }, candidates).ok, false);

  await cluster.kill(ahead);
  const dataDir = join(dir, "data");
  const url = [
    "--initial-advertise-peer-urls",
    "http://127.0.0.1:2380",
    "--initial-cluster-token",
    "another",
  ];
  const args = ["snapshot", "salvage", ahead.dataDir, "--data-dir", dataDir, "--name", "default", ...url];
  await promisify(execFile)(process.execPath, [binPath, ...args], { timeout: 120_000 });
  const restored = await startMember(t, { kind: "etcdlike", dataDir });
  const keys = await etcdctl(restored, "get", "after/", "--prefix", "--keys-only");
  assert.equal(keys.split("\n").filter((key) => key !== "").length, writes);
});
