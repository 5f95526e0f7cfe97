// Reads the old and the current version of the selected objects. Throws an Error if the undo cannot work at all.

import { must } from "../../../lib/assert.ts";
import { stringOfBytes } from "../../../lib/text/go-string.ts";
import { idOfSelected } from "../../archive/commands/selector-flags.ts";
import {
  idOfNamespace,
  keyOfObject,
  type ObjectId,
  type ObjectSelector,
  type Selector,
  selectorText,
} from "../../kubernetes/keys.ts";
import { withoutOwnerReferences } from "../../kubernetes/owner-references.ts";
import { type Resource, resourceNamed } from "../../kubernetes/resources.ts";
import { isTerminating, objectOf } from "../../kubernetes/stored-object.ts";
import type { KeySource } from "../key-source.ts";
import type { PlanInput } from "../span-plan.ts";
import { objectsInNamespace, type StoredObject } from "./find-objects.ts";
import { type Summary, summaryOf } from "./summary.ts";

/** The summaries of this many objects take about 300 MB. */
const objectsMax = 200_000;
/** A terminating object gets a few more updates of its status and finalizers. */
const terminatingVersionsMax = 100;

/** One key at the target revision and now. At least one of the versions exists. */
export interface Pair {
  readonly id: ObjectId;
  readonly old: Summary | undefined;
  readonly now: Summary | undefined;
  /** The position in the step file of the value that puts the object back. */
  readonly position: number | undefined;
}

/** The pairs by `nameOf` their IDs. */
export type Pairs = ReadonlyMap<string, Pair>;

/** The input that is still available after the confirmation. */
export interface PresentInput extends Pick<PlanInput, "client" | "file"> {
  readonly present: KeySource;
  /** The resources at the target revision. */
  readonly resources: readonly Resource[];
}

export type SelectionInput = PlanInput & PresentInput;

/** Returns the key of an object without the storage prefix. */
export function nameOf(id: ObjectId): string {
  return stringOfBytes(keyOfObject("", id));
}

export async function readSelection(selector: Selector, input: SelectionInput): Promise<Pairs> {
  const id =
    selector.object === undefined
      ? idOfNamespace(selector.namespace)
      : idOfSelected(selector, resourceOf(selector, input));
  await checkSameCluster(selector, input);
  await checkTarget(id, selector, input.past.reader);
  await checkNamespace(selector, input.present);
  return readPairs(selector, id, input);
}

/** Reads without the checks of `readSelection`. `id` is that of the named object, or of the Namespace. */
export async function readPairs(selector: Selector, id: ObjectId, input: SelectionInput): Promise<Pairs> {
  const { past, present, file, onProgress } = input;
  const objectsIn = (source: KeySource) => selectedObjects(source, selector, id);
  const pairs = new Map<string, Pair>();
  const add = (pair: Pair) => {
    pairs.set(nameOf(pair.id), pair);
    onProgress(`read ${pairs.size} objects`);
    if (pairs.size > objectsMax)
      throw new Error(
        `the namespace has more than ${objectsMax} objects: use --prefix for each resource type`,
      );
  };
  const storedPositions = new Map<string, number>();
  for await (const { id, kv } of objectsIn(past.reader)) {
    const [old, position] = [summaryOf(id, kv), file.add({ action: "create", kv })];
    storedPositions.set(nameOf(id), position);
    const value = isAdoptedAgain(old) ? withoutOwnerReferences(kv.value) : undefined;
    if (value === undefined) add({ id, old, now: undefined, position });
    else
      add({
        id,
        old: { ...old, owners: [] },
        now: undefined,
        position: file.add({ action: "create", kv: { ...kv, value } }),
      });
  }
  for await (const { id, kv } of objectsIn(present)) {
    const { old, position } = pairs.get(nameOf(id)) ?? {};
    const storedPosition = storedPositions.get(nameOf(id));
    past.checkHistory?.(kv, storedPosition === undefined ? undefined : file.stepAt(storedPosition).kv);
    add({ id, old, now: summaryOf(id, kv), position });
  }
  return pairs;
}

