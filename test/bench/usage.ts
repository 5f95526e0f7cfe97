// The cost of the Usage service on one member.
//
//   npm run bench -- usage [--keys 1000000] [--value-bytes 256] [--order random|sorted] [--rounds 5]
//   npm run bench -- usage --profile [--rounds 5]
//   npm run bench -- usage --baseline CHECKOUT [--rounds 15]
//
// The first form times the scans, and concurrent puts. The keys have Kubernetes' layout, and a tenth of them is written
// twice to create history. The second form reports the share of the main thread's CPU profile that traffic accounting
// for Top uses. The third compares the CPU time per request with another checkout, and needs an idle machine.

import { once } from "node:events";
import type { Profiler } from "node:inspector";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { MemberClient } from "../../node/common/etcd-client/member-client.ts";
import { utf8 } from "../../node/lib/bytes.ts";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { codecs } from "../../node/wire/codecs.ts";
import { ChildrenView } from "../../node/wire/rpc.ts";
import { services } from "../../node/wire/services.ts";
import { putRegistryKeys } from "../e2e/usage/support.ts";
import { sourceProgram } from "../tools/bundle.ts";
import { type Member, start } from "../tools/member.ts";
import { freePorts } from "../tools/ports.ts";
import { h2load, quantile } from "./load.ts";
import { preciseCpuSecondsOf } from "./process.ts";
import { Puts } from "./puts.ts";
import { largeQuotaFlags } from "./workloads.ts";

const { values: args } = parseArgs({
  options: {
    keys: { type: "string", default: "1000000" },
    "value-bytes": { type: "string", default: "256" },
    order: { type: "string", default: "random" },
    rounds: { type: "string" },
    profile: { type: "boolean", default: false },
    baseline: { type: "string" },
  },
});
const rounds = Number(args.rounds ?? (args.baseline === undefined ? 5 : 15));
const timeoutMs = 600_000;

const key = "/registry/pods/default/web-0";
const workloads = [
  { path: services.kv.put.path, type: "PutRequest", request: { key, value: "v".repeat(256) } },
  { path: services.kv.range.path, type: "RangeRequest", request: { key } },
].flatMap((call) =>
  [
    { calls: 100_000, connections: 10, streams: 100 },
    { calls: 30_000, connections: 4, streams: 4 },
    { calls: 10_000, connections: 1, streams: 1 },
  ].map((load) => ({ call, load, name: `${call.type}, ${load.connections * load.streams} in flight` })),
);

async function measureScans(member: Member): Promise<void> {
  const client = new MemberClient(member.clientUrl, { tls: undefined, login: undefined });
  const children = (view: keyof typeof ChildrenView, prefix: string) => () => {
    const request = codecs.ChildrenRequest.create({ view: ChildrenView[view], prefix: utf8(prefix) });
    return client.call(services.usage.children, request, timeoutMs);
  };
  const searchAll = async () => {
    let request = codecs.SearchRequest.create({ pattern: utf8("*/ns-7/*-missing"), isGlob: true });
    do request = { ...request, startKey: (await client.call(services.usage.search, request)).nextKey };
    while (request.startKey.length > 0);
  };
  const measure = async (name: string, request: () => Promise<unknown>) => {
    const times: string[] = [];
    for (let round = 0; round < rounds; round++) {
      const startedMs = performance.now();
      await request();
      times.push((performance.now() - startedMs).toFixed(0));
    }
    console.log(`${name.padEnd(32)} ${times.join(" ")} ms`);
  };
  const load = { valueBytes: Number(args["value-bytes"]), isSorted: args.order === "sorted" };
  await putRegistryKeys(client, { ...load, count: Number(args.keys) });
  await putRegistryKeys(client, { ...load, count: Number(args.keys), share: 0.1 });
  for (const view of ["NAMES", "BY_KEY", "BY_SIZE"] as const) {
    for (const prefix of ["/registry/pods/", "/registry/", "/"])
      await measure(`${view} of ${prefix}`, children(view, prefix));
  }
  await measure("Search through all keys", searchAll);
  await measure("Top", () => client.call(services.usage.top, { limit: 100 }));
  const puts = new Puts(member);
  await measure("BY_SIZE of /, with puts", children("BY_SIZE", "/"));
  console.log("puts meanwhile", await puts.stop());
  client.close();
}

