// Pods of 15 kB through a real kube-apiserver, on three new members with mTLS. Each contender has its own kube-apiserver,
// whose cache watches the Pods. They take turns (turns.ts), and every round starts with new processes.
import { startControlPlane } from "../k8s/support/control-plane.ts";
import type { Cluster } from "../tools/cluster.ts";
import { ApiClient } from "./api-client.ts";
import { inFlight, runLoad } from "./api-server.ts";
import { type Contender, startCluster } from "./contenders.ts";
import { createServiceAccount, podNamed, pods } from "./kubernetes-objects.ts";
import { preciseCpuSecondsOfAll } from "./process.ts";
import { type Figure, figuresOf } from "./table.ts";
import { suspend, whileResumed } from "./turns.ts";
import { largeQuotaFlags } from "./workloads.ts";

const podCount = 2_000;
const updateCount = 1_000;
const getCount = 1_000;
/** A turn then lasts one or two seconds. Members drop a peer stream that has been silent for 5 s. */
const turnRequests = 200;
/** In the time during which a cluster is not suspended. */
const compactionSeconds = 20;

interface Player {
  readonly cluster: Cluster;
  readonly client: ApiClient;
  readonly figures: Figure[];
}

/** Returns the figures of each contender for all rounds. `divisor` divides the number of requests. */
export async function measureRealPods(
  contenders: readonly Contender[],
  rounds: number,
  divisor: number,
): Promise<Figure[][]> {
  const entries = contenders.map((contender) => ({ contender, figures: [] as Figure[] }));
  for (let round = 0; round < rounds; round++) {
    await using stops = new AsyncDisposableStack();
    const players: Player[] = [];
    for (const { contender, figures } of round % 2 === 0 ? entries : entries.toReversed())
      players.push({ ...(await start(contender, contenders.length, stops)), figures });
    for (const { cluster } of players) suspend(cluster);
    const count = podCount / divisor;
    const create = (first: number) => (client: ApiClient, i: number) =>
      client.call("POST", pods, podNamed(`pod-${first + i}`));
    await measure(players, "create Pods of 15 kB", count, create(0));
    await measure(players, "create as many more", count, create(count));
    await measure(players, "update Pods of 15 kB", updateCount / divisor, (client, i) =>
      client.call("PATCH", `${pods}/pod-${i}`, { metadata: { labels: { updated: "true" } } }),
    );
    // The write leaves the cache of Pods behind the store's revision, so the get waits for a progress response.
    await measure(players, "write a ConfigMap, then get a Pod", getCount / divisor, async (client, i) => {
      await client.call("POST", "/api/v1/namespaces/default/configmaps", { metadata: { name: `map-${i}` } });
      await client.call("GET", `${pods}/pod-${i}`);
    });
  }
  return entries.map(({ figures }) => figures);
}

async function start(contender: Contender, playerCount: number, stops: AsyncDisposableStack) {
  const cluster = await startCluster(contender, { isSecure: true, flags: largeQuotaFlags });
  stops.defer(() => cluster.stop());
  const { caFile, certFile, keyFile } = cluster.tls.files;
  const flags = [
    `--etcd-servers=${cluster.processes.map(({ clientUrl }) => clientUrl).join(",")}`,
    ...[`--etcd-cafile=${caFile}`, `--etcd-certfile=${certFile}`, `--etcd-keyfile=${keyFile}`],
    `--etcd-compaction-interval=${compactionSeconds * playerCount}s`,
  ];
  const plane = await startControlPlane({ release: "newest", storage: { flags } });
  stops.defer(() => plane.stop());
  const client = new ApiClient(plane);
  stops.defer(() => client.close());
  await createServiceAccount(client);
  return { cluster, client };
}

async function measure(
  players: readonly Player[],
  what: string,
  count: number,
  call: (client: ApiClient, i: number) => Promise<unknown>,
): Promise<void> {
  const totals = players.map((player) => ({ ...player, cpuSeconds: 0, ms: 0 }));
  for (let first = 0; first < count; first += turnRequests) {
    const load = { count: Math.min(turnRequests, count - first), inFlight };
    for (const total of totals) {
      total.cpuSeconds -= await preciseCpuSecondsOfAll(total.cluster.processes);
      total.ms -= performance.now();
      await whileResumed(total.cluster, () => runLoad(load, (i) => call(total.client, first + i)));
      total.ms += performance.now();
      total.cpuSeconds += await preciseCpuSecondsOfAll(total.cluster.processes);
    }
  }
  for (const { figures, cpuSeconds, ms } of totals) {
    const measures = { "calls/s": (count * 1_000) / ms, "CPU us/call": (cpuSeconds * 1e6) / count };
    figures.push(...figuresOf(`kube-apiserver, 3 members: ${what}`, measures));
  }
}
