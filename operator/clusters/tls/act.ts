// Performs the certificate actions. A CA's private key is only used here, and never enters an observation.

import { must, never } from "../../../node/common/lib.ts";
import type { KeyPair, Pki } from "../../../node/common/pki/port.ts";
import { annotations, labels } from "../../api/group.ts";
import type { KubeClient } from "../../kube/client.ts";
import { kinds, type OwnerReference, resourcePath } from "../../kube/objects.ts";
import { readSecret } from "../../kube/references.ts";
import { nameTaken } from "../../kube/rejection.ts";
import { createIfAbsent, isApplied, mergePatch } from "../../kube/requests.ts";
import type * as k8s from "../../lib/manifests.ts";
import { secondTime } from "../../lib/time.ts";
import { namesHashOf } from "../../model/certificates.ts";
import { definedOf } from "../../model/defined.ts";
import type { Plane } from "../../model/names.ts";
import type { Observation } from "../../model/observation.ts";
import { isOwnedBy, ownerOf, ownerRefTo, secretLabelsOf } from "../../model/owner.ts";
import { caSecretNameOf } from "../../model/tls-names.ts";
import { bundleOf } from "../../pki/read.ts";
import type { CertificateAction } from "../decide/action.ts";
import { isUnlabelled, patch } from "../requests.ts";
import { caValidityMs, certificateValidityMs } from "./decide/certificates.ts";
import { caPairOf, encodeData, filesOf, type Secret, secretFactOf } from "./secrets.ts";

export interface CertificatePorts {
  readonly client: KubeClient;
  readonly pki: Pki;
}

/** How far a certificate's notBefore is backdated, to tolerate clock skew. */
const clockSkewMs = 3_600_000;

/** Returns false if a Secret has changed since it was observed. Nothing was written, and the next reconcile decides again. */
export async function actOnCertificates(
  ports: CertificatePorts,
  observation: Observation,
  action: CertificateAction,
): Promise<boolean> {
  const { cluster, secrets } = observation;
  const [namespace, name] = [cluster.metadata.namespace, caSecretNameOf(cluster, action.plane)];
  const isOnLeaf = action.kind === "IssueCertificate" || action.kind === "UpdateTrust";
  const { resourceVersion } = (isOnLeaf ? secrets.find((one) => one.name === name) : action) ?? {};
  const ca = resourceVersion === undefined ? undefined : await readSecret(ports.client, namespace, name);
  // The action was decided for the observed CA, which a user may since have deleted or restored from a backup.
  if (ca?.metadata.resourceVersion !== resourceVersion) return false;
  const content = await contentOf(ports.pki, observation, action, ca);
  return write(ports.client, observation, { name, ...action }, content);
}

interface Content {
  /** Undefined deletes a key. */
  readonly data: Readonly<Record<string, string | undefined>>;
  readonly annotationSet?: Readonly<Record<string, string | undefined>>;
}

async function contentOf(
  pki: Pki,
  observation: Observation,
  action: CertificateAction,
  ca: Secret | undefined,
): Promise<Content> {
  const { nowMs } = observation;
  const { certPem, keyPem, caPem } = filesOf(ca);
  const { authorityPhase, rotationRequest, certificateHosts } = annotations;
  switch (action.kind) {
    case "CreateAuthority": {
      // A CA that a user has restored is kept, unless it was being rotated or is about to expire.
      const found = ca && ca.data?.["next.key"] === undefined ? caPairOf(ca, "tls") : undefined;
      const isKept = found !== undefined && found.notAfterMs > nowMs + certificateValidityMs;
      const pair = isKept ? found : await newCa(pki, observation, action.plane);
      const annotationSet = {
        [authorityPhase]: action.oldCaPems.length > 0 ? "Introducing" : "Steady",
        [rotationRequest]: isKept ? undefined : action.request,
      };
      return { data: caDataOf(pair, action.oldCaPems), annotationSet };
    }
    case "RotateAuthority": {
      const annotationSet = { [authorityPhase]: action.to, [rotationRequest]: action.request };
      if (action.to === "Steady") return { data: { "ca.crt": certPem }, annotationSet };
      if (action.to === "Retiring")
        return {
          data: caDataOf((ca && caPairOf(ca, "next")) ?? { certPem, keyPem }, [caPem]),
          annotationSet,
        };
      const next = await newCa(pki, observation, action.plane);
      const data = { "next.crt": next.certPem, "next.key": next.keyPem, "ca.crt": certPem + next.certPem };
      return { data, annotationSet };
    }
    case "IssueCertificate": {
      const { commonName, hosts, request } = action;
      const caEndMs = must(ca && secretFactOf(ca).certificate, "a signing CA is valid").notAfterMs;
      const notAfterMs = Math.min(nowMs + certificateValidityMs, caEndMs);
      const validity = { notBeforeMs: nowMs - clockSkewMs, notAfterMs };
      const pair = await pki.issue({ certPem, keyPem }, { commonName, hosts, ...validity });
      return {
        data: { "tls.crt": pair.certPem, "tls.key": pair.keyPem, "ca.crt": caPem },
        annotationSet: { [certificateHosts]: namesHashOf(action), [rotationRequest]: request },
      };
    }
    case "UpdateTrust":
      return { data: { "ca.crt": caPem } };
    default:
      return never(action);
  }
}

