// Applies a previewed undo. If a Namespace or a CRD is being deleted, that has to stop first, and more objects may go until it has.

import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../lib/assert.ts";
import { keyOfObject } from "../../kubernetes/keys.ts";
import { inParallel } from "../in-parallel.ts";
import { clusterSource } from "../key-source.ts";
import { tryReadAt } from "../undo.ts";
import type { Report } from "../undo-plan.ts";
import { cancelDeletion, restoreNamespaceFinalizers } from "./cancel.ts";
import { isWrite } from "./decide.ts";
import { blockerOf, type Decided, decideOn, type Undo } from "./decided.ts";
import { paths } from "./kinds.ts";
import { type Pair, rereadPresent } from "./pairs.ts";
import { ObjectWriter } from "./writer.ts";
import { Refusal } from "./writing.ts";

/** A controller that has begun to empty a Namespace or a CRD does not stop. It is done when nothing has changed for this long. */
const quietMs = 6000;
const quietChecksMax = 50;

export async function applyDecided(previewed: Decided, report: Report, undo: Undo): Promise<void> {
  const canceled = [...previewed.decisions]
    .filter(([, { action }]) => action === "cancel")
    .map(([pair]) => pair);
  const containers = canceled.filter(({ id }) => id.path === paths.namespace || id.path === paths.crd);
  if (containers.length === 0)
    return new ObjectWriter({ ...previewed, report, onProgress: undo.onProgress }).run();
  for (const pair of containers) await cancelDeletion(previewed.writeOf(pair), new Set());
  // A PVC is held only until its Pod has stopped, so this cannot wait. The next decision covers an object that it has missed.
  await inParallel(canceled, (pair) =>
    cancelDeletion(previewed.writeOf(pair), new Set()).catch((error: unknown) => {
      if (!(error instanceof Refusal)) throw error;
    }),
  );
  const decided = await decideWhenQuiet(previewed.pairs, undo);
  for (const pair of containers)
    if (pair.id.path === paths.namespace) await restoreNamespaceFinalizers(previewed.writeOf(pair));
  const blocker = blockerOf(decided.decisions, undo);
  if (blocker !== undefined) throw new Error(blocker);
  reportChanges({ previewed, decided }, report, undo);
  await new ObjectWriter({ ...decided, report, onProgress: undo.onProgress }).run();
}

/** Reports the outcomes that neither the preview nor the writer has. */
function reportChanges(
  { previewed, decided }: Record<"previewed" | "decided", Decided>,
  report: Report,
  { root }: Undo,
): void {
  const before = new Map([...previewed.decisions].map(([{ name }, { action }]) => [name, action]));
  for (const [pair, decision] of decided.decisions) {
    const [key, was] = [keyOfObject(root, pair.id), before.get(pair.name)];
    if (decision.action === "skip" || decision.action === "unreadable") {
      if (was !== decision.action) report({ action: "skip", key, reason: decision.reason });
    } else if (was === "cancel" && !isWrite(decision)) report({ action: "done", key });
    if (decided.volumes.get(pair) === "gone" && was !== "create")
      report({ action: "gone", key, reason: "its volume was deleted during the undo" });
  }
}

async function decideWhenQuiet(first: readonly Pair[], undo: Undo): Promise<Decided> {
  const aliveCountOf = (pairs: readonly Pair[]) =>
    pairs.filter(({ now }) => now && !now.summary?.isTerminating && !now.summary?.isGenerated).length;
  for (let [pairs, check] = [first, 1]; ; check++) {
    undo.onProgress("waiting until Kubernetes has stopped deleting");
    await sleep(quietMs);
    const revision = await tryReadAt(undo.client, must(undo.selection.spans[0], "a selection has spans"), 0);
    const current = { ...undo, present: clusterSource(undo.client, revision ?? 0) };
    const before = pairs;
    pairs = await rereadPresent(before, current);
    if (aliveCountOf(pairs) >= aliveCountOf(before) || check === quietChecksMax)
      return decideOn(pairs, current);
  }
}
