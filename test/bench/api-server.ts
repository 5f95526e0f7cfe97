// Members behind a real kube-apiserver, while a client watches every resource type. The API server uses most of the
// CPU, so the members' CPU time and memory are more meaningful than the throughput.
import { setTimeout as delay } from "node:timers/promises";
import { must } from "../../node/lib/assert.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { startControlPlane } from "../k8s/support/control-plane.ts";
import type { Member } from "../tools/member.ts";
import { ApiClient } from "./api-client.ts";
import { type Contender, startCluster, withCluster } from "./contenders.ts";
import { quantile } from "./load.ts";
import { cpuSecondsOfAll, largestMemoryOf, metricOf, peakDuring } from "./process.ts";
import { type Figure, figuresOf } from "./table.ts";

export const inFlight = 40;
const objectCount = 8_000;
const listCount = 10;
const streamedLists = 5;
const listRounds = ["first", "again"];
const pageObjects = 500;
const nodeCount = 5_000;
/** A kubelet renews its Lease this often. */
const renewalMs = 10_000;
const text = "x".repeat(3_000);
const configMaps = "/api/v1/namespaces/default/configmaps";
const leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
/** Disables the watch cache for ConfigMaps only. With it, the API server would serve lists without querying the member. */
const uncached = "--watch-cache-sizes=configmaps#0";

/** One round on new members. Rejects when a request fails, or when a list or a watch lacks an object. */
export function measureBehindApiServer(
  contender: Contender,
  callsDivisor: number,
  memberCount = 1,
): Promise<readonly Figure[]> {
  return withCluster(contender, { size: memberCount }, ({ processes }) =>
    loadThroughApiServer(processes, callsDivisor),
  );
}

/** Runs the loads against running members. Reports their total CPU time, and the memory of the largest member. */
export async function loadThroughApiServer(
  members: readonly Member[],
  callsDivisor: number,
): Promise<readonly Figure[]> {
  const servers = members.map(({ clientUrl }) => clientUrl).join(",");
  const plane = await startControlPlane({
    release: "newest",
    storage: { flags: [`--etcd-servers=${servers}`, uncached] },
  });
  const [client, watcher] = [new ApiClient(plane), new ApiClient(plane)];
  try {
    for (const path of await watcher.watchablePaths()) await watcher.watch(path);
    return [
      ...(await measureConfigMaps(members, client, objectCount / callsDivisor)),
      ...(await measureLeases(members, client, nodeCount / callsDivisor)),
    ];
  } finally {
    client.close();
    watcher.close();
    await plane.stop();
  }
}

/**
 * Lists ConfigMaps from three members through the newest kube-apiserver, whose feature gates have their defaults. Rejects unless
 * every list is complete, and both sides count it as a RangeStream.
 */
export async function measureRangeStream(contender: Contender, count: number): Promise<readonly Figure[]> {
  const cluster = await startCluster(contender);
  const members = cluster.processes;
  const flags = [`--etcd-servers=${members.map(({ clientUrl }) => clientUrl).join(",")}`, uncached];
  const plane = await startControlPlane({ release: "newest", storage: { flags } }).catch(
    async (error: unknown) => {
      await cluster.stop();
      throw error;
    },
  );
  const client = new ApiClient(plane);
  try {
    const objects = new Collection(client, configMaps);
    await runLoad({ count, inFlight }, (i) => objects.write(i, { data: { text: text.slice(0, 1_000) } }));
    const before = await streamCountsOf(members, client);
    const figures: Figure[] = [];
    // The objects take minutes to create, so the first lists may find that the kernel has evicted their pages.
    for (const round of listRounds) {
      const measured = measure(
        members,
        `list ${count.toLocaleString("en")} ConfigMaps of 1 kB, ${round}`,
        { count: streamedLists, inFlight: 1 },
        async () => {
          const found = occurrencesOf('"name":"object-', await client.call("GET", configMaps));
          if (found !== count) throw new Error(`the list has ${found} objects, not ${count}`);
        },
      );
      const peakMib = await peakDuring(cluster, measured);
      const own = await measured;
      figures.push(...own, ...figuresOf(own[0]?.workload ?? "", { "peak private MiB": peakMib }));
    }
    const lists = listRounds.length * streamedLists;
    const streams = (await streamCountsOf(members, client)).map((after, i) => after - (before[i] ?? 0));
    if (!streams.every((one) => one >= lists)) {
      throw new Error(
        `of ${lists} lists, the members and kube-apiserver count ${streams.join(" and ")} as streamed`,
      );
    }
    return figures;
  } finally {
    client.close();
    await plane.stop();
    await cluster.stop();
  }
}

/** Returns the RangeStream calls that the members have served, and the lists of ConfigMaps that kube-apiserver has streamed. */
async function streamCountsOf(members: readonly Member[], client: ApiClient): Promise<number[]> {
  const series = 'grpc_server_handled_total\\{grpc_code="OK",grpc_method="RangeStream",[^}]*\\}';
  const served = await Promise.all(members.map((member) => metricOf(member, series)));
  const streamed =
    /^apiserver_storage_list_duration_seconds_count\{.*resource="configmaps",streamed="true"\} (\d+)$/m;
  return [
    served.reduce((sum, one) => sum + (one || 0), 0),
    Number(streamed.exec(String(await client.call("GET", "/metrics")))?.[1] ?? 0),
  ];
}

