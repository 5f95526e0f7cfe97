// Plans the undo of a Kubernetes namespace, Helm release or object. It reads the old objects from etcd or a backup, and creates
// the missing ones through kube-apiserver, with new UIDs. So admission and validation apply, and the controllers can keep running.
//
// selection.ts and pairs.ts read, decided.ts asks the cluster, decide.ts and family.ts are pure, and apply.ts writes.
// The tests with a real control plane are test/k8s/undo*.test.ts.

import { keyOfObject, selectorText } from "../../kubernetes/keys.ts";
import { clusterSource } from "../key-source.ts";
import type { PlanEntry, PlanInput, UndoPlan } from "../undo-plan.ts";
import { ObjectApi } from "./api.ts";
import { applyDecided } from "./apply.ts";
import { type Decision, type Decisions, isWrite } from "./decide.ts";
import { blockerOf, decideOn, type ObjectOptions, type Undo } from "./decided.ts";
import { allResources } from "./find-objects.ts";
import { notesOf } from "./notes.ts";
import { readPairs } from "./pairs.ts";
import { selectionOf } from "./selection.ts";

/** An object is written when it is created, linked to its owners, and given its managedFields. */
const writesPerObject = 3;

export async function planObjects(options: ObjectOptions, input: PlanInput): Promise<UndoPlan> {
  const { selector, release, server } = options;
  const { root } = selector;
  const resources = await allResources(input.past.reader, root);
  const present = clusterSource(input.client, input.revision);
  const sources = { ...input, ...options, root, resources, present, api: new ObjectApi(server) };
  const undo = { ...sources, selection: await selectionOf(selector, release, sources) };
  const decided = await decideOn(await readPairs(undo.selection, undo), undo);
  const { decisions, volumes } = decided;
  if (decisions.size === 0 && release !== undefined)
    throw new Error(
      `no object of the Helm release ${release} has changed since revision ${input.past.reader.revision}`,
    );
  const written = [...decisions].filter(([, decision]) => isWrite(decision));
  return {
    *entries() {
      for (const [{ id }, decision] of decisions) {
        const entry = entryOf(decision);
        if (entry !== undefined) yield { ...entry, key: keyOfObject(root, id) };
      }
    },
    notes: notesOf(decisions, volumes),
    blocker: blockerOf(decisions, undo),
    isPartial: [...volumes.values()].some((state) => state === "gone" || state === "taken"),
    writeBytes: written.reduce((sum, [{ old }]) => sum + writesPerObject * (old?.valueBytes ?? 0), 0),
    writeCount: writesPerObject * written.length,
    apply: (report) => applyDecided(decided, report, undo),
    takingBack: (command) => takingBackOf(decisions, command, undo),
  };
}

function entryOf(decision: Decision): Omit<PlanEntry, "key"> | undefined {
  switch (decision.action) {
    case "create":
      return { action: "create" };
    case "revert":
      return { action: "change" };
    case "cancel":
      return { action: "change", reason: "its deletion is canceled" };
    case "finish":
      return { action: "change", reason: "it is linked to its owners or its volume" };
    case "keep":
      return { action: "keep", reason: decision.reason };
    case "skip":
    case "unreadable":
      return { action: "skip", reason: decision.reason };
    default:
      return undefined;
  }
}

/** An undo deletes nothing, so it cannot take back what it has created. */
function takingBackOf(decisions: Decisions, command: (flags: string) => string, { selector }: Undo): string {
  const actions = [...decisions.values()].map(({ action }) => action);
  const steps = [
    ...(actions.includes("revert") ? [`run: ${command(selectorText(selector))}`] : []),
    ...(actions.includes("create") || actions.includes("cancel")
      ? ["delete the objects again with kubectl"]
      : []),
  ];
  return steps.toReversed().join(", and ");
}
