// Plans the undo of a Kubernetes namespace or object. It writes the stored bytes directly to etcd, so objects keep their
// UIDs, and it needs neither kube-apiserver nor its encryption keys. It writes no key outside the selection.
//
// selection.ts, surroundings.ts, hazards.ts and collector.ts read, decide.ts, spare.ts, endangered.ts and order.ts are pure, notes.ts explains,
// and apply.ts writes. The tests with the real controller manager are test/k8s/undo*.test.ts.

import { idOfNamespace, keyOfObject, type Selector } from "../../kubernetes/keys.ts";
import { isTerminating, objectOf } from "../../kubernetes/stored-object.ts";
import { clusterSource } from "../key-source.ts";
import type { PlanInput } from "../span-plan.ts";
import type { PlanEntry, UndoPlan } from "../undo-plan.ts";
import { ObjectWriter } from "./apply.ts";
import { collectorAdviceOf, collectorRiskOf, rejectRunningControllerManager } from "./collector.ts";
import { decide, endangeredNeighbours, spareNeighbours } from "./decide.ts";
import { type Decided, type Decision, writesOld } from "./decision.ts";
import { allResources } from "./find-objects.ts";
import { mayOwnPvcs } from "./kinds.ts";
import { notesOf } from "./notes.ts";
import {
  nameOf,
  type Pair,
  type Pairs,
  type PresentInput,
  readPairs,
  readSelection,
  rereadPresent,
  type SelectionInput,
} from "./selection.ts";
import { removalOf } from "./spare.ts";
import { readSurroundings } from "./surroundings.ts";

/** `isCollectorStopped` is the user's promise that kube-controller-manager does not run during the writes. */
export async function planObjects(
  selector: Selector,
  input: PlanInput,
  { isCollectorStopped }: { readonly isCollectorStopped: boolean },
): Promise<UndoPlan> {
  const { client, file, past, revision } = input;
  const resources = await allResources(past.reader, selector.root);
  const reading = { ...input, resources, present: clusterSource(client, revision) };
  const preliminary = await decideOn(selector, await readSelection(selector, reading), reading);
  const neighbours = await readNeighbours(preliminary, reading);
  const decided = checkedAgainst(neighbours, preliminary);
  rejectIfSkipped(decided);
  const risk = await collectorRiskOf(decided, reading);
  const { note, blocker } = risk === undefined ? {} : collectorAdviceOf(risk, { isCollectorStopped });
  return {
    entries: () => entriesOf(withEndangered(decided, neighbours)),
    notes: [...(await notesOf(decided, reading.present)), ...(note === undefined ? [] : [note])],
    blocker,
    async recheck() {
      const present = clusterSource(client, 0);
      if (risk !== undefined && isCollectorStopped)
        await rejectRunningControllerManager(selector.root, present);
      const current = await recheck(decided, neighbours, { client, file, resources, present });
      return new ObjectWriter({ ...decided, pairs: withCurrentStatus(decided.pairs, current) }, input);
    },
  };
}

async function decideOn(selector: Selector, pairs: Pairs, input: PresentInput): Promise<Decided> {
  const surroundings = await readSurroundings(pairs, selector.root, input);
  const decisions = decide(pairs, surroundings, { isExplicit: selector.object !== undefined });
  return { selector, pairs, surroundings, decisions };
}

/** All objects of the namespace of the one selected object. */
type Neighbours = Omit<Decided, "decisions">;

async function neighboursOf(selector: Selector, pairs: Pairs, input: PresentInput): Promise<Neighbours> {
  return { selector, pairs, surroundings: await readSurroundings(pairs, selector.root, input) };
}

