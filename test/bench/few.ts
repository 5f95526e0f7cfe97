// Low concurrency, as in most clusters: kube-apiserver's writes and reads and plain puts, with 1 to 64 requests in
// flight and values of 256 bytes to 16 kB. All contenders run at the same time, and each row is measured on one after
// the other.
//
//   npm run bench:few -- [--rounds N] [--calls N] [--work put,create,update,get,list] [--values 256,2048,16384]
//                        [--in-flight 1,4,16,64] [--members etcd,etcdlike] [--size 3] [--round-trip MS]
//
// The rows report CPU time per request, which is least affected by other load on the machine, and per thread for
// etcdlike. `--members` takes the names in contenders.ts. With `--size`, each contender is a cluster and requests go to
// its leader: CPU time is the sum over all members, and memory is the leader's. `--round-trip` (needs root) is the
// round-trip time between the client and a single member, or between the members of a cluster, in which case the
// client's is half of that.
import { parseArgs } from "node:util";
import { must } from "../../node/lib/assert.ts";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { TestClient } from "../conformance/client.ts";
import { encode, type InputMessage } from "../conformance/messages.ts";
import { Cluster, type Host } from "../tools/cluster.ts";
import type { Member } from "../tools/member.ts";
import { isOutside, Network, runInside } from "../tools/network.ts";
import { toolPath } from "../tools/toolchain.ts";
import { CallClient } from "./calls.ts";
import { leaderOf } from "./cluster.ts";
import { contendersOf } from "./contenders.ts";
import { quantile, warmUpDivisor } from "./load.ts";
import { memoryOf, type ThreadTimes, threadTimesOf } from "./process.ts";
import { median } from "./table.ts";
import { largeQuotaFlags } from "./workloads.ts";

const { values: args } = parseArgs({
  options: {
    rounds: { type: "string", default: "3" },
    calls: { type: "string", default: "4000" },
    work: { type: "string", default: "put,create,update,get,list" },
    values: { type: "string", default: "256,2048,16384" },
    "in-flight": { type: "string", default: "1,4,16,64" },
    members: { type: "string", default: "etcd,etcdlike" },
    size: { type: "string", default: "1" },
    "round-trip": { type: "string", default: "0" },
  },
});

const memberCount = Number(args.size);
const roundTripMs = Number(args["round-trip"]);
/** With a network delay, a row sends only as many requests as fit into this time. */
const rowMs = 2_000;
const pageKeys = 500;
const placeholder = "00000000";
const warmUpCalls = 20_000;
const warmUpInFlight = 64;
const warmUpValueBytes = 1_024;

interface Work {
  readonly path: string;
  readonly type: string;
  /** The eight zeros in the request are replaced by the key number. */
  readonly request: (prefix: string, value: string) => InputMessage;
  /** Returns the key number for the nth request. */
  readonly key: (call: number) => number;
  /** The number of keys to create beforehand. */
  readonly keys: number;
  /** The cost of one request relative to a simple one. The request count is divided by it. */
  readonly weight: number;
}

const create = {
  path: "/etcdserverpb.KV/Txn",
  type: "TxnRequest",
  request: (prefix: string, value: string) => ({
    compare: [{ key: prefix + placeholder, target: "MOD", result: "EQUAL", mod_revision: 0 }],
    success: [{ request_put: { key: prefix + placeholder, value } }],
  }),
  key: (call: number) => call,
  keys: 0,
  weight: 1,
};

const works: Readonly<Record<string, Work>> = {
  put: {
    path: "/etcdserverpb.KV/Put",
    type: "PutRequest",
    request: (prefix, value) => ({ key: prefix + placeholder, value }),
    key: (call) => call % 1_000,
    keys: 0,
    weight: 1,
  },
  create,
  update: {
    path: create.path,
    type: create.type,
    request: (prefix, value) => ({
      compare: [{ key: prefix + placeholder, target: "MOD", result: "GREATER", mod_revision: 0 }],
      success: [{ request_put: { key: prefix + placeholder, value } }],
      failure: [{ request_range: { key: prefix + placeholder } }],
    }),
    key: (call) => (call * 7) % 2_000,
    keys: 2_000,
    weight: 1,
  },
  get: {
    path: "/etcdserverpb.KV/Range",
    type: "RangeRequest",
    request: (prefix) => ({ key: prefix + placeholder }),
    key: (call) => (call * 7) % 2_000,
    keys: 2_000,
    weight: 1,
  },
  list: {
    path: "/etcdserverpb.KV/Range",
    type: "RangeRequest",
    request: (prefix) => ({ key: prefix + placeholder, range_end: `${prefix}:`, limit: pageKeys }),
    key: (call) => (call % 4) * pageKeys,
    keys: 2_000,
    weight: 40,
  },
};

