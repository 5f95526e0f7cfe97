// What 100 prefix quotas cost a cluster of three members. All clusters run at the same time and take short turns, so that
// a drift in the machine's speed affects them equally. A second cluster without quotas shows the noise. Each round
// starts new members.
//
//   npm run bench -- quota-cost [--rounds N] [--sustained]
//
// `--sustained` makes a turn 20 times as long, so that more of the background work falls into it.
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { must } from "../../node/lib/assert.ts";
import { encode, type InputMessage } from "../conformance/messages.ts";
import type { Cluster } from "../tools/cluster.ts";
import { CallClient } from "./calls.ts";
import { leaderOf } from "./cluster.ts";
import { contenderOf, startCluster } from "./contenders.ts";
import { preciseCpuSecondsOfAll } from "./process.ts";
import { median } from "./table.ts";
import { largeQuotaFlags } from "./workloads.ts";

const { values: args } = parseArgs({
  options: {
    rounds: { type: "string", default: "3" },
    sustained: { type: "boolean" },
  },
});
const [tenantCount, keyCount, turnCalls, inFlight] = [100, 20_000, args.sustained ? 20_000 : 1_000, 64];
/** A pass writes each key once. */
const [warmUpPasses, measuredPasses] = [2, 4];

const keyOf = (i: number) => `/tenant-${i % tenantCount}/pods/default/pod-${i}`;
const works: Record<string, { method: string; request: (key: string) => InputMessage }> = {
  "put of 256 B": { method: "Put", request: (key) => ({ key, value: "v".repeat(256) }) },
  "update of 2 kB": {
    method: "Txn",
    request: (key) => ({
      compare: [{ key, target: "MOD", result: "GREATER", mod_revision: 0 }],
      success: [{ request_put: { key, value: "v".repeat(2_048) } }],
      failure: [{ request_range: { key } }],
    }),
  },
};

/** Returns each cluster's CPU time, including work between its turns, and the duration of its turns, in seconds. */
async function measure(
  clusters: readonly Cluster[],
  method: string,
  requests: readonly Uint8Array[],
  passes: number,
) {
  const results = await Promise.all(
    clusters.map(async (cluster) => {
      const client = await CallClient.open((await leaderOf(cluster)).endpoint, `/etcdserverpb.KV/${method}`);
      return { cluster, client, seconds: 0, cpu: -(await preciseCpuSecondsOfAll(cluster.processes)) };
    }),
  );
  for (let first = 0; first < passes * keyCount; first += turnCalls) {
    for (const result of results) {
      const startMs = performance.now();
      await result.client.run(turnCalls, inFlight, (i) =>
        must(requests[(first + i) % keyCount], "a request"),
      );
      result.seconds += (performance.now() - startMs) / 1_000;
    }
  }
  for (const result of results) {
    result.client.close();
    result.cpu += await preciseCpuSecondsOfAll(result.cluster.processes);
  }
  return results;
}

const dir = await mkdtemp(join(tmpdir(), "quota-cost-"));
const quotas = Array.from({ length: tenantCount }, (_, i) => ({ prefix: `/tenant-${i}/`, bytes: "100MiB" }));
await writeFile(join(dir, "quotas"), JSON.stringify(quotas));
const variants = [
  { name: "no quotas", env: {} },
  { name: "no quotas again", env: {} },
  { name: "100 quotas", env: { ETCD_PREFIX_QUOTA_FILE: join(dir, "quotas") } },
];
const ratios = new Map<string, number[]>();
const note = (row: string, ratio: number) => ratios.set(row, [...(ratios.get(row) ?? []), ratio]);
for (let round = 0; round < Number(args.rounds); round++) {
  const clusters: Cluster[] = [];
  try {
    for (const { env } of variants)
      clusters.push(await startCluster(contenderOf("built"), { flags: largeQuotaFlags, env }));
    for (const [title, { method, request }] of Object.entries(works)) {
      const requests = Array.from({ length: keyCount }, (_, i) =>
        encode(`${method}Request`, request(keyOf(i))),
      );
      await measure(clusters, method, requests, warmUpPasses);
      const [first, ...others] = await measure(clusters, method, requests, measuredPasses);
      const base = must(first, "there is a cluster");
      for (const [i, { cpu, seconds }] of others.entries()) {
        note(`${title}, ${variants[i + 1]?.name}, CPU`, cpu / base.cpu);
        note(`${title}, ${variants[i + 1]?.name}, throughput`, base.seconds / seconds);
      }
    }
  } finally {
    for (const cluster of clusters) await cluster.stop();
  }
}
await rm(dir, { recursive: true });
for (const [row, all] of ratios)
  console.log(`${row}: ${median(all).toFixed(3)} (${all.map((one) => one.toFixed(3)).join(" ")})`);
