// Reads the cluster's TLS and binding Secrets. Only what a trusted CA has signed reaches the bindings and the operator's connections.

import type { KubeClient } from "../../kube/client.ts";
import type { Clock } from "../../lib/clock.ts";
import { bindingType, clusterBindingNameOf, userBindingNameOf } from "../../model/bindings.ts";
import { type CaCertificate, namesHashOf, type SecretFact } from "../../model/certificates.ts";
import type { Cluster } from "../../model/objects.ts";
import type { MemberAccess } from "../../model/observation.ts";
import { isOwnedBy } from "../../model/owner.ts";
import { caSecretNameOf, hasTls, isAuto, operatorSecretNameOf, planes } from "../../model/tls-names.ts";
import { type ByPlane, fingerprintsOf, pemOf, type Trust } from "../../model/trust.ts";
import { hasCommonName, hasHosts } from "../../pki/names.ts";
import { signerOf } from "../../pki/read.ts";
import { bindingsOf } from "../accounts/bindings.ts";
import { findCopies } from "../accounts/copies.ts";
import { loginSecretType } from "../accounts/passwords.ts";
import { originalNameOf } from "../migration/secret-copies.ts";
import type { SecretReader } from "../secret-reader.ts";
import type { ClusterState } from "../state.ts";
import { type Leaf, leavesOf } from "./decide/leaves.ts";
import { trustOf } from "./decide/trust.ts";
import type { SecretMemory } from "./memory.ts";
import { findOwnSecrets, type SecretOwners } from "./own-secrets.ts";
import {
  caFactOf,
  casIn,
  filesOf,
  keyPairOf,
  leafFactOf,
  type Secret,
  textOf,
  userSecretFactOf,
  userSecretNamesOf,
} from "./secrets.ts";

interface Ports {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly secrets: SecretReader;
  readonly memory: { readonly secrets: SecretMemory };
}

export async function observeCertificates(ports: Ports, state: ClusterState, owners: SecretOwners) {
  const { cluster } = owners;
  const { namespace } = cluster.metadata;
  const memory = ports.memory.secrets.of(cluster);
  for (const { metadata } of state.secrets) ports.secrets.forget(namespace, metadata.name);
  const own = await findOwnSecrets(ports.client, state, owners, memory.ownNames);
  memory.ownNames = new Set(own.secrets.map(nameOf));
  const copies = await findCopies(ports.client, owners, state.deliveries ?? []);
  const bindingNames = new Set([
    clusterBindingNameOf(cluster),
    ...state.users.map(({ metadata }) => userBindingNameOf(metadata)),
  ]);
  const isBinding = (secret: Secret) => secret.type === bindingType || bindingNames.has(nameOf(secret));
  const bindings = [...own.secrets.filter(isBinding), ...copies.secrets];
  const issued = own.secrets.filter(
    (one) => one.type !== loginSecretType && !isBinding(one) && originalNameOf(one) === undefined,
  );
  const read = await Promise.all(
    userSecretNamesOf(cluster).map((name) => ports.secrets.read(namespace, name)),
  );
  const given = read.filter((secret) => secret !== undefined);

  const found = findCas(state, own.secrets, owners);
  const input = {
    ...owners,
    users: state.users,
    secrets: issued.map((one) => issuedFactOf(cluster, one, {})),
    found,
  };
  const trust: ByPlane<Trust> = Object.fromEntries(
    planes
      .filter((plane) => isAuto(cluster, plane))
      .map((plane) => [plane, trustOf({ ...input, created: memory.createdCas[plane] }, plane)]),
  );

  const { bundle = [] } = trust.client ?? {};
  const caPem = bundle.length === 0 ? undefined : pemOf(bundle);
  const leaves = leavesByNameOf({ ...owners, users: state.users, secrets: [] });
  const checkedFactOf = (secret: Secret) =>
    withCheckedNames(issuedFactOf(cluster, secret, trust), secret, leaves.get(nameOf(secret)));
  const isTrusted = (secret: Secret) => {
    const { name, signer = "", hasOtherNames = false } = checkedFactOf(secret);
    return leaves.has(name) && !hasOtherNames && fingerprintsOf(bundle).includes(signer);
  };
  const usable =
    trust.client === undefined
      ? given.filter((one) => userSecretFactOf(one, cluster).problem === undefined)
      : issued.filter(isTrusted);
  const isOperators = (secret: Secret) => nameOf(secret) === operatorSecretNameOf(cluster);
  const remembered = [memory.writtenOperatorSecret ?? [], memory.operatorSecret ?? []].flat();
  memory.operatorSecret = usable.find(isOperators) ?? remembered.find(isTrusted);
  // While the user has to name the trusted CAs, the operator must still reach the members.
  const isUndecided = bundle.length === 0 && (trust.client?.undecided.length ?? 0) > 0;
  const operatorSecret = isUndecided ? issued.find(isOperators) : memory.operatorSecret;
  return {
    trust,
    secrets: [...issued.map(checkedFactOf), ...given.map((one) => userSecretFactOf(one, cluster))],
    disownedSecrets: [...own.disowned, ...copies.disowned],
    overwrites: ports.memory.secrets.overwritesOf(cluster, [...issued, ...bindings], ports.clock.wallMs()),
    access: hasTls(cluster, "client") ? accessOf(operatorSecret, caPem) : undefined,
    bindings: bindingsOf(bindings, usable, caPem),
  };
}

