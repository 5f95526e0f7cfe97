// Simulates what a kubelet and a storage driver read from objects and write to them.
import { annotations } from "../../api/group.ts";
import { must } from "../../lib/assert.ts";
import { amountOf } from "../../lib/quantity.ts";
import { textOf } from "../secrets.ts";
import type { MemoryApi, StoredObject } from "./memory-api.ts";

/** Returns the name of the PVC that holds the member's data. */
export function pvcNameOf(pod: StoredObject): string {
  const spec = pod["spec"] as { volumes: { persistentVolumeClaim?: { claimName: string } }[] };
  return (
    spec.volumes.find((one) => one.persistentVolumeClaim !== undefined)?.persistentVolumeClaim?.claimName ??
    ""
  );
}

interface Container {
  readonly image?: string;
  readonly args?: readonly string[];
  readonly env?: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: { readonly secretKeyRef?: { readonly name: string; readonly key: string } };
  }[];
}

export function containerOf(
  pod: StoredObject,
  list: "containers" | "initContainers" = "containers",
): Container | undefined {
  return (pod["spec"] as Partial<Record<typeof list, readonly Container[]>>)[list]?.[0];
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

export function setContainer(api: MemoryApi, { metadata: { name } }: StoredObject, state: object): void {
  const before = api.get("pods", name)?.["status"] as
    | { containerStatuses?: { restartCount: number }[] }
    | undefined;
  const old = before?.containerStatuses?.[0];
  const restartCount = old === undefined ? 0 : old.restartCount + 1;
  api.edit("pods", name, { status: { containerStatuses: [{ name: "etcdlike", restartCount, state }] } });
}

export function failToPull(api: MemoryApi, { metadata: { name } }: StoredObject, image: string): void {
  const waiting = { reason: "ImagePullBackOff", message: `Back-off pulling image "${image}"` };
  const containerStatuses = [{ name: "etcdlike", image, restartCount: 0, state: { waiting } }];
  api.edit("pods", name, { status: { phase: "Pending", containerStatuses } });
}

export function failToRestore(api: MemoryApi, { metadata: { name } }: StoredObject, error: string): void {
  const terminated = { exitCode: 1, message: JSON.stringify({ error }) };
  const initContainerStatuses = [{ name: "restore", restartCount: 0, state: { terminated } }];
  api.edit("pods", name, { status: { phase: "Pending", initContainerStatuses } });
}

/** Binds a PVC whose StorageClass exists, and expands it to its requested size. */
export function provision(api: MemoryApi, { metadata, ...pvc }: StoredObject, bytesMax: number): void {
  const { resources, storageClassName } = pvc["spec"] as {
    resources: { requests: { storage: string } };
    storageClassName?: string;
  };
  const { storage } = resources.requests;
  if (amountOf(storage) > bytesMax || storageClassName === "missing") return;
  const status = pvc["status"] as { capacity?: { storage: string } } | undefined;
  if (status?.capacity?.storage === storage) return;
  api.edit("persistentvolumeclaims", metadata.name, { status: { phase: "Bound", capacity: { storage } } });
}
