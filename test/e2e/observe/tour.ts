// A tour of all subsystems of a cluster of three members. It runs against etcd and against etcdlike, and returns the
// lines that the members logged.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { connect as connectTls } from "node:tls";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { TestCa } from "../../../node/network/tls/testing/test-ca.ts";
import type { Message } from "../../conformance/messages.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { loopback, type MemberKind } from "../../tools/member.ts";
import { freePorts } from "../../tools/ports.ts";
import { TestCluster, type TestMember } from "../support/clusters.ts";
import { logLines } from "../support/command.ts";
import { put, succeed } from "../support/kv.ts";
import { runAuthWorkload } from "./auth-work.ts";

export type Line = Readonly<Record<string, unknown>>;

interface Tour {
  readonly cluster: TestCluster;
  readonly directory: string;
  /** Waits until a member has logged a message that contains `text`. */
  logged(text: string): Promise<unknown>;
}

const waitMs = 60_000;
const quotaBytes = 8 * 1024 * 1024;

const flags = [
  "--snapshot-count=10",
  "--snapshot-catchup-entries=10",
  `--quota-backend-bytes=${quotaBytes}`,
  "--bcrypt-cost=4",
  "--feature-gates=InitialCorruptCheck=true,CompactHashCheck=true",
  "--corrupt-check-time=1s",
  "--compact-hash-check-time=1s",
];

export async function runTour(t: TestContext, kind: MemberKind): Promise<readonly Line[]> {
  const directory = scratchDir(t);
  // All members append to one file, which outlives their restarts.
  const logFile = join(directory, "log");
  const cluster = await TestCluster.start(t, {
    kinds: [kind, kind, kind],
    isVerified: false,
    flags: [...flags, `--log-outputs=stderr,${logFile}`],
  });
  const log = () => readFile(logFile, "utf8");
  const logged = (text: string) =>
    eventually(`${kind} logs "${text}"`, async () => (await log()).includes(text), waitMs);
  const steps = [
    leases,
    maintenance,
    leaderTransfer,
    peerOutage,
    membership,
    authentication,
    alarms,
    downgrade,
    shutdown,
  ];
  for (const step of steps) await step({ cluster, directory, logged });
  return logLines(await log());
}

async function leases({ cluster }: Tour): Promise<void> {
  const { client } = await cluster.leader();
  await succeed(client, "LeaseGrant", { ID: 7, TTL: 100 });
  await succeed(client, "LeaseRevoke", { ID: 7 });
  assert.equal((await client.call("LeaseRevoke", { ID: 7 })).ok, false);
  await succeed(client, "LeaseGrant", { ID: 8, TTL: 1 });
  await eventually(
    "the lease expires",
    async () => (await succeed(client, "LeaseLeases", {}))["leases"] === undefined,
    waitMs,
  );
}

async function maintenance({ cluster, directory, logged }: Tour): Promise<void> {
  const leader = await cluster.leader();
  let revision = 0;
  for (let i = 0; i < 20; i++) revision = await put(leader.client, "key", "value");
  await succeed(leader.client, "Compact", { revision, physical: true });
  await logged("successfully checked hash on whole cluster");
  await logged("finished peer corruption check");
  await succeed(leader.client, "Defragment", {});
  await etcdctl(leader, "snapshot", "save", join(directory, "snapshot"));
}

async function leaderTransfer({ cluster }: Tour): Promise<void> {
  await cluster.moveLeader(await follower(cluster));
}