function caDataOf({ certPem, keyPem }: KeyPair, oldCaPems: readonly string[]): Content["data"] {
  // Kamaji takes the first certificate of the bundle for that of the CA key.
  const data = { "tls.crt": certPem, "tls.key": keyPem, "ca.crt": bundleOf(certPem, ...oldCaPems) };
  return { ...data, "next.crt": undefined, "next.key": undefined };
}

function newCa(pki: Pki, { nowMs, cluster }: Observation, plane: Plane): Promise<KeyPair> {
  // The name is unique, so a certificate's issuer name alone identifies its CA during a rotation.
  const commonName = `etcdlike ${plane} ca ${Math.floor(nowMs / 1_000).toString(16)}`;
  const validity = { notBeforeMs: nowMs - clockSkewMs, notAfterMs: nowMs + caValidityMs };
  return pki.createCa(
    commonName,
    validity,
    plane === "client" ? cluster.spec.tls.client.caKeyAlgorithm : undefined,
  );
}

interface Target {
  readonly name: string;
  readonly resourceVersion?: string;
  readonly member?: string;
  readonly user?: string;
}

/** Updates the Secret if the target has a resourceVersion, and creates it otherwise. */
async function write(
  client: KubeClient,
  observation: Observation,
  target: Target,
  { data, annotationSet }: Content,
): Promise<boolean> {
  const { cluster, nowMs } = observation;
  const { namespace } = cluster.metadata;
  const { name, resourceVersion, member } = target;
  const path = resourcePath(kinds.secret, { namespace, name });
  const annotated = definedOf({ ...annotationSet, [annotations.writtenAt]: secondTime(nowMs) });
  const encoded = encodeData(definedOf(data) as Record<string, string>);
  if (resourceVersion !== undefined) {
    const deleted = Object.fromEntries(Object.keys(data).map((key) => [key, null]));
    const body = { metadata: { resourceVersion, annotations: annotated }, data: { ...deleted, ...encoded } };
    return isApplied(mergePatch(client, path, body));
  }
  const owner = ownerOfSecret(observation, target);
  const labelSet = { ...secretLabelsOf(cluster), ...definedOf({ [labels.member]: member }) };
  const metadata = { name, namespace, labels: labelSet, annotations: annotated, ownerReferences: [owner] };
  const secret: k8s.Secret = { apiVersion: "v1", kind: "Secret", type: "kubernetes.io/tls", metadata };
  const body = { ...secret, data: encoded };
  if (await createIfAbsent(client, kinds.secret, namespace, body)) return true;
  // An earlier attempt may have created the Secret before the cache saw it. Another owner's Secret is left unchanged.
  const found = (await client.request({ method: "GET", path })) as Secret;
  if (!isOwnedBy(found, owner.uid)) throw nameTaken("Secret", name);
  if (isUnlabelled(found, { metadata })) await patch(client, path, { metadata: { labels: labelSet } });
  return false;
}

function ownerOfSecret({ cluster, members, users }: Observation, { member, user }: Target): OwnerReference {
  const name = member ?? user;
  if (name === undefined) return ownerOf(cluster);
  const owner = (member === undefined ? users : members).find((one) => one.metadata.name === name);
  return ownerRefTo(member ? "member" : "user", must(owner, "the owner of a certificate exists", { name }));
}
