// Turns a stored value into a readable object. It may be compressed, or encrypted at rest.

import { ApiError } from "../../../common/kube/client.ts";
import type { KeyValue } from "../../../wire/rpc.ts";
import { uncompressed } from "../../kubernetes/compression.ts";
import { jsonBytes } from "../../kubernetes/edit.ts";
import type { ObjectId } from "../../kubernetes/keys.ts";
import type { Resource } from "../../kubernetes/resources.ts";
import { encryptionKeyOf, objectOf, textAt } from "../../kubernetes/stored-object.ts";
import type { ObjectApi } from "./api.ts";
import type { Decrypt } from "./decryption.ts";

export type Plaintext =
  { readonly value: Uint8Array; readonly object: object } | { readonly problem: string };

export interface PlaintextSources {
  readonly api: ObjectApi;
  readonly resources: readonly Resource[];
  /** Undefined without an EncryptionConfiguration. */
  readonly decrypt: Decrypt | undefined;
}

/** `revision` is one at which the running cluster has this value. It is undefined for a value from a backup. */
export async function plaintextOf(
  {
    id,
    kv,
    revision,
  }: { readonly id: ObjectId; readonly kv: KeyValue; readonly revision: number | undefined },
  { api, resources, decrypt }: PlaintextSources,
): Promise<Plaintext> {
  const keyName = encryptionKeyOf(kv.value);
  if (keyName === undefined) return readable(kv.value) ?? { problem: "it is not a Kubernetes object" };
  let problem = `it is encrypted with ${keyName}, which kube-apiserver cannot read at that revision`;
  if (decrypt !== undefined) {
    const result = await decrypt(kv).then(readable, (error: Error) => error);
    if (result !== undefined && !(result instanceof Error)) return result;
    problem = result?.message ?? `the key ${keyName} does not decrypt it`;
  }
  const resource = resources.find(({ path }) => path === id.path);
  if (revision === undefined || resource === undefined) return { problem };
  const object = await api.getAt(resource, id, revision).catch((error: unknown) => {
    if (!(error instanceof ApiError)) throw error;
    if (error.status === 403) problem = error.message;
  });
  const isSame = textAt(object, "metadata", "resourceVersion") === String(kv.modRevision);
  return (isSame ? readable(jsonBytes(object)) : undefined) ?? { problem };
}

function readable(stored: Uint8Array): Plaintext | undefined {
  const value = uncompressed(stored);
  const object = objectOf(value);
  return object && { value, object };
}
