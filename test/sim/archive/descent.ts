// Judges "latest" by what has really happened to the clusters. It reads no record's parent, and
// shares no rule with the product.

import { decodeRange, names, rangeNumberOf } from "../../../node/tools/archive/format/format.ts";
import type { History } from "./cluster.ts";
import type { FileInfo, State } from "./model.ts";
import { type CheckContext, recoveryMs } from "./rules.ts";

/** The archivers write their next segment within this time. */
const forkMs = 5_000;

/** Returns why the state is not the latest one of the whole archive, or undefined. */
export function problemOfLatest(context: CheckContext, state: State): string | undefined {
  const { history, entry } = state;
  const restored = context.model.lastBootstrap;
  const fork = restored?.origin.parent === history ? restored.origin.fork : undefined;
  if (restored !== undefined && fork !== undefined) {
    if (entry.index === fork.index && rivalOf(context, restored) === undefined) return undefined;
    if (entry.index > fork.index && history.endedMs <= restored.createdMs && fork.isArchiveWhole)
      return `the restore of history ${restored.origin.number} has undone that`;
  }
  return problemOfEnd(context, state) ?? rivalOf(context, history);
}

/** Returns why the state is not the latest one of its own history, or undefined. */
export function problemOfEnd({ env, model }: CheckContext, { history, entry }: State): string | undefined {
  const own = model.present.filter((info) => info.history === history);
  const bases = own.filter(
    ({ kind, name }) => kind === "base" && env.bucket.files.has(name.replace("json", "db")),
  );
  const newest = Math.max(...bases.map(({ name }) => rangeNumberOf(name)));
  const later = own.find(({ name, index }) => rangeNumberOf(name) === newest && index > entry.index);
  // A lost segment that was just written again can be ahead of its successor, until the archivers have noticed the fork.
  const isOrphan =
    later && model.lossMs > 0 && model.rewritten.includes(later) && later.writtenMs > env.trueMs - forkMs;
  return later === undefined || isOrphan ? undefined : `${later.name} has later entries`;
}

/** Names a history that can be restored, and whose place `latest` has not taken. */
function rivalOf(context: CheckContext, latest: History): string | undefined {
  const ends = restorableEndsOf(context);
  const replaced = new Set([latest]);
  const visited = new Set([latest]);
  for (const child of visited) {
    const { parent, fork, stopped } = child.origin;
    if (stopped !== undefined) for (const set of [visited, replaced]) set.add(stopped);
    if (parent === undefined) continue;
    visited.add(parent);
    const hasGoneOn = (ends.get(parent) ?? 0) > (fork?.knownRevision ?? 0) || hasRunBeside(context, child);
    if (!hasGoneOn) replaced.add(parent);
  }
  const rival = [...ends.keys()].find((history) => !replaced.has(history));
  return rival && `history ${rival.origin.number} may have newer data`;
}

/** A cluster that a fault has cut off from the archive cannot be told from one that has ended. */
function hasRunBeside({ env }: CheckContext, { origin, createdMs }: History): boolean {
  const isBeside =
    (origin.parent?.endedMs ?? 0) > createdMs + recoveryMs && env.trueMs > createdMs + recoveryMs;
  return isBeside && env.faultMs <= createdMs - recoveryMs;
}

/** Returns the highest revision of each history that intact files lead to. A lost file costs only its own range. */
function restorableEndsOf({ env, model }: CheckContext): ReadonlyMap<History, number> {
  const { files } = env.bucket;
  const isIntact = (name: string) => {
    const file = files.get(name);
    return file !== undefined && !model.damaged.has(file);
  };
  const hasOwnNumber = ({ name, rangeId }: FileInfo) => {
    const record = names.range(rangeNumberOf(name));
    const file = files.get(record);
    return file === undefined || decodeRange(file.bytes, record).id === rangeId;
  };
  const intact = model.present.filter(({ name }) => isIntact(name.replace("json", "db")));
  const segments = new Map(intact.map((info) => [`${info.kind} ${info.rangeId} ${info.sequence}`, info]));
  const ends = new Map<History, number>();
  for (const base of intact.filter((info) => info.kind === "base" && hasOwnNumber(info))) {
    const { history, rangeId } = base;
    let { index } = base;
    for (let sequence = base.sequence; segments.has(`segment ${rangeId} ${sequence}`); sequence++)
      index = Math.max(index, segments.get(`segment ${rangeId} ${sequence}`)?.index ?? 0);
    ends.set(history, Math.max(ends.get(history) ?? 0, history.log[index - 1]?.revision ?? 0));
  }
  return ends;
}
