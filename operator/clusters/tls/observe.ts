import type { KubeObject } from "../../kube/objects.ts";
import { bindingType } from "../../model/bindings.ts";
import type { Observation } from "../../model/observation.ts";
import { bindingsOf } from "../accounts/bindings.ts";
import { loginSecretType } from "../accounts/passwords.ts";
import { originalNameOf } from "../migration/secret-copies.ts";
import { unlabelledCas } from "../objects/unlabelled.ts";
import type { SecretReader } from "../secret-reader.ts";
import type { ClusterState } from "../state.ts";
import { accessOf, type Secret, secretFactOf, userSecretFactOf, userSecretNamesOf } from "./secrets.ts";

export async function observeCertificates(
  reader: SecretReader,
  state: ClusterState,
  { cluster, members }: Pick<Observation, "cluster" | "members">,
) {
  const { namespace } = cluster.metadata;
  for (const { metadata } of state.secrets) reader.forget(namespace, metadata.name);
  const cas = await unlabelledCas(reader, state, cluster);
  const owned = [...state.secrets, ...cas].filter(isOwnedByAny([cluster, ...members, ...state.users]));
  const issued = owned.filter(
    (one) => one.type !== loginSecretType && one.type !== bindingType && originalNameOf(one) === undefined,
  );
  const found = await Promise.all(userSecretNamesOf(cluster).map((name) => reader.read(namespace, name)));
  const given = found.filter((secret) => secret !== undefined);
  const secrets = [...issued, ...given];
  const facts = [...issued.map(secretFactOf), ...given.map((secret) => userSecretFactOf(secret, cluster))];
  return {
    secrets: facts,
    unlabelledSecrets: cas.map(({ metadata }) => metadata.name),
    access: accessOf(cluster, secrets),
    bindings: bindingsOf(
      [...owned.filter(({ type }) => type === bindingType), ...(state.deliveries ?? [])],
      secrets.filter((_, i) => facts[i]?.problem === undefined),
    ),
  };
}

/** Returns a filter for Secrets that one of the objects owns. It excludes those of a deleted cluster with this name. */
function isOwnedByAny(objects: readonly KubeObject[]): (secret: Secret) => boolean {
  const owners = new Set(objects.map(({ metadata }) => metadata.uid));
  return ({ metadata }) => metadata.ownerReferences?.some(({ uid }) => owners.has(uid)) === true;
}
