// Reads the objects of one cluster, either from the reflectors' caches or from the API server.
import { annotations, labels } from "../api/group.ts";
import { isStatus, type KubeClient } from "../kube/client.ts";
import { appliedKinds, type KubeObject, kinds, type Resource, resourcePath } from "../kube/objects.ts";
import { describeError } from "../lib/log.ts";
import { bindingType } from "../model/bindings.ts";
import type { Cluster, Defrag, Member, Role, User } from "../model/objects.ts";
import type { Pod } from "../model/pod-problems.ts";
import type { Restore, Snapshot } from "../model/snapshot-objects.ts";
import { accountKinds, accountsObstacleOf, isForbiddenOrMissing } from "./crds.ts";
import type { Secret } from "./secrets.ts";
import type { ClusterState, Pvc } from "./state.ts";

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

/** The cache of one kind in one namespace, or in all namespaces. */
export interface Caches {
  readonly resource: Resource;
  all(): Iterable<KubeObject>;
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
          ? (object as unknown as Member).spec.clusterName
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
  caches: readonly Caches[],
  namespace: string,
  name: string,
  accountsObstacle?: string,
): ClusterState {
  const key = `${namespace}/${name}`;
  const found = (resource: Resource) =>
    caches
      .filter((one) => one.resource.kind === resource.kind)
      .flatMap((one) => [...one.all()].filter((object) => clusterKeyOf(resource, object) === key));
  const inNamespace = (resource: Resource) =>
    caches
      .filter((one) => one.resource.kind === resource.kind)
      .flatMap((one) => [...one.all()].filter(({ metadata }) => metadata.namespace === namespace));
  const isSnapshotKind = (resource: Resource) => snapshotKinds.includes(resource);
  const state = stateOf(found(kinds.cluster)[0], (resource) =>
    isSnapshotKind(resource) ? inNamespace(resource) : found(resource),
  );
  return withoutAccounts(state, accountsObstacle);
}

export async function readFresh(client: KubeClient, namespace: string, name: string): Promise<ClusterState> {
  const listed: readonly Resource[] = [...ownedKinds, ...referringKinds, ...snapshotKinds];
  const isSnapshotKind = (resource: Resource) => snapshotKinds.includes(resource);
  let rejection: string | undefined;
  const [cluster, ...lists] = await Promise.all([
    readCluster(client, namespace, name),
    ...listed.map(async (resource) => {
      const request = client.request({
        method: "GET",
        path: resourcePath(resource, { namespace }),
        ...(isFoundByLabel(resource) ? { query: { labelSelector: `${labels.cluster}=${name}` } } : {}),
      });
      const { items } = (await request.catch((error: unknown) => {
        if (!accountKinds.includes(resource) || !isForbiddenOrMissing(error)) throw error;
        rejection = describeError(error);
        return { items: [] };
      })) as { items: KubeObject[] };
      if (isSnapshotKind(resource)) return items;
      return items.filter((object) => clusterKeyOf(resource, object) === `${namespace}/${name}`);
    }),
  ]);
  const byKind = new Map(listed.map((resource, i) => [resource.kind, lists[i] ?? []]));
  const state = stateOf(cluster, (resource) => byKind.get(resource.kind) ?? []);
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
  const list = async (resource: Resource) => {
    try {
      const path = resourcePath(resource, { namespace });
      const { items } = (await client.request({ method: "GET", path })) as { items: KubeObject[] };
      return items.filter((object) => clusterKeyOf(resource, object) === `${namespace}/${name}`);
    } catch (error) {
      if (isStatus(error, 404) || (accountKinds.includes(resource) && isForbiddenOrMissing(error))) return [];
      throw error;
    }
  };
  const [cluster, members, defrags, users, roles] = await Promise.all([
    readCluster(client, namespace, name),
    ...[kinds.member, kinds.defrag, kinds.user, kinds.role].map(list),
  ]);
  return {
    cluster: cluster as unknown as Cluster | undefined,
    members: members as unknown as Member[],
    defrags: defrags as unknown as Defrag[],
    users: users as unknown as User[],
    roles: roles as unknown as Role[],
  };
}

async function readCluster(
  client: KubeClient,
  namespace: string,
  name: string,
): Promise<KubeObject | undefined> {
  try {
    const path = resourcePath(kinds.cluster, { namespace, name });
    return (await client.request({ method: "GET", path })) as KubeObject;
  } catch (error) {
    if (isStatus(error, 404)) return undefined;
    throw error;
  }
}

function stateOf(
  cluster: KubeObject | undefined,
  of: (resource: Resource) => readonly KubeObject[],
): ClusterState {
  // Objects in lists do not carry their kind.
  const withKind = (resource: Resource) => of(resource).map((object) => ({ ...object, kind: resource.kind }));
  const secrets = of(kinds.secret) as Secret[];
  return {
    cluster: cluster as unknown as Cluster | undefined,
    members: of(kinds.member) as unknown as Member[],
    defrags: of(kinds.defrag) as unknown as Defrag[],
    users: of(kinds.user) as unknown as User[],
    roles: of(kinds.role) as unknown as Role[],
    snapshots: of(kinds.snapshot) as unknown as Snapshot[],
    restores: (of(kinds.restore) as unknown as Restore[]).filter(
      ({ spec }) => spec.clusterRef.name === cluster?.metadata.name,
    ),
    pods: of(kinds.pod) as Pod[],
    volumes: of(kinds.pvc) as Pvc[],
    secrets: secrets.filter((one) => sourceNamespaceOf(one) === undefined),
    deliveries: secrets.filter((one) => sourceNamespaceOf(one) !== undefined && one.type === bindingType),
    others: appliedKinds.flatMap(withKind),
  };
}
