// The cost of the Usage service on one member.
//
//   npm run bench -- usage [--keys 1000000] [--value-bytes 256] [--order random|sorted] [--rounds 5]
//   npm run bench -- usage --profile [--rounds 5]
//
// The first form times the scans, and concurrent puts. The keys have Kubernetes' layout, and a tenth of them is written
// twice to create history. The second form reports the share of the main thread's CPU profile that traffic accounting
// for Top uses.

import { once } from "node:events";
import type { Profiler } from "node:inspector";
import { parseArgs } from "node:util";
import { MemberClient } from "../../node/common/etcd-client/member-client.ts";
import { utf8 } from "../../node/lib/bytes.ts";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { codecs } from "../../node/wire/codecs.ts";
import { ChildrenView } from "../../node/wire/rpc.ts";
import { services } from "../../node/wire/services.ts";
import { putRegistryKeys } from "../e2e/usage/support.ts";
import { type Member, start } from "../tools/member.ts";
import { freePorts } from "../tools/ports.ts";
import { contenderOf } from "./contenders.ts";
import { h2load } from "./load.ts";
import { Puts } from "./puts.ts";
import { largeQuotaFlags } from "./workloads.ts";

const { values: args } = parseArgs({
  options: {
    keys: { type: "string", default: "1000000" },
    "value-bytes": { type: "string", default: "256" },
    order: { type: "string", default: "random" },
    rounds: { type: "string", default: "5" },
    profile: { type: "boolean", default: false },
  },
});
const rounds = Number(args.rounds);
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

const inspector = `127.0.0.1:${(await freePorts()).client}`;
// The profile finds the accounting code by its source paths.
const contender = contenderOf("etcdlike");
const env = { ...contender.env, ...(args.profile && { NODE_OPTIONS: `--inspect=${inspector}` }) };
const member = await start({ ...contender, flags: largeQuotaFlags, env });
try {
  await (args.profile ? profileCounting(member, inspector) : measureScans(member));
} finally {
  await member.stop();
}
exitProcess(0);
