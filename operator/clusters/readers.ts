// Reads the objects of one cluster, either from the reflectors' caches or from the API server.

import { annotations, labels } from "../api/group.ts";
import { isStatus, type KubeClient } from "../kube/client.ts";
import { appliedKinds, type KubeObject, kinds, type Resource, resourcePath } from "../kube/objects.ts";
import { ignoreStatuses, listObjects } from "../kube/requests.ts";
import { describeError } from "../lib/log.ts";
import { bindingType } from "../model/bindings.ts";
import type { Member } from "../model/objects.ts";
import { type ObjectList, objectsOf } from "../model/stored.ts";
import { compare } from "./base/view.ts";
import { accountKinds, accountsObstacleOf, isForbiddenOrMissing } from "./crds.ts";
import type { ClusterState } from "./state.ts";

/** The watched kinds that a cluster owns. Their objects carry the cluster's label, unless someone has removed it. */
export const ownedKinds = [kinds.member, kinds.pod, kinds.pvc, kinds.secret, ...appliedKinds] as const;

/** The kinds that users create and that name their cluster in spec.clusterRef. They carry no label. */
const referringKinds: readonly Resource[] = [kinds.defrag, ...accountKinds];

/** The kinds that the snapshot controller reconciles. The cluster's reconcile only reads them. */
const snapshotKinds: readonly Resource[] = [kinds.snapshot, kinds.restore];

/** Whether the label identifies an object's cluster. Members name their cluster in their spec instead. */
export function isFoundByLabel(resource: Resource): boolean {
  return ownedKinds.some(({ kind }) => kind === resource.kind) && resource.kind !== kinds.member.kind;
}

/** Returns NAMESPACE/NAME of the cluster that the object is or belongs to. */
export function clusterKeyOf(resource: Resource, object: KubeObject): string | undefined {
  const { metadata } = object;
  const name =
    resource.kind === kinds.cluster.kind
      ? metadata.name
      : isReferring(resource)
        ? (object as { spec?: { clusterRef?: { name?: string } } }).spec?.clusterRef?.name
        : resource.kind === kinds.member.kind
          ? (object as Member).spec.clusterName
          : metadata.labels?.[labels.cluster];
  const namespace = (resource.kind === kinds.secret.kind && sourceNamespaceOf(object)) || metadata.namespace;
  return name === undefined ? undefined : `${namespace ?? ""}/${name}`;
}

/** Returns the source namespace of a copied binding Secret. Anyone can annotate, so such Secrets are never trusted. */
function sourceNamespaceOf({ metadata }: KubeObject): string | undefined {
  return metadata.annotations?.[annotations.deliveredFrom];
}

function isReferring(resource: Resource): boolean {
  return referringKinds.some((one) => one.kind === resource.kind);
}

/** Reads a cluster's objects from the caches. `accountsObstacle` says why cached users and roles cannot be trusted. */
export function readCaches(
  caches: readonly ObjectList[],
  namespace: string,
  name: string,
  accountsObstacle?: string,
): ClusterState {
  return withoutAccounts(stateOf(caches, namespace, name), accountsObstacle);
}

export async function readFresh(client: KubeClient, namespace: string, name: string): Promise<ClusterState> {
  let rejection: string | undefined;
  const lists = await Promise.all([
    readCluster(client, namespace, name),
    ...[...ownedKinds, ...referringKinds, ...snapshotKinds].map((resource) =>
      readList(client, resource, namespace, name).catch((error: unknown) => {
        if (!accountKinds.includes(resource) || !isForbiddenOrMissing(error)) throw error;
        rejection = describeError(error);
        return { resource, all: () => [] };
      }),
    ),
  ]);
  const state = stateOf(lists, namespace, name);
  // The CRDs are checked after the lists, so that a CRD deletion that emptied a list is noticed.
  return withoutAccounts(state, rejection ?? (await accountsObstacleOf(client)));
}

function withoutAccounts(state: ClusterState, accountsObstacle: string | undefined): ClusterState {
  return accountsObstacle === undefined ? state : { ...state, users: [], roles: [], accountsObstacle };
}

/** The objects that remain when a cluster is deleted or missing: those with finalizers, and those that refer to it. */
export type RemainingObjects = Pick<ClusterState, "cluster" | "members" | "defrags" | "users" | "roles">;

/** Reads only the remaining objects of a deleted cluster, because its namespace, RBAC roles and CRDs may be disappearing too. */
export async function readRemainingObjects(
  client: KubeClient,
  namespace: string,
  name: string,
): Promise<RemainingObjects> {
  const lists = await Promise.all([
    readCluster(client, namespace, name),
    ...[kinds.member, ...referringKinds].map((resource) =>
      readList(client, resource, namespace, name).catch((error: unknown) => {
        const isGone =
          isStatus(error, 404) || (accountKinds.includes(resource) && isForbiddenOrMissing(error));
        if (!isGone) throw error;
        return { resource, all: () => [] };
      }),
    ),
  ]);
  return stateOf(lists, namespace, name);
}

async function readCluster(client: KubeClient, namespace: string, name: string): Promise<ObjectList> {
  const path = resourcePath(kinds.cluster, { namespace, name });
  const found = await ignoreStatuses([404], client.request({ method: "GET", path }));
  return { resource: kinds.cluster, all: () => (found === undefined ? [] : [found as KubeObject]) };
}

async function readList(
  client: KubeClient,
  resource: Resource,
  namespace: string,
  cluster: string,
): Promise<ObjectList> {
  const selector = isFoundByLabel(resource) && { labelSelector: `${labels.cluster}=${cluster}` };
  const items = await listObjects(client, resource, { namespace, ...selector });
  return { resource, all: () => items };
}

/** Sorts by name, or a decision from the caches and one from the API server could undo each other forever. */
function stateOf(lists: readonly ObjectList[], namespace: string, name: string): ClusterState {
  const of = <R extends Resource>(resource: R) =>
    objectsOf(lists, resource)
      .filter((object) =>
        snapshotKinds.includes(resource)
          ? object.metadata.namespace === namespace
          : clusterKeyOf(resource, object) === `${namespace}/${name}`,
      )
      .toSorted((a, b) => compare(a.metadata.name, b.metadata.name));
  // Objects in lists do not carry their kind.
  const withKind = (resource: Resource) => of(resource).map((object) => ({ ...object, kind: resource.kind }));
  const [cluster] = of(kinds.cluster);
  const secrets = of(kinds.secret);
  return {
    cluster,
    members: of(kinds.member),
    defrags: of(kinds.defrag),
    users: of(kinds.user),
    roles: of(kinds.role),
    snapshots: of(kinds.snapshot),
    restores: of(kinds.restore).filter(({ spec }) => spec.clusterRef.name === cluster?.metadata.name),
    pods: of(kinds.pod),
    volumes: of(kinds.pvc),
    secrets: secrets.filter((one) => sourceNamespaceOf(one) === undefined),
    deliveries: secrets.filter((one) => sourceNamespaceOf(one) !== undefined && one.type === bindingType),
    others: appliedKinds.flatMap(withKind),
  };
}
