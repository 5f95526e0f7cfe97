// Simulates what a kubelet and a storage driver read from objects and write to them.

import { must } from "../../../node/common/lib.ts";
import { annotations, labels } from "../../api/group.ts";
import { amountOf } from "../../lib/quantity.ts";
import { textOf } from "../tls/secrets.ts";
import type { MemoryApi, StoredObject } from "./memory-api.ts";

/** Whether the Pod is a member's, and not that of a Job or an application. */
export function isMemberPod({ metadata }: StoredObject): boolean {
  return (
    metadata.labels?.[labels.member] !== undefined ||
    metadata.annotations?.[annotations.initialCluster] !== undefined
  );
}

export function nodeNameOf(pod: StoredObject): string | undefined {
  return (pod["spec"] as { nodeName?: string }).nodeName;
}

export function isReady(pod: StoredObject): boolean {
  const { conditions = [] } = (pod["status"] ?? {}) as { conditions?: { type: string; status: string }[] };
  return conditions.some(({ type, status }) => type === "Ready" && status === "True");
}

export function setReady(api: MemoryApi, { metadata: { name } }: StoredObject, passes: boolean): void {
  api.edit("pods", name, { status: { conditions: [{ type: "Ready", status: passes ? "True" : "False" }] } });
}

export function pvcNamesOf(pod: StoredObject): readonly string[] {
  const spec = pod["spec"] as { volumes: { persistentVolumeClaim?: { claimName: string } }[] };
  return spec.volumes.flatMap((one) => one.persistentVolumeClaim?.claimName ?? []);
}

/** Returns the name of the PVC that holds the member's data. */
export function pvcNameOf(pod: StoredObject): string {
  return pvcNamesOf(pod)[0] ?? "";
}

export interface Container {
  readonly name: string;
  readonly image?: string;
  readonly resources?: Partial<Record<"requests" | "limits", Readonly<Record<string, string>>>>;
  readonly args?: readonly string[];
  readonly env?: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: { readonly secretKeyRef?: { readonly name: string; readonly key: string } };
  }[];
}

/** The name of a container that runs beside the member and never exits. */
export const sidecar = "proxy";

export function containerOf(
  pod: StoredObject,
  list: "containers" | "initContainers" = "containers",
): Container | undefined {
  return (pod["spec"] as Partial<Record<typeof list, readonly Container[]>>)[list]?.find(
    ({ name }) => name !== sidecar,
  );
}

/** Returns the value of a variable as the container gets it. */
export function variableOf(
  api: MemoryApi,
  container: Container | undefined,
  name: string,
): string | undefined {
  const { value, valueFrom } = container?.env?.find((one) => one.name === name) ?? {};
  const reference = valueFrom?.secretKeyRef;
  const secret = reference && api.get("secrets", reference.name);
  return reference && secret ? textOf(secret, reference.key) : value;
}

export function peerUrlOf(pod: StoredObject): string {
  const flag = "--initial-advertise-peer-urls=";
  const given = containerOf(pod)?.args?.find((arg) => arg.startsWith(flag));
  return must(given, "a member is told its peer URL").slice(flag.length);
}

/** Whether the Pod bootstraps a new cluster. No client reaches it yet. */
export function isFirst({ metadata }: StoredObject): boolean {
  return metadata.annotations?.[annotations.initialClusterState] === "new";
}

/** Returns the peer URLs in the Pod's --initial-cluster, by member name. */
export function foundersOf({ metadata }: StoredObject): ReadonlyMap<string, string> {
  const pairs = metadata.annotations?.[annotations.initialCluster]?.split(",") ?? [];
  return new Map(pairs.map((pair) => pair.split("=") as [string, string]));
}

/** Sets the state of the member's container. Restarts are counted up to the third, after which a crash loop changes nothing. */
export function setContainer(
  api: MemoryApi,
  { metadata: { name }, ...pod }: StoredObject,
  state: object,
): void {
  const { containerStatuses: before = [] } = (pod["status"] ?? {}) as {
    containerStatuses?: { name: string; restartCount: number; state: object }[];
  };
  const old = before.find((one) => one.name !== sidecar);
  const restartCount = Math.min(3, (old?.restartCount ?? 0) + Number("terminated" in (old?.state ?? {})));
  const hasSidecar = (pod["spec"] as { containers: Container[] }).containers.some(
    (one) => one.name === sidecar,
  );
  const containerStatuses = [
    ...(hasSidecar ? [{ name: sidecar, restartCount: 0, state: { running: {} } }] : []),
    { name: "etcdlike", restartCount, state },
  ];
  api.edit("pods", name, { status: { containerStatuses } });
}

export function failToPull(api: MemoryApi, { metadata: { name } }: StoredObject, image: string): void {
  const waiting = { reason: "ImagePullBackOff", message: `Back-off pulling image "${image}"` };
  const containerStatuses = [{ name: "etcdlike", image, restartCount: 0, state: { waiting } }];
  api.edit("pods", name, { status: { phase: "Pending", containerStatuses } });
}

/** The termination message of the restore init container, which fails if it has an error. */
export type RestoreResult = { readonly error?: string; readonly [field: string]: unknown };

export function endRestore(
  api: MemoryApi,
  { metadata: { name } }: StoredObject,
  result: RestoreResult,
): void {
  const hasFailed = result.error !== undefined;
  const terminated = { exitCode: Number(hasFailed), message: JSON.stringify(result) };
  const initContainerStatuses = [{ name: "restore", restartCount: 0, state: { terminated } }];
  api.edit("pods", name, { status: { phase: hasFailed ? "Pending" : "Running", initContainerStatuses } });
}

export function hasMissingClass(pvc: StoredObject): boolean {
  return (pvc["spec"] as { storageClassName?: string } | undefined)?.storageClassName === "missing";
}

/** Binds a PVC whose StorageClass exists, and expands it to its requested size. */
export function provision(api: MemoryApi, pvc: StoredObject, bytesMax: number): void {
  const { resources } = (pvc["spec"] ?? {}) as { resources?: { requests: { storage: string } } };
  const storage = resources?.requests.storage;
  if (storage === undefined || amountOf(storage) > bytesMax || hasMissingClass(pvc)) return;
  const status = pvc["status"] as { capacity?: { storage: string } } | undefined;
  if (status?.capacity?.storage === storage) return;
  api.edit("persistentvolumeclaims", pvc.metadata.name, {
    status: { phase: "Bound", capacity: { storage } },
  });
}

export function hasTerminated(pod: StoredObject): boolean {
  return (pod["status"] as { phase?: string } | undefined)?.phase === "Failed";
}
