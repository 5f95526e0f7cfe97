// Puts back the owners and the managedFields of an object, once all objects exist. With owners from the start, an operator
// would create new passwords and PVCs before the old ones are back. Without the old managedFields, Helm's next upgrade conflicts.

import { isTerminating, listAt, objectOf, textAt } from "../../kubernetes/stored-object.ts";
import type { ApiObject, ObjectApi } from "./api.ts";
import { isUnfinished, type OwnerReference, undoManager } from "./summary.ts";
import type { Write } from "./writing.ts";

/** Finds the UID that an old owner has now. It reads each owner once. */
export class OwnerFinder {
  readonly #api: ObjectApi;
  readonly #uids = new Map<string, Promise<string | undefined>>();

  constructor(api: ObjectApi) {
    this.#api = api;
  }

  /** Resolves to undefined if the owner is missing or being deleted, because the garbage collector would follow that link. */
  uidOf(owner: OwnerReference, namespace: string | undefined): Promise<string | undefined> {
    return this.#uids.getOrInsertComputed(owner.uid, async () => {
      const current = await this.#api.get({ ...owner, namespace });
      return isTerminating(current) ? undefined : current?.metadata.uid;
    });
  }
}

/** "gone" if the object is missing or being deleted. Without one of its owners it stays unfinished, so that a later undo links it. */
export async function finish(
  write: Write,
  owners: OwnerFinder,
  { linksOwners }: { readonly linksOwners: boolean },
) {
  const { api, ref, pair } = write;
  const oldOwners = linksOwners ? (pair.old?.summary?.owners ?? []) : [];
  const uids = await Promise.all(oldOwners.map((owner) => owners.uidOf(owner, ref.namespace)));
  const newUids = new Map(oldOwners.map(({ uid }, i) => [uid, uids[i]]));
  return api.update(ref, async (found) => {
    if (found === undefined || isTerminating(found)) return "gone";
    const patch = (object: ApiObject, metadata: object) =>
      api.patch(ref, { metadata: { ...metadata, resourceVersion: object.metadata.resourceVersion } });
    const ownerReferences = ownersAfter(found, oldOwners, newUids);
    const current = ownerReferences === undefined ? found : await patch(found, { ownerReferences });
    const managedFields = uids.includes(undefined) ? undefined : managedFieldsAfter(current, write, newUids);
    if (managedFields !== undefined) await patch(current, { managedFields });
    return "done";
  });
}

type NewUids = ReadonlyMap<string, string | undefined>;

/** Returns undefined if the owners are right. A controller may have adopted the object, and an object can have only one. */
function ownersAfter({ metadata }: ApiObject, oldOwners: readonly OwnerReference[], newUids: NewUids) {
  const before = listAt(metadata, "ownerReferences") as readonly OwnerReference[];
  const kept = before.filter(({ uid }) => !newUids.has(uid) || newUids.get(uid) === uid);
  const added = oldOwners.flatMap((owner) => {
    const uid = newUids.get(owner.uid);
    const isTaken = kept.some((one) => one.uid === uid || (one.controller && owner.controller));
    return uid === undefined || isTaken ? [] : [{ ...owner, uid }];
  });
  return added.length === 0 && kept.length === before.length ? undefined : [...kept, ...added];
}

/** Returns undefined if they need no change. */
function managedFieldsAfter(
  { metadata }: ApiObject,
  { value }: Write,
  newUids: NewUids,
): readonly unknown[] | undefined {
  const isOwn = (entry: unknown) => textAt(entry, "manager") === undoManager;
  const current = listAt(metadata, "managedFields");
  let text = JSON.stringify(
    listAt(objectOf(value), "metadata", "managedFields").filter((entry) => !isOwn(entry)),
  );
  if (!isUnfinished(metadata) || (current.length === 0 && text === "[]")) return undefined;
  for (const [uid, newUid = uid] of newUids) text = text.replaceAll(uid, newUid);
  const managerOf = (entry: unknown) =>
    ["manager", "operation", "subresource"].map((name) => textAt(entry, name)).join();
  const old: readonly unknown[] = JSON.parse(text);
  const newer = current.filter(
    (entry) => !isOwn(entry) && !old.some((one) => managerOf(one) === managerOf(entry)),
  );
  // An empty list would leave the field as it is.
  return old.length + newer.length === 0 ? [{}] : [...old, ...newer];
}
