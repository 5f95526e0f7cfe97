// Finds and watches the archiver Pods of the cluster named "first".

import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { Running } from "../e2e/support/command.ts";
import { kubernetesTool } from "../tools/kubectl-helm.ts";
import { list } from "./api.ts";
import type { Pod } from "./first-cluster.ts";
import { adminKubeconfig } from "./harness.ts";
import { namespace } from "./namespaces.ts";
import { minutes } from "./poll.ts";

const selector = "etcdlike.io/snapshot=first.archive,etcdlike.io/task!=rehearse";
const getPods = ["get", "pods", "-n", namespace, "-l", selector];

export function archiverPods(): Promise<readonly Pod[]> {
  return list(namespace, "pods", selector);
}

export async function archiverPod(): Promise<Pod> {
  const pod = (await archiverPods()).find(({ metadata }) => metadata.deletionTimestamp === undefined);
  assert.ok(pod, "the archiver has a Pod");
  return pod;
}

/**
 * Watches the archiver Pods. The returned function asserts that no two were scheduled at the same time, and returns how
 * many were scheduled in total.
 */
export async function watchArchivers(t: TestContext): Promise<() => number> {
  const format =
    'jsonpath={.type},{.object.metadata.name},{.object.status.phase},{.object.spec.nodeName}{"\\n"}';
  const watch = new Running(
    [await kubernetesTool("kubectl"), ...getPods, "-w", "--output-watch-events", "-o", format],
    {
      env: { KUBECONFIG: adminKubeconfig },
      timeoutMs: 30 * minutes,
    },
  );
  t.after(() => watch.child.kill());
  await watch.printed("ADDED");
  return () => {
    const [current, all] = [new Set<string>(), new Set<string>()];
    for (const [type, name = "", phase = "", node] of watch.stdout
      .split("\n")
      .map((line) => line.split(","))) {
      if (type === "DELETED" || !node || ["Succeeded", "Failed"].includes(phase)) current.delete(name);
      else for (const names of [current, all]) names.add(name);
      assert.ok(current.size <= 1, watch.stdout);
    }
    return all.size;
  };
}
