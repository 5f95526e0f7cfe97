// 100 tenants on three members with mTLS and authentication. Two are real kube-apiservers, and the others are gRPC clients.
// One kube-apiserver floods Events, and then a gRPC client floods its prefix. It fails unless only the flooded prefixes are
// rejected, within 10 % of their limits, and the Leases of both kube-apiservers keep renewing. It prints the others' p99.
//
//   npm run bench -- tenants [--rounds N]
//
// The flooding programs have the lowest CPU priority, because in production they would run on other machines. In the
// control, the flooder only keeps a CPU busy, which shows how much of the slowdown is due to the shared machine.
import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { succeed } from "../e2e/support/kv.ts";
import { type ControlPlane, startControlPlane } from "../k8s/support/control-plane.ts";
import type { Cluster } from "../tools/cluster.ts";
import { ApiClient } from "./api-client.ts";
import { contenderOf, withCluster } from "./contenders.ts";
import { quantile } from "./load.ts";
import { clientOf, type Flood, type FloodResult, type Mode } from "./tenant-flood.ts";

const { values: args } = parseArgs({ options: { rounds: { type: "string", default: "8" } } });
const [phaseMs, warmUpPhases, fillPhasesMax] = [5_000, 4, 12];
const tenantCount = 100;
const [tenantBytes, eventBytes] = [8 << 20, 1 << 20];
const idlePriority = ["chrt", "--idle", "0"];
const leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";

/** Something that a tenant does at a steady rate. It throws if the request fails. */
interface Routine {
  readonly group: string;
  readonly intervalMs: number;
  readonly run: (i: number) => Promise<unknown>;
}

/** Latencies in ms, by group. */
type Samples = Map<string, number[]>;
type Phase = Mode | "filling";

async function runPhase(routines: readonly Routine[], samples: Samples): Promise<void> {
  const endMs = performance.now() + phaseMs;
  await Promise.all(
    routines.map(async ({ group, intervalMs, run }, index) => {
      const latencies = samples.get(group) ?? [];
      samples.set(group, latencies);
      await sleep((index * intervalMs) / routines.length);
      for (let i = 0; performance.now() < endMs; i++) {
        const startMs = performance.now();
        await run(i);
        latencies.push(performance.now() - startMs);
        await sleep(Math.max(0, Math.min(endMs, startMs + intervalMs) - performance.now()));
      }
    }),
  );
}

/** Alternates between calm, the control and the flood, so that the machine's noise affects them equally. */
async function compare(routines: readonly Routine[], flood: Flood): Promise<FloodResult> {
  const [execPath = "", ...execArgv] = [...idlePriority, process.execPath];
  const child = fork(join(import.meta.dirname, "tenant-flood.ts"), [JSON.stringify(flood)], {
    execPath,
    execArgv,
  });
  const samples: Record<Phase, Samples> = {
    filling: new Map(),
    calm: new Map(),
    control: new Map(),
    flood: new Map(),
  };
  const change = async (mode: Mode) => {
    child.send(mode);
    return (await once(child, "message"))[0] as FloodResult;
  };
  try {
    await once(child, "message");
    for (let i = 0; i < fillPhasesMax && Object.keys((await change("flood")).rejected).length === 0; i++)
      await runPhase(routines, samples.filling);
    for (let round = 0; round < Number(args.rounds); round++) {
      for (const mode of ["calm", "control", "flood"] as const) {
        await change(mode);
        await runPhase(routines, samples[mode]);
      }
    }
    for (const group of samples.calm.keys()) {
      const p99 = (mode: Phase) => quantile(samples[mode].get(group)?.sort((a, b) => a - b) ?? [], 0.99);
      const ratio = (mode: Phase) => (p99(mode) / p99("calm")).toFixed(2);
      console.log(
        `p99 of ${group}: ${p99("calm").toFixed(1)} ms; filling ${ratio("filling")}, at the limit ${ratio("flood")}, control ${ratio("control")}`,
      );
    }
    return await change("calm");
  } finally {
    child.kill();
  }
}

async function leaseRoutine(plane: ControlPlane, group: string, intervalMs: number): Promise<Routine> {
  const client = new ApiClient(plane);
  await client.call("POST", leases, { metadata: { name: "node" }, spec: { holderIdentity: "node" } });
  const renewal = () => ({ spec: { renewTime: new Date().toISOString().replace("Z", "000Z") } });
  return { group, intervalMs, run: () => client.call("PATCH", `${leases}/node`, renewal()) };
}

