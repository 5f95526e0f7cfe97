// The flags with which `archive log` and `undo` select Kubernetes objects. The functions throw UsageError.

import { posix } from "node:path";
import type { Arguments, Flags } from "../../../common/cli/flags.ts";
import { fail } from "../../command.ts";
import { defaultRoot, type ObjectId, type ObjectSelector, type Selector } from "../../kubernetes/keys.ts";
import type { Resource } from "../../kubernetes/resources.ts";

export const rootFlag: Flags = {
  "etcd-prefix": {
    value: "PREFIX",
    default: defaultRoot.slice(0, -1),
    help: "kube-apiserver's --etcd-prefix",
  },
};

/** Returns the storage prefix, with a slash at both ends. */
export function rootOf(given: Arguments): string {
  return posix.join("/", given.required("etcd-prefix"), "/");
}

export const selectorFlags: Flags = {
  namespace: {
    value: "NAME",
    short: "n",
    help: "a Kubernetes namespace with its objects; with --object, that object's namespace",
  },
  object: { value: "KIND/NAME", help: "one Kubernetes object, such as deployment/web" },
  ...rootFlag,
};

/** Returns undefined if neither --namespace nor --object is given. */
export function selectorOf(given: Arguments): Selector | undefined {
  for (const name of Object.keys(selectorFlags)) {
    // An empty value, as from an unset shell variable, must not select something else.
    if (given.list(name).includes("")) fail(`--${name} is empty`);
    if (given.list(name).length > 1) fail(`--${name} may be given only once`);
  }
  given.oneOf("prefix", "namespace");
  given.oneOf("prefix", "object");
  const root = rootOf(given);
  const namespace = given.parsed("namespace", "the name of a namespace", (text) =>
    /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/.test(text) ? text : undefined,
  );
  const object = given.parsed("object", "KIND/NAME, such as deployment/web", (text) => {
    const [, kind, name] = /^([^/]+)\/([^/]+)$/.exec(text) ?? [];
    return kind === undefined || name === undefined ? undefined : { kind, name };
  });
  if (object !== undefined) return { root, namespace, object };
  if (namespace !== undefined) return { root, namespace, object };
  return given.has("etcd-prefix") ? fail("--etcd-prefix needs --namespace or --object") : undefined;
}

/** Returns the ID of the selected object, given the resource that its kind names. */
export function idOfSelected({ namespace, object }: ObjectSelector, resource: Resource): ObjectId {
  if (resource.isNamespaced === true && namespace === undefined)
    fail(`${resource.kind} objects are namespaced: pass --namespace`);
  if (resource.isNamespaced === false && namespace !== undefined)
    fail(`${resource.kind} objects are cluster-scoped: remove --namespace`);
  return { path: resource.path, namespace, name: object.name };
}
