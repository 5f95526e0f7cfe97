// What the Jobs of snapshots, restores and rehearsals ask of the platform.
import assert from "node:assert/strict";
import { test } from "node:test";
import { observationOf } from "../clusters/decide/testing/situation.ts";
import { Run } from "../clusters/testing/run.ts";
import { OldCluster } from "../clusters/testing/source.ts";
import type * as k8s from "../lib/manifests.ts";
import { amountOf } from "../lib/quantity.ts";
import type { Cluster } from "../model/objects.ts";
import { rehearsalJobOf } from "../render/archive.ts";
import { SnapshotSimulation } from "./testing/simulation.ts";

const [mebibyte, gibibyte] = [2 ** 20, 2 ** 30];
const clusterRef = { name: "c" };
const destination = { pvc: { claimName: "backups" } };

function clusterOf(dbInUseBytes: number, agentResources?: object): Cluster {
  const { cluster } = observationOf({});
  const members = cluster.status?.members?.map((one) => ({ ...one, dbInUseBytes })) ?? [];
  return {
    ...cluster,
    spec: {
      ...cluster.spec,
      template: { ...cluster.spec.template, ...(agentResources && { agentResources }) },
    },
    status: { ...cluster.status, members, quotaBackendBytes: 4 * gibibyte },
  };
}

/** Returns the Pod template of the first Job that the object gets. */
async function podFor(cluster: Cluster, plural: string, fields: object) {
  const sim = new SnapshotSimulation({ cluster });
  await sim.create(plural, "one", fields);
  await sim.until(() => sim.names("jobs").length === 1);
  return (sim.api.all("jobs")[0] as unknown as k8s.Job).spec.template;
}

const snapshot = {
  spec: { clusterRef, destination, deletionPolicy: "Retain", activeDeadlineSeconds: 3_600 },
};
const restore = {
  spec: { clusterRef, consent: "c", source: { pvc: { claimName: "backups", path: "a.db" } } },
};

/** Returns the request and the limit of ephemeral storage, in MiB. */
function scratchOf({ spec }: k8s.Job["spec"]["template"]): readonly (number | undefined)[] {
  const { requests, limits } = spec?.containers[0]?.resources ?? {};
  return [requests, limits].map((amounts) => {
    const amount = amounts?.["ephemeral-storage"];
    return amount === undefined ? undefined : amountOf(amount) / mebibyte;
  });
}

test("snapshots, trial restores and rehearsals request scratch space for three copies of the data", async () => {
  const cluster = clusterOf(2 * gibibyte);
  const spec = { destination, window: "7d", baseInterval: "24h" };
  const pods = [
    await podFor(cluster, "etcdlikesnapshots", snapshot),
    await podFor(cluster, "etcdlikerestores", restore),
    rehearsalJobOf({ cluster, spec, settings: observationOf({}).settings }, 0).body.spec.template,
  ];
  // The limit replaces the default of a LimitRange, and leaves space for any backup that fits the quota.
  for (const pod of pods) assert.deepEqual(scratchOf(pod), [3 * 2_048 + 256, 3 * 4_096 + 256]);
});

test("the Job of a small database sets no limit, which a LimitRange could reject", async () => {
  const pod = await podFor(clusterOf(10 * mebibyte), "etcdlikesnapshots", snapshot);
  assert.deepEqual(scratchOf(pod), [286, undefined]);
});

test("ephemeral storage in spec.template.agentResources replaces the estimate", async () => {
  const given = { "ephemeral-storage": "1Gi" };
  const scratchWith = async (resources: object) =>
    scratchOf(await podFor(clusterOf(2 * gibibyte, resources), "etcdlikesnapshots", snapshot));
  assert.deepEqual(await scratchWith({ requests: given }), [1_024, undefined]);
  assert.deepEqual(await scratchWith({ limits: given }), [undefined, 1_024]);
  assert.deepEqual(await scratchWith({ limits: { cpu: "1" } }), [6_400, 12_544]);
});

test("the snapshot of a migration's source requests scratch space by the source's size", async () => {
  const run = new Run({ spec: {} });
  const old = new OldCluster(run);
  await old.reach("Joining");
  const { annotations } = run.sim.api.all("etcdlikesnapshots")[0]?.metadata ?? {};
  assert.ok(Number(annotations?.["etcdlike.io/db-bytes"]) > 0);
  const metadata = {
    name: "one",
    namespace: "default",
    annotations: { "etcdlike.io/db-bytes": `${gibibyte}` },
  };
  const [request] = scratchOf(await podFor(clusterOf(0), "etcdlikesnapshots", { ...snapshot, metadata }));
  assert.equal(request, 3 * 1_024 + 256);
});

test("neither the cluster autoscaler nor Karpenter interrupts a Job", async () => {
  const { annotations } = (await podFor(clusterOf(0), "etcdlikesnapshots", snapshot)).metadata ?? {};
  assert.equal(annotations?.["cluster-autoscaler.kubernetes.io/safe-to-evict"], "false");
  assert.equal(annotations?.["karpenter.sh/do-not-disrupt"], "true");
});
