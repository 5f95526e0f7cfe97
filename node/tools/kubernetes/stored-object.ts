// Reads the fields of a Kubernetes object as kube-apiserver stores it. Any client can store any bytes, so a field that is
// missing or has another type reads as empty.

import { stringOfBytes } from "../../lib/text/go-string.ts";
import { uncompressed } from "./compression.ts";
import { bytesFields, decodeKubernetes, isProtobuf, magic } from "./decode.ts";

/** Returns the object in a protobuf or JSON value, or undefined if the value is encrypted or is not an object. */
export function objectOf(
  value: Uint8Array,
  parse: (json: string) => object = JSON.parse,
): object | undefined {
  const content = uncompressed(value);
  try {
    const object = parse(decodeKubernetes(content)?.json ?? stringOfBytes(content));
    return textAt(object, "kind") === "" ? undefined : object;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

/** Returns the provider and the key's name of a value that is encrypted at rest, such as "aescbc:v1:key1". */
export function encryptionKeyOf(value: Uint8Array): string | undefined {
  return /^k8s:enc:([^:]+:[^:]+:[^:]+):/.exec(stringOfBytes(value.subarray(0, 512)))?.[1];
}

/** Whether kube-apiserver may have stored this value. */
export function isKubernetesValue(value: Uint8Array): boolean {
  return encryptionKeyOf(value) !== undefined || textAt(objectOf(value), "metadata", "uid") !== "";
}

export function fieldAt(object: unknown, ...path: readonly string[]): unknown {
  let value = object;
  for (const name of path) value = typeof value === "object" ? Reflect.get(value ?? {}, name) : undefined;
  return value;
}

export function textAt(object: unknown, ...path: readonly string[]): string {
  const value = fieldAt(object, ...path);
  return typeof value === "string" ? value : "";
}

export function listAt(object: unknown, ...path: readonly string[]): readonly unknown[] {
  const value = fieldAt(object, ...path);
  return Array.isArray(value) ? value : [];
}

/** False only if `isTerminating` is. It does not decode the value, and so is much quicker. */
export function mayBeTerminating(value: Uint8Array): boolean {
  const content = uncompressed(value);
  if (!isProtobuf(content))
    return Buffer.from(content.buffer, content.byteOffset, content.length).includes('"deletionTimestamp"');
  try {
    return (
      deletionTimestampPath.reduce(
        (bytes, field) => bytesFields(bytes)(field),
        content.subarray(magic.length),
      ).length > 0
    );
  } catch (error) {
    if (error instanceof Error) return false;
    throw error;
  }
}

/** The field numbers of `raw` in the envelope, of `metadata` in the object, and of `deletionTimestamp` in that. */
const deletionTimestampPath = [2, 1, 9];

/** Says whether the deletion of the object has begun. It then waits for finalizers or for a grace period. */
export function isTerminating(object: unknown): boolean {
  return textAt(object, "metadata", "deletionTimestamp") !== "";
}
