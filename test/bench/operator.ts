// The operator's memory, CPU time and API requests, with no clusters and with many idle clusters. Needs root.
//
//   npm run bench -- operator [--clusters 50] [--seconds 60]
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../../node/lib/assert.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { memoryOf } from "../e2e/support/memory.ts";
import { metricsOf, resourcesOf } from "../soak/process.ts";
import { startOperatorHarness } from "./operator-harness.ts";

const { values: args } = parseArgs({
  options: {
    clusters: { type: "string", default: "50" },
    seconds: { type: "string", default: "60" },
  },
});
const clusterCount = Number(args.clusters);
const seconds = Number(args.seconds);
const settleMs = 30_000;
const formMs = 1_800_000;

const harness = await startOperatorHarness();
const { pid, url } = harness.operator;
try {
  console.log(`clusters  memory MiB        CPU ms/s  requests/s  reconciles/s  (over ${seconds} s)`);
  await measure(0);
  const startedMs = performance.now();
  for (let i = 0; i < clusterCount; i++) await harness.createCluster(`bench-${i}`, { replicas: 3 });
  await eventually(
    `${clusterCount} clusters are Ready`,
    async () => (await metricsOf(url))?.("etcdlike_cluster_ready{") === clusterCount,
    formMs,
  );
  console.log(`${clusterCount} clusters formed in ${((performance.now() - startedMs) / 1_000).toFixed(0)} s`);
  await measure(clusterCount);
} finally {
  await harness.stop();
}

async function measure(clusters: number): Promise<void> {
  await sleep(settleMs);
  const before = await totals();
  await sleep(seconds * 1_000);
  const after = await totals();
  const rate = (name: keyof typeof after) => ((after[name] - before[name]) / seconds).toFixed(1);
  const columns = [
    String(clusters).padStart(8),
    ((await memoryOf(pid)).rss / 2 ** 20).toFixed(0).padStart(10),
    rate("cpuMs").padStart(14),
    rate("requests").padStart(10),
    rate("reconciles").padStart(12),
  ];
  console.log(columns.join("  "));
}

async function totals() {
  const sum = must(await metricsOf(url), "the operator serves its metrics");
  return {
    cpuMs: must(await resourcesOf(pid), "the operator runs").cpuMs,
    requests: sum("rest_client_requests_total"),
    reconciles: sum("controller_runtime_reconcile_total"),
  };
}