async function compareCpu(members: readonly [ours: Member, baseline: Member]): Promise<void> {
  for (const { name, call, load } of workloads) {
    const cpuMicrosOf = async (member: Member) => {
      const before = await preciseCpuSecondsOf(member.pid);
      await h2load(member, call, load.calls, load);
      return (1e6 * ((await preciseCpuSecondsOf(member.pid)) - before)) / load.calls;
    };
    const ratios: number[] = [];
    const micros: number[] = [];
    // Negative rounds warm up. The order changes in every round.
    for (let round = -2; round < rounds; round++) {
      const cpu: [number, number] = [0, 0];
      for (const i of round % 2 === 0 ? ([0, 1] as const) : ([1, 0] as const))
        cpu[i] = await cpuMicrosOf(members[i]);
      if (round < 0) continue;
      ratios.push(cpu[0] / cpu[1]);
      micros.push(cpu[1]);
    }
    for (const list of [ratios, micros]) list.sort((a, b) => a - b);
    const [low, median, high] = [0.25, 0.5, 0.75].map((q) => quantile(ratios, q).toFixed(3));
    console.log(
      `${name}: ${median} times the baseline's ` +
        `${quantile(micros, 0.5).toFixed(1)} µs of CPU (quartiles ${low} and ${high})`,
    );
  }
}

/** Returns the share of non-idle samples that have the traffic accounting code on their stack. */
function countingShare({ nodes }: Profiler.Profile): number {
  const counted = new Set<number>();
  let [countingHits, hits] = [0, 0];
  // A node comes after its parent.
  for (const { id, callFrame, hitCount = 0, children = [] } of nodes) {
    if (callFrame.functionName !== "(idle)") hits += hitCount;
    if (!counted.has(id) && !/\/(core|api)\/usage\//.test(callFrame.url)) continue;
    countingHits += hitCount;
    for (const child of children) counted.add(child);
  }
  return countingHits / hits;
}

async function profileCounting(member: Member, inspector: string): Promise<void> {
  const [target] = (await (await fetch(`http://${inspector}/json`)).json()) as [
    { webSocketDebuggerUrl: string },
  ];
  const socket = new WebSocket(target.webSocketDebuggerUrl);
  await once(socket, "open");
  const send = async (method: string): Promise<Profiler.StopReturnType> => {
    socket.send(JSON.stringify({ id: 1, method }));
    return JSON.parse((await once(socket, "message"))[0].data).result;
  };
  const profile = async (name: string, run: () => Promise<unknown>) => {
    const percents: string[] = [];
    await run();
    for (let round = 0; round < rounds; round++) {
      await send("Profiler.start");
      await run();
      percents.push((100 * countingShare((await send("Profiler.stop")).profile)).toFixed(1));
    }
    console.log(`${name.padEnd(32)} ${percents.join(" ")} %`);
  };
  await send("Profiler.enable");
  for (const { name, call, load } of workloads)
    await profile(name, () => h2load(member, call, load.calls, load));
  const client = new MemberClient(member.clientUrl, { tls: undefined, login: undefined });
  const load = { count: 50_000, valueBytes: 256, isSorted: false };
  await profile("Txn of 125 scattered puts", () => putRegistryKeys(client, load));
  client.close();
  socket.close();
}

const flags = [...largeQuotaFlags];
const inspector = `127.0.0.1:${(await freePorts()).client}`;
const env = args.profile ? { NODE_OPTIONS: `--inspect=${inspector}` } : {};
const member = await start({ kind: "etcdlike", flags, env, program: sourceProgram });
try {
  if (args.profile) await profileCounting(member, inspector);
  else if (args.baseline === undefined) await measureScans(member);
  else {
    const baseline = await start({
      kind: "etcdlike",
      flags,
      program: join(resolve(args.baseline), "node", "bin.mjs"),
    });
    await compareCpu([member, baseline]).finally(() => baseline.stop());
  }
} finally {
  await member.stop();
}
exitProcess(0);
