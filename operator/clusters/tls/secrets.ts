// Parses TLS Secrets.

import { annotations, group } from "../../api/group.ts";
import type * as k8s from "../../lib/manifests.ts";
import { caPhases, type SecretAnnotations, type SecretFact } from "../../model/certificates.ts";
import { definedOf } from "../../model/defined.ts";
import { migrationOf } from "../../model/migration.ts";
import type { Cluster } from "../../model/objects.ts";
import { planes } from "../../model/tls-names.ts";
import { pemOf } from "../../model/trust.ts";
import {
  casOf,
  type KeyPairContent,
  type PemFiles,
  readCa,
  readKeyPair,
  readPem,
  signerOf,
} from "../../pki/read.ts";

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

/** Caches what is read from a Secret, as parsing certificates costs more than the rest of a reconcile. Secrets are immutable. */
export function cached<T>(read: (secret: Secret) => T): (secret: Secret) => T {
  const cache = new WeakMap<Secret, T>();
  return (secret) => cache.getOrInsertComputed(secret, read);
}

/** Parses a Secret whose certificate must be signed by a CA in its own ca.crt. */
export const secretFactOf = cached((secret) => factOf(secret, readPem(pemFilesOf(secret))));

/** Parses tls.crt and tls.key. */
export const keyPairOf = cached((secret) => readKeyPair(pemFilesOf(secret)));

/** Parses a Secret that the operator writes. It does not need a valid ca.crt, because the record decides what is trusted. */
export const leafFactOf = cached((secret) => factOf(secret, keyPairOf(secret)));

export const caFactOf = cached((secret): SecretFact => {
  const { signer: _, ...fact } = factOf(secret, readCa(pemFilesOf(secret)));
  const keyPem = textOf(secret, "next.key");
  if (fact.annotationSet.phase !== "Introducing" || keyPem === undefined) return fact;
  const next = readCa({ certPem: textOf(secret, "next.crt"), keyPem });
  return { ...fact, next: next.isValid ? { fingerprint: next.certificate.fingerprint } : {} };
});

/** Returns the certificates in a Secret that might be those of a recorded CA. */
export const casIn = cached((secret) => {
  const keys = secret.metadata.name.endsWith("-ca") ? ["ca.crt", "tls.crt", "next.crt"] : ["ca.crt"];
  return keys.flatMap((key) => casOf(textOf(secret, key)));
});

/** Parses a user-provided TLS Secret. Members mount it, so it must not belong to another cluster or hold a CA key. */
export function userSecretFactOf(secret: Secret, cluster: Cluster): SecretFact {
  const { name, resourceVersion = "" } = secret.metadata;
  const problem = ownerProblemOf(secret, cluster);
  return problem === undefined
    ? secretFactOf(secret)
    : { name, resourceVersion, problem, cas: [], annotationSet: {} };
}

export function ownerProblemOf({ metadata }: Secret, cluster: Cluster): string | undefined {
  const owner = metadata.ownerReferences?.find((one) => one.apiVersion.startsWith(`${group}/`));
  if (owner !== undefined && owner.uid !== cluster.metadata.uid) {
    return `it belongs to ${owner.kind} ${owner.name} and cannot be shared`;
  }
  const isCa = metadata.annotations?.[annotations.authorityPhase] !== undefined;
  return isCa ? "it holds a CA's private key, which members must not get" : undefined;
}

function factOf(secret: Secret, content: KeyPairContent): SecretFact {
  const { name, resourceVersion = "" } = secret.metadata;
  const { certPem, caPem = "" } = pemFilesOf(secret);
  const cas = casOf(caPem);
  const hasOtherContent = caPem.replace(/\s/g, "") !== pemOf(cas).replace(/\s/g, "");
  const fact = {
    name,
    resourceVersion,
    cas,
    ...(hasOtherContent && { hasOtherContent }),
    annotationSet: annotationsOf(secret),
  };
  if (!content.isValid) return { ...fact, problem: content.problem };
  return { ...fact, certificate: content.certificate, ...definedOf({ signer: signerOf(certPem, cas) }) };
}

function pemFilesOf(secret: Secret): PemFiles {
  return {
    certPem: textOf(secret, "tls.crt"),
    keyPem: textOf(secret, "tls.key"),
    caPem: textOf(secret, "ca.crt"),
  };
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

/** Returns the three files of a TLS Secret. A missing one is empty. */
export function filesOf(secret: Secret | undefined) {
  const file = (key: string) => (secret && textOf(secret, key)) ?? "";
  return { certPem: file("tls.crt"), keyPem: file("tls.key"), caPem: file("ca.crt") };
}