function occurrencesOf(part: string, bytes: Buffer): number {
  let count = 0;
  for (let at = bytes.indexOf(part); at >= 0; at = bytes.indexOf(part, at + 1)) count++;
  return count;
}

async function measureConfigMaps(
  members: readonly Member[],
  client: ApiClient,
  count: number,
): Promise<Figure[]> {
  const watch = await client.watch(configMaps);
  const objects = new Collection(client, configMaps);
  const load = { count, inFlight };
  const figures = [
    ...(await measure(members, "create ConfigMaps of 3 kB, from the start", load, (i) =>
      objects.write(i, { data: { text } }),
    )),
    ...(await measure(members, "update them", load, (i) => objects.write(i, { data: { text, more: "y" } }))),
    ...(await measure(members, "create four times as many more", { count: 4 * count, inFlight }, (i) =>
      objects.write(count + i, { data: { text } }),
    )),
  ];
  await eventually(() => watch.eventCount === 6 * count);
  const lists = { count: listCount, inFlight: 1 };
  return [
    ...figures,
    ...(await measure(members, `list a quarter as many in pages of ${pageObjects}`, lists, () =>
      objects.list(count / 4),
    )),
  ];
}

async function measureLeases(
  members: readonly Member[],
  client: ApiClient,
  count: number,
): Promise<Figure[]> {
  const objects = new Collection(client, leases);
  const renew = (i: number) => {
    const renewTime = new Date().toISOString().replace("Z", "000Z");
    return objects.write(i, { spec: { holderIdentity: `node-${i}`, leaseDurationSeconds: 40, renewTime } });
  };
  await runLoad({ count, inFlight }, renew);
  return measure(
    members,
    `renew the Leases of ${count} nodes within 10 s`,
    { count, inFlight, intervalMs: renewalMs / count },
    renew,
  );
}

/** Numbered objects of one kind. */
class Collection {
  readonly #client: ApiClient;
  readonly #path: string;
  readonly #versions = new Map<number, string>();

  constructor(client: ApiClient, path: string) {
    this.#client = client;
    this.#path = path;
  }

  /** Creates the object, or updates the version that was written last. */
  async write(i: number, fields: object): Promise<void> {
    const metadata = { name: `object-${i}`, resourceVersion: this.#versions.get(i) };
    const response = await (metadata.resourceVersion === undefined
      ? this.#client.call("POST", this.#path, { metadata, ...fields })
      : this.#client.call("PUT", `${this.#path}/${metadata.name}`, { metadata, ...fields }));
    this.#versions.set(i, metadataField(response, "resourceVersion"));
  }

  /** Reads the first `count` objects. There must be more. */
  async list(count: number): Promise<void> {
    let token = "";
    for (let left = count; left > 0; left -= pageObjects) {
      const query = `limit=${Math.min(left, pageObjects)}&continue=${token}`;
      token = metadataField(await this.#client.call("GET", `${this.#path}?${query}`), "continue");
    }
  }
}

/** Searches only the start of a response, where the metadata is. Parsing all of it would take CPU from the members. */
function metadataField(response: Buffer, name: string): string {
  const found = new RegExp(`"${name}":"([^"]+)"`).exec(response.toString("latin1", 0, 1_000));
  return must(found?.[1], "the response lacks a metadata field", { name });
}

interface Load {
  readonly count: number;
  readonly inFlight: number;
  /** The interval between requests. By default, the next request is sent as soon as a response arrives. */
  readonly intervalMs?: number;
}

/** Returns the latency of each request in ms, in ascending order. */
export async function runLoad(
  { count, inFlight, intervalMs = 0 }: Load,
  call: (i: number) => Promise<unknown>,
): Promise<number[]> {
  const durationsMs: number[] = [];
  const firstMs = performance.now();
  let next = 0;
  const worker = async () => {
    for (let i = next++; i < count; i = next++) {
      const earlyMs = firstMs + i * intervalMs - performance.now();
      if (earlyMs > 0) await delay(earlyMs);
      const startedMs = performance.now();
      await call(i);
      durationsMs.push(performance.now() - startedMs);
    }
  };
  await Promise.all(Array.from({ length: inFlight }, worker));
  return durationsMs.sort((a, b) => a - b);
}

async function measure(
  members: readonly Member[],
  what: string,
  load: Load,
  call: (i: number) => Promise<unknown>,
): Promise<Figure[]> {
  const cpuBefore = await cpuSecondsOfAll(members);
  const startedMs = performance.now();
  const durationsMs = await runLoad(load, call);
  const seconds = (performance.now() - startedMs) / 1_000;
  const cpuAfter = await cpuSecondsOfAll(members);
  const { residentMib, anonymousMib } = await largestMemoryOf(members);
  return figuresOf(`kube-apiserver${members.length === 1 ? "" : `, ${members.length} members`}: ${what}`, {
    "calls/s": load.count / seconds,
    "p50 ms": quantile(durationsMs, 0.5),
    "p99 ms": quantile(durationsMs, 0.99),
    "CPU us/call": ((cpuAfter - cpuBefore) * 1e6) / load.count,
    "resident MiB": residentMib,
    "private MiB": anonymousMib,
  });
}