/** Returns the CA certificates that the cluster's Secrets and Pods hold. Those of a deleted cluster with this name do not count. */
function findCas(
  state: ClusterState,
  own: readonly Secret[],
  { cluster, members, pods }: SecretOwners,
): ReadonlyMap<string, CaCertificate> {
  const orphans = state.secrets.filter(({ metadata }) => (metadata.ownerReferences ?? []).length === 0);
  // An EtcdLikeUser keeps its Secrets when its cluster is deleted.
  const isNew = members.length === 0 && cluster.status?.clusterId === undefined;
  const isUsers = (secret: Secret) => state.users.some(({ metadata }) => isOwnedBy(secret, metadata.uid));
  const ownPods = pods.filter(({ name }) => members.some(({ metadata }) => metadata.name === name));
  const cas = [
    ...[...own.filter((one) => !isNew || !isUsers(one)), ...orphans].flatMap(casIn),
    ...ownPods.flatMap(({ caBundles = {} }) => Object.values(caBundles).flatMap((bundle) => bundle.cas)),
  ];
  return new Map(cas.map((one) => [one.fingerprint, one]));
}

/** Parses a Secret that the operator writes. If ca.crt lacks the signer, it is looked for among the trusted CAs. */
function issuedFactOf(cluster: Cluster, secret: Secret, trust: ByPlane<Trust>): SecretFact {
  if (planes.some((plane) => caSecretNameOf(cluster, plane) === nameOf(secret))) return caFactOf(secret);
  const fact = leafFactOf(secret);
  if (fact.certificate === undefined || fact.signer !== undefined) return fact;
  const signer = signerOf(
    textOf(secret, "tls.crt"),
    Object.values(trust).flatMap(({ bundle }) => bundle),
  );
  return signer === undefined ? fact : { ...fact, signer };
}

function leavesByNameOf(input: Parameters<typeof leavesOf>[0]): ReadonlyMap<string, Leaf> {
  const managed = planes.filter((plane) => isAuto(input.cluster, plane));
  return new Map(managed.flatMap((plane) => leavesOf(input, plane)).map((leaf) => [leaf.name, leaf]));
}

/** Marks a certificate that was issued for other names. Another writer may have kept the annotation with the names' hash. */
function withCheckedNames(fact: SecretFact, secret: Secret, leaf: Leaf | undefined): SecretFact {
  if (leaf === undefined) return fact;
  const content = keyPairOf(secret);
  if (!content.isValid) return fact;
  const { hosts: hash, ...annotationSet } = fact.annotationSet;
  // After a change to the spec, the operator's own certificate has other hosts, and is used until it is issued again.
  const isOutdated = leaf.member !== undefined && hash !== undefined && hash !== namesHashOf(leaf);
  const isOwn =
    hasCommonName(content.names, leaf.commonName) && (isOutdated || hasHosts(content.names, leaf.hosts));
  return isOwn ? fact : { ...fact, hasOtherNames: true, annotationSet };
}

function accessOf(secret: Secret | undefined, caPem: string | undefined): MemberAccess | undefined {
  if (secret === undefined || leafFactOf(secret).problem !== undefined) return undefined;
  return { ...filesOf(secret), ...(caPem !== undefined && { caPem }) };
}

function nameOf({ metadata }: Secret): string {
  return metadata.name;
}
