// Orders the writes of an undo so that the running controllers leave the result alone. This file is pure.
//
// - The Namespace comes last, with any objects that it owns. Until it exists, kube-apiserver rejects every attempt to create
//   an object in it, so no controller creates a duplicate of an object that is still to come.
// - An owner comes before its dependents, because the garbage collector deletes an object whose owner it does not find.
//   They share a transaction if they fit, so that the owner's controller finds them in a namespace that exists, too.
// - If the garbage collector sees an object before its owner, it checks that owner's own owners, against a cache that still
//   lists deleted UIDs as absent. It would then delete the owner. So the dependents of an owner that has owners come in
//   a later wave, after a pause in which the garbage collector sees that owner.

import { batchLimits } from "../undo.ts";
import { ownerDepthMax } from "./decide.ts";
import { isCustom, isUsualOwner, ownedWorkloadPaths, workloadPaths } from "./kinds.ts";
import { nameOf } from "./selection.ts";
import type { Summary } from "./summary.ts";
import type { Surroundings } from "./surroundings.ts";

/** The objects of one transaction. */
export type Batch = readonly Summary[];
export type Wave = readonly Batch[];

interface Place {
  readonly wave: number;
  /** The number of owners above the object that are written too. */
  readonly depth: number;
  /** The topmost of these owners in the same wave, or the object itself. */
  readonly head: Summary;
}

/** Takes the old versions that are to be written. */
export function wavesOf(objects: readonly Summary[], { idOfOwner }: Surroundings): readonly Wave[] {
  return [...Map.groupBy(placesOf(objects, idOfOwner), ([, { wave }]) => wave)]
    .sort(([a], [b]) => a - b)
    .map(([, wave]) => {
      wave.sort(([, a], [, b]) => rankOf(a.head) - rankOf(b.head) || a.depth - b.depth);
      const families = [...Map.groupBy(wave, ([, { head }]) => head).values()];
      return batchesOf(families.map((family) => family.map(([object]) => object)));
    });
}

function placesOf(objects: readonly Summary[], idOfOwner: Surroundings["idOfOwner"]): Map<Summary, Place> {
  const byName = new Map(objects.map((object) => [nameOf(object.id), object]));
  const places = new Map<Summary, Place>();
  const placeOf = (object: Summary, levelsLeft: number): Place => {
    const known = places.get(object);
    if (known !== undefined) return known;
    let place: Place = { wave: firstWaveOf(object), depth: 0, head: object };
    // In a cycle of owners, the object that is reached again has this preliminary place.
    places.set(object, place);
    for (const reference of levelsLeft > 0 ? object.owners : []) {
      const id = idOfOwner(reference, object.id);
      const owner = id && byName.get(nameOf(id));
      if (owner === undefined) continue;
      const above = placeOf(owner, levelsLeft - 1);
      // With several owners, only a later wave is sure to follow all of them.
      const isLater = owner.owners.length > 0 || !owner.isReadable || object.owners.length > 1;
      const wave = Math.max(place.wave, above.wave + (isLater ? 1 : 0));
      place = { wave, depth: above.depth + 1, head: isLater ? object : above.head };
    }
    places.set(object, place);
    return place;
  };
  for (const object of objects) placeOf(object, ownerDepthMax);
  return places;
}

/**
 * Returns the wave of an object without known owners. The numbers leave space for the waves of dependents. The owners
 * of an encrypted object are unknown, so it follows all kinds that usually own objects of its kind.
 */
function firstWaveOf({ id: { path }, isReadable }: Summary): number {
  const gap = ownerDepthMax + 1;
  if (path === "namespaces") return 5 * gap;
  if (isReadable) return 0;
  if (isCustom(path)) return gap;
  if ([...workloadPaths, "services/specs", "serviceaccounts"].includes(path)) return 2 * gap;
  return ownedWorkloadPaths.includes(path) ? 3 * gap : 4 * gap;
}

/** Within a wave, what Pods use comes before what starts them. The token controller deletes a token without its account. */
function rankOf({ id: { path } }: Summary): number {
  if (path === "serviceaccounts") return 0;
  return path === "pods" || isUsualOwner(path) ? 2 : 1;
}

/** Splits only a family that is too large for one transaction. */
function batchesOf(families: readonly (readonly Summary[])[]): Wave {
  const batches: Summary[][] = [];
  let batch: Summary[] = [];
  const makeSpaceFor = (objects: readonly Summary[]) => {
    if (batch.length === 0 || fitsTransaction([...batch, ...objects])) return;
    batches.push(batch);
    batch = [];
  };
  for (const family of families) {
    makeSpaceFor(family);
    for (const object of family) {
      makeSpaceFor([object]);
      batch.push(object);
    }
  }
  return [...batches, batch];
}

function fitsTransaction(objects: readonly Summary[]): boolean {
  // A step has its key twice, and a key has at most about 600 bytes.
  const bytes = objects.reduce((sum, { valueBytes }) => sum + valueBytes + 2048, 0);
  return objects.length <= batchLimits.stepsMax && bytes <= batchLimits.bytesMax;
}
