// The faults that the soak test injects. Each fault checks that it took effect.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../node/lib/assert.ts";
import type { SoakCluster, SoakMember } from "./cluster.ts";
import { metricsOf } from "./process.ts";

export interface Fault {
  readonly name: string;
  /** True if the member's process does not survive. */
  readonly restarts?: boolean;
  /** True if the fault affects every member, and not only the given one. */
  readonly isForAll?: boolean;
  readonly run: (cluster: SoakCluster, member: SoakMember) => Promise<void>;
}

/** Several election timeouts. */
const outageMs = 5_000;

/**
 * The faults repeat in this order. The replacement is last, because the leader must have compacted its Raft log by
 * then.
 */
export const faults: readonly Fault[] = [
  { name: "kill", restarts: true, run: kill },
  { name: "pause", run: pause },
  { name: "partition", run: partition },
  { name: "CA rotation", isForAll: true, run: (cluster) => cluster.certificates.rotate(cluster.clientUrls) },
  { name: "defragmentation", isForAll: true, run: defragment },
  { name: "kill", restarts: true, run: kill },
  { name: "partition", run: partition },
  { name: "replacement", restarts: true, run: replace },
];

async function kill(cluster: SoakCluster, member: SoakMember): Promise<void> {
  await cluster.kill(member);
  await sleep(outageMs);
  await cluster.run(member, "existing");
}

async function pause(_: SoakCluster, member: SoakMember): Promise<void> {
  const { pid } = must(member.process, "the member runs");
  process.kill(pid, "SIGSTOP");
  await sleep(outageMs);
  process.kill(pid, "SIGCONT");
}

/** Cuts the member off from its peers for a while. Clients still reach it. */
export async function partition(cluster: SoakCluster, member: SoakMember): Promise<void> {
  for (const other of cluster.others(member)) {
    member.link.dropFrom(other.link);
    other.link.dropFrom(member.link);
  }
  await sleep(outageMs);
  const dropped = cluster.members.reduce((sum, { link }) => sum + link.heal(), 0);
  assert.ok(dropped > 0, "the partition dropped no packet");
}

async function defragment(cluster: SoakCluster): Promise<void> {
  for (const member of cluster.members) await cluster.etcdctl([member], ["defrag"]);
}

/** The member loses its disk, and a new member takes its name and address. */
async function replace(cluster: SoakCluster, member: SoakMember): Promise<void> {
  const change = (...args: string[]) =>
    cluster.etcdctlEventually(cluster.others(member), ["member", ...args]);
  const old = await cluster.statusOf(member);
  await cluster.kill(member);
  rmSync(member.dataDir, { recursive: true });
  await change("remove", old.id);
  await change("add", member.name, "--learner", `--peer-urls=${member.peerUrl}`);
  await cluster.run(member, "existing");
  await change("promote", (await cluster.statusOf(member)).id);
  const received = (await metricsOf(member.metricsUrl))?.("etcd_network_snapshot_receive_success");
  assert.ok(received !== undefined && received > 0, `${member.name} caught up without a snapshot`);
}
