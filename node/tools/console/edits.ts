// Writes and deletes keys. Every write is a compare-and-swap, so it never overwrites a change unseen by the user.

import { rangeOf, spanOfPrefix } from "../../common/etcd-client/key-pages.ts";
import type { MemberClient } from "../../common/etcd-client/member-client.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { keyOfText, keyText } from "../../lib/text/key-text.ts";
import { codecs } from "../../wire/codecs.ts";
import { CompareResult, type TxnRequest } from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import { spaceProblemOf } from "../undo/space.ts";
import { applyUndo, isWrite, keysInCluster, planUndo, type Step, txnIf } from "../undo/undo.ts";
import type { UndoPreview, UndoResult, UndoTarget } from "./calls.ts";
import type { Cluster } from "./cluster/cluster.ts";
import { currentRevision, type KeySelector, spanOf, type Task } from "./source.ts";

const shownStepsMax = 200;

/** Returns the cluster. Throws an Error if the console is showing a snapshot. */
export function clusterOf({ source }: Task): Cluster {
  if (source.cluster === undefined)
    throw new Error("This needs a running cluster, and the console shows a snapshot.");
  return source.cluster;
}

function keysOf({ key, isPrefix }: KeySelector) {
  return isPrefix ? rangeOf(spanOfPrefix(key)) : { key, rangeEnd: emptyBytes };
}

/** Counts the keys that the user may read. `revision` is 0 if the user may read no part of the range. */
export async function count(
  keys: KeySelector,
  { source, stop }: Task,
): Promise<{ count: number; revision: number }> {
  const ranges = keys.isPrefix
    ? (await source.readable(spanOfPrefix(keys.key))).map(rangeOf)
    : [keysOf(keys)];
  let [count, revision] = [0, 0];
  for (const range of ranges) {
    const page = await source.range(
      codecs.RangeRequest.create({ ...range, revision, countOnly: true }),
      stop,
    );
    count += page.count;
    revision ||= page.revision;
  }
  return { count, revision };
}

/** Writes a key if its mod revision equals `revision`, and keeps its lease. Returns the new revision. */
export async function put(
  { key, value, revision }: { key: Uint8Array; value: Uint8Array; revision: number },
  task: Task,
): Promise<number> {
  const request = codecs.PutRequest.create({ key, value, ignoreLease: revision > 0 });
  const txn = txnIf({ key, result: CompareResult.EQUAL }, revision, { case: "requestPut", value: request });
  const { succeeded, header } = await send(txn, task);
  if (succeeded) return header?.revision ?? 0;
  throw new Error(
    revision === 0
      ? "Nothing was written: the key exists already."
      : `Nothing was written: the key has changed since revision ${revision}, which you edited.`,
  );
}

/** Deletes the keys unless one was written after `countedRevision`. Returns the number of deleted keys. */
export async function remove(keys: KeySelector, countedRevision: number, task: Task): Promise<number> {
  const request = codecs.DeleteRangeRequest.create(keysOf(keys));
  const compare = { ...keysOf(keys), result: CompareResult.LESS };
  const txn = txnIf(compare, countedRevision + 1, { case: "requestDeleteRange", value: request });
  const { responses } = await send(txn, task);
  const response = responses[0]?.response;
  if (response?.case === "responseDeleteRange") return response.value.deleted;
  throw new Error(`Nothing was deleted: a key was written after revision ${countedRevision}.`);
}

function send(txn: TxnRequest, task: Task) {
  return clusterOf(task).current.call(services.kv.txn, txn, 60_000);
}

export async function previewUndo(
  undo: UndoTarget,
  task: Task,
  onProgress: (text: string) => void,
): Promise<UndoPreview> {
  // Read through the source first, so that a compacted revision fails with a user-friendly message.
  const previewRevision = await currentRevision(rangeOf(spanOfUndo(undo)).key, task, undo.revision);
  return previewAt(previewRevision, undo, task, onProgress);
}

/** Throws an Error if the undo must not be applied. */
async function previewAt(
  previewRevision: number,
  undo: UndoTarget,
  task: Task,
  onProgress: (text: string) => void,
): Promise<UndoPreview> {
  const counts = { create: 0, change: 0, delete: 0, skip: 0 };
  let writeBytes = 0;
  const steps: UndoPreview["steps"][number][] = [];
  for await (const { action, kv } of stepsOf(undo, previewRevision, clusterOf(task).current, {
    stop: task.stop,
    onProgress,
  })) {
    counts[isWrite(action) ? action : "skip"]++;
    writeBytes += isWrite(action) ? kv.key.length + kv.value.length : 0;
    if (steps.length < shownStepsMax)
      steps.push({ action: isWrite(action) ? action : "skip", key: keyText(kv.key) });
  }
  const writeCount = counts.create + counts.change + counts.delete;
  const problem = await spaceProblemOf(clusterOf(task).current, { writeBytes, writeCount });
  if (problem !== undefined) throw new Error(`Nothing was changed, because ${problem}.`);
  return { previewRevision, counts, steps };
}

/** Recomputes the previewed plan from the same two revisions, and applies it. */
export async function applyPreview(
  undo: UndoTarget,
  previewRevision: number,
  task: Task,
  onProgress: (text: string) => void,
): Promise<UndoResult> {
  const client = clusterOf(task).current;
  // The store may have filled up since the preview.
  await previewAt(previewRevision, undo, task, onProgress);
  const result = { done: 0, deleted: 0, leftAlone: 0, rejection: "" };
  await applyUndo(
    stepsOf(undo, previewRevision, client, { stop: task.stop, onProgress }),
    client,
    ({ action }, outcome) => {
      result[outcome === "done" ? "done" : "leftAlone"]++;
      if (outcome === "done" && action === "delete") result.deleted++;
      if (outcome instanceof Error) result.rejection = outcome.details;
    },
  ).catch((error: Error) => {
    throw new Error(
      `${error.message}. At least ${result.done} keys were changed: preview the undo again for the rest.`,
    );
  });
  return result;
}

function spanOfUndo({ prefix, isKey }: UndoTarget) {
  return spanOf({ key: keyOfText(prefix), isPrefix: !isKey });
}

function stepsOf(
  undo: UndoTarget,
  previewRevision: number,
  client: MemberClient,
  { stop, onProgress }: { readonly stop: AbortSignal; readonly onProgress: (text: string) => void },
): AsyncGenerator<Step> {
  let read = 0;
  async function* keysAt(at: number) {
    for await (const kv of keysInCluster(client, spanOfUndo(undo), at)) {
      stop.throwIfAborted();
      if (++read % 1000 === 0) onProgress(`Compared the keys up to ${keyText(kv.key)}`);
      yield kv;
    }
  }
  return planUndo({ past: keysAt(undo.revision), present: keysAt(previewRevision) }, client, {
    includesLeased: false,
    allowsKubernetes: false,
  });
}
