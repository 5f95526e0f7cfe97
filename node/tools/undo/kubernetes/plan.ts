// Plans and applies the undo of a Kubernetes namespace or object. It writes the stored bytes directly to etcd, so objects
// keep their UIDs, and it needs neither kube-apiserver nor its encryption keys. It writes no key outside the selection.
//
// selection.ts, surroundings.ts, hazards.ts and collector.ts read, decide.ts, spare.ts and order.ts are pure, and notes.ts
// explains. The tests with the real controller manager are test/k8s/undo.test.ts and undo-harm.test.ts.

import { setTimeout as sleep } from "node:timers/promises";
import type { MemberClient } from "../../../common/etcd-client/member-client.ts";
import { assert } from "../../../lib/assert.ts";
import { codecs } from "../../../wire/codecs.ts";
import { idOfNamespace, keyOfObject, type Selector } from "../../kubernetes/keys.ts";
import type { Resource } from "../../kubernetes/resources.ts";
import { isTerminating, objectOf } from "../../kubernetes/stored-object.ts";
import { clusterSource } from "../key-source.ts";
import type { PlanInput } from "../span-plan.ts";
import { applyUndo, type Outcome, type Step } from "../undo.ts";
import type { PlanEntry, UndoPlan } from "../undo-plan.ts";
import { collectorRiskOf } from "./collector.ts";
import { decide, hasSameOwner, spareNeighbours } from "./decide.ts";
import { type Decided, type Decision, writesOld } from "./decision.ts";
import { allResources } from "./find-objects.ts";
import { readHazards } from "./hazards.ts";
import { notesOf } from "./notes.ts";
import { type Wave, wavesOf } from "./order.ts";
import { nameOf, type Pair, readSelection, type SelectionInput } from "./selection.ts";
import { removalOf } from "./spare.ts";
import { addressConflicts, readSurroundings } from "./surroundings.ts";

/** The time for controllers to see a write. Their watches usually lag by milliseconds. */
const settleMs = 1_000;
/** The replaced objects are missing during these pauses, so the undo does not wait long for the garbage collector. */
const collectionRoundsMax = 5;

/** Kubernetes creates some of these again as soon as they are deleted, and they rarely own objects. */
const replacedInPlace = ["namespaces", "serviceaccounts", "configmaps", "secrets"];

/** `isCollectorFresh` says that kube-controller-manager has been restarted since the objects were deleted. */
export async function planObjects(
  selector: Selector,
  input: PlanInput,
  { isCollectorFresh }: { readonly isCollectorFresh: boolean },
): Promise<UndoPlan> {
  const present = clusterSource(input.client, input.revision);
  let cached: Promise<readonly Resource[]> | undefined;
  const resources = () => {
    cached ??= allResources(input.past.reader, selector.root);
    return cached;
  };
  const reading = { ...input, present, resources };
  const pairs = await readSelection(selector, reading);
  const surroundings = await readSurroundings(pairs, selector.root, reading);
  const preliminary = decide(pairs, surroundings, { isExplicit: selector.object !== undefined });
  const decisions = await checkedAgainstNamespace({ selector, pairs, decisions: preliminary }, reading);
  const decided = { selector, pairs, decisions };
  rejectIfSkipped(decided);
  const olds = [...pairs].flatMap(([name, { old }]) => (old && writesOld(decisions.get(name)) ? [old] : []));
  const waves = wavesOf(olds, surroundings);
  const risk = isCollectorFresh ? undefined : await collectorRiskOf(decided, reading);
  const written: Uint8Array[] = [];
  return {
    entries: () => entriesOf(decided),
    notes: [
      ...(await notesOf(decided, present)),
      ...(risk?.isBlocking === false ? [`Warning: ${risk.text}.`] : []),
    ],
    blocker: risk?.isBlocking ? risk.text : undefined,
    recheck: () => recheck(decided, { file: input.file, present: clusterSource(input.client, 0) }),
    apply: (onOutcome) =>
      applyWaves(waves, decided, input, (step, outcome) => {
        if (outcome === "done" && step.action !== "delete") written.push(step.kv.key);
        onOutcome(step, outcome);
      }),
    findDeletedAgain: () => findDeleted(written, input.client),
  };
}

/** The dependents of a single object are not selected, so its namespace is read if the object is to be replaced. */
async function checkedAgainstNamespace(
  { selector: { root, namespace, object }, pairs, decisions }: Decided,
  input: SelectionInput,
): Promise<ReadonlyMap<string, Decision>> {
  if (object === undefined || namespace === undefined) return decisions;
  if (![...pairs.values()].some((pair) => removalOf(pair, decisions) !== undefined)) return decisions;
  const all = await readSelection({ root, namespace, object: undefined }, input);
  return spareNeighbours(decisions, { pairs: all, surroundings: await readSurroundings(all, root, input) });
}

/** Throws an Error if the one selected object, or the missing Namespace that the others need, cannot be put back. */
function rejectIfSkipped({ selector, pairs, decisions }: Decided): void {
  for (const [name, { id, now }] of pairs) {
    const decision = decisions.get(name);
    const isNeeded = selector.object !== undefined || (id.path === "namespaces" && now === undefined);
    if (isNeeded && decision?.action === "skip")
      throw new Error(`${selector.root}${name} cannot be put back: ${decision.reason}`);
  }
}

