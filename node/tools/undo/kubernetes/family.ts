// Relates objects to each other: which belong to which, and in which order they can be created. The functions are pure.

import { crdNameOf } from "../../kubernetes/resources.ts";
import { creationRankOf, paths } from "./kinds.ts";
import type { Pair } from "./pairs.ts";

/** The relations between the old or between the current versions. */
export class Family {
  readonly #dependents = new Map<Pair, Pair[]>();
  readonly #owners = new Map<Pair, Pair[]>();
  readonly #contents: ReadonlyMap<string | undefined, readonly Pair[]>;
  readonly #resources: ReadonlyMap<string | undefined, readonly Pair[]>;

  constructor(all: readonly Pair[], side: "old" | "now") {
    const pairs = all.filter((pair) => pair[side] !== undefined);
    this.#contents = Map.groupBy(pairs, ({ id }) => id.namespace);
    this.#resources = Map.groupBy(pairs, ({ id }) => crdNameOf(id.path));
    const byUid = new Map(pairs.map((pair) => [pair[side]?.summary?.uid, pair]));
    const byClaimPrefix = new Map(
      pairs.flatMap((set) =>
        (set[side]?.summary?.claimPrefixes ?? []).map((prefix) => [`${set.id.namespace}/${prefix}`, set]),
      ),
    );
    for (const pair of pairs) {
      const owners = (pair[side]?.summary?.owners ?? []).map(({ uid }) => byUid.get(uid));
      // A StatefulSet creates an empty PVC in place of a missing one, even if it does not own its PVCs.
      if (pair.id.path === paths.pvc)
        owners.push(byClaimPrefix.get(`${pair.id.namespace}/${pair.id.name.replace(/\d+$/, "")}`));
      const known = [...new Set(owners)].filter((owner) => owner !== undefined);
      this.#owners.set(pair, known);
      for (const owner of known) this.#dependents.getOrInsert(owner, []).push(pair);
    }
  }

  ownersOf(pair: Pair): readonly Pair[] {
    return this.#owners.get(pair) ?? [];
  }

  /** Returns the owners and their owners. */
  allOwnersOf(pair: Pair): readonly Pair[] {
    return [...reachedFrom([pair], (one) => this.ownersOf(one))].slice(1);
  }

  /** Returns the objects and all that Kubernetes deletes with them: what they own, what is in a namespace, and a CRD's resources. */
  deletedWith(roots: readonly Pair[]): ReadonlySet<Pair> {
    return reachedFrom(roots, (pair) => [
      ...(this.#dependents.get(pair) ?? []),
      ...(pair.id.path === paths.namespace ? (this.#contents.get(pair.id.name) ?? []) : []),
      ...(pair.id.path === paths.crd ? (this.#resources.get(pair.id.name) ?? []) : []),
    ]);
  }

  /** Returns groups that must be created one after the other. A controller then finds the dependents of each new owner. */
  inCreationOrder(pairs: readonly Pair[]): readonly (readonly Pair[])[] {
    const places = pairs.map((pair) => ({
      pair,
      rank: creationRankOf(pair.id.path),
      depth: this.allOwnersOf(pair).length,
    }));
    const sorted = places.sort((a, b) => a.rank - b.rank || b.depth - a.depth);
    const groups = Map.groupBy(sorted, ({ rank, depth }) => `${rank} ${depth}`).values();
    return [...groups].map((group) => group.map(({ pair }) => pair));
  }
}

function reachedFrom(pairs: readonly Pair[], nextOf: (pair: Pair) => readonly Pair[]): ReadonlySet<Pair> {
  const reached = new Set(pairs);
  for (const pair of reached) for (const next of nextOf(pair)) reached.add(next);
  return reached;
}
