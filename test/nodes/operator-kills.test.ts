// The operator's process is killed several times while it forms a cluster, changes its size and replaces its Pods. Each
// time another operator goes on from what is recorded.
import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isFull } from "../../node/lib/testing/mode.ts";
import type { Cluster } from "../../operator/model/objects.ts";
import { admissionPolicy } from "./admission.ts";
import { read, select } from "./api.ts";
import {
  condition,
  firstCluster,
  killProcess,
  kubectl,
  make,
  patchSpec,
  pods,
  startLoad,
  status,
  untilReady,
  verifiedLoad,
} from "./first-cluster.ts";
import { installOperator, operatorPods } from "./install.ts";
import type { ClientLoad } from "./load.ts";
import { namespace, operatorNamespace } from "./namespaces.ts";
import { Observer } from "./observer.ts";
import { poll } from "./poll.ts";

/** The short form kills once in each of these types of operation. */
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
    const { metadata, spec, status: at } = pod;
    const hasStarted = spec.nodeName !== undefined && at.containerStatuses?.[0]?.containerID !== undefined;
    if (!hasStarted || metadata.deletionTimestamp !== undefined) continue;
    await killProcess(pod);
    // Another Pod at once: a kubelet waits longer and longer before it starts a container again.
    await kubectl("delete", "pod", metadata.name, "-n", operatorNamespace, "--grace-period=0", "--force");
  }
}

async function operationNow(): Promise<string> {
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

async function isAtRest(): Promise<boolean> {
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
  await make(...admissionPolicy("hold-removals", rule, `request.namespace != '${namespace}'`));
  return () => kubectl("delete", "validatingadmissionpolicybinding/hold-removals", "--ignore-not-found");
}

test("an operator killed several times at its work ends with what was asked, one step at a time", async (t) => {
  const releaseRemovals = await holdRemovals();
  t.after(releaseRemovals);
  const observer = new Observer();
  observer.start();
  let load: ClientLoad | undefined;
  try {
    const sinceMs = performance.now();
    await make(firstCluster());
    const killedAt: string[] = [];
    const todo = [...changes];
    let former = "";
    while (killedAt.length < killCount) {
      const operation = await poll("an operator at work", async () => {
        const holder = await leadingOperator();
        if (holder === "" || holder === former) return undefined;
        const doing = await operationNow();
        if (doing !== "" && isTimeToKill(doing, killedAt)) return doing;
        if (doing !== "") return undefined;
        if (await isAtRest()) {
          load ??= await startLoad(t);
          await todo.shift()?.();
        }
        return undefined;
      });
      if (isFull) await sleep(randomInt(delayMsMax));
      former = await leadingOperator();
      await killOperator();
      // What is on record now is what this operator left undone.
      killedAt.push((await operationNow()) || `after ${operation}`);
      if (killedAt.some(isRemoval)) await releaseRemovals();
    }
    t.diagnostic(`killed at ${killedAt.join(", ")}`);
    assert.ok(killedAt.some(isRemoval), "one was killed while a member was being removed");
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
  assert.equal(observer.clusterIds.size, 1, "one cluster was ever formed");
  assert.equal(observer.joiningMax.besideOne, 2, "two learners join the first member");
  assert.ok(observer.joiningMax.besideSeveral <= 1, "after that, one member joins at a time");
  const failed = await verifiedLoad(t, load);
  assert.equal(failed, 0);
});
