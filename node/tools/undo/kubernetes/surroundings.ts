// Reads what the selected objects depend on in the running cluster: owners, CRDs, and the addresses of other Services.

import { noLease } from "../../../lib/ids.ts";
import { keyOfObject, type ObjectId } from "../../kubernetes/keys.ts";
import { crdNameOf, crdPath, type Resource } from "../../kubernetes/resources.ts";
import { fieldAt, isTerminating, listAt, objectOf, textAt } from "../../kubernetes/stored-object.ts";
import type { KeySource } from "../key-source.ts";
import { leaseChecker } from "../undo.ts";
import { leaseGoneText } from "../undo-plan.ts";
import { objectsBelow } from "./find-objects.ts";
import { readHazards } from "./hazards.ts";
import { nameOf, type Pairs, type PresentInput } from "./selection.ts";
import { type OwnerReference, type Summary, summaryOf } from "./summary.ts";

export interface Surroundings {
  /** Returns the ID of an object's owner, or undefined if its kind is unknown. */
  idOfOwner(owner: OwnerReference, dependent: ObjectId): ObjectId | undefined;
  /** The existing owners that are not selected, by `nameOf`. */
  readonly owners: ReadonlyMap<string, Summary>;
  /** Why an old version cannot be written, whatever else is put back, by `nameOf`. */
  readonly obstacles: ReadonlyMap<string, string>;
}

export async function readSurroundings(
  pairs: Pairs,
  root: string,
  input: PresentInput,
): Promise<Surroundings> {
  const olds = [...pairs.values()].flatMap(({ old }) => old ?? []);
  const idOfOwner = (owner: OwnerReference, { namespace }: ObjectId) => {
    const resource = resourceOf(owner, input.resources);
    return (
      resource && {
        path: resource.path,
        namespace: resource.isNamespaced ? namespace : undefined,
        name: owner.name,
      }
    );
  };
  const ownerIds = olds.flatMap(({ id, owners }) => owners.flatMap((one) => idOfOwner(one, id) ?? []));
  const owners = new Map<string, Summary>();
  for (const [name, id] of new Map(ownerIds.map((one) => [nameOf(one), one]))) {
    const kv = pairs.has(name) ? undefined : await input.present.get(keyOfObject(root, id));
    if (kv !== undefined) owners.set(name, summaryOf(id, kv));
  }
  const obstacles = new Map([
    ...(await addressConflicts(pairs, root, input.present)),
    ...(await crdObstacles(olds, root, input)),
    ...(await readHazards(pairs, root, input)),
  ]);
  const isAlive = leaseChecker(input.client);
  for (const { id, lease } of olds)
    if (lease !== noLease && !(await isAlive(lease))) obstacles.set(nameOf(id), leaseGoneText);
  return { idOfOwner, owners, obstacles };
}

function resourceOf({ group, kind }: OwnerReference, resources: readonly Resource[]): Resource | undefined {
  return resources.find((one) => one.kind === kind && one.group === group);
}

/**
 * Finds the Services whose cluster IP or node port now belongs to another Service. For a free one, kube-apiserver repairs
 * its own records of the allocation, so the undo writes neither IPAddress objects nor the bitmaps in "ranges/".
 */
async function addressConflicts(
  pairs: Pairs,
  root: string,
  present: KeySource,
): Promise<ReadonlyMap<string, string>> {
  const wanted = new Map<string, string>();
  for (const [name, { old, now }] of pairs)
    for (const address of old?.addresses ?? [])
      if (!now?.addresses.includes(address)) wanted.set(address, name);
  const conflicts = new Map<string, string>();
  if (wanted.size === 0) return conflicts;
  for await (const { id, kv } of objectsBelow(present, { root, path: "services/specs" })) {
    const { addresses, hasFinalizers, modRevision } = summaryOf(id, kv);
    // The undo reverts or deletes such a Service, which frees its addresses.
    if (pairs.get(nameOf(id))?.now?.modRevision === modRevision && !hasFinalizers) continue;
    for (const address of addresses) {
      const name = wanted.get(address);
      if (name !== undefined)
        conflicts.set(name, `its ${address} now belongs to the Service ${id.namespace}/${id.name}`);
    }
  }
  return conflicts;
}

/** One object in a version that its CRD no longer has would make kube-apiserver fail every list of that resource. */
async function crdObstacles(
  olds: readonly Summary[],
  root: string,
  { resources, present }: PresentInput,
): Promise<ReadonlyMap<string, string>> {
  const obstacles = new Map<string, string>();
  for (const [path, objects] of Map.groupBy(olds, ({ id }) => id.path)) {
    const name = crdNameOf(path);
    if (name === undefined) continue;
    const key = keyOfObject(root, { path: crdPath, namespace: undefined, name });
    const kv = await present.get(key);
    // An aggregated API server may store its objects in this layout, without a CRD.
    if (kv === undefined && !resources.some((one) => one.path === path)) continue;
    const crd = kv && objectOf(kv.value);
    const versions = listAt(fieldAt(crd, "spec"), "versions").map((one) => textAt(one, "name"));
    for (const { id, isReadable, version } of objects) {
      if (kv === undefined || isTerminating(crd))
        obstacles.set(nameOf(id), `its CRD was deleted: put that back first, with --object crd/${name}`);
      else if (crd !== undefined && isReadable && !versions.includes(version))
        obstacles.set(nameOf(id), `it is stored as ${version}, which its CRD no longer has`);
    }
  }
  return obstacles;
}
