// Finds the keys under which kube-apiserver stores objects, so that an undo need not read those of other namespaces.

import { type Span, spanOfPrefix } from "../../../common/etcd-client/key-pages.ts";
import { compareBytes, successor } from "../../../lib/bytes.ts";
import { bytesOfString } from "../../../lib/text/go-string.ts";
import { idOfKey, splitKey } from "../../kubernetes/keys.ts";
import { builtInResources, crdPath, type Resource, resourceOfCrd } from "../../kubernetes/resources.ts";
import type { KeySource } from "../key-source.ts";
import { transientPaths } from "./kinds.ts";

/** Far more resource types than kube-apiserver can serve. Each one costs a request. */
const pathsMax = 20_000;

/** Returns the spans that hold the objects of a namespace, or of the whole cluster. */
export async function spansOfObjects(
  source: KeySource,
  { root, namespace }: { readonly root: string; readonly namespace: string | undefined },
): Promise<readonly Span[]> {
  const builtIn = builtInResources.filter(({ isNamespaced }) => isNamespaced || namespace === undefined);
  return [...builtIn.map(({ path }) => path), ...(await otherPaths(source, root))]
    .filter((path) => !transientPaths.includes(path))
    .map((path) => spanOfPath(namespace === undefined ? `${root}${path}` : `${root}${path}/${namespace}`));
}

/** Returns the built-in resources, and those of all CRDs. */
export async function allResources(source: KeySource, root: string): Promise<readonly Resource[]> {
  const resources = [...builtInResources];
  for await (const { key, value } of source.keys(spanOfPath(`${root}${crdPath}`)))
    resources.push(resourceOfCrd(idOfKey(root, key)?.name ?? "", value));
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
