// Reads and writes a migrated cluster's Secret copies (model/secret-copies.ts). A decision says when.

import { annotations } from "../../api/group.ts";
import type { KubeClient } from "../../kube/client.ts";
import { kinds, resourcePath } from "../../kube/objects.ts";
import type * as k8s from "../../lib/manifests.ts";
import { namedCredentialsOf, rootUser } from "../../model/accounts.ts";
import { loginKeys } from "../../model/names.ts";
import type { Cluster } from "../../model/objects.ts";
import { ownerOf, secretLabelsOf } from "../../model/owner.ts";
import {
  type CopyPurpose,
  copyNameOf,
  jwtCopyKey,
  type OutdatedCopy,
  usesCopy,
} from "../../model/secret-copies.ts";
import { publicKeyIn } from "../accounts/jwt.ts";
import { loginOf, loginSecretType } from "../accounts/passwords.ts";
import { create, ignoreGone, type Outcome, patch } from "../requests.ts";
import { encodeData, ownerProblemOf, type Secret, textOf } from "../tls/secrets.ts";

export function originalNameOf({ metadata }: Secret): string | undefined {
  return metadata.annotations?.[annotations.copyOf];
}

/**
 * Returns the cluster with an updated status.secretCopies, and the copies that differ from their originals. `labelled` are the
 * Secrets with the cluster's label, and `read` reads any Secret of the namespace.
 */
export async function observeCopies(
  cluster: Cluster,
  labelled: readonly Secret[],
  read: (name: string) => Promise<Secret | undefined>,
): Promise<{ readonly cluster: Cluster; readonly outdatedCopies: readonly OutdatedCopy[] }> {
  const { secretCopies: _, ...status } = cluster.status ?? {};
  const secretCopies: { name: string; missingOriginal?: string }[] = [];
  const outdatedCopies: OutdatedCopy[] = [];
  const isTakeover = cluster.spec.bootstrap?.migrateFrom !== undefined || status.migration !== undefined;
  for (const [purpose, original] of [
    ["root", namedCredentialsOf(cluster)?.name],
    ["jwt", cluster.spec.auth?.jwt?.secretName],
  ] as const) {
    const name = copyNameOf(cluster, purpose);
    const copy = labelled.find(
      (one) =>
        one.metadata.name === name &&
        originalNameOf(one) !== undefined &&
        ownerProblemOf(one, cluster) === undefined,
    );
    if (original === undefined || original === name) {
      // A deleted copy stays listed in the status. Otherwise the operator would give root a new random password.
      if (purpose === "root" && (copy !== undefined || usesCopy(cluster, purpose)))
        secretCopies.push({ name });
      continue;
    }
    if (copy === undefined && !isTakeover) continue;
    const secret = await read(original);
    const isSameOrigin = copy !== undefined && originalNameOf(copy) === original;
    if (isSameOrigin) secretCopies.push({ name, ...(secret === undefined && { missingOriginal: original }) });
    const entries = secret && entriesOf(purpose, secret, cluster);
    if (entries === undefined) continue;
    if (!isSameOrigin || Object.entries(entries).some(([key, text]) => textOf(copy, key) !== text))
      outdatedCopies.push({ purpose, original, entries, resourceVersion: copy?.metadata.resourceVersion });
  }
  const now = { ...status, ...(secretCopies.length > 0 && { secretCopies }) };
  return { cluster: Object.keys(now).length === 0 ? cluster : { ...cluster, status: now }, outdatedCopies };
}

/** Returns the entries of the copy; undefined if the original holds no usable password or key. */
function entriesOf(
  purpose: CopyPurpose,
  original: Secret,
  cluster: Cluster,
): OutdatedCopy["entries"] | undefined {
  if (purpose === "jwt") {
    const { key = "" } = cluster.spec.auth?.jwt ?? {};
    return typeof publicKeyIn(original, key) === "string"
      ? undefined
      : { [jwtCopyKey]: textOf(original, key) ?? "" };
  }
  const { passwordKey } = namedCredentialsOf(cluster) ?? {};
  const ref = {
    user: rootUser,
    secret: original.metadata.name,
    isGenerated: false,
    ...(passwordKey && { passwordKey }),
  };
  const login = loginOf(original, ref, cluster);
  return login && { [loginKeys.name]: login.name, [loginKeys.password]: login.password };
}

/** Creates or updates the copy of a Secret. Throws a NameTaken error if another owner's Secret has the name. */
export function writeCopy(
  client: KubeClient,
  cluster: Cluster,
  { purpose, original, entries, resourceVersion }: OutdatedCopy,
): Promise<Outcome> {
  const at = { namespace: cluster.metadata.namespace, name: copyNameOf(cluster, purpose) };
  const copyMetadata = { annotations: { [annotations.copyOf]: original } };
  const data = encodeData(entries);
  if (resourceVersion !== undefined)
    return ignoreGone(
      patch(client, resourcePath(kinds.secret, at), { metadata: { ...copyMetadata, resourceVersion }, data }),
    );
  const secret: k8s.Secret = {
    apiVersion: "v1",
    kind: "Secret",
    type: purpose === "root" ? loginSecretType : "Opaque",
    metadata: {
      ...at,
      ...copyMetadata,
      labels: secretLabelsOf(cluster),
      ownerReferences: [ownerOf(cluster)],
    },
    data,
  };
  return create(client, kinds.secret, at.namespace, secret);
}