async function measure(
  { processes: members, tls: { files, ca } }: Cluster,
  planes: ControlPlane[],
): Promise<void> {
  const endpoints = members.map(({ endpoint }) => endpoint);
  const filesOf = async (name: string) => ({ ...files, ...(await ca.issue({ name })) });
  const root = await clientOf(endpoints[0] ?? "", await filesOf("root"));
  const names = Array.from({ length: tenantCount }, (_, i) => `tenant-${i}`);
  for (const name of ["root", ...names]) {
    await succeed(root, "UserAdd", { name, options: { no_password: true } });
    await succeed(root, "RoleAdd", { name });
    const perm = { permType: "READWRITE", key: `/${name}/`, range_end: `/${name}0` };
    if (name !== "root") await succeed(root, "RoleGrantPermission", { name, perm });
    await succeed(root, "UserGrantRole", { user: name, role: name });
  }
  await succeed(root, "AuthEnable", {});

  for (const name of names.slice(0, 2)) {
    const { caFile, certFile, keyFile } = await filesOf(name);
    const flags = [
      ...[`--etcd-servers=${endpoints.map((one) => `https://${one}`).join()}`, `--etcd-prefix=/${name}`],
      ...[`--etcd-cafile=${caFile}`, `--etcd-certfile=${certFile}`, `--etcd-keyfile=${keyFile}`],
      "--etcd-compaction-interval=0",
    ];
    const prefix = planes.length === 0 ? idlePriority : [];
    planes.push(await startControlPlane({ release: "newest", storage: { flags, prefix } }));
  }
  const [flooded, quiet] = planes as [ControlPlane, ControlPlane];
  const routines = [
    await leaseRoutine(flooded, "Leases of the kube-apiserver that floods", 500),
    await leaseRoutine(quiet, "Leases of the other kube-apiserver", 50),
  ];
  for (const [i, name] of names.slice(3).entries()) {
    const client = await clientOf(endpoints[i % endpoints.length] ?? "", await filesOf(name));
    const run = (n: number) =>
      succeed(client, "Put", { key: `/${name}/${n % 50}`, value: "v".repeat(2_000) });
    routines.push({ group: "puts of 97 tenants", intervalMs: 1_000, run });
  }

  for (let i = 0; i < warmUpPhases; i++) await runPhase(routines, new Map());
  const floods: readonly (readonly [Flood, string, number])[] = [
    [{ plane: flooded }, "/tenant-0/events/", eventBytes],
    [{ endpoints, files: await filesOf("tenant-2"), prefix: "/tenant-2/" }, "/tenant-2/", tenantBytes],
  ];
  for (const [flood, prefix, limit] of floods) {
    const { accepted, rejected } = await compare(routines, flood);
    const { kvs } = await succeed(root, "Range", { key: prefix, range_end: `${prefix.slice(0, -1)}0` });
    const bytes = (kvs as { key: Buffer; value: Buffer }[]).reduce(
      (sum, kv) => sum + kv.key.length + kv.value.length,
      0,
    );
    console.log(
      `${prefix} is at ${(bytes / limit).toFixed(3)} of its limit after ${accepted} writes. Rejected:`,
      rejected,
    );
    const errors = Object.keys(rejected);
    assert.ok(errors.length > 0 && errors.every((text) => text.includes("prefix quota exceeded")));
    assert.ok(Math.abs(bytes / limit - 1) <= 0.1);
  }
  assert.deepEqual((await succeed(root, "Alarm", {}))["alarms"] ?? [], []);
}

const dir = await mkdtemp(join(tmpdir(), "tenants-"));
const planes: ControlPlane[] = [];
const quotas = [
  { prefix: "/*/", bytes: tenantBytes },
  { prefix: "/*/events/", bytes: eventBytes },
];
await writeFile(join(dir, "quotas"), JSON.stringify(quotas));
const env = { ETCD_PREFIX_QUOTA_FILE: join(dir, "quotas") };
await withCluster(contenderOf("built"), { isSecure: true, env }, async (cluster) => {
  try {
    await measure(cluster, planes);
  } finally {
    for (const plane of planes) await plane.stop();
    await rm(dir, { recursive: true });
  }
});
exitProcess(0);
