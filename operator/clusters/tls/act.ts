// Performs the certificate actions. A CA's private key is only used here, and never enters an observation.

import { annotations, labels } from "../../api/group.ts";
import { isStatus, type KubeClient } from "../../kube/client.ts";
import { kinds, type OwnerReference, resourcePath } from "../../kube/objects.ts";
import { nameTaken } from "../../kube/rejection.ts";
import { must, never } from "../../lib/assert.ts";
import type * as k8s from "../../lib/manifests.ts";
import { secondTime } from "../../lib/time.ts";
import { namesHashOf } from "../../model/certificates.ts";
import type { Plane } from "../../model/names.ts";
import type { Observation } from "../../model/observation.ts";
import { isOwnedBy, ownerOf, ownerRefTo, secretLabelsOf } from "../../model/owner.ts";
import { caSecretNameOf } from "../../model/tls-names.ts";
import type { KeyPair, Pki } from "../../pki/port.ts";
import type { CertificateAction } from "../decide/action.ts";
import { createIfAbsent, isUnlabelled, patch } from "../requests.ts";
import { caValidityMs, certificateValidityMs } from "./decide/certificates.ts";
import { nextCertEntry, nextKeyEntry, type Secret, textOf } from "./secrets.ts";

export interface CertificatePorts {
  readonly client: KubeClient;
  readonly pki: Pki;
}

/** How far a certificate's notBefore is backdated, to tolerate clock skew. */
const clockSkewMs = 3_600_000;

/** Returns false if the Secret has changed since it was observed. Nothing was written, and the next reconcile decides again. */
export async function actOnCertificates(
  ports: CertificatePorts,
  observation: Observation,
  action: CertificateAction,
): Promise<boolean> {
  switch (action.kind) {
    case "CreateAuthority":
      return createCaSecret(ports, observation, action);
    case "RotateAuthority":
      return rotateCa(ports, observation, action);
    case "IssueCertificate":
      return issueCertificate(ports, observation, action);
    case "UpdateTrust": {
      const ca = await readCa(ports, observation, action.plane);
      return update(ports, observation, action, { "ca.crt": textOf(ca, "ca.crt") });
    }
    default:
      return never(action);
  }
}

async function createCaSecret(
  ports: CertificatePorts,
  observation: Observation,
  { plane, request }: CertificateAction & { kind: "CreateAuthority" },
): Promise<boolean> {
  const { certPem, keyPem } = await newCa(ports, observation, plane);
  return create(ports, observation, {
    name: caSecretNameOf(observation.cluster, plane),
    owner: ownerOf(observation.cluster),
    annotationSet: {
      ...annotationsOf(observation, request),
      [annotations.authorityPhase]: "Steady",
    },
    data: { "tls.crt": certPem, "tls.key": keyPem, "ca.crt": certPem },
  });
}

async function rotateCa(
  ports: CertificatePorts,
  observation: Observation,
  action: CertificateAction & { kind: "RotateAuthority" },
): Promise<boolean> {
  const { plane, to, resourceVersion, request } = action;
  const name = caSecretNameOf(observation.cluster, plane);
  const annotationSet = { [annotations.authorityPhase]: to, ...annotationsOf(observation, request) };
  const write = (data: Readonly<Record<string, string | undefined>>) =>
    update(ports, observation, { name, resourceVersion }, data, annotationSet);
  const ca = await readCa(ports, observation, plane);
  if (ca.metadata.resourceVersion !== resourceVersion) return false;
  const file = (key: string) => must(textOf(ca, key), "a CA Secret has the keys of its phase", { name, key });
  switch (to) {
    case "Introducing": {
      const next = await newCa(ports, observation, plane);
      const trusted = file("tls.crt") + next.certPem;
      return write({ [nextCertEntry]: next.certPem, [nextKeyEntry]: next.keyPem, "ca.crt": trusted });
    }
    case "Retiring":
      return write({
        "tls.crt": file(nextCertEntry),
        "tls.key": file(nextKeyEntry),
        // Kamaji takes the first certificate of the bundle for that of the CA key.
        "ca.crt": file(nextCertEntry) + file("tls.crt"),
        [nextCertEntry]: undefined,
        [nextKeyEntry]: undefined,
      });
    case "Steady":
      return write({ "ca.crt": file("tls.crt") });
    default:
      return never(to);
  }
}

