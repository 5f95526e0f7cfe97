// The soak test of the operator. docs/reliability.md describes it.
//
//   node test/soak/operator.ts [--minutes N]
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../node/lib/assert.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { patchTypes } from "../../operator/kube/client.ts";
import { type KubeObject, kinds, resourcePath } from "../../operator/kube/objects.ts";
import { liveMemory } from "../e2e/support/live-memory.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import { namespace, type OperatorHarness, startOperatorHarness } from "./operator-harness.ts";
import { metricsOf, resourcesOf } from "./process.ts";
import { runSoak, type Soak } from "./run.ts";
import { type Panel, processPanels, type Recording } from "./series.ts";

const panels = {
  ...processPanels,
  requests: { title: "API requests per second", tolerance: { share: 0.15, amount: 0 } },
  samples: { title: "Lines in /metrics", tolerance: { share: 0.05, amount: 0 } },
  changes: { title: "Changes per second" },
} satisfies Record<string, Panel>;

const inspectorPort = 9229;
/** A small buffer would keep a whole block of the pool alive, and the varying number of such blocks would hide a leak. */
const withoutBufferPool = "--import=data:text/javascript,Buffer.poolSize=0";
const changeIntervalMs = 3_000;
const sampleIntervalMs = 20_000;
const convergenceTimeoutMs = 600_000;

/** One of the clusters, which gets a new name when it is created again. */
interface Slot {
  name: string;
  replicas: number;
  /** The annotation that every Pod must have. */
  revision: string;
  /** The UID of a Pod that must be gone. */
  deletedUid: string | undefined;
}

type Change = (harness: OperatorHarness, slot: Slot, step: number) => Promise<unknown>;

/** Each cluster cycles through these changes from a different offset, so that the overall mix stays constant. */
const changes: readonly Change[] = [
  (harness, slot) => applySpec(harness, Object.assign(slot, { replicas: 5 })),
  (harness, slot) => applySpec(harness, Object.assign(slot, { replicas: 3 })),
  (harness, slot, step) => applySpec(harness, Object.assign(slot, { revision: String(step) })),
  (harness, slot) => deleteOne(harness, slot, "pod"),
  // This replaces the member.
  (harness, slot) => deleteOne(harness, slot, "member"),
  async (harness, slot, step) => {
    await harness.client.request({ method: "DELETE", path: pathOf("cluster", slot.name) });
    await deleteQuarantined(harness);
    slot.name = `again-${step}`;
    await harness.createCluster(slot.name, specOf(slot));
  },
];

const soak: Soak = {
  heading: "The operator, while its clusters are scaled, updated, healed, deleted and created.",
  minutes: { short: 1, full: 30 },
  warmUpMinutes: 6,
  tools: ["etcd", "kube-apiserver"],
  async run({ minutes, directory, startRecording, fail, onEnd }) {
    execFileSync("ip", ["link", "set", "lo", "up"]);
    const harness = await startOperatorHarness([`--inspect=127.0.0.1:${inspectorPort}`, withoutBufferPool]);
    onEnd(() => harness.stop());
    onEnd(() => copyFileSync(harness.logFile, join(directory, "operator.log")));
    const slots = Array.from(
      { length: minutes < 10 ? changes.length : 50 },
      (_, i): Slot => ({
        name: `first-${i}`,
        replicas: i % changes.length === 1 ? 5 : 3,
        revision: "first",
        deletedUid: undefined,
      }),
    );
    // Clusters form in parallel, so the first of 50 would converge only when all do.
    for (let first = 0; first < slots.length; first += 10) {
      const group = slots.slice(first, first + 10);
      for (const slot of group) await harness.createCluster(slot.name, specOf(slot));
      for (const slot of group) await untilConverged(harness, slot);
    }

    const recording = startRecording();
    let step = 0;
    const sampling = setInterval(() => record(harness, recording, step).catch(fail), sampleIntervalMs);
    onEnd(() => clearInterval(sampling));
    for (; recording.minute < minutes; step++) {
      const due = sleep(changeIntervalMs);
      const index = step % slots.length;
      const slot = must(slots[index], "the index is in range");
      await untilConverged(harness, slot);
      const change = changes[(index + Math.floor(step / slots.length)) % changes.length];
      await must(change, "the index is in range")(harness, slot, step);
      await due;
    }
    for (const slot of slots) await untilConverged(harness, slot);
    await deleteQuarantined(harness);
    const memberCount = slots.reduce((sum, { replicas }) => sum + replicas, 0);
    for (const kind of ["pod", "member", "pvc"] as const) {
      await eventually(
        `only the current members have a ${kind}`,
        async () => (await list(harness, kind)).length === memberCount,
      );
    }
    assert.ok(harness.operator.isRunning(), harness.operator.tail());
    console.log(
      `ok   ${slots.length} clusters converged after each of ${step} changes, and nothing was left behind`,
    );
  },
  driftChecks(fromMinute, toMinute) {
    const { heap, buffers, rss, descriptors, threads, timers, requests, samples } = panels;
    return [heap, buffers, rss, descriptors, threads, timers, requests, samples].map(
      (panel) => [panel, "operator", { fromMinute, toMinute }] as const,
    );
  },
};

