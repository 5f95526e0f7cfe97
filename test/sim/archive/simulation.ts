// The simulator of the continuous archive. One seed runs the real archiver, retention, status, verify and the choice of a
// restore point under faults (faults.ts), and then without any, and checks five rules against a model of what was written when:
//
// 1. A restore gives the state at its target, or is rejected with a list of the candidates.
// 2. Retention deletes a history only when a descendant has covered a whole window.
// 3. A location belongs to one cluster and its restores.
// 4. Damage stays local, and no file has to live longer than the window plus one base interval.
// 5. What is reported as restorable can be restored, and damage is reported and healed.

import { ArchiveError } from "../../../node/tools/archive/format.ts";
import { verifyArchive } from "../../../node/tools/archive/verify.ts";
import { consent, faults, type Stage } from "./faults.ts";
import { Model } from "./model.ts";
import {
  checkCalm,
  checkLocalDamage,
  checkRestores,
  isFork,
  lifecycleMsOf,
  restore,
  viewOf,
} from "./rules.ts";
import { World } from "./world.ts";

const stepCount = 6;
/** The archiver waits 30 s for an endpoint that does not respond, and takes a base. */
const recoveryMs = 45_000;

export interface Outcome {
  readonly failure: string | undefined;
  readonly counts: ReadonlyMap<string, number>;
}

export async function simulate(seed: number, print?: (line: string) => void): Promise<Outcome> {
  const model: Model = new Model(() => world);
  const hooks = { onWrite: model.onWrite.bind(model), onRemove: model.onRemove.bind(model) };
  const world: World = new World(seed, hooks, print);
  const { windowMs, baseIntervalMs, bucket } = world;
  world.trace(
    JSON.stringify({ windowMs, baseIntervalMs, isExclusive: bucket.isExclusive, lockMs: bucket.lockMs }),
  );
  const isBalanced = world.chance(3);
  const main = () => world.main.members;
  const endpoints = new Map(
    isBalanced
      ? [["service", main]]
      : main().map((_, i) => [`member-${i}`, () => main().slice(i, i + 1)] as const),
  );
  if (world.chance(2)) endpoints.set("spare", () => stage.stray?.members ?? main().slice(0, 1));
  const stage: Stage = { world, model, host: world.addHost(endpoints), stray: undefined, repairs: new Set() };
  try {
    await world.runFor(world.between(3_000, 30_000));
    await runFaults(stage);
    await runCalm(stage);
  } catch (error) {
    world.fail("rule 1", (error as Error).stack ?? "");
  }
  return { failure: world.failures[0], counts: world.counts };
}

async function runFaults(stage: Stage): Promise<void> {
  const { world } = stage;
  const chosen = Array.from({ length: world.between(1, 5) }, () => world.pick(Object.keys(faults)) ?? "");
  for (let step = 0; step < stepCount && world.failures.length === 0; step++) {
    const name = world.pick(chosen) ?? "";
    if (!world.chance(4)) {
      world.trace(name);
      world.count(name);
      faults[name]?.(stage);
    }
    if (world.chance(8)) verifySlowly(stage);
    await world.runFor(world.random.below(world.chance(4) ? 40_000 : 12_000));
    const view = await viewOf(stage);
    await checkRestores(stage, view);
    if (world.chance(4)) await checkLocalDamage(stage, view);
    await checkHealth(stage);
  }
}

/** Retention overtakes such a verification, which must still find an intact archive intact. */
function verifySlowly({ world, model }: Stage): void {
  if (!model.present.some(({ kind }) => kind === "base")) return;
  verifyArchive(world.slowArchive(world.chance(2) ? 2_000 : 300), { identities: [], onProgress() {} }).then(
    ({ problems }) => {
      world.count("verification");
      if (model.lossMs < 0 && problems.length > 0)
        world.fail("rule 5", `verify finds an intact archive damaged: ${problems[0]}`);
    },
    (error: Error) => world.fail("rule 5", `verify crashes: ${error.stack}`),
  );
}

/** An archiver that has had time to notice the last loss is green only if its newest state can be restored. */
async function checkHealth(stage: Stage): Promise<void> {
  const { world, model } = stage;
  for (const { process, name } of world.hosts) {
    const { isRestorable, current, lagMs, lastDamageMs, problems } = process?.archiver.state ?? {};
    if (lastDamageMs !== undefined && model.lossMs < 0)
      world.fail("rule 5", `${name} reports damage, but nothing was lost`);
    const isGreen =
      isRestorable === true && current !== undefined && (lagMs ?? 0) < 10_000 && problems?.length === 0;
    if (!isGreen || world.trueMs - model.lossMs < world.windowMs / 2 + 5_000) continue;
    world.count("healthy archiver");
    const view = await viewOf(stage);
    const range = view.overview.ranges.find(({ record }) => record.id === current.id);
    const index = range?.tail?.lastIndex ?? 0;
    const result = await restore(stage, view, { kind: "position", range: current.number, index });
    if (result instanceof ArchiveError && !isFork(stage, result))
      world.fail("rule 5", `${name} is healthy, but ${result.message}`);
  }
}

async function runCalm(stage: Stage): Promise<void> {
  const { world, host, repairs } = stage;
  if (world.failures.length > 0) return;
  world.trace("the faults end");
  for (const repair of repairs) repairs.delete(repair) && repair();
  world.start(host);
  const archived = () => stage.model.historyOf(host.process?.archiver.state.current?.id ?? "");
  const isHealthy = () =>
    archived() === world.main &&
    host.process?.archiver.state.isRestorable === true &&
    host.process.archiver.state.lagMs < 10_000;
  const recover = async () => {
    await world.runFor(world.windowMs / 4 + 10_000);
    for (let waitedMs = 0; waitedMs < recoveryMs && !isHealthy(); waitedMs += 5_000)
      await world.runFor(5_000);
  };
  await recover();
  if (!isHealthy()) {
    const { birth } = world.main;
    const wasArchived = stage.model.present.some(({ history }) => history === world.main);
    const isProven =
      birth.restoredFrom?.range &&
      stage.model.present.some(({ rangeId }) => rangeId === birth.restoredFrom?.range);
    if ((wasArchived || isProven) && stage.model.lossMs < 0 && host.adopted === undefined)
      world.fail(
        "rule 3",
        `history ${birth.number} is not archived without consent: ${host.process?.archiver.state.problems}`,
      );
    world.count("consent");
    consent(stage);
    await recover();
  }
  await world.runFor(lifecycleMsOf(world));
  // While the location was empty, another cluster may have claimed it.
  if (!isHealthy() && stage.model.lossMs > 0 && world.hosts.length > 1 && host.adopted !== world.main)
    return runCalm(stage);
  const { current, problems } = host.process?.archiver.state ?? {};
  if (world.failures.length > 0) return;
  if (current === undefined || !isHealthy())
    return world.fail("rule 5", `the archiver does not recover: ${problems}`);
  await checkCalm(stage, world.main, current.timeline);
  await checkRestores(stage, await viewOf(stage));
}
