// A typical mix of workloads on a small cluster whose three members each have a cgroup memory limit. Needs root.
//
//   npm run bench -- memory-limit [--limit MIB] [--members etcd,built]
//
// Prints the peak anonymous memory of a member in each step. The run fails if the kernel kills an etcdlike member.

import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../../node/lib/assert.ts";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { TestClient } from "../conformance/client.ts";
import { encode } from "../conformance/messages.ts";
import type { Cluster } from "../tools/cluster.ts";
import { loopback, type Member } from "../tools/member.ts";
import { MemoryGroup } from "../tools/memory-group.ts";
import { CallClient } from "./calls.ts";
import { leaderOf } from "./cluster.ts";
import { type Contender, contendersOf, startCluster } from "./contenders.ts";
import { maintain } from "./maintenance.ts";
import { peakDuring } from "./process.ts";
import { revisionOf } from "./workloads.ts";

const { values: args } = parseArgs({
  options: {
    limit: { type: "string", default: "128" },
    members: { type: "string", default: "etcd,built" },
  },
});

const keyCount = 10_000;

const steps: Readonly<Record<string, (leader: Member, cluster: Cluster) => Promise<unknown>>> = {
  "no calls": () => delay(1_000),
  "50,000 puts of 1 kB, 16 in flight": (leader) => put(leader, { calls: 50_000, bytes: 1_000, inFlight: 16 }),
  "30,000 puts of 3 kB, 40 in flight": (leader) => put(leader, { calls: 30_000, bytes: 3_000, inFlight: 40 }),
  "200 pages of 500 keys, 4 in flight": (leader) => {
    const request = (i: number) => encode("RangeRequest", { key: keyOf(i * 37), range_end: "l", limit: 500 });
    return call(leader, "Range", { calls: 200, inFlight: 4 }, request);
  },
  "200 lists of 2,000 keys, 40 in flight": (leader) => {
    const request = (i: number) =>
      encode("RangeRequest", { key: keyOf(i * 37), range_end: "l", limit: 2_000 });
    return call(leader, "Range", { calls: 200, inFlight: 40 }, request);
  },
  "5,000 puts of 16 kB, 64 in flight": (leader) => put(leader, { calls: 5_000, bytes: 16_000, inFlight: 64 }),
  compact: async (leader) => {
    const client = new TestClient(leader.endpoint);
    const revision = await revisionOf(client).finally(() => client.close());
    await maintain(leader, "compact", "--physical", String(revision));
  },
  defragment: (leader) => maintain(leader, "defrag"),
  snapshot: (leader) => maintain(leader, "snapshot", "save", `${leader.dataDir}.db`),
  "a killed follower misses 20,000 puts and gets the store": async (leader, cluster) => {
    const follower = must(
      cluster.members.find(({ process }) => process !== leader),
      "the cluster has no follower",
    );
    await cluster.kill(follower);
    await put(leader, { calls: 20_000, bytes: 1_000, inFlight: 16 });
    await maintain(await cluster.run(follower, "existing"), "get", keyOf(0));
  },
};

interface Load {
  readonly calls: number;
  readonly inFlight: number;
}

function keyOf(i: number): string {
  return `key/${String(i % keyCount).padStart(8, "0")}`;
}

function put(member: Member, load: Load & { readonly bytes: number }): Promise<void> {
  const value = "v".repeat(load.bytes);
  return call(member, "Put", load, (i) => encode("PutRequest", { key: keyOf(i * 7), value }));
}

async function call(
  member: Member,
  method: string,
  load: Load,
  request: (i: number) => Uint8Array,
): Promise<void> {
  const client = await CallClient.open(member.endpoint, `/etcdserverpb.KV/${method}`);
  await client.run(load.calls, load.inFlight, request).finally(() => client.close());
}

/** Returns whether the members survived all steps. */
async function runSteps(contender: Contender): Promise<boolean> {
  const { name } = contender;
  const groups = Array.from({ length: 3 }, () => new MemoryGroup(Number(args.limit) * 1024 * 1024));
  const hosts = groups.map(({ prefix }) => ({ address: loopback, prefix }));
  let cluster: Cluster | undefined;
  let what = "start";
  try {
    cluster = await startCluster(contender, { hosts });
    for (const [title, step] of Object.entries(steps)) {
      what = title;
      const startedMs = performance.now();
      const peakMib = await peakDuring(cluster, step(await leaderOf(cluster), cluster));
      console.log(
        `${name}, ${what}: ${peakMib.toFixed(0)} MiB, ${((performance.now() - startedMs) / 1_000).toFixed(1)} s`,
      );
    }
    return true;
  } catch (error) {
    console.log(`${name}, ${what}: ${error}`);
    return false;
  } finally {
    await cluster?.stop();
    for (const group of groups) group.remove();
  }
}

let failures = 0;
for (const contender of contendersOf(args.members)) {
  if (!(await runSteps(contender)) && contender.kind === "etcdlike") failures++;
}
exitProcess(failures === 0 ? 0 : 1);
