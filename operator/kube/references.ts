// Checks the user-provided Secrets and PVCs that a Pod references. If one is missing, the Pod would hang until its Job's
// deadline. If one belongs to something else, the Pod could expose data that its user may not read.

import type * as k8s from "../lib/manifests.ts";
import type { KubeClient } from "./client.ts";
import { type KubeObject, kinds, resourcePath } from "./objects.ts";
import { ignoreStatuses, listByName } from "./requests.ts";

export interface References {
  readonly secrets: readonly SecretReference[];
  /** The PVCs that must exist. A PVC that has the label `foreignLabel` holds other data and is rejected. */
  readonly pvcs: readonly { readonly name: string; readonly foreignLabel: string }[];
}

export interface SecretReference {
  readonly name: string;
  readonly keys: readonly string[];
  /** If set, the Secret must also have all keys of one of these lists. */
  readonly alternatives?: readonly (readonly string[])[];
  /** Whether the Pod can run without the Secret. */
  readonly isOptional?: boolean;
  /** The required owner. The Secret is rejected if another object of `group` owns it, or if its `label` differs. */
  readonly onlyOf?: {
    readonly group: string;
    readonly uid: string;
    readonly label: { readonly name: string; readonly value: string };
  };
}

export interface BrokenReference {
  readonly reason: "SecretMissing" | "SecretUnfit" | "ClaimMissing" | "ClaimInUse";
  readonly message: string;
}

/** Returns the first reference that is missing or unusable, or undefined if there is none. */
export async function findBrokenReference(
  client: KubeClient,
  namespace: string,
  { secrets, pvcs }: References,
): Promise<BrokenReference | undefined> {
  for (const { name, keys, alternatives, isOptional, onlyOf } of secrets) {
    const secret = await readSecret(client, namespace, name);
    if (secret === undefined && isOptional === true) continue;
    if (secret === undefined) return { reason: "SecretMissing", message: `Secret ${name} does not exist` };
    const other = secret.metadata.ownerReferences?.find(
      ({ apiVersion, uid }) =>
        onlyOf !== undefined && apiVersion.startsWith(`${onlyOf.group}/`) && uid !== onlyOf.uid,
    );
    if (other !== undefined) {
      const message = `Secret ${name} belongs to ${other.kind} ${other.name} and cannot be shared`;
      return { reason: "SecretUnfit", message };
    }
    const labelValue = onlyOf === undefined ? undefined : secret.metadata.labels?.[onlyOf.label.name];
    if (labelValue !== undefined && labelValue !== onlyOf?.label.value) {
      const remedy = `use a copy of it without the label ${onlyOf?.label.name}`;
      const message = `Secret ${name} belongs to ${labelValue} and cannot be shared: ${remedy}`;
      return { reason: "SecretUnfit", message };
    }
    const missing = keys.filter((key) => secret.data?.[key] === undefined);
    if (missing.length > 0) {
      return { reason: "SecretUnfit", message: `Secret ${name} has no ${missing.join(" and no ")}` };
    }
    if (alternatives?.some((list) => list.every((key) => secret.data?.[key])) === false) {
      const choices = alternatives.map((list) => list.join(" and ")).join(", or ");
      return { reason: "SecretUnfit", message: `Secret ${name} needs ${choices}` };
    }
  }
  for (const { name, foreignLabel } of pvcs) {
    const [pvc] = await listByName<KubeObject>(client, kinds.pvc, { namespace, name });
    if (pvc === undefined) {
      return { reason: "ClaimMissing", message: `PersistentVolumeClaim ${name} does not exist` };
    }
    const user = pvc.metadata.labels?.[foreignLabel];
    if (user !== undefined) {
      return { reason: "ClaimInUse", message: `PersistentVolumeClaim ${name} holds the data of ${user}` };
    }
  }
  return undefined;
}

type Secret = k8s.StoredSecret;

export async function readSecret(
  client: KubeClient,
  namespace: string,
  name: string,
): Promise<Secret | undefined> {
  const path = resourcePath(kinds.secret, { namespace, name });
  return (await ignoreStatuses([404], client.request({ method: "GET", path }))) as Secret | undefined;
}
