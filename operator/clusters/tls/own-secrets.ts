// Finds the cluster's TLS and binding Secrets, also after another writer has removed their labels or changed their owner. A Secret
// that only has one of their names is left alone, unless there is evidence that the operator has written it before.

import { clusterLabels, group, labels } from "../../api/group.ts";
import type { KubeClient } from "../../kube/client.ts";
import { readSecret } from "../../kube/references.ts";
import { clusterBindingNameOf, userBindingNameOf } from "../../model/bindings.ts";
import type { DisownedSecret } from "../../model/certificates.ts";
import { definedOf } from "../../model/defined.ts";
import type { Observation } from "../../model/observation.ts";
import { caSecretNameOf, isAuto, planes } from "../../model/tls-names.ts";
import { storedTrustOf } from "../../model/trust.ts";
import { recordsOf } from "../../model/volume-record.ts";
import type { ClusterState } from "../state.ts";
import { type Leaf, leavesOf } from "./decide/leaves.ts";
import { type Secret, userSecretNamesOf } from "./secrets.ts";

export type SecretOwners = Pick<Observation, "cluster" | "members" | "pods" | "volumes">;

interface Wanted extends Omit<DisownedSecret, "resourceVersion"> {
  /** Whether the operator is known to have written a Secret with this name. */
  readonly wasWritten: boolean;
}

/** Returns the Secrets that the cluster, its members or its users own, or should own. `knownNames` were its own before. */
export async function findOwnSecrets(
  client: KubeClient,
  state: ClusterState,
  owners: SecretOwners,
  knownNames: ReadonlySet<string>,
): Promise<{ readonly secrets: readonly Secret[]; readonly disowned: readonly DisownedSecret[] }> {
  const { cluster, members } = owners;
  const uids = new Set([cluster, ...members, ...state.users].map(({ metadata }) => metadata.uid));
  const isOwned = ({ metadata }: Secret) =>
    metadata.ownerReferences?.some(({ uid }) => uids.has(uid)) === true;
  const listed = new Map(state.secrets.map((secret) => [secret.metadata.name, secret]));
  const caNames = planes.map((plane) => caSecretNameOf(cluster, plane));
  const reclaimed = await Promise.all(
    wantedOf(state, owners, listed).map(async ({ wasWritten, ...wanted }) => {
      const { name } = wanted;
      const isKnown = wasWritten || knownNames.has(name);
      const isRead = !listed.has(name) && (isKnown || caNames.includes(name));
      const secret = isRead ? await readSecret(client, cluster.metadata.namespace, name) : listed.get(name);
      if (secret === undefined) return [];
      // A Secret that has the label was missing from a stale cache, and appears there soon.
      if (isOwned(secret) && secret.metadata.labels?.[labels.cluster] === cluster.metadata.name) return [];
      if (!isOwned(secret) && (hasOtherClusterOwner(secret) || !(isKnown || hasOwnMarks(secret, owners))))
        return [];
      return [{ secret, disowned: { ...wanted, resourceVersion: secret.metadata.resourceVersion ?? "" } }];
    }),
  );
  const others = reclaimed.flat().map(({ secret }) => secret);
  return {
    secrets: [...state.secrets.filter((one) => isOwned(one) && !others.includes(one)), ...others],
    disowned: reclaimed.flat().map(({ disowned }) => disowned),
  };
}

function wantedOf(
  { users }: ClusterState,
  owners: SecretOwners,
  listed: ReadonlyMap<string, Secret>,
): readonly Wanted[] {
  const { cluster, volumes } = owners;
  const tls = planes
    .filter((plane) => isAuto(cluster, plane))
    .flatMap((plane) => [
      {
        name: caSecretNameOf(cluster, plane),
        wasWritten: storedTrustOf(cluster, recordsOf(volumes), plane) !== undefined,
      },
      ...leavesOf({ ...owners, users, secrets: [] }, plane).map((leaf) => ({
        name: leaf.name,
        ...definedOf({ member: leaf.member, user: leaf.user }),
        wasWritten: wasIssued(leaf, owners, listed),
      })),
    ]);
  const bindings = [
    { name: clusterBindingNameOf(cluster), wasWritten: cluster.status?.binding !== undefined },
    ...users.map(({ metadata, status }) => ({
      name: userBindingNameOf(metadata),
      user: metadata.name,
      wasWritten: status?.hasBindingSecret === true,
    })),
  ];
  const given = userSecretNamesOf(cluster);
  return [...tls, ...bindings].filter(({ name }) => !given.includes(name));
}

/** Whether something exists that the operator only creates after it has issued the certificate. */
function wasIssued(
  { member, user, isForClients }: Leaf,
  { cluster, pods, volumes }: SecretOwners,
  listed: ReadonlyMap<string, Secret>,
): boolean {
  // A member's name has a random suffix, so nobody else chooses the name of its Secret.
  if (member !== undefined) return true;
  if (!isForClients) {
    const hasServedTls = recordsOf(volumes).some(({ trust }) => trust?.client !== undefined);
    return pods.length === 0 ? hasServedTls : pods.some(({ isPlaintext }) => !isPlaintext);
  }
  if (user === undefined) return listed.get(clusterBindingNameOf(cluster))?.data?.["ca.crt"] !== undefined;
  const { data = {} } = listed.get(userBindingNameOf({ name: user })) ?? {};
  return data["tls.crt"] !== undefined && data["password"] === undefined;
}

/** Whether one of the operator's resources owns the Secret, such as a deleted cluster with this name. */
function hasOtherClusterOwner({ metadata }: Secret): boolean {
  return metadata.ownerReferences?.some(({ apiVersion }) => apiVersion.startsWith(`${group}/`)) === true;
}

function hasOwnMarks({ metadata }: Secret, { cluster }: SecretOwners): boolean {
  const wanted = clusterLabels(cluster.metadata.name);
  const isLabelled = [labels.cluster, "app.kubernetes.io/managed-by"].every(
    (key) => metadata.labels?.[key] === wanted[key],
  );
  return isLabelled && metadata.deletionTimestamp === undefined;
}
