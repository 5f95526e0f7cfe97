// Performs the certificate actions. A CA's private key is only used here, and never enters an observation.

import { must, never } from "../../../node/common/lib.ts";
import type { KeyPair, Pki } from "../../../node/common/pki/port.ts";
import { annotations, labels } from "../../api/group.ts";
import type { KubeClient } from "../../kube/client.ts";
import { kinds, type OwnerReference, resourcePath } from "../../kube/objects.ts";
import { readSecret } from "../../kube/references.ts";
import { nameTaken } from "../../kube/rejection.ts";
import { createIfAbsent, ignoreStatuses, mergePatch } from "../../kube/requests.ts";
import type * as k8s from "../../lib/manifests.ts";
import { secondTime } from "../../lib/time.ts";
import { type CaCertificate, namesHashOf } from "../../model/certificates.ts";
import { definedOf } from "../../model/defined.ts";
import type { Plane } from "../../model/names.ts";
import type { Observation } from "../../model/observation.ts";
import { isOwnedBy, ownerOf, ownerRefTo, secretLabelsOf } from "../../model/owner.ts";
import { caSecretNameOf } from "../../model/tls-names.ts";
import { pemOf } from "../../model/trust.ts";
import { casOf } from "../../pki/read.ts";
import { copyMetadataOf } from "../accounts/copies.ts";
import type { CertificateAction } from "../base/action.ts";
import type { ActionOn } from "../base/action-table.ts";
import { inNamespaceOf, isUnlabelled, patch } from "../requests.ts";
import { caValidityMs, certificateValidityMs } from "./decide/authority.ts";
import type { SecretMemory } from "./memory.ts";
import { caFactOf, encodeData, filesOf, type Secret, textOf } from "./secrets.ts";

export interface CertificatePorts {
  readonly client: KubeClient;
  readonly pki: Pki;
  readonly memory: { readonly secrets: SecretMemory };
}

/** How far a certificate's notBefore is backdated, to tolerate clock skew. */
const clockSkewMs = 3_600_000;

/** Returns false if a Secret has changed since it was observed. Nothing was written, and the next reconcile decides again. */
export async function actOnCertificates(
  ports: CertificatePorts,
  observation: Observation,
  action: ActionOn<"tls">,
): Promise<boolean> {
  const { cluster, secrets } = observation;
  if (action.kind === "UpdatePodTrust") {
    const { patchIfPresent } = inNamespaceOf(ports.client, cluster);
    await patchIfPresent(kinds.pod, action.name, { metadata: { annotations: action.annotationSet } });
    return true;
  }
  if (action.kind === "ReclaimSecret") {
    const isCopy = action.namespace !== undefined;
    const metadata = isCopy ? copyMetadataOf(cluster) : ownershipOf(observation, action);
    return updateSecret(ports, observation, action, { metadata });
  }
  const [namespace, name] = [cluster.metadata.namespace, caSecretNameOf(cluster, action.plane)];
  const isOnLeaf = action.kind === "IssueCertificate" || action.kind === "UpdateTrust";
  const { resourceVersion } = (isOnLeaf ? secrets.find((one) => one.name === name) : action) ?? {};
  const ca = resourceVersion === undefined ? undefined : await readSecret(ports.client, namespace, name);
  // The action was decided for the observed CA, which a user may since have deleted or restored from a backup.
  if (ca?.metadata.resourceVersion !== resourceVersion) return false;
  const content = await contentOf(ports, observation, action, ca);
  return write(ports, observation, { name, ...action }, content);
}

interface Content {
  /** Undefined deletes a key. */
  readonly data: Readonly<Record<string, string | undefined>>;
  readonly annotationSet?: Readonly<Record<string, string | undefined>>;
}

async function contentOf(
  ports: CertificatePorts,
  observation: Observation,
  action: CertificateAction,
  ca: Secret | undefined,
): Promise<Content> {
  const { nowMs, trust } = observation;
  const { certPem, keyPem } = filesOf(ca);
  const { bundle } = must(trust?.[action.plane], "the operator manages this CA");
  const { authorityPhase, rotationRequest, certificateHosts } = annotations;
  switch (action.kind) {
    case "CreateAuthority": {
      const pair = action.keepsKey ? { certPem, keyPem } : await newCa(ports, observation, action.plane);
      const annotationSet = { [authorityPhase]: action.phase, [rotationRequest]: action.request };
      return { data: caDataOf(pair, bundle), annotationSet };
    }
    case "RotateAuthority": {
      const annotationSet = { [authorityPhase]: action.to, [rotationRequest]: action.request };
      if (action.to === "Steady") return { data: caDataOf({ certPem, keyPem }, []), annotationSet };
      if (action.to === "Retiring") {
        const [nextCertPem, nextKeyPem] = ["next.crt", "next.key"].map((key) => ca && textOf(ca, key));
        const pair =
          nextCertPem && nextKeyPem ? { certPem: nextCertPem, keyPem: nextKeyPem } : { certPem, keyPem };
        return { data: caDataOf(pair, bundle), annotationSet };
      }
      const next = await newCa(ports, observation, action.plane);
      const data = {
        "next.crt": next.certPem,
        "next.key": next.keyPem,
        "ca.crt": pemOf([...bundle, ...casOf(next.certPem)]),
      };
      return { data, annotationSet };
    }
    case "IssueCertificate": {
      const { commonName, hosts, request } = action;
      const caEndMs = must(ca && caFactOf(ca).certificate, "a signing CA is valid").notAfterMs;
      const notAfterMs = Math.min(nowMs + certificateValidityMs, caEndMs);
      const validity = { notBeforeMs: nowMs - clockSkewMs, notAfterMs };
      const pair = await ports.pki.issue({ certPem, keyPem }, { commonName, hosts, ...validity });
      return {
        data: { "tls.crt": pair.certPem, "tls.key": pair.keyPem, "ca.crt": pemOf(bundle) },
        annotationSet: { [certificateHosts]: namesHashOf(action), [rotationRequest]: request },
      };
    }
    case "UpdateTrust":
      return { data: { "ca.crt": pemOf(bundle) } };
    default:
      return never(action);
  }
}