async function issueCertificate(
  ports: CertificatePorts,
  observation: Observation,
  action: CertificateAction & { kind: "IssueCertificate" },
): Promise<boolean> {
  const { plane, name, commonName, hosts, resourceVersion, request, member } = action;
  const ca = await readCa(ports, observation, plane);
  const certPem = must(textOf(ca, "tls.crt"), "a signing CA has a certificate", { name });
  const keyPem = must(textOf(ca, "tls.key"), "a signing CA has a key", { name });
  const caEndMs = observation.secrets.find((one) => one.name === caSecretNameOf(observation.cluster, plane))
    ?.certificate?.notAfterMs;
  const pair = await ports.pki.issue(
    { certPem, keyPem },
    {
      commonName,
      hosts,
      notBeforeMs: observation.nowMs - clockSkewMs,
      notAfterMs: Math.min(observation.nowMs + certificateValidityMs, caEndMs ?? Number.POSITIVE_INFINITY),
    },
  );
  const data = {
    "tls.crt": pair.certPem,
    "tls.key": pair.keyPem,
    "ca.crt": textOf(ca, "ca.crt"),
  };
  const annotationSet = {
    [annotations.certificateHosts]: namesHashOf(action),
    ...annotationsOf(observation, request),
  };
  if (resourceVersion !== undefined) {
    return update(ports, observation, { name, resourceVersion }, data, annotationSet);
  }
  return create(ports, observation, {
    name,
    owner: ownerOfLeaf(observation, action),
    annotationSet,
    data,
    ...(member === undefined ? {} : { member }),
  });
}

function newCa({ pki }: CertificatePorts, { nowMs, cluster }: Observation, plane: Plane): Promise<KeyPair> {
  // The name is unique, so a certificate's issuer name alone identifies its CA during a rotation.
  const commonName = `etcdlike ${plane} ca ${Math.floor(nowMs / 1_000).toString(16)}`;
  const validity = { notBeforeMs: nowMs - clockSkewMs, notAfterMs: nowMs + caValidityMs };
  return pki.createCa(
    commonName,
    validity,
    plane === "client" ? cluster.spec.tls.client.caKeyAlgorithm : undefined,
  );
}

function annotationsOf({ nowMs }: Observation, request: string | undefined): Record<string, string> {
  return {
    [annotations.writtenAt]: secondTime(nowMs),
    ...(request === undefined ? {} : { [annotations.rotationRequest]: request }),
  };
}

async function readCa({ client }: CertificatePorts, { cluster }: Observation, plane: Plane): Promise<Secret> {
  const { namespace } = cluster.metadata;
  const name = caSecretNameOf(cluster, plane);
  return (await client.request({
    method: "GET",
    path: resourcePath(kinds.secret, { namespace, name }),
  })) as Secret;
}

async function create(
  { client }: CertificatePorts,
  { cluster }: Observation,
  secret: {
    readonly name: string;
    readonly owner: OwnerReference;
    readonly member?: string;
    readonly annotationSet: Readonly<Record<string, string>>;
    readonly data: Readonly<Record<string, string | undefined>>;
  },
): Promise<boolean> {
  const { namespace } = cluster.metadata;
  const { name, owner, member, annotationSet, data } = secret;
  const metadata = {
    name,
    namespace,
    labels: {
      ...secretLabelsOf(cluster),
      ...(member === undefined ? {} : { [labels.member]: member }),
    },
    annotations: annotationSet,
    ownerReferences: [owner],
  };
  const secretFields: k8s.Secret = { apiVersion: "v1", kind: "Secret", type: "kubernetes.io/tls", metadata };
  const body = { ...secretFields, data: toBase64(data) };
  if (await createIfAbsent(client, kinds.secret, namespace, body)) return true;
  // An earlier attempt may have created the Secret before the cache saw it. Another owner's Secret is left unchanged.
  const path = resourcePath(kinds.secret, { namespace, name });
  const found = (await client.request({ method: "GET", path })) as Secret;
  if (!isOwnedBy(found, owner.uid)) throw nameTaken("Secret", name);
  if (isUnlabelled(found, { metadata })) await patch(client, path, { metadata: { labels: metadata.labels } });
  return false;
}

async function update(
  { client }: CertificatePorts,
  { cluster, nowMs }: Observation,
  { name, resourceVersion }: { readonly name: string; readonly resourceVersion: string },
  data: Readonly<Record<string, string | undefined>>,
  annotationSet: Readonly<Record<string, string>> = { [annotations.writtenAt]: secondTime(nowMs) },
): Promise<boolean> {
  const path = resourcePath(kinds.secret, { namespace: cluster.metadata.namespace, name });
  const body = { metadata: { resourceVersion, annotations: annotationSet }, data: toBase64(data) };
  try {
    await patch(client, path, body);
    return true;
  } catch (error) {
    if (isStatus(error, 404, 409)) return false;
    throw error;
  }
}

/** Encodes Secret data in Base64. Undefined becomes null, which deletes the key in a merge patch. */
function toBase64(data: Readonly<Record<string, string | undefined>>): Record<string, string | null> {
  return Object.fromEntries(
    Object.entries(data).map(([key, text]) => [
      key,
      text === undefined ? null : Buffer.from(text, "utf8").toString("base64"),
    ]),
  );
}

function ownerOfLeaf(
  { cluster, members, users }: Observation,
  { member, user }: CertificateAction & { kind: "IssueCertificate" },
): OwnerReference {
  const name = member ?? user;
  if (name === undefined) return ownerOf(cluster);
  const owner = (member === undefined ? users : members).find((one) => one.metadata.name === name);
  return ownerRefTo(
    member === undefined ? "user" : "member",
    must(owner, "the owner of a certificate exists", { name }),
  );
}
