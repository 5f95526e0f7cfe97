// Requests generated from the proto descriptors, for every RPC, caller and transport.
//
//   node test/requests/main.ts [--seed N] [--requests N] [--only RPC] [PART...]
//
// The part `compare` sends them to etcdlike and to a real etcd 3.6, and compares the responses. The parts `etcd-3.5`,
// `etcd` and `etcd-3.7` send them through an etcd member of that release, in a cluster with two etcdlike members, which
// must apply whatever it proposes. No member may exit, and all must restart with the same data.
//
// A full run sends every request with every caller and transport. A short run sends samples, see `shortForms`.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { parseArgs } from "node:util";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { Cluster, type ClusterMember, type ClusterOptions } from "../tools/cluster.ts";
import {
  crashesEtcd35,
  deviations,
  rewrittenForEtcd,
  skippedBesideEtcd,
  toleratedReplies,
} from "./deviations.ts";
import { type RunOptions, sendRequests, serverFlags } from "./run.ts";
import { Subject } from "./subject.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { seed: { type: "string", default: "1" }, requests: { type: "string" }, only: { type: "string" } },
});
const options = { seed: Number(values.seed), only: values.only };

/** Even in a short run, the comparison sends every request at least once. */
const shortForms = {
  compare: { requestsMax: 5, openRequestsMax: { gRPC: Infinity, JSON: 30 } },
  mixed: { requestsMax: 1, openRequestsMax: { gRPC: 20 } },
} as const;

function sizeOf(form: keyof typeof shortForms): Pick<RunOptions, "requestsMax" | "openRequestsMax"> {
  if (values.requests !== undefined) return { requestsMax: Number(values.requests) };
  return isFull ? { requestsMax: Infinity } : shortForms[form];
}

const problemsShownMax = 60;

async function using<T>(
  clusterOptions: Omit<ClusterOptions, "flags">,
  work: (cluster: Cluster) => Promise<T>,
) {
  const cluster = await Cluster.start({ ...clusterOptions, flags: serverFlags });
  try {
    return await work(cluster);
  } catch (error) {
    for (const { name, kind, process } of cluster.members) {
      const log = process === undefined ? "" : await readFile(process.logFile, "utf8");
      const last = /^(.*"level":"(fatal|panic)".*|panic: .*)$/m.exec(log)?.[0];
      if (last !== undefined) console.log(`${kind} ${name} exited: ${last.slice(0, 1000)}`);
    }
    throw error;
  } finally {
    await cluster.stop();
  }
}

function subjectOf(cluster: Cluster, i: number): Subject {
  const endpointOf = ({ ports }: ClusterMember) => `127.0.0.1:${ports.client}`;
  const member = cluster.member(i);
  return new Subject(endpointOf(member), cluster.members.filter((one) => one !== member).map(endpointOf));
}

/** Restarts all members, and returns their hashes. */
async function hashesAfterRestart(cluster: Cluster): Promise<readonly string[]> {
  await Promise.all(cluster.members.map((member) => cluster.end(member)));
  await Promise.all(cluster.members.map((member) => cluster.run(member, "new")));
  const subjects = cluster.members.map((_, i) => subjectOf(cluster, i));
  for (const subject of subjects) await subject.logIn();
  return Promise.all(subjects.map((subject) => subject.hashKv()));
}

async function send(servers: Pick<RunOptions, "ours" | "etcd" | "isSkipped">): Promise<number> {
  let problemCount = 0;
  const shown = new Set<string>();
  const onProblem = (text: string): void => {
    problemCount++;
    // One example is enough for each RPC and pair of responses.
    const kind = text.replace(/ .*/, "").replaceAll(/"revision":"\d+"/g, "");
    if (shown.size < problemsShownMax && !shown.has(kind)) console.log(text);
    shown.add(kind);
  };
  const size = sizeOf(servers.ours === undefined ? "mixed" : "compare");
  const requestCount = await sendRequests({ ...options, ...size, ...servers, onProblem });
  assert.ok(problemCount === 0, `${problemCount} of ${requestCount} requests had problems`);
  return requestCount;
}

function compare(): Promise<number> {
  return using({ kinds: ["etcdlike"] }, (ours) =>
    using({ kinds: ["etcd"] }, async (etcd) => {
      const count = await send({ ours: subjectOf(ours, 0), etcd: subjectOf(etcd, 0) });
      assert.deepEqual(await hashesAfterRestart(ours), await hashesAfterRestart(etcd));
      return count;
    }),
  );
}

function sendThrough(tool: string): Promise<number> {
  return using({ kinds: ["etcd", "etcdlike", "etcdlike"], tool }, async (cluster) => {
    const etcd = subjectOf(cluster, 0);
    await eventually("members can be added", () => etcd.canChangeMembers(), 60_000);
    const count = await send({ etcd, isSkipped: tool === "etcd-3.5" ? crashesEtcd35 : undefined });
    const hashes = await hashesAfterRestart(cluster);
    assert.equal(new Set(hashes).size, 1, hashes.join("; "));
    return count;
  });
}

for (const { what } of deviations) console.log(`not sent to etcd: ${what}`);
for (const { what } of toleratedReplies) console.log(`not compared: ${what}`);
console.log(`left out of the request to etcd: ${rewrittenForEtcd}`);
console.log(`not sent: ${skippedBesideEtcd}`);
const parts = positionals.length > 0 ? positionals : ["compare", "etcd-3.5", "etcd", "etcd-3.7"];
let failedCount = 0;
for (const part of parts) {
  try {
    const startedAt = performance.now();
    const count = await (part === "compare" ? compare() : sendThrough(part));
    console.log(`ok   ${part}: ${count} requests (${((performance.now() - startedAt) / 1000).toFixed(0)} s)`);
  } catch (error) {
    failedCount++;
    console.log(`FAIL ${part}, seed ${options.seed}\n${(error as Error).message}`);
  }
}
console.log(`${parts.length - failedCount} passed, ${failedCount} failed`);
exitProcess(failedCount === 0 ? 0 : 1);