interface Row {
  readonly cpuUs: number;
  readonly threadsUs: ReadonlyMap<string, number>;
  readonly callsPerSecond: number;
  readonly residentMib: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** Requests differ only in the eight digits, so they are patched into one encoded template. */
function requestsOf(work: Work, prefix: string, valueBytes: number): (call: number) => Uint8Array {
  const template = encode(work.type, work.request(prefix, "v".repeat(valueBytes)));
  const offsets: number[] = [];
  const next = (from: number) => template.indexOf(placeholder, from);
  for (let at = next(0); at >= 0; at = next(at + placeholder.length)) offsets.push(at);
  return (call) => {
    const bytes = Buffer.from(template);
    const digits = String(work.key(call)).padStart(placeholder.length, "0");
    for (const offset of offsets) bytes.write(digits, offset, "latin1");
    return bytes;
  };
}

async function fill(member: Member, prefix: string, valueBytes: number, keys: number): Promise<void> {
  if (keys === 0) return;
  const client = await CallClient.open(member.endpoint, create.path);
  await client.run(keys, 16, requestsOf(create, prefix, valueBytes));
  client.close();
}

function chosenWorks(): ReadonlyMap<string, Work> {
  return new Map(args.work.split(",").map((name) => [name, must(works[name], "no such work", { name })]));
}

/** Production members run for months, so measure only JIT-compiled code. High concurrency warms it up fastest. */
async function warmUp(member: Member): Promise<void> {
  for (const work of chosenWorks().values()) {
    const prefix = `/registry/warm-up/${work.path}${work.weight}/`;
    await fill(member, prefix, warmUpValueBytes, work.keys);
    const client = await CallClient.open(member.endpoint, work.path);
    const calls = Math.ceil(warmUpCalls / work.weight);
    await client.run(calls, warmUpInFlight, requestsOf(work, prefix, warmUpValueBytes));
    client.close();
  }
}

let rowNumber = 0;

async function measure(cluster: Cluster, work: Work, valueBytes: number, inFlight: number): Promise<Row> {
  const member = await leaderOf(cluster);
  const prefix = `/registry/configmaps/bench-${rowNumber++}/`;
  await fill(member, prefix, valueBytes, work.keys);
  const client = await CallClient.open(member.endpoint, work.path);
  try {
    const request = requestsOf(work, prefix, valueBytes);
    const wanted = Math.min(Number(args.calls) / work.weight, (inFlight * rowMs) / roundTripMs);
    const calls = Math.max(inFlight, Math.ceil(wanted));
    const firstCalls = Math.ceil(calls / warmUpDivisor);
    await client.run(firstCalls, inFlight, request);
    const before = await threadTimesOfAll(cluster);
    const startedMs = performance.now();
    const durationsMs = await client.run(calls, inFlight, (call) => request(firstCalls + call));
    const callsPerSecond = (calls * 1_000) / (performance.now() - startedMs);
    const threadsUs = spent(before, await threadTimesOfAll(cluster), calls);
    const sorted = [...durationsMs].sort((a, b) => a - b);
    return {
      cpuUs: [...threadsUs.values()].reduce((sum, us) => sum + us, 0),
      threadsUs,
      callsPerSecond,
      residentMib: (await memoryOf(member)).residentMib,
      p50Ms: quantile(sorted, 0.5),
      p99Ms: quantile(sorted, 0.99),
    };
  } finally {
    client.close();
  }
}

async function threadTimesOfAll({ members }: Cluster): Promise<ThreadTimes> {
  const times = await Promise.all(
    members.map(({ process }) => threadTimesOf(must(process, "the member runs").pid)),
  );
  return new Map(times.flatMap((one) => [...one]));
}

/** Returns the CPU microseconds per request, by thread name. */
function spent(before: ThreadTimes, after: ThreadTimes, calls: number): Map<string, number> {
  const byName = new Map<string, number>();
  for (const [id, { name, seconds }] of after) {
    const us = ((seconds - (before.get(id)?.seconds ?? 0)) * 1e6) / calls;
    byName.set(name, (byName.get(name) ?? 0) + us);
  }
  return byName;
}

function middle(rows: readonly Row[], of: (row: Row) => number): number {
  return median(rows.map(of));
}

function describe(rows: readonly Row[], showsThreads: boolean): string {
  const us = middle(rows, (row) => row.cpuUs).toFixed(0);
  const latency = `${middle(rows, (row) => row.p50Ms).toFixed(2)}/${middle(rows, (row) => row.p99Ms).toFixed(2)}`;
  const rate = middle(rows, (row) => row.callsPerSecond).toFixed(0);
  const memory = middle(rows, (row) => row.residentMib).toFixed(0);
  const figures = `${us.padStart(6)} us ${rate.padStart(6)}/s ${latency.padStart(12)} ms ${memory.padStart(4)} MiB`;
  if (!showsThreads) return figures;
  const names = [...new Set(rows.flatMap((row) => [...row.threadsUs.keys()]))];
  const threads = names
    .map((name) => ({ name, us: middle(rows, (row) => row.threadsUs.get(name) ?? 0) }))
    .filter((one) => one.us >= 1)
    .map((one) => `${one.name} ${one.us.toFixed(0)}`);
  return `${figures} (${threads.join(", ")})`;
}

/** Sets up the delayed network, and returns the hosts that every contender uses. Returns none for loopback. */
async function setUpNetwork(): Promise<readonly Host[]> {
  if (roundTripMs === 0) return [];
  if (isOutside) {
    await toolPath("etcd");
    await runInside({ namespaces: ["net"] });
  }
  const network = new Network();
  // Packets between two members cross the links of both.
  const wire = { roundTripMs: memberCount === 1 ? roundTripMs : roundTripMs / 2 };
  const hosts: Host[] = [];
  while (hosts.length < memberCount) hosts.push(await network.addLink(wire));
  return hosts;
}

const hosts = await setUpNetwork();
const contenders = contendersOf(args.members);
const clusters: Cluster[] = [];
for (const { kind, program } of contenders) {
  const kinds = Array.from({ length: memberCount }, () => kind);
  const cluster = await Cluster.start({ kinds, program, hosts, flags: largeQuotaFlags, isVerified: false });
  await warmUp(await leaderOf(cluster));
  clusters.push(cluster);
}

console.log(
  `ratios of CPU time and throughput; CPU time per request, requests per second, p50/p99 of the latency and resident memory of ${args.members}; ${args.rounds} rounds`,
);
for (const [workName, work] of chosenWorks())
  for (const valueBytes of args.values.split(",").map(Number))
    for (const inFlight of args["in-flight"].split(",").map(Number)) {
      const rows: Row[][] = clusters.map(() => []);
      for (let round = 0; round < Number(args.rounds); round++)
        for (const [i, cluster] of clusters.entries())
          rows[i]?.push(await measure(cluster, work, valueBytes, inFlight));
      const ratio = (of: (row: Row) => number) =>
        (middle(rows.at(-1) ?? [], of) / middle(rows[0] ?? [], of)).toFixed(2);
      const cells = rows.map((one, i) => describe(one, contenders[i]?.kind !== "etcd"));
      const title = `${workName} ${valueBytes} B x ${inFlight}`.padEnd(22);
      console.log(
        `${title}${ratio((row) => row.cpuUs)} ${ratio((row) => row.callsPerSecond)}  ${cells.join(" | ")}`,
      );
    }

// One more request after all rows shows that the members still serve.
for (const cluster of clusters) {
  const leader = await leaderOf(cluster);
  const client = new TestClient(leader.endpoint);
  const outcome = await client.call("Put", { key: "end", value: "" });
  client.close();
  await cluster.stop();
  if (!outcome.ok) throw new Error(`${leader.kind} rejects a put at the end: ${outcome.text}`);
}
exitProcess(0);