function* entriesOf({ selector, pairs, decisions }: Decided): Generator<PlanEntry> {
  for (const [name, { id }] of [...pairs].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const decision = decisions.get(name);
    if (decision !== undefined && decision.action !== "keep" && decision.action !== "regenerate")
      yield { ...decision, key: keyOfObject(selector.root, id) };
  }
}

/**
 * The confirmation can take minutes, in which the namespace may be deleted or created, addresses given away, and Pods added.
 * The old state is closed or compacted by then, so only the step file has it.
 */
async function recheck(
  { selector, pairs, decisions }: Decided,
  input: Pick<SelectionInput, "file" | "present">,
): Promise<void> {
  const current = input.present;
  const reject = (change: string) => {
    throw new Error(`${change} since the preview. Nothing was changed: run the command again`);
  };
  const { root, namespace } = selector;
  if (namespace !== undefined) {
    const id = idOfNamespace(namespace);
    const kv = await current.get(keyOfObject(root, id));
    const existed = selector.object !== undefined || pairs.get(nameOf(id))?.now !== undefined;
    if (!existed && kv !== undefined) reject(`the namespace ${namespace} was created`);
    if (existed && (kv === undefined || isTerminating(objectOf(kv.value))))
      reject(`the namespace ${namespace} was deleted`);
  }
  for (const name of (await addressConflicts(pairs, root, current)).keys())
    if (writesOld(decisions.get(name))) reject(`an address of ${root}${name} was given to another Service`);
  for (const name of (await readHazards(pairs, root, input)).keys())
    if (writesOld(decisions.get(name))) reject(`${root}${name} has become unsafe to put back`);
}

async function applyWaves(
  waves: readonly Wave[],
  { selector, pairs, decisions }: Decided,
  { client, file }: PlanInput,
  onOutcome: (step: Step, outcome: Outcome) => void,
): Promise<void> {
  const deletionOf = ({ id, now }: Pair): Step => ({
    action: "delete",
    kv: codecs.KeyValue.create({ key: keyOfObject(selector.root, id), modRevision: now?.modRevision ?? 0 }),
  });
  // The garbage collector removes the dependents of a replaced object only if it sees that object's deletion.
  const isDeletedFirst = ({ id }: Pair) =>
    decisions.get(nameOf(id))?.action === "replace" && !replacedInPlace.includes(id.path);
  const writeOf = (pair: Pair): Step => {
    assert(pair.position !== undefined, "an object that is put back has an old value");
    const modRevision = isDeletedFirst(pair) ? 0 : (pair.now?.modRevision ?? 0);
    return {
      action: modRevision === 0 ? "create" : "change",
      kv: { ...file.stepAt(pair.position).kv, modRevision },
    };
  };
  // A controller that has not yet seen the deletion of an owner creates a dependent again. The pause lets the garbage
  // collector remove that copy. An owner that stays would use the pause to take the name, so its dependents get none.
  const isDeletedEarly = (pair: Pair) => isDeletedFirst(pair) && !hasSameOwner(pair);
  const early = [...pairs.values()].filter(isDeletedEarly);
  // If a deletion fails, so does the write that follows it, which reports the outcome.
  await applyUndo(early.map(deletionOf), client, () => {});
  if (early.length > 0) await untilCollected(early.map(deletionOf), client);
  for (const [i, wave] of waves.entries()) {
    if (i > 0) await sleep(settleMs);
    for (const batch of wave) {
      const members = batch.flatMap(({ id }) => pairs.get(nameOf(id)) ?? []);
      const late = members.filter((pair) => isDeletedFirst(pair) && !isDeletedEarly(pair));
      await applyUndo(late.map(deletionOf), client, () => {});
      await applyUndo(members.map(writeOf), client, onOutcome);
    }
  }
  // Deletions come last, because an owner that is not yet reverted would create its dependents again.
  const deleted = [...pairs].filter(([name]) => decisions.get(name)?.action === "delete");
  await applyUndo(
    deleted.map(([, pair]) => deletionOf(pair)),
    client,
    onOutcome,
  );
}

/** Waits until the deleted keys are absent after a pause, or gives up. */
async function untilCollected(deletions: readonly Step[], client: MemberClient): Promise<void> {
  const current = clusterSource(client, 0);
  let keys = deletions.map(({ kv }) => kv.key);
  for (let round = 0; round < collectionRoundsMax && keys.length > 0; round++) {
    await sleep(settleMs);
    const left: Uint8Array[] = [];
    for (const key of keys) if ((await current.get(key)) !== undefined) left.push(key);
    keys = left;
  }
}

async function findDeleted(
  keys: readonly Uint8Array[],
  client: MemberClient,
): Promise<readonly Uint8Array[]> {
  if (keys.length > 0) await sleep(settleMs);
  const current = clusterSource(client, 0);
  const deleted: Uint8Array[] = [];
  for (const key of keys) {
    const kv = await current.get(key);
    if (kv === undefined || isTerminating(objectOf(kv.value))) deleted.push(key);
  }
  return deleted;
}
