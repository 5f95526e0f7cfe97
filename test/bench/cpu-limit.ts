// Compares etcd and etcdlike under a cgroup CPU limit. It takes one cluster through a list of situations, and reports
// elections, lost leases and failed probes for each. It needs root, and about 8 minutes for each contender.
//
//   npm run bench -- cpu-limit [--members etcd,built] [--millicores 100] [--size 3] [--seconds 15] [--rounds 1]
//                                [--only PART-OF-NAME,...]
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../../node/lib/assert.ts";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import type { InputMessage, Message } from "../conformance/messages.ts";
import { Container } from "../tools/container.ts";
import { etcdctl } from "../tools/etcdctl.ts";
import { type Contender, contendersOf } from "./contenders.ts";
import { holdLeases, probe, responds, rootLogin } from "./cpu-observers.ts";
import { LimitedCluster, memoryBytes, type Pod } from "./limited-cluster.ts";
import { preciseCpuSecondsOf } from "./process.ts";
import { Table } from "./table.ts";

const { values: args } = parseArgs({
  options: {
    members: { type: "string", default: "etcd,built" },
    millicores: { type: "string", default: "100" },
    size: { type: "string", default: "3" },
    seconds: { type: "string", default: "15" },
    rounds: { type: "string", default: "1" },
    only: { type: "string", default: "" },
  },
});
const [millicores, size, durationMs] = [
  Number(args.millicores),
  Number(args.size),
  Number(args.seconds) * 1000,
];
const keyCount = 20_000;
const keysPerTxn = 100;
const value = "v".repeat(1000);
const pauseMs = 4000;
const cpuCount = availableParallelism();

type Figures = Record<string, number>;

interface Situation {
  readonly name: string;
  readonly run: (cluster: LimitedCluster, leader: Pod) => Promise<Figures | undefined>;
  /** Runs before the observers start. */
  readonly prepare?: (cluster: LimitedCluster, leader: Pod) => Promise<void>;
  /** The members that each lease holder uses. By default, each member has holders that use only it. */
  readonly routes?: (pods: Pod[], leader: Pod) => Pod[][];
}

const keyOf = (i: number) => `key/${String((i * 7919) % keyCount).padStart(5, "0")}`;
const put = (i: number) => ["Put", { key: keyOf(i), value }] as const;
const putOrGet = (i: number) => (i % 2 === 0 ? put(i) : (["Range", { key: keyOf(i) }] as const));
const viaFollowers = (pods: Pod[], leader: Pod) => pods.flatMap((pod) => (pod === leader ? [] : [[pod]]));

