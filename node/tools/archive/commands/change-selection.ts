// Selects the changes of Kubernetes objects for `archive log`, and finds where their deletions began.

import type { Store } from "../../../core/mvcc/store.ts";
import { successor } from "../../../lib/bytes.ts";
import { bytesOfString } from "../../../lib/text/go-string.ts";
import { codecs } from "../../../wire/codecs.ts";
import { decodeKeyValue } from "../../../wire/hot-kv.ts";
import {
  idOfKey,
  isInNamespace,
  type ObjectId,
  type ObjectSelector,
  type Selector,
} from "../../kubernetes/keys.ts";
import {
  builtInResources,
  crdPath,
  type Resource,
  resourceNamed,
  resourceOfCrd,
} from "../../kubernetes/resources.ts";
import { isTerminating, mayBeTerminating, objectOf } from "../../kubernetes/stored-object.ts";
import type { Change, ChangeValues } from "../restore/changes.ts";
import { idOfSelected } from "./selector-flags.ts";

/** A CRD can have more than a megabyte. */
const crdsPerPage = 16;

/** "subject" is the selected object or the Namespace object, and "content" an object in the selected namespace. */
export type Role = "subject" | "content";

/** Returns a function that gives the role of a changed key, or undefined if the key is not selected. */
export function roleFinder(selector: Selector): (change: Change, values: ChangeValues) => Role | undefined {
  const isSelected = selector.object === undefined ? undefined : objectMatcher(selector);
  return ({ key }, values) => {
    const id = idOfKey(selector.root, key);
    if (id === undefined) return undefined;
    if (selector.object !== undefined) return isSelected?.(id, values.store) ? "subject" : undefined;
    const { namespace } = selector;
    if (id.path === "namespaces" && id.namespace === undefined)
      return id.name === namespace ? "subject" : undefined;
    return id.namespace === namespace && isInNamespace(id, values.last(), namespace) ? "content" : undefined;
  };
}

/** CRDs come and go, so the kind is resolved when an object with the name first changes under a path. */
function objectMatcher(selector: ObjectSelector): (id: ObjectId, store: Store) => boolean {
  const resourcesByPath = new Map<string, Resource | undefined>();
  return ({ path, namespace, name }, store) => {
    if (name !== selector.object.name) return false;
    if (!resourcesByPath.has(path))
      resourcesByPath.set(path, resourceNamed(selector.object.kind, resourcesIn(store, selector.root)));
    const resource = resourcesByPath.get(path);
    return resource?.path === path && idOfSelected(selector, resource).namespace === namespace;
  };
}

function resourcesIn(store: Store, root: string): readonly Resource[] {
  const resources = [...builtInResources];
  const rangeEnd = bytesOfString(`${root}${crdPath}0`);
  let key: Uint8Array | undefined = bytesOfString(`${root}${crdPath}/`);
  while (key !== undefined) {
    const page = store.range(codecs.RangeRequest.create({ key, rangeEnd, limit: crdsPerPage }));
    const kvs = page.ok ? page.kvs.map((record) => decodeKeyValue(record)) : [];
    for (const kv of kvs) resources.push(resourceOfCrd(idOfKey(root, kv.key)?.name ?? "", kv.value));
    const last = kvs.at(-1);
    key = last && successor(last.key);
  }
  return resources;
}

/**
 * Kubernetes deletes an object at once, or first sets its deletionTimestamp. "begins" is the first of those changes,
 * "ends" the removal of an object that was terminating, and "unknown" the removal of a value that cannot be decoded.
 */
export type DeletionStage = "begins" | "ends" | "unknown";

/** Returns undefined for a change that neither begins nor ends a deletion. */
export function deletionStageOf({ type }: Change, values: ChangeValues): DeletionStage | undefined {
  if (type === "put" && !(mayBeTerminating(values.last()) && isTerminating(objectOf(values.last()))))
    return undefined;
  const previous = values.previous();
  const before = previous && objectOf(previous);
  if (type === "put") return before === undefined || isTerminating(before) ? undefined : "begins";
  if (before === undefined) return "unknown";
  return isTerminating(before) ? "ends" : "begins";
}
