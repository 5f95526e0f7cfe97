// Asks the real commands' code what an archive can restore, and holds the results against the model (rules 1, 4 and 5).

import { Archive, faultOf } from "../../../node/tools/archive/archive.ts";
import { ArchiveError, rangeNumberOf } from "../../../node/tools/archive/format.ts";
import {
  damageOf,
  type Overview,
  overviewOf,
  type Row,
  rowsOf,
} from "../../../node/tools/archive/overview.ts";
import { findPoint, type Target } from "../../../node/tools/archive/points.ts";
import type { History } from "./cluster.ts";
import type { Model, State } from "./model.ts";
import { type File, MemoryStore } from "./storage.ts";
import type { World } from "./world.ts";

/** Marks have steps of 100 ms. */
const exactMs = 100;

export interface Scene {
  readonly world: World;
  readonly model: Model;
}

export interface View {
  readonly archive: Archive;
  readonly overview: Overview;
}

/** Reads the bucket as it is at this moment, without the files that `isHidden` names. */
export async function viewOf(
  { world }: Scene,
  isHidden = (_name: string, _file: File) => false,
): Promise<View> {
  const files = new Map([...world.bucket.files].filter(([name, file]) => !isHidden(name, file)));
  const archive = new Archive(new MemoryStore({ ...world.bucket, files }));
  return { archive, overview: await overviewOf(archive) };
}

/** Returns the state that a restore gives, or its refusal. Checks rule 1 on either. */
export async function restore(
  scene: Scene,
  { archive, overview }: View,
  target: Target,
): Promise<State | ArchiveError> {
  const { world, model } = scene;
  const result = await findPoint(archive, target, { overview })
    .then((point) => model.replay(archive, point))
    .catch(faultOf);
  const fail = (text: string) => world.fail("rule 1", `${JSON.stringify(target)}: ${text}`);
  if (result instanceof ArchiveError) {
    if (!isAmbiguity(result)) return result;
    world.count(`rejected as ambiguous: ${target.kind}`);
    if (!/timeline \d+ of cluster \w+ at \S+Z, revision \d+, .*keys?/.test(result.message))
      fail(`no candidates in "${result.message}"`);
    return result;
  }
  world.count(`restored: ${target.kind}`);
  const problem = wrongnessOf(scene, target, result);
  if (problem !== undefined)
    fail(`gives entry ${result.entry.index} of history ${result.history.birth.number}, but ${problem}`);
  return result;
}

function isAmbiguity({ message }: ArchiveError): boolean {
  return /ambiguous|uncertain|on several timelines/.test(message);
}

/** A known limit: if a segment is lost and a second archiver writes it again, only `verify` sees that the chain is broken. */
export function isFork({ world, model }: Scene, { message }: ArchiveError): boolean {
  const isForked = message.includes("does not follow") && world.hosts.length > 1 && model.lossMs > 0;
  if (isForked) world.count("chain broken by a loss and a second archiver");
  return isForked;
}

function wrongnessOf({ world, model }: Scene, target: Target, { history, entry }: State): string | undefined {
  if (target.kind === "position") return entry.index === target.index ? undefined : "that is another entry";
  const { present } = model;
  const bases = present.filter(
    ({ kind, name }) => kind === "base" && world.bucket.files.has(name.replace("json", "db")),
  );
  const rivals = target.timeline === undefined ? bases.filter((base) => base.history !== history) : [];
  if (target.kind === "revision") {
    const rival = rivals.find((base) => base.history.log[base.index - 1]?.revision === target.revision);
    if (rival !== undefined) return `history ${rival.history.birth.number} has that revision too`;
    return entry.revision === target.revision ? undefined : `that is revision ${entry.revision}`;
  }
  if (target.kind === "time") {
    const { timeMs } = target;
    // A host whose clocks are all wrong together can be found out only by a later jump.
    if (timeMs > world.trueMs || timeMs < world.trueMs - 3_600_000) return undefined;
    if (timeMs < history.bornMs || timeMs > history.endedMs) return "that history did not exist then";
    // Restarts add entries without a revision, whose times may be lost.
    const missed = history.log.find(
      ({ revision, trueMs }) => revision > entry.revision && trueMs <= timeMs - exactMs,
    );
    if (missed !== undefined) return `entry ${missed.index} was written ${timeMs - missed.trueMs} ms before`;
    return entry.trueMs > timeMs ? `that was written ${entry.trueMs - timeMs} ms later` : undefined;
  }
  const numberOf = ({ name }: { readonly name: string }) => rangeNumberOf(name);
  const newest = Math.max(...bases.filter((base) => base.history === history).map(numberOf));
  const later = present.find(
    (fact) => numberOf(fact) === newest && fact.history === history && fact.index > entry.index,
  );
  if (later !== undefined) return `${later.name} has later entries`;
  const before = rivals.toSorted((a, b) => numberOf(a) - numberOf(b)).at(-1);
  const isKnown = model.lossMs < 0 || before === undefined || numberOf(before) > newest;
  return isKnown && before !== undefined && !history.descendsFrom(before.history)
    ? `it does not descend from history ${before.history.birth.number}`
    : undefined;
}

