// Finds Kubernetes objects at one revision, without reading the objects of other namespaces.

import { type Span, spanOfPrefix } from "../../../common/etcd-client/key-pages.ts";
import { compareBytes, successor } from "../../../lib/bytes.ts";
import { bytesOfString } from "../../../lib/text/go-string.ts";
import type { KeyValue } from "../../../wire/rpc.ts";
import {
  idOfKey,
  isInNamespace,
  type NamespaceSelector,
  type ObjectId,
  splitKey,
} from "../../kubernetes/keys.ts";
import { builtInResources, crdPath, type Resource, resourceOfCrd } from "../../kubernetes/resources.ts";
import type { KeySource } from "../key-source.ts";

/** Far more resource types than kube-apiserver can serve. Each one costs a request. */
const pathsMax = 20_000;

export interface StoredObject {
  readonly id: ObjectId;
  readonly kv: KeyValue;
}

/** Yields the objects in a namespace, except its Events. Those record the past, and expire within an hour. */
export async function* objectsInNamespace(
  source: KeySource,
  { root, namespace }: NamespaceSelector,
): AsyncGenerator<StoredObject> {
  const builtIn = builtInResources.filter(({ isNamespaced, path }) => isNamespaced && path !== "events");
  for (const path of [...builtIn.map((one) => one.path), ...(await otherPaths(source, root))]) {
    for await (const object of objectsBelow(source, { root, path: `${path}/${namespace}` }))
      if (isInNamespace(object.id, object.kv.value, namespace)) yield object;
  }
}

export async function* objectsBelow(
  source: KeySource,
  { root, path }: { readonly root: string; readonly path: string },
): AsyncGenerator<StoredObject> {
  for await (const kv of source.keys(spanOfPath(`${root}${path}`))) {
    const id = idOfKey(root, kv.key);
    if (id !== undefined) yield { id, kv };
  }
}

/** Returns the built-in resources, and those of all CRDs. */
export async function allResources(source: KeySource, root: string): Promise<readonly Resource[]> {
  const resources = [...builtInResources];
  for await (const { id, kv } of objectsBelow(source, { root, path: crdPath }))
    resources.push(resourceOfCrd(id.name, kv.value));
  return resources;
}

/**
 * Returns the paths of custom resources, and of built-in ones that are newer than this program. It reads one key of each
 * path and skips the rest. etcd counts all keys in the range of a request, so the ranges leave out the known paths.
 */
async function otherPaths(source: KeySource, root: string): Promise<readonly string[]> {
  const whole = spanOfPrefix(bytesOfString(root));
  const known = builtInResources
    .map(({ path }) => spanOfPath(`${root}${path}`))
    .sort((a, b) => compareBytes(a.start, b.start));
  const paths: string[] = [];
  let found = 0;
  for (let i = 0; i <= known.length; i++) {
    const end = known[i]?.start ?? whole.end;
    let key = await source.firstKey({ start: known[i - 1]?.end ?? whole.start, end });
    while (key !== undefined) {
      if (++found > pathsMax) throw new Error(`${root} has more than ${pathsMax} resource types`);
      const path = splitKey(root, key)?.path;
      if (path !== undefined) paths.push(path);
      const start = path === undefined ? successor(key) : spanOfPath(`${root}${path}`).end;
      key = await source.firstKey({ start, end });
    }
  }
  return paths;
}

/** "0" is the character after the slash. */
function spanOfPath(path: string): Span & { readonly end: Uint8Array } {
  return { start: bytesOfString(`${path}/`), end: bytesOfString(`${path}0`) };
}
