// Followers behind a slow link must receive missing data exactly once, without losing their Raft streams.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { type TestContext, test } from "node:test";
import { must } from "../../node/lib/assert.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { subject } from "../e2e/support/mode.ts";
import { Cluster, type ClusterMember } from "../tools/cluster.ts";
import { Network } from "../tools/network.ts";

const valueBytes = 1_000_000;
/** The allowed overhead factor for frames, heartbeats and partly filled store pages. */
const shareMax = 1.3;

async function post(member: ClusterMember, path: string, body: object): Promise<Record<string, unknown>> {
  const { clientUrl } = must(member.process, "the member runs");
  const response = await fetch(`${clientUrl}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
  assert.equal(response.status, 200, path);
  return (await response.json()) as Record<string, unknown>;
}

interface Status {
  readonly id: string;
  readonly leader: string;
  readonly revision: number;
}

async function statusOf(member: ClusterMember): Promise<Status> {
  const { header, leader } = (await post(member, "maintenance/status", {})) as {
    header: { member_id: string; revision: string };
    leader: string;
  };
  return { id: header.member_id, leader, revision: Number(header.revision) };
}

async function fill(member: ClusterMember, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    const value = Buffer.alloc(valueBytes, i).toString("base64");
    await post(member, "kv/put", { key: Buffer.from(`k${i}`).toString("base64"), value });
  }
}

/** Returns the bytes of Raft messages and snapshots that one member has sent to another. */
async function sentBytes(from: ClusterMember, to: string): Promise<number> {
  const text = await (await fetch(`${must(from.process, "the member runs").clientUrl}/metrics`)).text();
  const name = `etcd_network_peer_sent_bytes_total{To="${BigInt(to).toString(16)}"}`;
  return Number(
    text
      .split("\n")
      .find((line) => line.startsWith(name))
      ?.split(" ")[1],
  );
}

async function countInLog(member: ClusterMember, text: string): Promise<number> {
  return (await readFile(must(member.process, "the member runs").logFile, "utf8")).split(text).length - 1;
}

/** Starts three members, of which one follower's link takes seconds per value. `id` is that follower's ID. */
async function withSlowFollower(t: TestContext) {
  const network = new Network();
  const narrow = { roundTripMs: 20, bytesPerSecond: 300_000, queueBytes: 256 * 1024 };
  const hosts = [await network.addLink(), await network.addLink(), await network.addLink(narrow)];
  const cluster = await Cluster.start({ kinds: [subject, subject, subject], hosts });
  t.after(async () => {
    await cluster.stop();
    network.stop();
  });
  const slow = cluster.member(2);
  const near = await statusOf(cluster.member(0));
  const { id, leader } = await statusOf(slow);
  if (leader === id) await post(slow, "maintenance/transfer-leadership", { targetID: near.id });
  await eventually(async () => ![id, "0"].includes((await statusOf(cluster.member(0))).leader));
  const leading =
    (await statusOf(cluster.member(0))).leader === near.id ? cluster.member(0) : cluster.member(1);
  return { cluster, leads: leading, slow, id };
}

test("a follower whose link takes seconds per value receives each value once, and loses no stream", async (t) => {
  const { cluster, leads: leading, slow, id } = await withSlowFollower(t);
  const before = await sentBytes(leading, id);
  const count = 5;
  await fill(leading, count);
  const { revision } = await statusOf(leading);
  await eventually(async () => (await statusOf(slow)).revision >= revision);
  const sent = (await sentBytes(leading, id)) - before;
  assert.ok(sent < shareMax * count * valueBytes, `${sent} bytes were sent`);
  for (const member of cluster.members) assert.equal(await countInLog(member, "lost TCP streaming"), 0);
});

const skip = subject === "etcd" && "etcd sends the first value again after every heartbeat";

test("a follower that restarts behind a slow link receives the missed entries once", { skip }, async (t) => {
  const { cluster, leads: leading, slow, id } = await withSlowFollower(t);
  await cluster.end(slow);
  const count = 3;
  await fill(leading, count);
  const { revision } = await statusOf(leading);
  const before = await sentBytes(leading, id);
  await cluster.run(slow, "existing");
  await eventually(async () => (await statusOf(slow)).revision >= revision);
  const sent = (await sentBytes(leading, id)) - before;
  assert.ok(sent < shareMax * count * valueBytes, `${sent} bytes were sent`);
});

test("a learner that is too far behind receives a streamed snapshot exactly once", async (t) => {
  const network = new Network();
  const hosts = [await network.addLink(), await network.addLink({ bytesPerSecond: 5_000_000 })];
  // Keep too few log entries for a learner to catch up without a snapshot.
  const flags = ["--snapshot-count", "5", "--experimental-snapshot-catchup-entries", "1"];
  const cluster = await Cluster.start({ kinds: [subject], hosts, flags });
  t.after(async () => {
    await cluster.stop();
    network.stop();
  });
  const leading = cluster.member(0);
  const count = 20;
  await fill(leading, count);
  const { revision } = await statusOf(leading);
  const learner = await cluster.reserve(subject, hosts[1]);
  const added = (await post(leading, "cluster/member/add", {
    peerURLs: [learner.peerUrl],
    isLearner: true,
  })) as {
    member: { ID: string };
  };
  await cluster.run(learner, "existing");
  await eventually(async () => (await statusOf(learner)).revision >= revision);
  const sent = await sentBytes(leading, added.member.ID);
  assert.ok(sent < shareMax * count * valueBytes, `${sent} bytes were sent`);
  assert.equal(await countInLog(leading, '"sent database snapshot"'), 1);
  assert.equal(await countInLog(leading, "lost TCP streaming"), 0);
});
