import { apiVersion, clusterLabels, labels, resources } from "../api/group.ts";
import type { MemberSpec } from "../api/member.ts";
import type { KubeObject, OwnerReference } from "../kube/objects.ts";
import type { Cluster, Member, User } from "./objects.ts";

/** Returns the owner reference for objects that are deleted with the cluster. */
export function ownerOf({
  metadata: { name, uid },
}: Cluster): OwnerReference & { readonly controller: true } {
  return { apiVersion, kind: resources.cluster.kind, name, uid, controller: true };
}

/** Returns the owner reference for objects that are deleted with a member or a user. */
export function ownerRefTo(
  kind: "member" | "user",
  { metadata: { name, uid = "" } }: Member | User,
): OwnerReference {
  return { apiVersion, kind: resources[kind].kind, name, uid, controller: true };
}

/** Whether the object has an owner reference to this UID. */
export function isOwnedBy({ metadata }: KubeObject, uid: string | undefined): boolean {
  return metadata.ownerReferences?.some((owner) => owner.uid === uid) === true;
}

/** Returns the labels of an EtcdLikeMember. */
export function memberLabelsOf({ clusterName, slot }: MemberSpec): Readonly<Record<string, string>> {
  return { [labels.cluster]: clusterName, [labels.slot]: String(slot) };
}

/** Returns the labels of a Secret. */
export function secretLabelsOf({ metadata, spec }: Cluster): Readonly<Record<string, string>> {
  return { ...spec.objectLabels, ...clusterLabels(metadata.name) };
}