const situations: readonly Situation[] = [
  { name: "idle", run: (cluster) => withCpu(cluster, () => sleep(durationMs, {})) },
  {
    name: "light load",
    run: (cluster) => withCpu(cluster, () => load(cluster, { clients: 3, pauseMs: 100 }, putOrGet)),
  },
  { name: "overload with puts", run: (cluster) => load(cluster, { clients: 300 }, put) },
  {
    name: "overload with transactions",
    run: (cluster) =>
      load(cluster, { clients: 12 }, (i) => {
        const puts = Array.from({ length: keysPerTxn }, (_, j) => ({
          request_put: put(i * keysPerTxn + j)[1],
        }));
        return ["Txn", { success: puts }];
      }),
  },
  {
    name: "overload with lists",
    run: (cluster) =>
      load(cluster, { clients: 12 }, () => ["Range", { key: "key/", range_end: "key0", limit: 2000 }]),
  },
  {
    name: "compaction",
    async run(cluster, leader) {
      const { revision } = (await cluster.call(leader, "Status"))["header"] as Message;
      return timed(() => leader.client.call("Compact", { revision: Number(revision), physical: true }));
    },
  },
  { name: "defragmentation", run: (cluster, leader) => timed(() => cluster.call(leader, "Defragment")) },
  {
    name: "snapshot",
    run: ({ caFile, directory }, { endpoint }) =>
      timed(() =>
        etcdctl(
          endpoint,
          `--cacert=${caFile}`,
          "--command-timeout=5m",
          "snapshot",
          "save",
          join(directory, "db"),
        ),
      ),
  },
  {
    name: "metrics scrape",
    run: ({ pods }) =>
      timed(() => Promise.all(pods.map((pod) => responds(`${pod.metricsUrl}/metrics`, 10_000)))),
  },
  { name: "paused leader", routes: viaFollowers, run: (_, leader) => pause([leader]) },
  { name: "paused members", run: ({ pods }) => pause(pods) },
  {
    name: "killed leader",
    routes: viaFollowers,
    async run(cluster, leader) {
      await cluster.end(leader, "kill");
      const survivor = cluster.pods.find((pod) => pod !== leader);
      const failover = survivor && { "first write s": await secondsUntilWrite(survivor) };
      return { ...failover, "restart s": await cluster.run(leader) };
    },
  },
  {
    name: "rolling restart",
    routes: (pods) =>
      pods.length === 1 ? [] : pods.map((pod) => [pod, ...pods.filter((one) => one !== pod)]),
    run: (cluster, leader) =>
      timed(async () => {
        for (const pod of [...cluster.pods.filter((one) => one !== leader), leader]) {
          await cluster.end(pod, "stop");
          await cluster.run(pod);
          await eventually("the member is ready", () => responds(`${pod.metricsUrl}/readyz`, 5000));
        }
      }),
  },
  { name: "starved host", run: starve },
  {
    name: "logins",
    async prepare(cluster, leader) {
      await cluster.call(leader, "UserAdd", rootLogin);
      await cluster.call(leader, "UserGrantRole", { user: "root", role: "root" });
      await cluster.call(leader, "AuthEnable");
      cluster.metadata = { token: String((await cluster.call(leader, "Authenticate", rootLogin))["token"]) };
    },
    run: (cluster) => load(cluster, { clients: 12 }, () => ["Authenticate", rootLogin]),
  },
];

/** Each client sends one request at a time to one member. */
async function load(
  cluster: LimitedCluster,
  { clients, pauseMs = 0 }: { readonly clients: number; readonly pauseMs?: number },
  requestOf: (i: number) => readonly [method: string, request: InputMessage],
): Promise<Figures> {
  const connections = cluster.pods.map((pod) => cluster.connect(pod));
  const startMs = performance.now();
  let [sent, failed] = [0, 0];
  const loops = Array.from({ length: clients }, async (_, i) => {
    const client = must(connections[i % connections.length], "each member has a connection");
    while (performance.now() < startMs + durationMs) {
      const { ok } = await client.call(...requestOf(sent++));
      if (!ok) failed++;
      if (!ok || pauseMs > 0) await sleep(Math.max(pauseMs, 100));
    }
  });
  await Promise.all(loops);
  for (const client of connections) client.close();
  return {
    "requests/s": ((sent - failed) * 1000) / (performance.now() - startMs),
    "requests failed": failed,
  };
}

async function timed(work: () => Promise<unknown>): Promise<Figures> {
  const startMs = performance.now();
  await work();
  return { seconds: (performance.now() - startMs) / 1000 };
}

async function withCpu({ pods }: LimitedCluster, work: () => Promise<Figures>): Promise<Figures> {
  const read = () =>
    Promise.all(pods.map(({ process }) => preciseCpuSecondsOf(must(process, "it runs").pid)));
  const [before, startMs] = [await read(), performance.now()];
  const figures = await work();
  const seconds = Math.max(...(await read()).map((after, i) => after - (before[i] ?? 0)));
  return { ...figures, "busiest member, mCPU": (seconds * 1e6) / (performance.now() - startMs) };
}

async function pause(pods: readonly Pod[]): Promise<undefined> {
  const pids = pods.map((pod) => must(pod.process, "it runs").pid);
  for (const pid of pids) process.kill(pid, "SIGSTOP");
  await sleep(pauseMs);
  for (const pid of pids) process.kill(pid, "SIGCONT");
}

