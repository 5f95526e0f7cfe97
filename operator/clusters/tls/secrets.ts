// Parses TLS Secrets.

import { annotations, group } from "../../api/group.ts";
import type * as k8s from "../../lib/manifests.ts";
import { caPhases, type SecretAnnotations, type SecretFact } from "../../model/certificates.ts";
import { definedOf } from "../../model/defined.ts";
import { migrationOf } from "../../model/migration.ts";
import type { Cluster } from "../../model/objects.ts";
import type { MemberAccess } from "../../model/observation.ts";
import { hasTls, operatorSecretNameOf, planes } from "../../model/tls-names.ts";
import { readPem } from "../../pki/read.ts";

export type Secret = k8s.StoredSecret;

/** Returns the decoded value of a key, or undefined if the key is missing. */
export function textOf({ data }: Secret, key: string): string | undefined {
  const value = data?.[key];
  return typeof value !== "string" ? undefined : Buffer.from(value, "base64").toString("utf8");
}

/** Returns the entries in Base64, as the `data` of a Secret. */
export function encodeData(entries: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(entries).map(([key, text]) => [key, Buffer.from(text).toString("base64")]),
  );
}

// Caches parsed Secrets, as parsing certificates costs more than the rest of a reconcile. The keys are immutable.
const factCache = new WeakMap<Secret, SecretFact>();

export function secretFactOf(secret: Secret): SecretFact {
  const fact = factCache.get(secret) ?? read(secret);
  factCache.set(secret, fact);
  return fact;
}

/** Parses a user-provided TLS Secret. Members mount it, so it must not belong to another cluster or hold a CA key. */
export function userSecretFactOf(secret: Secret, cluster: Cluster): SecretFact {
  const { name, resourceVersion = "" } = secret.metadata;
  const problem = ownerProblemOf(secret, cluster);
  return problem === undefined
    ? { ...secretFactOf(secret), caPem: undefined }
    : { name, resourceVersion, problem, trusted: [], annotationSet: {} };
}

export function ownerProblemOf({ metadata }: Secret, cluster: Cluster): string | undefined {
  const owner = metadata.ownerReferences?.find((one) => one.apiVersion.startsWith(`${group}/`));
  if (owner !== undefined && owner.uid !== cluster.metadata.uid) {
    return `it belongs to ${owner.kind} ${owner.name} and cannot be shared`;
  }
  const isCa = metadata.annotations?.[annotations.authorityPhase] !== undefined;
  return isCa ? "it holds a CA's private key, which members must not get" : undefined;
}

function read(secret: Secret): SecretFact {
  const { name, resourceVersion = "" } = secret.metadata;
  const annotationSet = annotationsOf(secret);
  const caPem = textOf(secret, "ca.crt");
  const content = readPem({ certPem: textOf(secret, "tls.crt"), keyPem: textOf(secret, "tls.key"), caPem });
  const fact = { name, resourceVersion, caPem, annotationSet };
  if (!content.isValid) return { ...fact, problem: content.problem, trusted: [] };
  const { certificate, trusted, signer } = content;
  const isReplacement = annotationSet.phase === "Introducing" && textOf(secret, "next.key") === undefined;
  if (annotationSet.phase === "Introducing" && !isReplacement && caPairOf(secret, "next") === undefined)
    return { ...fact, problem: "next.crt and next.key do not hold a CA", trusted: [] };
  return { ...fact, certificate, trusted, ...definedOf({ signer }), isReplacement };
}

/** Returns the current CA of a CA Secret, or the next one of a rotation. Undefined if it is missing or damaged. */
export function caPairOf(secret: Secret, which: "tls" | "next") {
  const [certPem = "", keyPem = ""] = [textOf(secret, `${which}.crt`), textOf(secret, `${which}.key`)];
  const content = readPem({ certPem, keyPem, caPem: certPem });
  return content.isValid ? { certPem, keyPem, notAfterMs: content.certificate.notAfterMs } : undefined;
}

function annotationsOf({ metadata }: Secret): SecretAnnotations {
  const annotationSet = metadata.annotations ?? {};
  const writtenAtMs = Date.parse(annotationSet[annotations.writtenAt] ?? "");
  return definedOf({
    hosts: annotationSet[annotations.certificateHosts],
    request: annotationSet[annotations.rotationRequest],
    writtenAtMs: Number.isNaN(writtenAtMs) ? undefined : writtenAtMs,
    phase: caPhases.find((one) => one === annotationSet[annotations.authorityPhase]),
  });
}

/** Returns the names of the TLS Secrets that the user provides. */
export function userSecretNamesOf(cluster: Cluster): readonly string[] {
  const names = [
    ...planes.map((plane) => cluster.spec.tls[plane].secretName),
    migrationOf(cluster)?.peerTls?.secretName,
  ];
  return [...new Set(names)].filter((name) => name !== undefined);
}

/** Returns the operator's TLS credentials for the members; undefined without client TLS, or while the Secret is unusable. */
export function accessOf(cluster: Cluster, secrets: readonly Secret[]): MemberAccess | undefined {
  if (!hasTls(cluster, "client")) return undefined;
  const secret = secrets.find(({ metadata }) => metadata.name === operatorSecretNameOf(cluster));
  return secret === undefined || secretFactOf(secret).problem !== undefined ? undefined : filesOf(secret);
}

/** Returns the three files of a TLS Secret. A missing one is empty. */
export function filesOf(secret: Secret | undefined) {
  const file = (key: string) => (secret && textOf(secret, key)) ?? "";
  return { certPem: file("tls.crt"), keyPem: file("tls.key"), caPem: file("ca.crt") };
}
