// Runs the real commands' code to find what an archive can restore, and checks it against the model (rules 1, 4 and 5).

import { hexId } from "../../../node/lib/ids.ts";
import { Archive, asArchiveError } from "../../../node/tools/archive/format/archive.ts";
import {
  ArchiveError,
  decodeRange,
  names,
  rangeNumberOf,
} from "../../../node/tools/archive/format/format.ts";
import {
  damageOf,
  type Overview,
  overviewOf,
  type Row,
  rowsOf,
} from "../../../node/tools/archive/read/overview.ts";
import { findPoint, type Target } from "../../../node/tools/archive/read/points.ts";
import type { Committed, History } from "./cluster.ts";
import { problemOfEnd, problemOfLatest } from "./descent.ts";
import type { SimEnvironment } from "./environment.ts";
import type { Model, State } from "./model.ts";
import { type File, MemoryStore } from "./storage.ts";
import { checkUndo } from "./undo.ts";

/** Time marks have a resolution of 100 ms. */
const exactMs = 100;
/** The archiver waits 30 s for an unresponsive endpoint, and then takes a base snapshot. */
export const recoveryMs = 45_000;

export interface CheckContext {
  readonly env: SimEnvironment;
  readonly model: Model;
  /** Returns how long after its commit a restore by time can still lack an entry, if that is more than `exactMs`. */
  readonly markDelayMsOf?: (entry: Committed) => number;
}

export interface View {
  readonly archive: Archive;
  readonly overview: Overview;
}

/** Reads the bucket's current content, without the files that `isHidden` selects. */
export async function viewOf(
  { env }: CheckContext,
  isHidden = (_name: string, _file: File) => false,
): Promise<View> {
  const files = new Map([...env.bucket.files].filter(([name, file]) => !isHidden(name, file)));
  const archive = new Archive(new MemoryStore({ ...env.bucket, files }));
  return { archive, overview: await overviewOf(archive) };
}

/** Returns the restored state, or the error that rejects the restore. Checks rule 1 in both cases. */
export async function restore(
  context: CheckContext,
  { archive, overview }: View,
  target: Target,
): Promise<State | ArchiveError> {
  const { env, model } = context;
  const result = await findPoint(archive, target, { overview })
    .then((point) => model.replay(archive, point))
    .catch(asArchiveError);
  const fail = (text: string) => env.fail("rule 1", `${JSON.stringify(target)}: ${text}`);
  if (result instanceof ArchiveError) {
    if (!isAmbiguity(result)) return result;
    env.count(`rejected as ambiguous: ${target.kind}`);
    if (!/timeline \d+ of cluster \w+ at \S+Z, revision \d+, .*keys?/.test(result.message))
      fail(`no candidates in "${result.message}"`);
    return result;
  }
  env.count(`restored: ${target.kind}`);
  const problem = mismatchOf(context, target, result);
  if (problem !== undefined)
    fail(`gives entry ${result.entry.index} of history ${result.history.origin.number}, but ${problem}`);
  return result;
}

function isAmbiguity({ message }: ArchiveError): boolean {
  return /ambiguous|uncertain|on several timelines/.test(message);
}

/** A known limit: if a segment is lost and then written again, only `verify` sees that the chain is broken. */
export function isFork({ env, model }: CheckContext, { message }: ArchiveError): boolean {
  // Without conditional writes, an archiver that began on an unmounted volume can also overwrite a segment of another range.
  const isOverwritten = !env.bucket.isExclusive && message.includes("belongs to another archive");
  if (!(message.includes("does not follow") || isOverwritten) || model.lossMs < 0) return false;
  const isForked = model.rewritten.length > 0;
  if (isForked) env.count("chain broken by a lost segment that was written again");
  return isForked;
}

/** No listing shows damaged bytes, so a restore may fail at a damaged file that no archiver has marked. */
function isUnmarkedDamage({ env, model }: CheckContext, { message }: ArchiveError): boolean {
  const [name = ""] = message.split(" ");
  const file = env.bucket.files.get(name);
  return file !== undefined && model.damaged.has(file) && !env.bucket.files.has(names.marker(name));
}

function mismatchOf(context: CheckContext, target: Target, state: State): string | undefined {
  const { env, model, markDelayMsOf = () => exactMs } = context;
  const { history, entry } = state;
  if (target.kind === "latest")
    return (target.timeline === undefined ? problemOfLatest : problemOfEnd)(context, state);
  if (target.kind === "position") return entry.index === target.index ? undefined : "that is another entry";
  if (target.kind === "revision") {
    const rival = (target.timeline === undefined ? model.present : []).find(
      (base) =>
        base.kind === "base" &&
        base.history !== history &&
        env.bucket.files.has(base.name.replace("json", "db")) &&
        base.history.log[base.index - 1]?.revision === target.revision,
    );
    if (rival !== undefined) return `history ${rival.history.origin.number} has that revision too`;
    return entry.revision === target.revision ? undefined : `that is revision ${entry.revision}`;
  }
  const { timeMs } = target;
  // If all clocks on a host are wrong by the same amount, only a later jump can reveal it.
  if (timeMs > env.trueMs || timeMs < env.trueMs - 3_600_000) return undefined;
  if (timeMs < history.createdMs || timeMs > history.endedMs) return "that history did not exist then";
  // Restarts add entries without a revision, whose times may be lost.
  const missed = history.log.find(
    (one) =>
      one.revision > entry.revision && one.trueMs <= timeMs && one.trueMs <= timeMs - markDelayMsOf(one),
  );
  if (missed !== undefined) return `entry ${missed.index} was written ${timeMs - missed.trueMs} ms before`;
  return entry.trueMs > timeMs ? `that was written ${entry.trueMs - timeMs} ms later` : undefined;
}

