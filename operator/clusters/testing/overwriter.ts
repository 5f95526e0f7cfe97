// Plays another controller, such as cert-manager, that writes its own certificates into the cluster's Secrets.
import { X509Certificate } from "node:crypto";
import { createPki } from "../../../node/common/pki/issuer.ts";
import { encodeData, type Secret, textOf } from "../tls/secrets.ts";
import type { MemoryApi } from "./memory-api.ts";

const pki = createPki();
const validity = { notBeforeMs: 1_600_000_000_000, notAfterMs: 2_100_000_000_000 };
/** It has a name like the operator's CAs, because a name proves nothing. */
export const foreignCa = await pki.createCa("etcdlike client ca 6553f100", validity);
const foreignLeaf = await pki.issue(foreignCa, { commonName: "root", hosts: ["localhost"], ...validity });
export const foreignFingerprint = new X509Certificate(foreignCa.certPem).fingerprint256
  .replaceAll(":", "")
  .toLowerCase();

/** The other controller writes a leaf with or without its CA, appends its CA to ca.crt, or writes the CA with its key. */
export const overwriteContents = ["leaf", "leaf without ca.crt", "appended CA", "CA"] as const;
/** It keeps the Secret's metadata, adds its own and takes over as the owner, or removes all of it. */
export const overwriteMetadata = ["kept", "taken over", "removed"] as const;

export function overwriteSecret(
  api: MemoryApi,
  name: string,
  content: (typeof overwriteContents)[number] = "leaf",
  metadata: (typeof overwriteMetadata)[number] = "kept",
): void {
  const secret = api.get("secrets", name) as Secret | undefined;
  if (secret === undefined) return;
  const { certPem, keyPem } = content === "CA" ? foreignCa : foreignLeaf;
  const pair = { "tls.crt": certPem, "tls.key": keyPem };
  const caPem = textOf(secret, "ca.crt") ?? "";
  const files = {
    leaf: { ...pair, "ca.crt": foreignCa.certPem },
    "leaf without ca.crt": pair,
    "appended CA": { "ca.crt": caPem.includes(foreignCa.certPem) ? caPem : `${caPem}\n${foreignCa.certPem}` },
    CA: { ...pair, "ca.crt": foreignCa.certPem },
  };
  const owner = { apiVersion: "cert-manager.io/v1", kind: "Certificate", name: "shop", uid: "certificate" };
  const changes = {
    kept: { managedFields: [{ manager: "issuer", fieldsV1: { "f:data": {} } }] },
    "taken over": { annotations: { "cert-manager.io/certificate-name": "shop" }, ownerReferences: [owner] },
    removed: { annotations: null, labels: null, ownerReferences: null },
  };
  api.edit("secrets", name, { data: encodeData(files[content]), metadata: changes[metadata] });
}