/** Returns the pairs of `readSelection` with the versions that their keys have now. */
export async function rereadPresent(
  { selector, pairs }: { readonly selector: Selector; readonly pairs: Pairs },
  present: KeySource,
): Promise<Pairs> {
  const current = new Map<string, Pair>();
  for (const [name, pair] of pairs)
    if (pair.old !== undefined) current.set(name, { ...pair, now: undefined });
  const first = must(pairs.values().next().value, "the named object or Namespace is the first pair");
  for await (const { id, kv } of selectedObjects(present, selector, first.id)) {
    const { old, position } = current.get(nameOf(id)) ?? {};
    current.set(nameOf(id), { id, old, now: summaryOf(id, kv), position });
  }
  return current;
}

/** `id` is that of the named object, or of the Namespace. */
async function* selectedObjects(
  source: KeySource,
  selector: Selector,
  id: ObjectId,
): AsyncGenerator<StoredObject> {
  const kv = await source.get(keyOfObject(selector.root, id));
  if (kv !== undefined) yield { id, kv };
  if (selector.object === undefined) yield* objectsInNamespace(source, selector);
}

/**
 * A StatefulSet makes itself the owner of its PVCs. Without that reference, a PVC can come back first, before the controller
 * creates an empty one under its name.
 */
function isAdoptedAgain({ id, owners }: Summary): boolean {
  const isOfStatefulSet = owners.every(({ group, kind }) => group === "apps" && kind === "StatefulSet");
  return id.path === "persistentvolumeclaims" && owners.length > 0 && isOfStatefulSet;
}

function resourceOf({ object }: ObjectSelector, input: SelectionInput): Resource {
  const resource = resourceNamed(object.kind, input.resources);
  if (resource !== undefined) return resource;
  throw new Error(
    `the kind "${object.kind}" is not built in, and no CRD defined it at revision ${input.past.reader.revision}`,
  );
}

/** A deleted namespace has no keys that could contradict a foreign backup, so compare one that every cluster has. */
async function checkSameCluster({ root }: Selector, { past, present }: SelectionInput): Promise<void> {
  const key = keyOfObject(root, idOfNamespace("kube-system"));
  const now = await present.get(key);
  if (now !== undefined) past.checkHistory?.(now, await past.reader.get(key));
}

/** The selected object must have existed at the target revision, and its deletion must not have begun. */
async function checkTarget(id: ObjectId, selector: Selector, past: KeySource): Promise<void> {
  const key = keyOfObject(selector.root, id);
  const what =
    selector.object === undefined ? `the namespace ${id.name}` : Object.values(selector.object).join("/");
  const advice = `"etcdlike archive log LOCATION ${selectorText(selector)} --deletions" shows the revision before its deletion`;
  let kv = await past.get(key);
  if (kv === undefined)
    throw new Error(
      `${what} did not exist at revision ${past.revision}: there was no key ${stringOfBytes(key)}. ${advice}`,
    );
  if (!isTerminating(objectOf(kv.value))) return;
  const problem = `${what} was already being deleted at revision ${past.revision}`;
  for (let left = terminatingVersionsMax; kv !== undefined && left > 0; left--) {
    const before: number = kv.modRevision - 1;
    kv = await past.getAt(key, before);
    if (kv !== undefined && !isTerminating(objectOf(kv.value)))
      throw new Error(`${problem}. For the state before the deletion began, pass --to-revision ${before}`);
  }
  throw new Error(`${problem}. ${advice}`);
}

/** The namespace controller deletes whatever appears in a terminating namespace, and does not stop in the middle. */
async function checkNamespace({ root, namespace, object }: Selector, present: KeySource): Promise<void> {
  if (namespace === undefined) return;
  const kv = await present.get(keyOfObject(root, idOfNamespace(namespace)));
  if (kv === undefined && object !== undefined)
    throw new Error(
      `the namespace ${namespace} does not exist: put it back with --namespace alone, or create it`,
    );
  if (kv !== undefined && isTerminating(objectOf(kv.value)))
    throw new Error(
      `the namespace ${namespace} is still terminating, so Kubernetes would delete its objects again. Nothing was changed: ` +
        `run "kubectl wait --for=delete namespace/${namespace} --timeout=10m", and then put back the namespace`,
    );
}