/** Kills a follower. It returns too late for the leader's log, with a TLS listener, and with every request being slow. */
async function peerOutage({ cluster, directory, logged }: Tour): Promise<void> {
  const leader = await cluster.leader();
  const member = await follower(cluster);
  await member.kill();
  for (let i = 0; i < 40; i++) await put(leader.client, "key", "value");
  await logged("peer became inactive");
  await logged('"failed to get version"');
  const peerURLs = [`http://${loopback}:${(await freePorts()).peer}`];
  assert.equal((await leader.client.call("MemberAdd", { peerURLs })).ok, false);
  const ID = BigInt(`0x${await cluster.hexIdOf(leader, leader)}`);
  assert.equal((await leader.client.call("MemberRemove", { ID })).ok, false);

  const ca = await TestCa.create(directory);
  const { certFile, keyFile } = await ca.issue({ name: "member", hosts: [loopback] });
  const { client: port } = await freePorts();
  const started = member.start("new", {
    flags: [
      `--listen-client-urls=http://${member.endpoint},https://${loopback}:${port}`,
      ...[`--cert-file=${certFile}`, `--key-file=${keyFile}`],
      ...[`--trusted-ca-file=${ca.caFile}`, "--client-cert-auth"],
      ...["--warning-apply-duration=1ns", "--warning-unary-request-duration=1ns"],
    ],
  });
  // After a snapshot, etcd becomes ready only when a further entry arrives.
  const entries = setInterval(() => void leader.client.call("Put", { key: "key" }), 500);
  await started.finally(() => clearInterval(entries));
  await put(leader.client, "key", "slow");
  await succeed(member.client, "Range", { key: "key" });

  const withoutCertificate = connectTls({ host: loopback, port, ca: await readFile(ca.caFile) });
  const withoutTls = connect({ host: loopback, port }).end("GET /health HTTP/1.1\r\n\r\n");
  for (const socket of [withoutCertificate, withoutTls]) socket.on("error", () => socket.destroy()).resume();
  await logged("tls: client didn't provide a certificate");
  await logged("tls: first record does not look like a TLS handshake");
}

async function membership({ cluster }: Tour): Promise<void> {
  const leader = await cluster.leader();
  const entries = setInterval(() => void leader.client.call("Put", { key: "key" }), 500);
  const learner = await cluster
    .join(leader.kind, leader, { isLearner: true })
    .finally(() => clearInterval(entries));
  await cluster.promote(learner, leader);
  const ID = BigInt(`0x${await cluster.hexIdOf(learner, leader)}`);
  const peerURLs = [learner.peerUrl, `http://${loopback}:${(await freePorts()).peer}`];
  await succeed(leader.client, "MemberUpdate", { ID, peerURLs });
  assert.equal((await leader.client.call("MemberUpdate", { ID, peerURLs: [leader.peerUrl] })).ok, false);
  await cluster.remove(learner, leader);
  await learner.ended();
}

async function authentication({ cluster }: Tour): Promise<void> {
  await runAuthWorkload((await cluster.leader()).client);
}

async function alarms({ cluster }: Tour): Promise<void> {
  const leader = await cluster.leader();
  const { client } = leader;
  const value = new Uint8Array(quotaBytes / 8);
  let i = 0;
  const alarmsOf = async () =>
    ((await succeed(client, "Alarm", { action: "GET" }))["alarms"] ?? []) as readonly Message[];
  const isFull = async () =>
    !(await client.call("Put", { key: `large ${i++}`, value })).ok && (await alarmsOf()).length > 0;
  await eventually("the NOSPACE alarm is raised", isFull, waitMs);
  assert.equal((await fetch(`http://${leader.endpoint}/health`)).status, 503);
  await succeed(client, "DeleteRange", { key: "large", range_end: "largf" });
  const { header } = await succeed(client, "Range", { key: "key" });
  await succeed(client, "Compact", { revision: (header as Message)["revision"] as bigint, physical: true });
  for (const member of cluster.running) await succeed(member.client, "Defragment", {});
  await succeed(client, "Alarm", { action: "ACTIVATE", memberID: 7, alarm: "CORRUPT" });
  assert.equal((await fetch(`http://${leader.endpoint}/readyz`)).status, 503);
  await etcdctl(leader, "alarm", "disarm");
}

async function downgrade({ cluster, logged }: Tour): Promise<void> {
  const { client } = await cluster.leader();
  await succeed(client, "Downgrade", { action: "ENABLE", version: "3.5.0" });
  await logged('"cluster version is updated","cluster-version":"3.5');
  await succeed(client, "Downgrade", { action: "CANCEL" });
}

/** Stops the leader first, so that it transfers its leadership. The last member has lost its quorum when it stops. */
async function shutdown({ cluster, logged }: Tour): Promise<void> {
  await (await cluster.leader()).stop();
  await (await cluster.leader()).stop();
  await logged("lost leader");
  const [last] = cluster.running as readonly [TestMember];
  assert.equal((await fetch(`http://${last.endpoint}/health`)).status, 503);
  await last.stop();
}

async function follower(cluster: TestCluster): Promise<TestMember> {
  return (await cluster.followers())[0] as TestMember;
}