function timeIn({ world }: Scene, { first, last }: Row): number {
  return (
    world.pick([
      first.timeMs,
      last.timeMs,
      ...[1, 2].map(
        () => first.timeMs + world.random.below(Math.min(2 ** 31, last.timeMs - first.timeMs + 1)),
      ),
    ]) ?? 0
  );
}

/** Restores random targets. What status lists must be restored, or be rejected as ambiguous. */
export async function checkRestores(scene: Scene, view: View): Promise<void> {
  const { world } = scene;
  await restore(scene, view, { kind: "latest" });
  await restore(scene, view, { kind: "time", timeMs: world.trueMs - world.random.below(90_000) });
  const rows = rowsOf(view.overview.ranges);
  for (const row of new Set([world.pick(rows), world.pick(rows)])) {
    if (row === undefined) return;
    const timeline = world.chance(2) ? row.range.record.timeline : undefined;
    const revision = world.between(row.span.firstRevision, row.span.lastRevision);
    for (const target of [
      { kind: "time", timeMs: timeIn(scene, row), timeline },
      { kind: "revision", revision, timeline },
    ] as const) {
      const result = await restore(scene, view, target);
      if (result instanceof ArchiveError && !isAmbiguity(result) && !isFork(scene, result))
        world.fail("rule 5", `status lists ${JSON.stringify(target)}, but ${result.message}`);
    }
  }
}

/** The loss of one file leaves the other ranges as they are, and that of a range's record or head leaves every revision. */
export async function checkLocalDamage(scene: Scene, { overview }: View): Promise<void> {
  const { world } = scene;
  const files = [...world.bucket.files.keys()];
  const lost = world.pick(world.chance(2) ? files : files.filter((name) => !name.endsWith(".seg")));
  if (lost === undefined) return;
  const view = await viewOf(scene, (name) => name === lost);
  const isSpared = ({ range }: Row) =>
    lost.startsWith("ranges/") || range.record.number !== rangeNumberOf(lost);
  for (const { range, span } of rowsOf(overview.ranges).filter(isSpared).slice(-2)) {
    const point = await findPoint(
      view.archive,
      { kind: "position", range: range.record.number, index: span.lastIndex },
      view,
    ).catch(faultOf);
    if (point instanceof ArchiveError) world.fail("rule 4", `without ${lost}: ${point.message}`);
  }
}

/** Checks a cluster that has been archived without a fault for a window and a base interval. */
export async function checkCalm(scene: Scene, history: History, timeline: number): Promise<void> {
  const { world, model } = scene;
  const view = await viewOf(scene, (_, { modifiedMs }) => modifiedMs < world.trueMs - lifecycleMsOf(world));
  const latest = await restore(scene, await viewOf(scene), { kind: "latest", timeline });
  const due = history.log.findLast(({ trueMs }) => trueMs < world.trueMs - 10_000)?.index ?? 0;
  if (latest instanceof ArchiveError || latest.history !== history || latest.entry.index < due)
    world.fail(
      "rule 5",
      `the archiver is healthy, but the latest state is not restored: ${latest instanceof ArchiveError ? latest.message : latest.entry.index}`,
    );
  const oldest = await restore(scene, view, {
    kind: "time",
    timeMs: world.trueMs - world.windowMs,
    timeline,
  });
  if (oldest instanceof ArchiveError && !isAmbiguity(oldest))
    world.fail("rule 4", `after a lifecycle rule: ${oldest.message}`);
  const own = model.present.filter((fact) => fact.history === history && fact.kind === "base");
  const ageMsMax = Math.max(2 * lifecycleMsOf(world), world.bucket.lockMs + world.windowMs);
  const old = own.find(({ writtenMs }) => writtenMs < world.trueMs - ageMsMax);
  if (old !== undefined && model.lossMs < 0 && world.hosts.length === 1)
    world.fail("retention", `${old.name} is never deleted`);
  const damage = damageOf((await viewOf(scene)).overview);
  if (model.lossMs < 0 && damage.length > 0) world.fail("rule 5", `nothing was lost, but ${damage[0]}`);
}

/** A lifecycle rule just above the window plus one base interval. A base takes a few seconds. */
export function lifecycleMsOf({ windowMs, baseIntervalMs }: World): number {
  return windowMs + baseIntervalMs + 8_000;
}