function timeIn({ env }: CheckContext, { first, last }: Row): number {
  return (
    env.pick([
      first.timeMs,
      last.timeMs,
      ...[1, 2].map(() => first.timeMs + env.random.below(Math.min(2 ** 31, last.timeMs - first.timeMs + 1))),
    ]) ?? 0
  );
}

/** Restores random targets. Every point that `status` lists must be restored, or be rejected as ambiguous. */
export async function checkRestores(context: CheckContext, view: View): Promise<void> {
  const { env } = context;
  await checkUndo(context, view);
  await restore(context, view, { kind: "latest" });
  await restore(context, view, { kind: "time", timeMs: env.trueMs - env.random.below(90_000) });
  const rows = rowsOf(view.overview.ranges);
  for (const row of new Set([env.pick(rows), env.pick(rows)])) {
    if (row === undefined) return;
    const timeline = env.chance(2) ? row.range.record.timeline : undefined;
    const revision = env.between(row.span.firstRevision, row.span.lastRevision);
    for (const target of [
      { kind: "time", timeMs: timeIn(context, row), timeline },
      { kind: "revision", revision, timeline },
    ] as const) {
      const result = await restore(context, view, target);
      if (!(result instanceof ArchiveError) || isAmbiguity(result)) continue;
      if (!isFork(context, result) && !isUnmarkedDamage(context, result))
        env.fail("rule 5", `status lists ${JSON.stringify(target)}, but ${result.message}`);
    }
  }
}

/** Losing one file must not affect other ranges, and losing a range's record or head must not lose any revision. */
export async function checkLocalDamage(context: CheckContext, { overview }: View): Promise<void> {
  const { env } = context;
  const files = [...env.bucket.files.keys()];
  const lost = env.pick(env.chance(2) ? files : files.filter((name) => !name.endsWith(".seg")));
  if (lost === undefined) return;
  const view = await viewOf(context, (name) => name === lost);
  const isSpared = ({ range }: Row) =>
    lost.startsWith("ranges/") || range.record.number !== rangeNumberOf(lost);
  for (const { range, span } of rowsOf(overview.ranges).filter(isSpared).slice(-2)) {
    const point = await findPoint(
      view.archive,
      { kind: "position", range: range.record.number, index: span.lastIndex },
      view,
    ).catch(asArchiveError);
    if (point instanceof ArchiveError) env.fail("rule 4", `without ${lost}: ${point.message}`);
  }
}

/** If another cluster has the same timeline number, as after an unmount, this takes the time that the error offers. */
async function restoreLatest(
  context: CheckContext,
  history: History,
  timeline: number,
): Promise<State | ArchiveError> {
  const { env } = context;
  const view = await viewOf(context);
  const latest = await restore(context, view, { kind: "latest", timeline });
  const clusterId = hexId(history.origin.clusterId);
  const isShared = [...env.bucket.files]
    .filter(([name]) => name === names.range(rangeNumberOf(name)))
    .map(([name, { bytes }]) => decodeRange(bytes, name))
    .some((range) => range.timeline === timeline && range.clusterId !== clusterId);
  if (!(latest instanceof ArchiveError && isShared)) return latest;
  const offered = new RegExp(`Choose with a time .* of cluster ${clusterId} at (\\S+),`).exec(latest.message);
  if (offered === null) return latest;
  env.count("two clusters have one timeline number");
  return restore(context, view, { kind: "time", timeMs: Date.parse(offered[1] as string), timeline });
}

/** Checks a cluster that has been archived without a fault for a window and a base interval. */
export async function checkSteadyState(
  context: CheckContext,
  history: History,
  timeline: number,
): Promise<void> {
  const { env, model } = context;
  const view = await viewOf(context, (_, { modifiedMs }) => modifiedMs < env.trueMs - lifecycleMsOf(env));
  const latest = await restoreLatest(context, history, timeline);
  const due = history.log.findLast(({ trueMs }) => trueMs < env.trueMs - 10_000)?.index ?? 0;
  if (latest instanceof ArchiveError || latest.history !== history || latest.entry.index < due)
    env.fail(
      "rule 5",
      `the archiver is healthy, but the latest state is not restored: ${latest instanceof ArchiveError ? latest.message : latest.entry.index}`,
    );
  const oldest = await restore(context, view, {
    kind: "time",
    timeMs: env.trueMs - env.windowMs,
    timeline,
  });
  if (oldest instanceof ArchiveError && !isAmbiguity(oldest))
    env.fail("rule 4", `after a lifecycle rule: ${oldest.message}`);
  // After a gap, a member of etcd that was never archived cannot prove its history, so retention keeps the earlier ranges.
  const { overview } = await viewOf(context);
  const unproven = overview.ranges.findLast(({ record }) => record.isAfterGap);
  const own = model.present.filter(
    (info) =>
      info.history === history &&
      info.kind === "base" &&
      rangeNumberOf(info.name) >= (unproven?.record.number ?? 0),
  );
  const ageMsMax = Math.max(2 * lifecycleMsOf(env), env.bucket.lockMs + env.windowMs);
  const old = own.find(({ writtenMs }) => writtenMs < env.trueMs - ageMsMax);
  if (old !== undefined && model.lossMs < 0 && env.hosts.length === 1)
    env.fail("retention", `${old.name} is never deleted`);
  const damage = damageOf(overview);
  if (model.lossMs < 0 && damage.length > 0) env.fail("rule 5", `nothing was lost, but ${damage[0]}`);
}

/** The expiry age of a lifecycle rule: just above the window plus one base interval, since a base takes a few seconds. */
export function lifecycleMsOf({ windowMs, baseIntervalMs, baseDelayMs }: SimEnvironment): number {
  return windowMs + baseIntervalMs + baseDelayMs + 8_000;
}
