// Stops the Pod of a Job whose agent has failed while an injected sidecar keeps running. Kubernetes would neither retry nor end
// such a Job before its deadline.

import { kinds, resourcePath } from "../kube/objects.ts";
import { rejectionOf } from "../kube/rejection.ts";
import { deleteObject, isApplied, mergePatch } from "../kube/requests.ts";
import type { Pod } from "../model/pod-problems.ts";
import type { SnapshotPorts } from "./ports.ts";
import { agentExitOf, findIn, isRunning } from "./read.ts";

export async function reconcilePod(
  { caches, client }: SnapshotPorts,
  namespace: string,
  name: string,
): Promise<undefined> {
  const pod = findIn<Pod>(caches.pods(), { namespace, name });
  if (pod === undefined || !isBlockedBySidecar(pod)) return;
  const { uid = "" } = pod.metadata;
  const path = resourcePath(kinds.pod, { namespace, name });
  // An expired deadline makes the kubelet stop the containers and fail the Pod. Unlike a deletion, it keeps the logs.
  const body = { metadata: { uid }, spec: { activeDeadlineSeconds: 1 } };
  try {
    await isApplied(mergePatch(client, path, body));
  } catch (error) {
    if (rejectionOf(error) === undefined) throw error;
    await deleteObject(client, path, uid);
  }
}

function isBlockedBySidecar(pod: Pod): boolean {
  const { metadata, spec, status } = pod;
  const isStopping = metadata.deletionTimestamp !== undefined || spec?.activeDeadlineSeconds === 1;
  const hasFailed = spec?.restartPolicy === "Never" && (agentExitOf(pod)?.exitCode ?? 0) !== 0;
  return hasFailed && isRunning(pod) && !isStopping && (status?.containerStatuses?.length ?? 0) > 1;
}
