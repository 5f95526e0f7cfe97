// Finds out from a Pod's status why it does not run. The messages are Kubernetes' own, and tell the user what to correct.

import type * as k8s from "../lib/manifests.ts";
import type { Problem } from "./causes.ts";

export type Pod = k8s.StoredPod;
export type ContainerStatus = k8s.ContainerStatus;

const pullReasons: readonly (string | undefined)[] = [
  ...["ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "ImageInspectError"],
];
const configReasons = ["CreateContainerConfigError", "CreateContainerError", "RunContainerError"] as const;

/** Finds the container by name, because the Pod may have sidecars. */
export function containerOf(
  statuses: readonly ContainerStatus[] | undefined,
  name: string,
): ContainerStatus | undefined {
  return statuses?.find((one) => one.name === name);
}

/** Returns why the main container does not run. The caller reports the exit of `ownInit`, the operator's init container. */
export function problemOfPod({ spec, status }: Pod, main: string, ownInit?: string): Problem | undefined {
  const gates = spec?.schedulingGates?.map(({ name }) => name).join(", ");
  if (gates) return { reason: "SchedulingGated", message: `its Pod waits for the scheduling gates ${gates}` };
  const container = containerOf(status?.containerStatuses, main);
  if (container?.state?.running !== undefined) return undefined;
  // A native sidecar is stopped after the main container has exited, so its own exit is not the cause.
  if (container?.state?.terminated !== undefined) return problemOfContainer(container);
  for (const init of status?.initContainerStatuses?.filter(({ ready }) => ready !== true) ?? []) {
    const problem = problemOfContainer(init);
    if (init.name === ownInit && problem !== undefined) return problem;
    const { exitCode = 0 } = init.state?.terminated ?? init.lastState?.terminated ?? {};
    if (init.name === ownInit || (problem === undefined && exitCode === 0)) continue;
    const why = problem?.message ?? `it exited with code ${exitCode}`;
    return { reason: "InitContainerFailed", message: `its init container ${init.name} fails: ${why}` };
  }
  return problemOfContainer(container);
}

function problemOfContainer(container: ContainerStatus | undefined): Problem | undefined {
  const { waiting, running, terminated } = container?.state ?? {};
  const { reason, message = "" } = waiting ?? {};
  if (pullReasons.includes(reason)) {
    // The kubelet prefixes the registry's error with its back-off message.
    const registryError = message
      .replace(/^Back-off pulling image "[^"]*"(: ErrImagePull: )?/, "")
      .slice(0, 512);
    const why = registryError === "" ? "" : `: ${registryError}`;
    return { reason: "ImagePullBackOff", message: `its image ${container?.image} cannot be pulled${why}` };
  }
  const configReason = configReasons.find((one) => one === reason);
  if (configReason !== undefined) return { reason: configReason, message };
  const ended = terminated ?? container?.lastState?.terminated;
  if (running !== undefined || ended?.reason !== "OOMKilled") return undefined;
  return { reason: "OOMKilled", message: "it exceeded its memory limit" };
}

/** Returns the scheduler's message while the Pod is unschedulable, and undefined otherwise. */
export function unschedulableText(conditions: readonly k8s.PodCondition[] | undefined): string | undefined {
  const unplaced = conditions?.find(
    ({ type, status, reason }) => type === "PodScheduled" && status === "False" && reason === "Unschedulable",
  );
  return unplaced === undefined ? undefined : (unplaced.message ?? "no node is available");
}
