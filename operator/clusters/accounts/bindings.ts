// Reads and writes binding Secrets.

import { must } from "../../../node/common/lib.ts";
import type { KubeClient } from "../../kube/client.ts";
import { kinds, resourcePath } from "../../kube/objects.ts";
import type * as k8s from "../../lib/manifests.ts";
import {
  type BindingRef,
  type Bindings,
  bindingKeys,
  bindingType,
  type Entries,
} from "../../model/bindings.ts";
import type { Observation } from "../../model/observation.ts";
import { ownerOf, ownerRefTo, secretLabelsOf } from "../../model/owner.ts";
import { desiredBindingsOf } from "../../render/binding.ts";
import { create, done, type Outcome, remove } from "../requests.ts";
import { type CertificatePorts, updateSecret } from "../tls/act.ts";
import { encodeData, type Secret, textOf } from "../tls/secrets.ts";
import { copyMetadataOf } from "./copies.ts";

// The decoded entries of each Secret object. Informer objects are immutable, and a cluster may have 1,000 bindings.
const entriesCache = new WeakMap<Secret, Entries>();

function entriesOf(secret: Secret): Entries {
  const pairs = () =>
    bindingKeys.map((key) => [key, textOf(secret, key)]).filter(([, text]) => text !== undefined);
  return entriesCache.getOrInsertComputed(secret, () => Object.fromEntries(pairs()) as Entries);
}

/** Decodes the existing binding Secrets and `certificates`, the usable TLS Secrets. `caPem` takes the place of their ca.crt. */
export function bindingsOf(
  existing: readonly Secret[],
  certificates: readonly Secret[],
  caPem: string | undefined,
): Bindings {
  const filesOf = (secret: Secret) => ({
    ...entriesOf(secret),
    ...(caPem !== undefined && { "ca.crt": caPem }),
  });
  return {
    existing: existing.map((secret) => {
      const { namespace = "", name, uid = "", resourceVersion = "" } = secret.metadata;
      return { namespace, name, uid, resourceVersion, entries: entriesOf(secret) };
    }),
    certificates: new Map(certificates.map((secret) => [secret.metadata.name, filesOf(secret)])),
    ...(caPem !== undefined && { caPem }),
  };
}

/** Creates or updates a binding Secret. Throws a NameTaken error if another owner's Secret has the name. */
export async function writeBinding(
  ports: Omit<CertificatePorts, "pki">,
  observation: Observation,
  ref: BindingRef,
): Promise<Outcome> {
  const { cluster, bindings } = observation;
  const matchesRef = ({ namespace, name }: BindingRef) => namespace === ref.namespace && name === ref.name;
  const { user, isCopy, entries, awaited } = must(
    desiredBindingsOf(observation).find(matchesRef),
    "a binding that is written is wanted",
  );
  const data = encodeData(must(entries, "a binding is written once its entries are known"));
  const existing = bindings?.existing.find(matchesRef);
  if (existing !== undefined) {
    const replacedKeys = bindingKeys.filter((key) => !awaited?.keys.includes(key));
    const removed = Object.fromEntries(replacedKeys.map((key) => [key, null]));
    const isWritten = await updateSecret(ports, observation, existing, { data: { ...removed, ...data } });
    return isWritten ? done : { kind: "NotYet", message: "the Secret has changed" };
  }
  const ownership = isCopy
    ? copyMetadataOf(cluster)
    : {
        labels: secretLabelsOf(cluster),
        ownerReferences: [user === undefined ? ownerOf(cluster) : ownerRefTo("user", user)],
      };
  const secret: k8s.Secret = {
    apiVersion: "v1",
    kind: "Secret",
    type: bindingType,
    metadata: { ...ref, ...ownership },
    data,
  };
  const outcome = await create(ports.client, kinds.secret, ref.namespace, secret);
  ports.memory.secrets.recordWrite(observation, secret, undefined);
  return outcome;
}

export function deleteBinding(client: KubeClient, ref: BindingRef, uid: string): Promise<Outcome> {
  return remove(client, resourcePath(kinds.secret, ref), uid);
}
