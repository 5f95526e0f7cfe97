// Migration scenarios for the tests that crash the operator at every change.
import assert from "node:assert/strict";
import type { Run } from "./run.ts";
import { OldCluster } from "./source.ts";

/** Waits for the end of a confirmed migration, and checks its result. */
export async function completed(run: Run, old: OldCluster): Promise<void> {
  await run.until(() => run.isReady(), 1_500);
  const { entries, api, formations } = run.sim;
  assert.deepEqual([old.migration?.phase, old.names, old.replicas, formations], ["Completed", [], 0, 1]);
  const { replicas } = run.cluster().spec;
  assert.equal(
    entries.filter(({ peerUrl, isLearner }) => /^https:.*:2380$/.test(peerUrl) && !isLearner).length,
    replicas,
  );
  assert.equal(entries.length, replicas);
  assert.equal(old.hostNames.length, run.cluster().spec.services.aliases?.[1]?.ordinals?.count);
  assert.doesNotMatch(JSON.stringify(api.all("pods")), /--secondary-/);
  assert.doesNotMatch(JSON.stringify(api.all("services")), /"app":"old"/);
}

/** Aborts, and checks that the source is in the state `before` and that nothing of the new members is left. */
export async function aborted(run: Run, old: OldCluster, before: string): Promise<void> {
  old.setGoal("Abort");
  await old.reach("Aborted");
  const left = () =>
    ["etcdlikemembers", "pods", "persistentvolumeclaims"].flatMap((one) => run.sim.api.all(one));
  await run.until(() => left().length === 0);
  assert.equal(old.state, before);
  assert.equal(run.cluster().status?.clusterId, undefined);
}

/** Deletes the cluster as kubectl does, so that its finalizers hold it. */
export async function deleteCluster(run: Run): Promise<void> {
  const path = "/apis/etcdlike.io/v1alpha1/namespaces/default/etcdlikeclusters/c";
  await run.sim.api.request({ method: "DELETE", path });
}

export const migrationScenarios = [
  {
    name: "a migration from etcd that pauses and is confirmed",
    from: 0,
    play: async (run: Run) => {
      const old = new OldCluster(run);
      await old.reach("Paused");
      old.setGoal("Complete");
      await completed(run, old);
    },
  },
  {
    name: "a migration from etcd that is aborted at its pause",
    from: 0,
    play: async (run: Run) => {
      const old = new OldCluster(run);
      const before = old.state;
      await old.reach("Paused");
      await aborted(run, old, before);
    },
  },
];
