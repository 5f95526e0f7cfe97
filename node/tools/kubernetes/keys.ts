// The layout of kube-apiserver's keys: ROOT PATH/NAME for a cluster-scoped object, and ROOT PATH/NAMESPACE/NAME otherwise.
//
//   /registry/pods/shop/web-0                  /registry/minions/node-1
//   /registry/services/specs/shop/web          /registry/example.com/widgets/shop/one
//
// A name has no slash, so the number of segments after the path tells the scope. A path has two segments if it starts with
// "services" or with an API group. The group of a CRD must have a dot, and no built-in plural has one.

import { bytesOfString, stringOfBytes } from "../../lib/text/go-string.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import { builtInResources } from "./resources.ts";
import { objectOf, textAt } from "./stored-object.ts";

export interface ObjectId {
  /** See `Resource.path`. */
  readonly path: string;
  /** Undefined for a cluster-scoped object. */
  readonly namespace: string | undefined;
  readonly name: string;
}

/** The Namespace object with all objects in it, or one object whose kind is as the user typed it. */
export type Selector = NamespaceSelector | ObjectSelector;

export interface NamespaceSelector {
  /** The storage prefix, with a slash at both ends. */
  readonly root: string;
  readonly namespace: string;
  readonly object: undefined;
}

export interface ObjectSelector {
  readonly root: string;
  readonly namespace: string | undefined;
  readonly object: { readonly kind: string; readonly name: string };
}

export const defaultRoot = "/registry/";

export function keyOfObject(root: string, { path, namespace, name }: ObjectId): Uint8Array {
  return bytesOfString(`${root}${path}/${namespace === undefined ? "" : `${namespace}/`}${name}`);
}

export function idOfNamespace(name: string): ObjectId {
  return { path: "namespaces", namespace: undefined, name };
}

/** Returns the path of a key and the segments after it, or undefined if the key is not below a path. */
export function splitKey(root: string, key: Uint8Array) {
  const text = stringOfBytes(key);
  if (!text.startsWith(root)) return undefined;
  const segments = text.slice(root.length).split("/");
  const count = segments[0] === "services" || segments[0]?.includes(".") ? 2 : 1;
  if (segments.length <= count) return undefined;
  return { path: segments.slice(0, count).join("/"), rest: segments.slice(count) };
}

/** Returns undefined for a key that does not have the layout of an object's key. */
export function idOfKey(root: string, key: Uint8Array): ObjectId | undefined {
  const { path, rest = [] } = splitKey(root, key) ?? {};
  if (path === undefined || rest.length > 2 || rest.includes("")) return undefined;
  return { path, namespace: rest.length === 2 ? rest[0] : undefined, name: rest.at(-1) ?? "" };
}

/**
 * Says whether a key with this ID and value is an object in the namespace. The key alone does not prove it if the path is
 * unknown: /registry/other/minions/a may be a Node of an API server with the prefix /registry/other.
 */
export function isInNamespace(id: ObjectId, value: Uint8Array, namespace: string): boolean {
  if (id.namespace !== namespace) return false;
  const builtIn = builtInResources.find(({ path }) => path === id.path);
  if (builtIn !== undefined) return builtIn.isNamespaced === true;
  const object = objectOf(value);
  // An encrypted value cannot confirm its namespace, so its key must have the layout of a custom resource's.
  if (object === undefined) return id.path.includes("/") && !id.path.startsWith("services/");
  return textAt(object, "metadata", "namespace") === namespace;
}

/** Returns the flags that select the same objects, for a command line in a message. */
export function selectorText({ root, namespace, object }: Selector): string {
  return [
    ...(object === undefined ? [] : [`--object ${shellWord(`${object.kind}/${object.name}`)}`]),
    ...(namespace === undefined ? [] : [`--namespace ${shellWord(namespace)}`]),
    ...(root === defaultRoot ? [] : [`--etcd-prefix ${shellWord(root)}`]),
  ].join(" ");
}
