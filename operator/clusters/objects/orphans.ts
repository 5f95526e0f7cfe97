// Finds orphaned objects to adopt. Deleting a cluster with `--cascade=orphan` removes the owner from its members, Services,
// policies and Secrets, and the members keep serving. A cluster that is recreated with the same name adopts them. Objects that
// are restored from a backup have no owner either, including Pods and the Secrets of users.

import { clusterLabels, memberFinalizer } from "../../api/group.ts";
import { type KubeObject, kinds } from "../../kube/objects.ts";
import {
  namedCredentialsOf,
  operatorPasswordRefOf,
  passwordRefOf,
  reservedSecretsOf,
  rootSecretNameOf,
} from "../../model/accounts.ts";
import { userBindingNameOf } from "../../model/bindings.ts";
import type { Cluster, User } from "../../model/objects.ts";
import type { Orphan, VolumeFact } from "../../model/observation.ts";
import { isOwnedBy, ownerRefTo } from "../../model/owner.ts";
import { copyNameOf } from "../../model/secret-copies.ts";
import { isOperatorSecretName, userSecretNameOf } from "../../model/tls-names.ts";
import { retainsData } from "../../model/volumes.ts";
import { objectNamesOf } from "../../render/objects.ts";
import type { ClusterState } from "../state.ts";
import { userSecretNamesOf } from "../tls/secrets.ts";

export function orphansOf(
  cluster: Cluster,
  state: ClusterState,
  volumes: readonly VolumeFact[],
): readonly Orphan[] {
  const found: readonly OrphanCandidate[] = [
    ...state.members.map((object) => ({ kind: kinds.member.kind, object })),
    ...policiesAndServicesOf(cluster, state).map((object) => ({ kind: object.kind ?? "", object })),
    ...secretsOf(cluster, state, volumes).map((object) => ({ kind: kinds.secret.kind, object })),
    ...podsOf(cluster, state),
    ...userSecretsOf(cluster, state),
  ];
  return found
    .filter(({ object: { metadata } }) => {
      const { ownerReferences: owners = [], deletionTimestamp, finalizers = [] } = metadata;
      // A member whose replacement was requested still serves, and may be the only one.
      return owners.length === 0 && (deletionTimestamp === undefined || finalizers.includes(memberFinalizer));
    })
    .map(({ object: { metadata }, ...rest }) => ({ ...rest, name: metadata.name, uid: metadata.uid ?? "" }));
}

interface OrphanCandidate extends Pick<Orphan, "kind" | "owner"> {
  readonly object: KubeObject;
}

function podsOf({ metadata: { uid } }: Cluster, { pods, members }: ClusterState): readonly OrphanCandidate[] {
  return pods.filter(isCreatedByOperator).flatMap((object) => {
    const member = members.find(({ metadata }) => metadata.name === object.metadata.name);
    const isOurs = member !== undefined && isOwnedBy(member, uid);
    return isOurs ? [{ kind: kinds.pod.kind, object, owner: ownerRefTo("member", member) }] : [];
  });
}

function userSecretsOf(cluster: Cluster, { secrets, users }: ClusterState): readonly OrphanCandidate[] {
  const ownerless = secrets.filter(
    (one) => isCreatedByOperator(one) && (one.metadata.ownerReferences ?? []).length === 0,
  );
  const others = ownerless.filter(({ metadata }) => !reservedSecretsOf(cluster).includes(metadata.name));
  return others.flatMap((object) => {
    const user = users.find((one) => generatedSecretNamesOf(one).includes(object.metadata.name));
    return user === undefined ? [] : [{ kind: kinds.secret.kind, object, owner: ownerRefTo("user", user) }];
  });
}

function generatedSecretNamesOf(user: User): readonly string[] {
  const ref = passwordRefOf(user);
  return [
    userBindingNameOf(user.metadata),
    userSecretNameOf(user),
    ...(ref?.isGenerated === true ? [ref.secret] : []),
  ];
}

function policiesAndServicesOf(cluster: Cluster, { others }: ClusterState): readonly KubeObject[] {
  return others.filter(isCreatedByOperator).filter(({ kind = "", metadata }) => {
    const found = others.filter((one) => one.kind === kind).map((one) => one.metadata.name);
    return objectNamesOf(cluster, kind, found).includes(metadata.name);
  });
}

function secretsOf(
  cluster: Cluster,
  { secrets }: ClusterState,
  volumes: readonly VolumeFact[],
): readonly KubeObject[] {
  const given = [...userSecretNamesOf(cluster), namedCredentialsOf(cluster)?.name];
  const logins = [
    operatorPasswordRefOf(cluster).secret,
    copyNameOf(cluster, "jwt"),
    // The root password Secret is not adopted if data would outlive the cluster, because it must then have no owner.
    ...(retainsData(cluster, volumes) ? [] : [rootSecretNameOf(cluster), copyNameOf(cluster, "root")]),
  ];
  return secrets.filter(isCreatedByOperator).filter(({ metadata: { name } }) => {
    return !given.includes(name) && (logins.includes(name) || isOperatorSecretName(cluster, name));
  });
}

/** Whether the object has the operator's managed-by label. A user's copy has it too, so callers also check the name. */
function isCreatedByOperator({ metadata: { labels = {} } }: KubeObject): boolean {
  const name = "app.kubernetes.io/managed-by";
  return labels[name] === clusterLabels("")[name];
}
