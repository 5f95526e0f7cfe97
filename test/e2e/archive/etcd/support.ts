// Real etcd members with an archiver beside each. etcd and etcdctl are the judges of what a restore contains.

import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { eventually } from "../../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../../node/lib/testing/scratch.ts";
import { Cluster, type ClusterMember, type ClusterOptions } from "../../../tools/cluster.ts";
import { etcdctl } from "../../../tools/etcdctl.ts";
import { type Member, start } from "../../../tools/member.ts";
import { freePort, freePorts } from "../../../tools/ports.ts";
import type { Running } from "../../support/command.ts";
import { mustRun, startArchiver, statusWhen, untilArchived } from "../support.ts";

export const etcdTools = ["etcd-3.5", "etcd", "etcd-3.7"] as const;

export interface Setup {
  readonly cluster: Cluster;
  readonly first: ClusterMember;
  /** A directory for the test's files, and the archive's location in it. */
  readonly dir: string;
  readonly location: string;
}

interface EtcdOptions extends Omit<ClusterOptions, "kinds"> {
  readonly count?: number;
  readonly kind?: ClusterMember["kind"];
}

export async function startEtcd(
  t: TestContext,
  { count = 1, kind = "etcd", ...options }: EtcdOptions = {},
): Promise<Setup> {
  const cluster = await Cluster.start({ kinds: Array.from({ length: count }, () => kind), ...options });
  t.after(() => cluster.stop());
  const dir = scratchDir(t);
  return { cluster, first: cluster.member(0), dir, location: join(dir, "archive") };
}

export function urlOf({ peerUrl, ports }: ClusterMember): string {
  return peerUrl.replace(/\d+$/, String(ports.client));
}

export function archiveBeside(
  t: TestContext,
  member: ClusterMember,
  location: string,
  flags: readonly string[] = [],
): Running {
  return startArchiver(t, [
    location,
    "--etcd-data-dir",
    member.dataDir,
    "--endpoints",
    urlOf(member),
    ...flags,
  ]);
}

/** Returns the new revision. */
export async function write(url: string, key: string, value: string, ...flags: string[]): Promise<number> {
  return JSON.parse(await etcdctl(url, "put", key, value, "-w", "json", ...flags)).header.revision;
}

/** Archives a put of "kept" at revision 2, and of "mistake" at revision 3. */
export async function archiveMistake(t: TestContext, { first, location }: Setup): Promise<Running> {
  const archiver = archiveBeside(t, first, location);
  await untilArchived([location], 1);
  await write(urlOf(first), "kept", "1");
  await untilArchived([location], await write(urlOf(first), "mistake", "1"));
  return archiver;
}

/** Restarts a member as a cluster of its own. It moves to another peer port, because peers that reach it would exit as removed. */
export async function splitOff(cluster: Cluster, member: ClusterMember): Promise<void> {
  await cluster.end(member);
  const listen = `--listen-peer-urls=http://127.0.0.1:${await freePort()}`;
  await cluster.run(member, "new", ["--force-new-cluster", listen]);
}

/** Returns all keys with their values, revisions and leases, as etcdctl prints them. */
export async function keysOf(url: string, ...flags: string[]): Promise<readonly string[]> {
  const lines = (await etcdctl(url, "get", "", "--prefix", "-w", "fields", ...flags)).split("\n");
  return lines.filter((line) => /^"(Key|Value|CreateRevision|ModRevision|Version|Lease)"/.test(line));
}

export async function hashOf(url: string, ...flags: string[]): Promise<number> {
  return JSON.parse(await etcdctl(url, "endpoint", "hashkv", "-w", "json", ...flags))[0].HashKV.hash;
}

/** Restores an archive into a new directory, and starts a single etcd on it, which checks its data strictly. By default, it keeps the revision. */
export async function restoredEtcd(
  t: TestContext,
  { dir, location }: Pick<Setup, "dir" | "location">,
  { tool = "etcd", flags = [] }: { readonly tool?: string; readonly flags?: readonly string[] } = {},
): Promise<Member> {
  const ports = await freePorts();
  const [dataDir, peerUrl] = [mkdtempSync(join(dir, "restored-")), `http://127.0.0.1:${ports.peer}`];
  const memberFlags = ["--initial-cluster", `default=${peerUrl}`, "--initial-advertise-peer-urls", peerUrl];
  await mustRun([
    "archive",
    "restore",
    location,
    "--data-dir",
    dataDir,
    ...memberFlags,
    "--bump-revision=0",
    ...flags,
  ]);
  const member = await start({ kind: "etcd", tool, dataDir, ports, env: { ETCD_VERIFY: "all" } });
  t.after(() => member.stop());
  return member;
}

/** Restores a revision on etcd, and compares it with the same revision of the running cluster. */
export async function expectRevision(
  t: TestContext,
  setup: Setup,
  url: string,
  revision: number,
  ...flags: string[]
): Promise<void> {
  const restored = await restoredEtcd(t, setup, { flags: [`--to-revision=${revision}`, ...flags] });
  assert.deepEqual(await keysOf(restored.clientUrl), await keysOf(url, `--rev=${revision}`));
  await restored.stop();
}

/** The flags with which `archive restore` and etcdutl create a directory for a member of the cluster. */
export function restoreFlagsOf(cluster: Cluster, member: ClusterMember, dataDir = member.dataDir): string[] {
  const initialCluster = cluster.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
  return [
    ...["--data-dir", dataDir, "--name", member.name],
    ...["--initial-cluster", initialCluster, "--initial-advertise-peer-urls", member.peerUrl],
  ];
}

/** Waits for a timeline, and returns the parent of each one. */
export async function parentsWith(location: string, timeline: number): Promise<unknown> {
  const { ranges } = await statusWhen([location], (status) => status.ranges.at(-1)?.timeline === timeline);
  return [...new Map(ranges.map((range) => [range.timeline, range.parentTimeline])).values()];
}

export const bumpFlags = ["--bump-revision=1000000000", "--mark-compacted"];

/** Returns the value of one of an archiver's gauges. */
export async function gaugeOf(port: number, name: string): Promise<number> {
  const read = () => fetch(`http://127.0.0.1:${port}/metrics`).then((response) => response.text());
  const text = await eventually("the archiver serves its metrics", () => read().catch(() => undefined));
  return Number(new RegExp(`^etcdlike_archive_${name} (.*)$`, "m").exec(text)?.[1]);
}
