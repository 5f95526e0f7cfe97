// Lists the leaf certificates that the operator issues for a cluster.

import { appliedUsersOf, userNameOf } from "../../../model/accounts.ts";
import type { SecretFact } from "../../../model/certificates.ts";
import type { Plane } from "../../../model/names.ts";
import type { Observation } from "../../../model/observation.ts";
import {
  clientSecretNameOf,
  issuesClientCertificates,
  memberHostsOf,
  memberSecretNameOf,
  operatorSecretNameOf,
  userSecretNameOf,
} from "../../../model/tls-names.ts";

/** A leaf certificate that the operator issues. `fact` describes its Secret, if that exists. */
export interface Leaf {
  readonly plane: Plane;
  readonly name: string;
  /** The member or EtcdLikeUser that owns the Secret. Without either, the cluster owns it. */
  readonly member?: string;
  readonly user?: string;
  readonly commonName: string;
  readonly hosts: readonly string[];
  /** Whether applications use the Secret. They get caOverlapSeconds to load it. */
  readonly isForClients?: boolean;
  readonly fact: SecretFact | undefined;
}

export function leavesOf(
  observation: Pick<Observation, "cluster" | "members" | "users" | "secrets">,
  plane: Plane,
): readonly Leaf[] {
  const { cluster, members } = observation;
  const memberCerts = members.map(({ metadata: { name } }) => ({
    name: memberSecretNameOf(cluster, plane, name),
    member: name,
    commonName: name,
    hosts: memberHostsOf(cluster, plane, name),
  }));
  const clientCerts = [
    { name: operatorSecretNameOf(cluster), commonName: "etcdlike-operator", hosts: [] },
    {
      name: clientSecretNameOf(cluster),
      commonName: `${cluster.metadata.name}-client`,
      hosts: [],
      isForClients: true,
    },
    // Only users that the operator manages get a certificate, so an EtcdLikeUser cannot impersonate an existing user.
    ...(issuesClientCertificates(cluster) ? appliedUsersOf(cluster, observation.users) : [])
      .filter(({ spec }) => spec.authentication === "Certificate")
      .map((user) => ({
        name: userSecretNameOf(user),
        user: user.metadata.name,
        commonName: userNameOf(user),
        hosts: [],
        isForClients: true,
      })),
  ];
  return [...(plane === "client" ? clientCerts : []), ...memberCerts].map((one) => ({
    ...one,
    plane,
    fact: factOf(observation, one.name),
  }));
}

export function factOf({ secrets }: Pick<Observation, "secrets">, name: string): SecretFact | undefined {
  return secrets.find((one) => one.name === name);
}

/** Whether the Secret holds a usable certificate and key that no trusted CA has signed, as after cert-manager has written it. */
export function isForeign({ trust }: Pick<Observation, "trust">, { plane, fact }: Leaf): boolean {
  if (fact?.certificate === undefined) return false;
  return trust?.[plane]?.bundle.some(({ fingerprint }) => fingerprint === fact.signer) !== true;
}

/** Whether the holder has no certificate that it can use. An invalid Secret does not count, because it is never overwritten. */
export function lacksCertificate(observation: Observation, leaf: Leaf): boolean {
  return leaf.fact === undefined || leaf.fact.hasOtherNames === true || isForeign(observation, leaf);
}

/** Whether the clients may not trust the leaf's CA yet. */
export function hasPendingCa({ trust }: Observation, { plane, fact }: Leaf): boolean {
  return trust?.[plane]?.record?.pending.includes(fact?.signer ?? "") === true;
}

/** Whether a member cannot start, or the operator cannot reach the members, until the certificate is issued. */
export function isUrgent(observation: Observation, leaf: Leaf): boolean {
  if (!lacksCertificate(observation, leaf) || leaf.isForClients) return false;
  if (leaf.member === undefined) return observation.access === undefined;
  const pod = observation.pods.find(({ name }) => name === leaf.member);
  return pod === undefined || pod.phase === "Pending";
}
