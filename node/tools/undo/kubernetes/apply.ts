// Applies the decisions in the order of order.ts. A write fails if its key has changed, and the later steps must not rely on it.

import { setTimeout as sleep } from "node:timers/promises";
import { assert } from "../../../lib/assert.ts";
import { codecs } from "../../../wire/codecs.ts";
import { keyOfObject } from "../../kubernetes/keys.ts";
import { isTerminating, objectOf } from "../../kubernetes/stored-object.ts";
import { clusterSource, type KeySource } from "../key-source.ts";
import type { PlanInput } from "../span-plan.ts";
import { applyUndo, type Outcome, type Step } from "../undo.ts";
import type { PlanWriter } from "../undo-plan.ts";
import { hasSameOwner } from "./decide.ts";
import { type Decided, writesOld } from "./decision.ts";
import { isUsualOwner } from "./kinds.ts";
import { type Batch, wavesOf } from "./order.ts";
import { nameOf, type Pair } from "./selection.ts";
import { isRevived } from "./spare.ts";

/** The time for controllers to see a write. Their watches usually lag by milliseconds. */
const settleMs = 1_000;
/** The replaced objects are missing during these pauses, so the undo does not wait long for the garbage collector. */
const collectionRoundsMax = 5;

/** Kubernetes creates some of these again as soon as they are deleted, and they rarely own objects. */
const replacedInPlace = ["namespaces", "serviceaccounts", "configmaps", "secrets"];

type OnOutcome = (step: Step, outcome: Outcome) => void;

interface ObjectStep extends Step {
  readonly pair: Pair;
}

/** Holds the state of one undo. */
export class ObjectWriter implements PlanWriter {
  readonly #decided: Decided;
  readonly #input: Pick<PlanInput, "client" | "file">;
  readonly #written: Uint8Array[] = [];
  /** The objects that should have come back with their UIDs, and have not. */
  readonly #missing = new Set<Pair>();
  /** The objects whose newer versions have been deleted, so that the old ones can take their names. */
  readonly #deleted = new Set<Pair>();
  #lacksUsualOwner = false;
  /** Whether an object that was not reverted may still belong to a newer one. */
  #keepsNewerOwner = false;

  constructor(decided: Decided, input: Pick<PlanInput, "client" | "file">) {
    this.#decided = decided;
    this.#input = input;
  }

