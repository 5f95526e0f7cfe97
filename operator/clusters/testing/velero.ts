// Deletes a namespace's objects and recreates them as Velero does: without status, UID and owner. The disks are kept.
import type { MemoryApi } from "./memory-api.ts";

/** Returns a function that recreates the objects of the given resources. PVCs are kept and only lose their owners. */
export function backUpAndDelete(api: MemoryApi): (...plurals: readonly string[]) => Promise<void> {
  const isPvc = (key: string) => key.startsWith("persistentvolumeclaims/");
  const backup = [...api.objects].filter(([key]) => !isPvc(key));
  for (const [key, { metadata }] of backup) api.drop(key.split("/")[0] ?? "", metadata.name);
  for (const { metadata } of api.all("persistentvolumeclaims")) {
    api.edit("persistentvolumeclaims", metadata.name, { metadata: { ownerReferences: [] } });
  }
  return async (...plurals) => {
    for (const plural of plurals) {
      for (const [, { metadata, status: _, ...rest }] of backup.filter(([key]) =>
        key.startsWith(`${plural}/`),
      )) {
        const { name, labels, annotations, finalizers } = metadata;
        const body = {
          ...rest,
          metadata: JSON.parse(JSON.stringify({ name, labels, annotations, finalizers })),
        };
        await api.request({ method: "POST", path: `/api/v1/namespaces/default/${plural}`, body });
      }
    }
  };
}