function caDataOf({ certPem, keyPem }: KeyPair, trusted: readonly CaCertificate[]): Content["data"] {
  // Kamaji takes the first certificate of the bundle for that of the CA key. The rest of tls.crt is not trusted.
  const own = must(casOf(certPem)[0], "a CA has a certificate");
  const bundle = [own, ...trusted.filter(({ fingerprint }) => fingerprint !== own.fingerprint)];
  return {
    "tls.crt": certPem,
    "tls.key": keyPem,
    "ca.crt": pemOf(bundle),
    "next.crt": undefined,
    "next.key": undefined,
  };
}

/** The next reconcile records the CA. If the operator stops before that, nobody trusts the CA yet, and it is replaced. */
async function newCa(
  { pki, memory }: CertificatePorts,
  { nowMs, cluster }: Observation,
  plane: Plane,
): Promise<KeyPair> {
  // The name is unique, so a certificate's issuer name alone identifies its CA during a rotation.
  const commonName = `etcdlike ${plane} ca ${Math.floor(nowMs / 1_000).toString(16)}`;
  const validity = { notBeforeMs: nowMs - clockSkewMs, notAfterMs: nowMs + caValidityMs };
  const pair = await pki.createCa(
    commonName,
    validity,
    plane === "client" ? cluster.spec.tls.client.caKeyAlgorithm : undefined,
  );
  memory.secrets.of(cluster).createdCas[plane] = must(
    casOf(pair.certPem)[0],
    "a CA has a certificate",
  ).fingerprint;
  return pair;
}

interface Target {
  readonly name: string;
  readonly resourceVersion?: string;
  readonly member?: string;
  readonly user?: string;
}

/** Updates the Secret if the target has a resourceVersion, and creates it otherwise. */
async function write(
  ports: CertificatePorts,
  observation: Observation,
  target: Target,
  { data, annotationSet }: Content,
): Promise<boolean> {
  const { client, memory } = ports;
  const { cluster, nowMs } = observation;
  const { namespace } = cluster.metadata;
  const { name, resourceVersion } = target;
  const annotated = definedOf({ ...annotationSet, [annotations.writtenAt]: secondTime(nowMs) });
  const encoded = encodeData(definedOf(data) as Record<string, string>);
  if (resourceVersion !== undefined) {
    const deleted = Object.fromEntries(Object.keys(data).map((key) => [key, null]));
    return updateSecret(
      ports,
      observation,
      { name, resourceVersion },
      { metadata: { annotations: annotated }, data: { ...deleted, ...encoded } },
    );
  }
  const { labels: labelSet, ownerReferences } = ownershipOf(observation, target);
  const metadata = { name, namespace, labels: labelSet, annotations: annotated, ownerReferences };
  const secret: k8s.Secret = { apiVersion: "v1", kind: "Secret", type: "kubernetes.io/tls", metadata };
  const body = { ...secret, data: encoded };
  if (await createIfAbsent(client, kinds.secret, namespace, body)) {
    memory.secrets.recordWrite(observation, body, undefined);
    return true;
  }
  // An earlier attempt may have created the Secret before the cache saw it. Another owner's Secret is left unchanged.
  const path = resourcePath(kinds.secret, { namespace, name });
  const found = (await client.request({ method: "GET", path })) as Secret;
  if (!ownerReferences.every(({ uid }) => isOwnedBy(found, uid))) throw nameTaken("Secret", name);
  if (isUnlabelled(found, { metadata })) await patch(client, path, { metadata: { labels: labelSet } });
  return false;
}

/** Patches a Secret unless it has changed, and remembers the result, so that a later change by someone else is noticed. */
export async function updateSecret(
  { client, memory }: Omit<CertificatePorts, "pki">,
  observation: Observation,
  {
    resourceVersion,
    ...at
  }: { readonly namespace?: string; readonly name: string; readonly resourceVersion: string },
  { metadata, data }: { readonly metadata?: object; readonly data?: object },
): Promise<boolean> {
  const path = resourcePath(kinds.secret, { namespace: observation.cluster.metadata.namespace, ...at });
  const body = { metadata: { ...metadata, resourceVersion }, ...(data && { data }) };
  const written = await ignoreStatuses<Secret>([404, 409], mergePatch(client, path, body));
  if (written !== undefined) memory.secrets.recordWrite(observation, written, resourceVersion);
  return written !== undefined;
}

function ownershipOf(observation: Observation, target: Target) {
  const labelSet = {
    ...secretLabelsOf(observation.cluster),
    ...definedOf({ [labels.member]: target.member }),
  };
  return { labels: labelSet, ownerReferences: [ownerOfSecret(observation, target)] };
}

function ownerOfSecret({ cluster, members, users }: Observation, { member, user }: Target): OwnerReference {
  const name = member ?? user;
  if (name === undefined) return ownerOf(cluster);
  const owner = (member === undefined ? users : members).find((one) => one.metadata.name === name);
  return ownerRefTo(member ? "member" : "user", must(owner, "the owner of a certificate exists", { name }));
}