  /** Rejects as `applyUndo` does. */
  async apply(onOutcome: OnOutcome): Promise<void> {
    const { pairs, decisions, surroundings } = this.#decided;
    const { client } = this.#input;
    await this.#deleteEarly();
    const olds = [...pairs].flatMap(([name, { old }]) =>
      old && writesOld(decisions.get(name)) ? [old] : [],
    );
    for (const [i, wave] of wavesOf(olds, surroundings).entries()) {
      if (i > 0) await sleep(settleMs);
      for (const batch of wave) await this.#write(batch, onOutcome);
    }
    // Deletions come last, because an owner that is not yet reverted would create its dependents again.
    const deletions = [...pairs]
      .filter(([name]) => decisions.get(name)?.action === "delete")
      .map(([, pair]) => this.#deletionOf(pair));
    if (this.#keepsNewerOwner) for (const step of deletions) onOutcome(step, "dependsOnSkipped");
    else await applyUndo(deletions, client, onOutcome);
  }

  /** Returns the written keys that a controller has deleted right away. */
  async findDeletedAgain(): Promise<readonly Uint8Array[]> {
    if (this.#written.length > 0) await sleep(settleMs);
    const current = clusterSource(this.#input.client, 0);
    const deleted: Uint8Array[] = [];
    for (const key of this.#written) {
      const kv = await current.get(key);
      if (kv === undefined || isTerminating(objectOf(kv.value))) deleted.push(key);
    }
    return deleted;
  }

  /**
   * A controller that has not yet seen the deletion of an owner creates a dependent again. The pause lets the garbage
   * collector remove that copy.
   */
  async #deleteEarly(): Promise<void> {
    const { pairs } = this.#decided;
    const current = clusterSource(this.#input.client, 0);
    const left = new Set(
      [...pairs.values()].filter((pair) => this.#isDeletedFirst(pair) && !this.#isDeletedLate(pair)),
    );
    // An object that could not be deleted keeps its dependents, because their old versions cannot follow.
    const kept = new Set<Pair>();
    const hasOwnerIn = (set: ReadonlySet<Pair>, pair: Pair) =>
      this.#revivedOwnersOf(pair).some((owner) => set.has(owner));
    const keys: Uint8Array[] = [];
    while (left.size > 0) {
      const topmost = [...left].filter((pair) => !hasOwnerIn(left, pair));
      // In a cycle of owners, none is topmost.
      const level = topmost.length > 0 ? topmost : [...left];
      const deletable = level.filter((pair) => !hasOwnerIn(kept, pair));
      await this.#deleteNewer(deletable);
      for (const pair of level) {
        const { key } = this.#deletionOf(pair).kv;
        left.delete(pair);
        // The garbage collector may have been first.
        if (!this.#deleted.has(pair) && (await current.get(key)) !== undefined) kept.add(pair);
        else keys.push(key);
      }
    }
    await untilCollected(keys, current);
  }

  /** If a deletion fails, so does the write that follows it, which reports the outcome. */
  async #deleteNewer(pairs: readonly Pair[]): Promise<void> {
    const deletions = pairs.map((pair) => this.#deletionOf(pair));
    await applyUndo(deletions, this.#input.client, ({ pair }, outcome) => {
      if (outcome === "done") this.#deleted.add(pair);
    });
  }

  async #write(batch: Batch, onOutcome: OnOutcome): Promise<void> {
    const { client } = this.#input;
    const steps = new Map<Pair, ObjectStep>();
    const report = (step: ObjectStep, outcome: Outcome) => {
      this.#note(step, outcome);
      onOutcome(step, outcome !== "done" && this.#deleted.has(step.pair) ? "onlyDeleted" : outcome);
    };
    for (const pair of batch.flatMap(({ id }) => this.#decided.pairs.get(nameOf(id)) ?? [])) {
      const owners = this.#revivedOwnersOf(pair);
      const step = { ...this.#writeOf(pair), needs: owners.flatMap((owner) => steps.get(owner) ?? []) };
      const mayLackOwner = this.#lacksUsualOwner && pair.old?.isReadable === false && pair.now !== undefined;
      if (mayLackOwner || owners.some((owner) => this.#missing.has(owner))) report(step, "dependsOnSkipped");
      else steps.set(pair, step);
    }
    const late = [...steps.keys()].filter((pair) => this.#isDeletedFirst(pair) && this.#isDeletedLate(pair));
    await this.#deleteNewer(late);
    await applyUndo(steps.values(), client, report);
  }

  #note({ pair, kv }: ObjectStep, outcome: Outcome): void {
    const { id, now } = pair;
    if (outcome === "done") {
      this.#written.push(kv.key);
      return;
    }
    this.#keepsNewerOwner ||= now !== undefined && (now.owners.length > 0 || !now.isReadable);
    if (!isRevived(pair, this.#decided.decisions)) return;
    this.#missing.add(pair);
    this.#lacksUsualOwner ||= isUsualOwner(id.path);
  }

  #revivedOwnersOf({ id, old }: Pair): readonly Pair[] {
    const { pairs, decisions, surroundings } = this.#decided;
    return (old?.owners ?? []).flatMap((reference) => {
      const ownerId = surroundings.idOfOwner(reference, id);
      const owner = ownerId && pairs.get(nameOf(ownerId));
      return owner !== undefined && isRevived(owner, decisions) ? [owner] : [];
    });
  }

  /** The garbage collector removes the dependents of a replaced object only if it sees that object's deletion. */
  #isDeletedFirst({ id }: Pair): boolean {
    const isReplaced = this.#decided.decisions.get(nameOf(id))?.action === "replace";
    return isReplaced && !replacedInPlace.includes(id.path);
  }

  /**
   * An owner that stays would use a pause to take the name, so its dependents are deleted just before their writes. So are
   * their own dependents, which must not go first.
   */
  #isDeletedLate(pair: Pair): boolean {
    const lineage = new Set([pair]);
    // The loop also visits the owners that it adds, each of them once.
    for (const one of lineage) for (const owner of this.#revivedOwnersOf(one)) lineage.add(owner);
    return [...lineage].some(hasSameOwner);
  }

  #deletionOf(pair: Pair): ObjectStep {
    const key = keyOfObject(this.#decided.selector.root, pair.id);
    const kv = codecs.KeyValue.create({ key, modRevision: pair.now?.modRevision ?? 0 });
    return { pair, action: "delete", kv };
  }

  #writeOf(pair: Pair): ObjectStep {
    assert(pair.position !== undefined, "an object that is put back has an old value");
    const modRevision = this.#isDeletedFirst(pair) ? 0 : (pair.now?.modRevision ?? 0);
    return {
      pair,
      action: modRevision === 0 ? "create" : "change",
      kv: { ...this.#input.file.stepAt(pair.position).kv, modRevision },
    };
  }
}

/** Waits until the deleted keys are absent after a pause, or gives up. */
async function untilCollected(deleted: readonly Uint8Array[], current: KeySource): Promise<void> {
  let keys = deleted;
  for (let round = 0; round < collectionRoundsMax && keys.length > 0; round++) {
    await sleep(settleMs);
    const left: Uint8Array[] = [];
    for (const key of keys) if ((await current.get(key)) !== undefined) left.push(key);
    keys = left;
  }
}