type Kind = keyof typeof kinds;

function pathOf(kind: Kind, name: string): string {
  return `${resourcePath(kinds[kind], { namespace })}/${name}`;
}

async function list(harness: OperatorHarness, kind: Kind, slot?: Slot): Promise<readonly KubeObject[]> {
  const query = slot === undefined ? {} : { labelSelector: `etcdlike.io/cluster=${slot.name}` };
  const path = resourcePath(kinds[kind], { namespace });
  return ((await harness.client.request({ method: "GET", path, query })) as { items: KubeObject[] }).items;
}

function specOf({ replicas, revision }: Slot): object {
  return { replicas, storage: { reclaimPolicy: "Delete" }, template: { annotations: { revision } } };
}

function applySpec(harness: OperatorHarness, slot: Slot): Promise<unknown> {
  const path = pathOf("cluster", slot.name);
  return harness.client.request({
    method: "PATCH",
    path,
    contentType: patchTypes.merge,
    body: { spec: specOf(slot) },
  });
}

async function deleteOne(harness: OperatorHarness, slot: Slot, kind: "pod" | "member"): Promise<void> {
  const { metadata } = must((await list(harness, "pod", slot))[0], "the cluster has Pods");
  slot.deletedUid = metadata.uid;
  await harness.client.request({ method: "DELETE", path: pathOf(kind, metadata.name) });
}

/** The PVC of a replaced member stays until its user deletes it. */
function deleteQuarantined(harness: OperatorHarness): Promise<unknown> {
  const path = resourcePath(kinds.pvc, { namespace });
  return harness.client.request({
    method: "DELETE",
    path,
    query: { labelSelector: "etcdlike.io/quarantined" },
  });
}

type Cluster = KubeObject & {
  readonly status?: {
    readonly observedGeneration?: number;
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
};

/** Resolves when the cluster is Ready, and its Pods show the last change. */
async function untilConverged(harness: OperatorHarness, slot: Slot): Promise<void> {
  const hasConverged = async (): Promise<boolean> => {
    const { metadata, status } = (await harness.client.request({
      method: "GET",
      path: pathOf("cluster", slot.name),
    })) as Cluster;
    const is = (type: string) =>
      status?.conditions?.find((condition) => condition.type === type)?.status === "True";
    if (status?.observedGeneration !== metadata.generation || !is("Ready") || is("Progressing")) return false;
    const pods = (await list(harness, "pod", slot)).map((pod) => pod.metadata);
    const isCurrent = ({ uid, annotations }: KubeObject["metadata"]) =>
      uid !== slot.deletedUid && annotations?.["revision"] === slot.revision;
    return pods.length === slot.replicas && pods.every(isCurrent);
  };
  await eventually(
    `${JSON.stringify(slot)} converges`,
    async () => (await hasConverged()) || sleep(500, false),
    convergenceTimeoutMs,
  );
}

async function record(
  { operator }: OperatorHarness,
  recording: Recording,
  changeCount: number,
): Promise<void> {
  const name = "operator";
  recording.addResources(name, must(await resourcesOf(operator.pid), "the operator runs"));
  const text = await (await fetch(`${operator.url}/metrics`)).text();
  recording.add(panels.samples, name, text.split("\n").length);
  const metrics = await metricsOf(operator.url);
  recording.add(panels.timers, name, metrics?.('nodejs_active_resources{type="Timeout"'));
  recording.addRate(panels.requests, name, metrics?.("rest_client_requests_total"));
  recording.addRate(panels.changes, name, changeCount);
  recording.addLiveMemory(name, await liveMemory(inspectorPort));
}

// Nothing can be downloaded inside the run's network namespace.
await kubernetesTool("kubectl");
await runSoak(soak);
