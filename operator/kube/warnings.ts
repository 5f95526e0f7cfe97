// Kubernetes reports some problems only in Events, such as why a PVC is not bound or a Job has no Pod.

import type * as k8s from "../lib/manifests.ts";
import type { KubeClient } from "./client.ts";
import { kinds, type Resource } from "./objects.ts";
import { listObjects } from "./requests.ts";

/** Event reasons that report a problem despite having type Normal, as for a PVC that has no StorageClass. */
const normalTypeFailures = ["FailedBinding"];

/** Returns the message of the latest warning Event about an object, or undefined if there is none. */
export async function lastWarningOf(
  client: KubeClient,
  { kind }: Resource,
  { namespace, name, uid }: { readonly namespace: string; readonly name: string; readonly uid?: string },
): Promise<string | undefined> {
  const fields = { kind, name, ...(uid === undefined ? {} : { uid }) };
  const selector = Object.entries(fields).map(([field, value]) => `involvedObject.${field}=${value}`);
  const fieldSelector = selector.join();
  const events = await listObjects<k8s.StoredEvent>(client, kinds.event, { namespace, fieldSelector });
  const warnings = events.filter(
    ({ type, reason = "" }) => type !== "Normal" || normalTypeFailures.includes(reason),
  );
  const last = warnings
    .toSorted((a, b) => (a.lastTimestamp ?? "").localeCompare(b.lastTimestamp ?? ""))
    .at(-1);
  return last === undefined ? undefined : `${last.message ?? last.reason}`.slice(0, 512);
}
