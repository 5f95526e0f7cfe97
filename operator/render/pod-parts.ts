// Parts that the Pods of members and agents share. Every Pod meets the restricted Pod Security Standard and has a read-only
// root file system.
import type * as k8s from "../lib/manifests.ts";
import type { Cluster } from "../model/objects.ts";
import type { Settings } from "../model/observation.ts";
import { dbBytesBoundOf } from "../model/time-limits.ts";

/** The user that the image runs as. */
const userId = 65_532;

export const tmpVolume: k8s.Volume = { name: "tmp", emptyDir: { sizeLimit: "64Mi" } };
export const tmpMount: k8s.VolumeMount = { name: "tmp", mountPath: "/tmp" };

export const restrictedContainer = {
  allowPrivilegeEscalation: false,
  readOnlyRootFilesystem: true,
  capabilities: { drop: ["ALL"] },
} satisfies k8s.Container["securityContext"];

/** Returns the security context, the pull secrets and the fields that choose a node. */
export function commonPodFieldsOf(cluster: Cluster | undefined, settings: Settings): Partial<k8s.PodSpec> {
  const { template, image } = cluster?.spec ?? {};
  return {
    securityContext: {
      runAsNonRoot: true,
      // OpenShift assigns a range of IDs to each namespace, and rejects Pods that request other IDs.
      ...(!settings.leavesIdsToPlatform && { runAsUser: userId, runAsGroup: userId, fsGroup: userId }),
      fsGroupChangePolicy: "OnRootMismatch",
      seccompProfile: { type: "RuntimeDefault" },
    },
    ...(image?.pullSecrets && { imagePullSecrets: image.pullSecrets.map((name) => ({ name })) }),
    ...(template?.nodeSelector && { nodeSelector: template.nodeSelector }),
    ...(template?.tolerations && { tolerations: template.tolerations }),
  };
}

/** Agent containers always have requests and limits, because a ResourceQuota rejects Pods without them. */
export function agentResourcesOf(cluster: Cluster | undefined): NonNullable<k8s.Container["resources"]> {
  const { requests, limits } = cluster?.spec.template.agentResources ?? {
    requests: { cpu: "100m", memory: "256Mi" },
    limits: { cpu: "2", memory: "1Gi" },
  };
  return { ...(requests && { requests }), ...(limits && { limits }) };
}

/**
 * Adds ephemeral storage, unless the spec sets it: space for the file, its unpacked copy and the restored store. Above
 * 1 GiB, the usual default limit, it also sets a limit that holds any backup within the quota.
 */
export function resourcesWithScratchOf(cluster: Cluster | undefined, dbBytes: number) {
  const name = "ephemeral-storage";
  const { requests = {}, limits = {} } = agentResourcesOf(cluster);
  if (name in requests || name in limits) return { requests, limits };
  const bytes = Math.max(dbBytes, ...(cluster?.status?.members ?? []).map((one) => one.dbInUseBytes ?? 0));
  const mibFor = (dataBytes: number) => Math.ceil((3 * dataBytes) / 2 ** 20) + 256;
  const limit = mibFor(bytes) > 1_024 && { [name]: `${mibFor(Math.max(bytes, dbBytesBoundOf(cluster)))}Mi` };
  return { requests: { ...requests, [name]: `${mibFor(bytes)}Mi` }, limits: { ...limits, ...limit } };
}

/**
 * Adds tolerations that evict the Pod from a lost node after 30 s instead of the default 5 minutes. Eviction is how the
 * operator detects the loss, and neither the first member of a restore nor an archiver can wait that long.
 */
export function withFastEviction(tolerations: readonly k8s.Toleration[] = []): readonly k8s.Toleration[] {
  const added = ["node.kubernetes.io/unreachable", "node.kubernetes.io/not-ready"]
    .filter((key) => !tolerations.some((one) => (one.key ?? key) === key))
    .map((key): k8s.Toleration => ({ key, operator: "Exists", effect: "NoExecute", tolerationSeconds: 30 }));
  return [...tolerations, ...added];
}