/** The dependents of a single object are not selected, so its namespace is read if the object is to be replaced, or may own PVCs. */
async function readNeighbours(
  { selector: { root, namespace, object }, pairs, decisions }: Decided,
  input: SelectionInput,
): Promise<Neighbours | undefined> {
  if (object === undefined || namespace === undefined) return undefined;
  const isConcerned = (pair: Pair) => mayOwnPvcs(pair.id.path) || removalOf(pair, decisions) !== undefined;
  if (![...pairs.values()].some(isConcerned)) return undefined;
  const selector = { root, namespace, object: undefined };
  return neighboursOf(selector, await readPairs(selector, idOfNamespace(namespace), input), input);
}

function checkedAgainst(neighbours: Neighbours | undefined, decided: Decided): Decided {
  if (neighbours === undefined) return decided;
  return { ...decided, decisions: spareNeighbours(decided.decisions, neighbours) };
}

/** Adds the neighbours that the user must be warned of. The result is only for reports. */
function withEndangered(decided: Decided, neighbours: Neighbours | undefined): Decided {
  if (neighbours === undefined) return decided;
  const decisions = new Map([...decided.decisions, ...endangeredNeighbours(decided.decisions, neighbours)]);
  return { ...decided, pairs: new Map([...neighbours.pairs, ...decided.pairs]), decisions };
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
 * The confirmation can take minutes, so this decides again, and throws an Error if a previewed step has become unsafe. The
 * old state is closed or compacted by then. Returns the current pairs.
 */
async function recheck(
  decided: Decided,
  neighbours: Neighbours | undefined,
  input: PresentInput,
): Promise<Pairs> {
  const { selector, pairs, decisions } = decided;
  const { present } = input;
  const reject = (change: string, reason = "") => {
    throw new Error(`${change} since the preview${reason}. Nothing was changed: run the command again`);
  };
  const { root, namespace } = selector;
  if (namespace !== undefined) {
    const id = idOfNamespace(namespace);
    const kv = await present.get(keyOfObject(root, id));
    const existed = selector.object !== undefined || pairs.get(nameOf(id))?.now !== undefined;
    if (!existed && kv !== undefined) reject(`the namespace ${namespace} was created`);
    if (existed && (kv === undefined || isTerminating(objectOf(kv.value))))
      reject(`the namespace ${namespace} was deleted`);
  }
  const again = await decideOn(selector, await rereadPresent({ selector, pairs }, present), input);
  const around =
    neighbours && (await neighboursOf(neighbours.selector, await rereadPresent(neighbours, present), input));
  // The undo takes only the previewed steps, so it would not revert an object that has been adopted since.
  const previewed = checkedAgainst(around, { ...again, decisions: spareNeighbours(decisions, again) });
  for (const [name, before] of decisions) {
    if (!writesOld(before) && before.action !== "delete") continue;
    for (const after of [again.decisions.get(name), previewed.decisions.get(name)])
      if (after?.action === "skip")
        reject(`${root}${name} has become unsafe to change`, ` (${after.reason})`);
  }
  const unreported = unreportedPvcOf(withEndangered(decided, neighbours), withEndangered(again, around));
  if (unreported !== undefined) {
    const [name, decision] = unreported;
    reject(`${root}${name} has changed`, decision.action === "skip" ? ` (${decision.reason})` : "");
  }
  return again.pairs;
}

/** Returns a PVC that needed nothing in the preview, and now has to be put back or saved. */
function unreportedPvcOf(before: Decided, after: Decided): readonly [string, Decision] | undefined {
  const isLeft = (decision: Decision | undefined) =>
    ["keep", "regenerate", undefined].includes(decision?.action);
  return [...after.decisions].find(
    ([name, decision]) =>
      before.pairs.get(name)?.id.path === "persistentvolumeclaims" &&
      isLeft(before.decisions.get(name)) &&
      !isLeft(decision),
  );
}

/** A controller may update an object's status every second. That must not count as a change since the preview. */
function withCurrentStatus(previewed: Pairs, current: Pairs): Pairs {
  return new Map(
    [...previewed].map(([name, pair]) => {
      const now = current.get(name)?.now;
      return [name, now !== undefined && now.intentHash === pair.now?.intentHash ? { ...pair, now } : pair];
    }),
  );
}