/** A lost proposal times out only after seconds, so further writes are sent meanwhile. */
async function secondsUntilWrite({ client }: Pod): Promise<number> {
  const startMs = performance.now();
  let seconds: number | undefined;
  for (let i = 0; seconds === undefined && i < 600; i++) {
    void client.call(...put(i)).then(({ ok }) => {
      if (ok) seconds ??= (performance.now() - startMs) / 1000;
    });
    await sleep(100);
  }
  return seconds ?? Number.NaN;
}

/** Gives the members the weight of a CPU request as large as their limit, beside busy loops with 4,096 shares a CPU. */
async function starve(cluster: LimitedCluster): Promise<Figures> {
  const neighbor = new Container({ millicores: 1000 * cpuCount, memoryBytes });
  neighbor.setShares(4096 * cpuCount);
  const loop = [...neighbor.prefix, "timeout", "600", "sh", "-c", "while :; do :; done"];
  const loops = Array.from({ length: cpuCount }, () => spawn("env", loop));
  for (const { container } of cluster.pods) container.setShares(millicores);
  try {
    return await load(cluster, { clients: 3, pauseMs: 100 }, putOrGet);
  } finally {
    for (const { container } of cluster.pods) container.setShares();
    await Promise.all(loops.map((child) => child.kill() && once(child, "close")));
    neighbor.remove();
  }
}

/** Writes every key without a limit, so that all contenders have the same data. */
async function fill(cluster: LimitedCluster): Promise<void> {
  const { pod } = await cluster.leader();
  for (const { container } of cluster.pods) container.setLimit(1000);
  for (let i = 0; i < keyCount; i += keysPerTxn) {
    const success = Array.from({ length: keysPerTxn }, (_, j) => ({ request_put: put(i + j)[1] }));
    await cluster.call(pod, "Txn", { success });
  }
  for (const { container } of cluster.pods) container.setLimit(millicores);
}

async function observe(cluster: LimitedCluster, situation: Situation): Promise<Figures> {
  await situation.prepare?.(cluster, (await cluster.leader()).pod);
  const { pod: leader, term } = await cluster.leader();
  const routes = situation.routes?.(cluster.pods, leader) ?? cluster.pods.map((pod) => [pod]);
  const finishes = [await holdLeases(cluster, routes), probe(cluster)];
  await sleep(2000);
  const figures = await situation.run(cluster, leader);
  // A lease may expire after the cause has passed.
  await sleep(5000);
  const observed = await Promise.all(finishes.map((finish) => finish()));
  return Object.assign({ ...figures, elections: (await cluster.leader()).term - term }, ...observed);
}

async function measure(contender: Contender, table: Table): Promise<void> {
  const report = (name: string, figures: Figures) => {
    for (const [measure, value] of Object.entries(figures)) table.add(name, measure, contender.name, value);
    const cells = Object.entries(figures).map(([measure, value]) => `${measure} ${Number(value.toFixed(1))}`);
    console.error(`${contender.name}, ${name}: ${cells.join("; ")}`);
  };
  const cluster = new LimitedCluster(contender);
  try {
    await cluster.prepare({ size, millicores });
    const seconds = await Promise.all(cluster.pods.map((pod) => cluster.run(pod)));
    report("first start", { seconds: Math.max(...seconds), term: (await cluster.leader()).term });
    await fill(cluster);
    for (const situation of situations)
      if (args.only.split(",").some((part) => situation.name.includes(part)))
        report(situation.name, await observe(cluster, situation));
  } finally {
    await cluster.remove();
  }
}

// The clients get a container too, so that other processes on the machine do not delay their renewals.
if (process.env["CPU_LIMIT_CLIENTS"] === undefined) {
  const clients = new Container({ millicores: 1000 * cpuCount, memoryBytes: 8 * memoryBytes });
  const { status } = spawnSync("env", ["CPU_LIMIT_CLIENTS=1", ...clients.prefix, ...process.argv], {
    stdio: "inherit",
  });
  clients.remove();
  exitProcess(status ?? 1);
}
const contenders = contendersOf(args.members);
const table = new Table(contenders.map(({ name }) => name));
for (let round = 0; round < Number(args.rounds); round++)
  for (const contender of contenders) await measure(contender, table);
table.print();
exitProcess(0);
