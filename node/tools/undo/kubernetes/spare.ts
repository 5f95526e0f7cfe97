// The garbage collector deletes the dependents of an object that an undo removes. This file finds the removals that would
// take a PVC with them, or an object from the target that a newer one has adopted. It is pure.

import type { Decision } from "./decision.ts";
import { mayOwnPvcs } from "./kinds.ts";
import { nameOf, type Pair, type Pairs } from "./selection.ts";
import type { Summary } from "./summary.ts";
import type { Surroundings } from "./surroundings.ts";

export interface Situation {
  readonly pairs: Pairs;
  readonly surroundings: Surroundings;
  /** The objects that their controllers create again, by `nameOf`. */
  readonly generated: ReadonlySet<string>;
}

/** Returns why each of these objects must not be removed, by `nameOf`. */
// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: One walk follows the owners of every kept object.
export function ownersToSpare(
  decisions: ReadonlyMap<string, Decision>,
  situation: Situation,
): ReadonlyMap<string, string> {
  const { pairs, generated } = situation;
  const reasons = new Map<string, string>();
  const unknown: Unknown = {};
  for (const [name, pair] of pairs) {
    const { id, old, now } = pair;
    if (now === undefined || generated.has(name)) continue;
    const isPvc = id.path === "persistentvolumeclaims";
    const isOld = old !== undefined && (now.isReadable ? old.uid === now.uid : !mayBeRecreated(pair));
    if (!isPvc && !isOld) continue;
    // An object that is reverted loses its newer owners before the deletions, but after the replacements.
    const isReverted = !isPvc && decisions.get(name)?.action === "change";
    const owners = ownersAbove(now, situation);
    for (const owner of owners) {
      const removal = removalOf(owner, decisions);
      if (removal === undefined || (removal === "delete" && isReverted)) continue;
      const dependent = isOld
        ? `${id.name}, which it has adopted: delete it with --cascade=orphan`
        : `its PVC ${id.name}`;
      // The advice for an old object keeps its data, so it takes priority.
      if (isOld || !reasons.has(nameOf(owner.id)))
        reasons.set(nameOf(owner.id), `removing this newer object would also delete ${dependent}`);
    }
    if (isPvc && (!now.isReadable || owners.some((owner) => owner.now?.isReadable === false)))
      unknown.pvc ??= id.name;
    else if (!now.isReadable && old?.valueHash !== now.valueHash) unknown.changed ??= id.name;
  }
  return new Map([...likelyOwnersOf(unknown, decisions, pairs), ...reasons]);
}

/** The names of objects whose owners cannot be decoded: a PVC, and an old object that has changed, as by an adoption. */
interface Unknown {
  pvc?: string;
  changed?: string;
}

function* likelyOwnersOf(
  { pvc, changed }: Unknown,
  decisions: ReadonlyMap<string, Decision>,
  pairs: Pairs,
): Generator<[string, string]> {
  for (const [name, pair] of pairs) {
    if (!mayOwnPvcs(pair.id.path)) continue;
    const removal = removalOf(pair, decisions);
    if (removal !== undefined && pvc !== undefined)
      yield [name, `it may own the PVC ${pvc}, whose owners cannot be decoded`];
    else if (removal === "replace" && changed !== undefined)
      yield [
        name,
        `it may have adopted ${changed}, which cannot be decoded: delete it with --cascade=orphan`,
      ];
  }
}

/** Whether the key may hold another object than at the target, although no UID can show that. */
export function mayBeRecreated({ old, now }: Pair): boolean {
  if (old === undefined || now === undefined || (old.isReadable && now.isReadable)) return false;
  return old.createRevision !== now.createRevision;
}

/** Whether the object was deleted, and comes back with its UID. */
export function isRevived(pair: Pair, decisions: ReadonlyMap<string, Decision>): boolean {
  return decisions.get(nameOf(pair.id))?.action === "create" || removalOf(pair, decisions) === "replace";
}

export function removalOf(
  pair: Pair,
  decisions: ReadonlyMap<string, Decision>,
): "delete" | "replace" | undefined {
  const action = decisions.get(nameOf(pair.id))?.action;
  if (action === "change") return mayBeRecreated(pair) ? "replace" : undefined;
  return action === "delete" || action === "replace" ? action : undefined;
}

/** Returns the selected objects that own this one now, directly or not. */
function ownersAbove(object: Summary, { pairs, surroundings }: Situation): readonly Pair[] {
  const owners = new Set<Pair>();
  const addOwnersOf = ({ id, owners: references }: Summary) => {
    for (const reference of references) {
      const ownerId = surroundings.idOfOwner(reference, id);
      const pair = ownerId && pairs.get(nameOf(ownerId));
      if (pair?.now !== undefined && (!pair.now.isReadable || pair.now.uid === reference.uid))
        owners.add(pair);
    }
  };
  addOwnersOf(object);
  // The loop also visits the owners that it adds, each of them once.
  for (const { now } of owners) if (now !== undefined) addOwnersOf(now);
  return [...owners];
}
