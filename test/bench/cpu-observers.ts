// The clients that watch a cluster under a CPU limit: lease holders, and the kubelet's probes.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { get } from "node:http";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { toolPath } from "../tools/toolchain.ts";
import type { LimitedCluster, Pod } from "./limited-cluster.ts";

/** Ends the observation, and resolves to its figures. */
export type Finish = () => Promise<Record<string, number>>;

export const rootLogin = { name: "root", password: "secret" };

export interface Holder {
  readonly ttl: number;
  readonly leases: number;
}

const holders: readonly Holder[] = [
  ...[2, 5, 10].map((ttl) => ({ ttl, leases: 1 })),
  { ttl: 10, leases: 20 },
];

/**
 * Runs each holder on each route, which is a list of members. Beside each, a further lease is renewed however late the
 * responses are, which shows whether the cluster itself lets it expire. One lease is never renewed, and should expire.
 */
export async function holdLeases(cluster: LimitedCluster, routes: readonly Pod[][]): Promise<Finish> {
  const onRoutes = <T>(hold: (pods: Pod[], holder: Holder) => Promise<T>) =>
    Promise.all(holders.map((holder) => Promise.all(routes.map((pods) => hold(pods, holder)))));
  const sessions = await onRoutes((pods, holder) => holdWithGoClient(cluster, pods, holder));
  const leases = await onRoutes((pods, { ttl }) => holdUntilExpired(cluster, pods, ttl));
  const first = cluster.pods[0] as Pod;
  const abandoned = { ID: BigInt(String((await cluster.call(first, "LeaseGrant", { TTL: 2 }))["ID"])) };
  const sum = async (finishes: readonly (() => Promise<number>)[]) =>
    (await Promise.all(finishes.map((finish) => finish()))).reduce((a, b) => a + b, 0);
  return async () => {
    const lost = await Promise.all(sessions.map(sum));
    return {
      ...Object.fromEntries(holders.map(({ ttl, leases }, i) => [`given up, ${leases} x ${ttl} s`, lost[i]])),
      "leases expired": await sum(leases.flat()),
      "abandoned lease kept":
        Number((await cluster.call(first, "LeaseTimeToLive", abandoned))["TTL"]) < 0 ? 0 : 1,
    };
  };
}

/** The returned function ends the client, and resolves to the number of leases that it had given up. */
export async function holdWithGoClient(
  cluster: LimitedCluster,
  pods: readonly Pod[],
  { ttl, leases }: Holder,
) {
  const login = "token" in cluster.metadata ? [`-user=${rootLogin.name}:${rootLogin.password}`] : [];
  const args = [
    ...["hold", `-endpoints=${pods.map(({ endpoint }) => endpoint).join()}`, `-cacert=${cluster.caFile}`],
    ...[...login, `-ttl=${ttl}`, `-leases=${leases}`],
  ];
  const child = spawn(await toolPath("clientv3-checks"), args, { stdio: ["pipe", "pipe", "inherit"] });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  assert.equal((await lines.next()).value, "holding");
  return async (): Promise<number> => {
    child.stdin.end();
    return Number((await lines.next()).value);
  };
}

/** The returned function ends the renewals, and resolves to 1 if the lease had expired, or else 0. */
async function holdUntilExpired(cluster: LimitedCluster, pods: readonly Pod[], ttl: number) {
  const id = BigInt(String((await cluster.call(pods[0] as Pod, "LeaseGrant", { TTL: ttl }))["ID"]));
  const open = () =>
    (pods.find(({ process }) => process) ?? (pods[0] as Pod)).client.keepAlive(cluster.metadata);
  let stream = open();
  const renew = () => {
    if (stream.ended !== undefined) stream = open();
    stream.send({ ID: id });
  };
  renew();
  const timer = setInterval(renew, (ttl * 1000) / 3);
  return async (): Promise<number> => {
    const status = await cluster.call(pods[0] as Pod, "LeaseTimeToLive", { ID: id });
    clearInterval(timer);
    stream.cancel();
    return Number(status["TTL"]) < 0 ? 1 : 0;
  };
}

/** The timeouts of the operator's probes. It does not use /health, which gets the timeout of /readyz. */
const probeTimeoutsMs = { "/livez": 10_000, "/readyz": 5_000, "/health": 5_000 };
/** More often than the kubelet, to get enough samples. */
const probeIntervalMs = 2_000;

/** Probes the running members. */
export function probe(cluster: LimitedCluster): Finish {
  const figures = { "probes failed": 0, "slowest probe ms": 0 };
  let isRunning = true;
  const loops = cluster.pods.flatMap((pod) =>
    Object.entries(probeTimeoutsMs).map(async ([path, timeoutMs], i) => {
      for (await sleep((i * probeIntervalMs) / 3); isRunning; await sleep(probeIntervalMs)) {
        const { process } = pod;
        const startMs = performance.now();
        const isOk = await responds(pod.metricsUrl + path, timeoutMs);
        if (process === undefined || process !== pod.process) continue;
        if (!isOk) figures["probes failed"]++;
        figures["slowest probe ms"] = Math.max(figures["slowest probe ms"], performance.now() - startMs);
      }
    }),
  );
  return async () => {
    isRunning = false;
    await Promise.all(loops);
    return figures;
  };
}

/** Like the kubelet, it opens a connection for each request. */
export function responds(url: string, timeoutMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    get(url, { agent: false, signal: AbortSignal.timeout(timeoutMs) }, (response) => {
      response.resume().on("close", () => resolve(response.complete && response.statusCode === 200));
    }).on("error", () => resolve(false));
  });
}
