// Kills the operator several times while it bootstraps, scales and updates a cluster. Each time, a new operator process
// resumes from the recorded state.
import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isFull } from "../../node/lib/testing/mode.ts";
import type { Cluster } from "../../operator/model/objects.ts";
import { admissionPolicy } from "./admission.ts";
import { read, select } from "./api.ts";
import {
  applyObjects,
  condition,
  firstCluster,
  killProcess,
  kubectl,
  patchSpec,
  pods,
  startLoad,
  status,
  untilReady,
  verifyLoad,
} from "./first-cluster.ts";
import { installOperator, operatorPods } from "./install.ts";
import type { ClientLoad } from "./load.ts";
import { namespace, operatorNamespace } from "./namespaces.ts";
import { Observer } from "./observer.ts";
import { poll } from "./poll.ts";

/** The short form kills the operator once during each of these operation types. */
const types = ["Bootstrap", "Add", "Remove", "Update"];
const killCount = isFull ? 10 : types.length;
const delayMsMax = 3_000;
const isRemoval = (operation: string) => operation.startsWith("Remove ");

const changes = [
  () => patchSpec({ replicas: 5 }),
  () => patchSpec({ replicas: 3 }),
  () => patchSpec({ template: { annotations: { change: "one" } } }),
  ...(isFull ? [() => patchSpec({ template: { annotations: { change: "two" } } })] : []),
];

before(() => installOperator());

async function leadingOperator(): Promise<string> {
  return select(await read(operatorNamespace, "leases"), ".items[*].spec.holderIdentity");
}

async function killOperator(): Promise<void> {
  for (const pod of await operatorPods()) {
    const { metadata, spec, status: podStatus } = pod;
    const hasStarted =
      spec.nodeName !== undefined && podStatus.containerStatuses?.[0]?.containerID !== undefined;
    if (!hasStarted || metadata.deletionTimestamp !== undefined) continue;
    await killProcess(pod);
    // Force a new Pod, because the kubelet's restart backoff grows with every kill.
    await kubectl("delete", "pod", metadata.name, "-n", operatorNamespace, "--grace-period=0", "--force");
  }
}

async function currentOperation(): Promise<string> {
  const { type, member } = JSON.parse((await status("operation")) || "{}") as {
    type?: string;
    member?: string;
  };
  return type === undefined ? "" : `${type} ${member}`;
}

function isTimeToKill(operation: string, killedAt: readonly string[]): boolean {
  if (!isFull) return operation.startsWith(`${types[killedAt.length]} `);
  // One kill is kept for the removal of a member.
  return isRemoval(operation) || killedAt.length < killCount - 1 || killedAt.some(isRemoval);
}

async function isIdle(): Promise<boolean> {
  const { metadata, status: now } = await read<Cluster>(namespace, "elc/first");
  return (
    now?.observedGeneration === metadata.generation &&
    (await condition("Ready")) === "True" &&
    (await condition("Progressing")) !== "True"
  );
}

/** A removal could end before the kill, so the API server rejects the deletion of members until the returned function runs. */
async function holdRemovals(): Promise<() => Promise<unknown>> {
  const rule = {
    apiGroups: ["etcdlike.io"],
    apiVersions: ["*"],
    operations: ["DELETE"],
    resources: ["etcdlikemembers"],
  };
  await applyObjects(...admissionPolicy("hold-removals", rule, `request.namespace != '${namespace}'`));
  return () => kubectl("delete", "validatingadmissionpolicybinding/hold-removals", "--ignore-not-found");
}

test("the cluster converges to its spec, one step at a time, although the operator is killed during operations", async (t) => {
  const releaseRemovals = await holdRemovals();
  t.after(releaseRemovals);
  const observer = new Observer();
  observer.start();
  let load: ClientLoad | undefined;
  try {
    const sinceMs = performance.now();
    await applyObjects(firstCluster());
    const killedAt: string[] = [];
    const todo = [...changes];
    let former = "";
    while (killedAt.length < killCount) {
      const operation = await poll("an operation is in progress", async () => {
        const holder = await leadingOperator();
        if (holder === "" || holder === former) return undefined;
        const current = await currentOperation();
        if (current !== "" && isTimeToKill(current, killedAt)) return current;
        if (current !== "") return undefined;
        if (await isIdle()) {
          load ??= await startLoad(t);
          await todo.shift()?.();
        }
        return undefined;
      });
      if (isFull) await sleep(randomInt(delayMsMax));
      former = await leadingOperator();
      await killOperator();
      // The operation in the status now is the one that the killed operator left unfinished.
      killedAt.push((await currentOperation()) || `after ${operation}`);
      if (killedAt.some(isRemoval)) await releaseRemovals();
    }
    t.diagnostic(`killed at ${killedAt.join(", ")}`);
    assert.ok(killedAt.some(isRemoval), "an operator was killed while a member was being removed");
    for (const change of todo) await change();
    await untilReady(t, "all changes", sinceMs, async () => {
      const now = await pods();
      return (
        now.length === 3 &&
        (await status("votingMembers")) === "3" &&
        (await status("updatedReplicas")) === "3" &&
        (await status("operation.type")) === ""
      );
    });
  } finally {
    await observer.stop();
  }
  t.diagnostic(`${observer.observations} member lists, joining: ${JSON.stringify(observer.joiningMax)}`);
  assert.equal(observer.clusterIds.size, 1, "only one cluster was bootstrapped");
  assert.equal(observer.joiningMax.besideOne, 0, "the first members form the cluster together");
  assert.ok(observer.joiningMax.besideSeveral <= 1, "after that, one member joins at a time");
  const failed = await verifyLoad(t, load);
  assert.equal(failed, 0);
});
