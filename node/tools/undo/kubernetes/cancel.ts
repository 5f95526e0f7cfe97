// Takes back a deletion that a finalizer still holds. The API cannot do that, so this edits the current value in etcd.

import { uncompressed } from "../../kubernetes/compression.ts";
import { type FieldPath, withoutFields } from "../../kubernetes/edit.ts";
import { isTerminating, listAt, objectOf, textAt } from "../../kubernetes/stored-object.ts";
import { clusterSource } from "../key-source.ts";
import { paths } from "./kinds.ts";
import { Refusal, type Write, writeIf } from "./writing.ts";

const attemptsMax = 10;

/** `goneUids` are those of deleted owners. With a reference to one, the garbage collector would delete the object again. */
export async function cancelDeletion(write: Write, goneUids: ReadonlySet<string>): Promise<undefined> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const kv = await clusterSource(write.client, 0).get(write.key);
    const object = kv && objectOf(kv.value);
    if (kv === undefined || textAt(object, "metadata", "uid") !== write.pair.old?.summary?.uid)
      throw new Refusal("its deletion has finished since the preview: run the undo again");
    if (!isTerminating(object)) return undefined;
    const removed = [
      ...["deletionTimestamp", "deletionGracePeriodSeconds"].map((name) => ["metadata", name]),
      ...itemsWhere(object, ["metadata", "ownerReferences"], (owner) => goneUids.has(textAt(owner, "uid"))),
      ...signsOfDeletion(write.pair.id.path, object),
    ];
    if ((await writeIf(write, kv.modRevision, withoutFields(uncompressed(kv.value), removed))) !== undefined)
      return undefined;
  }
  throw new Refusal("it keeps changing: run the undo again");
}

/** While a Namespace or a CRD has these, kube-apiserver creates no object in it. A Namespace without a phase is Active. */
function signsOfDeletion(path: string, object: unknown): readonly FieldPath[] {
  if (path === paths.namespace)
    return [
      ["status", "phase"],
      ["status", "conditions"],
    ];
  if (path !== paths.crd) return [];
  return [
    ...itemsWhere(object, ["status", "conditions"], (one) => textAt(one, "type") === "Terminating"),
    ...itemsWhere(
      object,
      ["metadata", "finalizers"],
      (one) => one === "customresourcecleanup.apiextensions.k8s.io",
    ),
  ];
}

function itemsWhere(
  object: unknown,
  list: readonly string[],
  matches: (item: unknown) => boolean,
): readonly FieldPath[] {
  return listAt(object, ...list).flatMap((item, index) => (matches(item) ? [[...list, index]] : []));
}

/** A pass of the namespace controller that had begun can empty spec.finalizers. The next deletion would then leave the objects behind. */
export async function restoreNamespaceFinalizers({ api, ref, value }: Write): Promise<void> {
  const finalizers = listAt(objectOf(value), "spec", "finalizers");
  await api.update(ref, async (current) => {
    if (
      current === undefined ||
      isTerminating(current) ||
      listAt(current, "spec", "finalizers").length >= finalizers.length
    )
      return;
    await api.replace(ref, { ...current, spec: { finalizers } }, { subresource: "finalize" });
  });
}
