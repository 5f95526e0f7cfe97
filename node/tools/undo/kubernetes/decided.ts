// Takes the decisions for an undo, with all that they need to know of the running cluster.

import type { ApiServer } from "../../../common/kube/api-server.ts";
import { ApiError } from "../../../common/kube/client.ts";
import { must } from "../../../lib/assert.ts";
import { keyOfObject, type Selector } from "../../kubernetes/keys.ts";
import { inParallel } from "../in-parallel.ts";
import { type Decisions, decide } from "./decide.ts";
import type { Decrypt } from "./decryption.ts";
import { paths } from "./kinds.ts";
import { obstaclesOf } from "./obstacles.ts";
import { nameOf, type Pair, type PairSources } from "./pairs.ts";
import { previewRevert } from "./revert.ts";
import type { Selection } from "./selection.ts";
import { type Route, routesOf } from "./versions.ts";
import { type VolumeState, volumeStateOf } from "./volumes.ts";
import type { Write } from "./writing.ts";

export interface ObjectOptions {
  readonly selector: Selector;
  /** The name of a Helm release in the selector's namespace. */
  readonly release: string | undefined;
  readonly server: ApiServer;
  readonly decrypt: Decrypt | undefined;
  readonly cancelsDeletion: boolean;
  readonly skipsUnreadable: boolean;
}

export interface Undo extends PairSources, ObjectOptions {
  readonly selection: Selection;
}

export interface Decided {
  readonly pairs: readonly Pair[];
  readonly decisions: Decisions;
  readonly writeOf: (pair: Pair) => Write;
  readonly volumes: ReadonlyMap<Pair, VolumeState>;
  /** See `previewRevert`. */
  readonly previewed: object | undefined;
}

export async function decideOn(pairs: readonly Pair[], undo: Undo): Promise<Decided> {
  const { selection, cancelsDeletion, api, client, file, root } = undo;
  const request = {
    isRoot: selection.isRoot,
    named: selection.named && nameOf(selection.named),
    cancelsDeletion,
  };
  const wanted = [...decide(pairs, request, () => undefined)].filter(([, { action }]) => action !== "leave");
  const returning = new Set(
    wanted.filter(([, { action }]) => action === "create" || action === "cancel").map(([{ name }]) => name),
  );
  const isComingBack = (name: string) => returning.has(name);
  const selected = wanted.map(([pair]) => pair);
  const routes = await routesOf(selected, { api, file, isComingBack });
  const decisions = new Map(
    decide(pairs, request, await obstaclesOf(selected, { routes, isComingBack }, undo)),
  );
  const writeOf = (pair: Pair): Write => {
    const route: Route = must(routes.get(pair.name), "an object that is written was readable");
    const target = must("ref" in route ? route : undefined, "an object without a route is skipped");
    return {
      ...target,
      pair,
      api,
      client,
      key: keyOfObject(root, pair.id),
      value: file.stepAt(pair.old?.position ?? 0).kv.value,
    };
  };
  const volumes = await volumeStatesOf(decisions, undo);
  // The volume of a PVC that exists can have come back since an earlier run.
  for (const [pair, state] of volumes)
    if (state === "released" && pair.now !== undefined && decisions.get(pair)?.action !== "cancel")
      decisions.set(pair, { action: "finish" });
  const [reverted] = [...decisions].find(([, { action }]) => action === "revert") ?? [];
  if (reverted === undefined) return { pairs, decisions, writeOf, volumes, previewed: undefined };
  const previewed = await previewRevert(writeOf(reverted)).catch((error: unknown) => {
    throw error instanceof ApiError
      ? new Error(`${root}${reverted.name} cannot be reverted: ${error.message}`)
      : error;
  });
  if (previewed === undefined) decisions.set(reverted, { action: "none" });
  return { pairs, decisions, writeOf, volumes, previewed };
}

/** Asks for the volume of each PVC that has, or will have, a new UID. */
async function volumeStatesOf(decisions: Decisions, { api }: Undo): Promise<ReadonlyMap<Pair, VolumeState>> {
  const pvcs = [...decisions].flatMap(([pair, { action }]) => {
    const [old, now] = [pair.old?.summary, pair.now?.summary];
    const isNew =
      action === "create" ||
      (now?.volumeName === old?.volumeName && now?.uid !== old?.uid && action !== "skip");
    return old?.volumeName && isNew ? [pair] : [];
  });
  const created = new Set(
    [...decisions].filter(([, { action }]) => action === "create").map(([{ name }]) => name),
  );
  const states = new Map(pvcs.map((pair) => [pair, "ready" as VolumeState]));
  await inParallel(pvcs, async (pair) => {
    if (!created.has(`${paths.volume}/${pair.old?.summary?.volumeName}`))
      states.set(pair, await volumeStateOf(pair, api));
  });
  return states;
}

/** Returns why nothing may be written. */
export function blockerOf(
  decisions: Decisions,
  { selection: { subject }, root, skipsUnreadable }: Undo,
): string | undefined {
  const [, decision] = [...decisions].find(([{ name }]) => name === (subject && nameOf(subject))) ?? [];
  if (subject !== undefined && decision?.action === "skip")
    return `${root}${nameOf(subject)} cannot be put back: ${decision.reason}`;
  const [unreadable] = [...decisions].find(([, { action }]) => action === "unreadable") ?? [];
  if (unreadable === undefined || skipsUnreadable) return undefined;
  return (
    `${root}${unreadable.name} cannot be read, and an operator might replace it: pass --encryption-config with ` +
    "kube-apiserver's EncryptionConfiguration and the old key, or --skip-unreadable to go on without it"
  );
}
