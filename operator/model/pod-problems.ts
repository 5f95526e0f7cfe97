// Declares the parts of a Pod that the operator reads, and finds out from its status why it does not run. The messages are
// Kubernetes' own, and tell the user what to correct.

import type { KubeObject } from "../kube/objects.ts";
import type { Problem } from "./observation.ts";
import type { PodResources, Resources } from "./quota-headroom.ts";

export interface Pod extends KubeObject {
  readonly spec?: Omit<PodResources, "containers"> & {
    readonly nodeName?: string;
    readonly restartPolicy?: string;
    readonly activeDeadlineSeconds?: number;
    readonly volumes?: readonly {
      readonly name: string;
      readonly secret?: { readonly secretName: string };
    }[];
    readonly containers?: readonly {
      readonly name: string;
      readonly resources?: Resources;
      readonly args?: readonly string[];
      readonly env?: readonly { readonly name: string; readonly value?: string }[];
    }[];
  };
  readonly status?: {
    readonly phase?: string;
    readonly reason?: string;
    readonly message?: string;
    readonly podIP?: string;
    readonly conditions?: readonly PodCondition[];
    readonly initContainerStatuses?: readonly ContainerStatus[];
    readonly containerStatuses?: readonly ContainerStatus[];
  };
}

interface ContainerState {
  readonly running?: object;
  readonly waiting?: { readonly reason?: string; readonly message?: string };
  readonly terminated?: { readonly exitCode: number; readonly reason?: string; readonly message?: string };
}

export interface ContainerStatus {
  readonly name: string;
  readonly image?: string;
  readonly ready?: boolean;
  readonly restartCount?: number;
  readonly state?: ContainerState;
  readonly lastState?: ContainerState;
}

export interface PodCondition {
  readonly type: string;
  readonly status: string;
  readonly reason?: string;
  readonly message?: string;
}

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

export function problemOfContainer(container: ContainerStatus | undefined): Problem | undefined {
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
export function unschedulableText(conditions: readonly PodCondition[] | undefined): string | undefined {
  const unplaced = conditions?.find(
    ({ type, status, reason }) => type === "PodScheduled" && status === "False" && reason === "Unschedulable",
  );
  return unplaced === undefined ? undefined : (unplaced.message ?? "no node is available");
}
