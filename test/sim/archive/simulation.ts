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
import { runDrill } from "./drill.ts";
import { SimEnvironment } from "./environment.ts";
import { consent, type FaultContext, faults, noteFault } from "./faults.ts";
import { Model } from "./model.ts";
import {
  checkLocalDamage,
  checkRestores,
  checkSteadyState,
  isFork,
  lifecycleMsOf,
  recoveryMs,
  restore,
  viewOf,
} from "./rules.ts";

const stepCount = 6;

export interface Outcome {
  readonly failure: string | undefined;
  readonly counts: ReadonlyMap<string, number>;
}

export async function simulate(seed: number, print?: (line: string) => void): Promise<Outcome> {
  const model: Model = new Model(() => env);
  const hooks = { onWrite: model.onWrite.bind(model), onRemove: model.onRemove.bind(model) };
  const env: SimEnvironment = new SimEnvironment(seed, hooks, print);
  const { windowMs, baseIntervalMs, bucket } = env;
  env.trace(
    JSON.stringify({ windowMs, baseIntervalMs, isExclusive: bucket.isExclusive, lockMs: bucket.lockMs }),
  );
  const isBalanced = env.chance(3);
  const main = () => env.main.members;
  const endpoints = new Map(
    isBalanced
      ? [["service", main]]
      : main().map((_, i) => [`member-${i}`, () => main().slice(i, i + 1)] as const),
  );
  if (env.chance(2)) endpoints.set("spare", () => context.stray?.members ?? main().slice(0, 1));
  const context: FaultContext = {
    env,
    model,
    host: env.addHost(endpoints),
    stray: undefined,
    repairs: new Set(),
  };
  try {
    await env.runFor(env.between(3_000, 30_000));
    await runFaults(context);
    await runWithoutFaults(context);
  } catch (error) {
    env.fail("rule 1", (error as Error).stack ?? "");
  }
  return { failure: env.failures[0], counts: env.counts };
}

async function runFaults(context: FaultContext): Promise<void> {
  const { env } = context;
  const chosen = Array.from({ length: env.between(1, 5) }, () => env.pick(Object.keys(faults)) ?? "");
  for (let step = 0; step < stepCount && env.failures.length === 0; step++) {
    const name = env.pick(chosen) ?? "";
    if (!env.chance(4)) {
      env.trace(name);
      env.count(name);
      faults[name]?.(context);
      noteFault(context);
    }
    if (env.chance(8)) verifySlowly(context);
    await env.runFor(env.random.below(env.chance(4) ? 40_000 : 12_000));
    const view = await viewOf(context);
    await checkRestores(context, view);
    if (env.chance(4)) await checkLocalDamage(context, view);
    await checkHealth(context);
  }
}

/** Verifies so slowly that retention deletes files meanwhile. An intact archive must still be reported as intact. */
function verifySlowly({ env, model }: FaultContext): void {
  if (!model.present.some(({ kind }) => kind === "base")) return;
  verifyArchive(env.slowArchive(env.chance(2) ? 2_000 : 300), { identities: [], onProgress() {} }).then(
    ({ problems }) => {
      env.count("verification");
      if (model.lossMs < 0 && problems.length > 0)
        env.fail("rule 5", `verify finds an intact archive damaged: ${problems[0]}`);
    },
    (error: Error) => env.fail("rule 5", `verify crashes: ${error.stack}`),
  );
}

/** Once an archiver has had time to notice the last loss, it may report healthy only if its newest state is restorable. */
async function checkHealth(context: FaultContext): Promise<void> {
  const { env, model } = context;
  for (const { process, name } of env.hosts) {
    const { isRestorable, current, lagMs, lastDamageMs, problems } = process?.archiver.state ?? {};
    if (lastDamageMs !== undefined && model.lossMs < 0)
      env.fail("rule 5", `${name} reports damage, but nothing was lost`);
    const isHealthy =
      isRestorable === true && current !== undefined && (lagMs ?? 0) < 10_000 && problems?.length === 0;
    if (!isHealthy || env.trueMs - model.lossMs < env.windowMs / 2 + 5_000) continue;
    env.count("healthy archiver");
    const view = await viewOf(context);
    const range = view.overview.ranges.find(({ record }) => record.id === current.id);
    const index = range?.tail?.lastIndex ?? 0;
    const result = await restore(context, view, { kind: "position", range: current.number, index });
    if (result instanceof ArchiveError && !isFork(context, result))
      env.fail("rule 5", `${name} is healthy, but ${result.message}`);
  }
}

async function runWithoutFaults(context: FaultContext): Promise<void> {
  const { env, host, repairs } = context;
  if (env.failures.length > 0) return;
  env.trace("the faults end");
  for (const repair of repairs) repair();
  env.start(host);
  const archived = () => context.model.historyOf(host.process?.archiver.state.current?.id ?? "");
  const isHealthy = () =>
    archived() === env.main &&
    host.process?.archiver.state.isRestorable === true &&
    host.process.archiver.state.lagMs < 10_000;
  const recover = async () => {
    await env.runFor(env.windowMs / 4 + 10_000);
    for (let waitedMs = 0; waitedMs < recoveryMs && !isHealthy(); waitedMs += 5_000) await env.runFor(5_000);
  };
  await recover();
  if (!isHealthy()) {
    const { origin } = env.main;
    const wasArchived = context.model.present.some(({ history }) => history === env.main);
    const isProven =
      origin.restoredFrom?.range &&
      context.model.present.some(({ rangeId }) => rangeId === origin.restoredFrom?.range);
    if ((wasArchived || isProven) && context.model.lossMs < 0 && host.adopted === undefined)
      env.fail(
        "rule 3",
        `history ${origin.number} is not archived without consent: ${host.process?.archiver.state.problems}`,
      );
    env.count("consent");
    consent(context);
    await recover();
  }
  await env.runFor(lifecycleMsOf(env));
  // One of several archivers may just have resumed from an idle cluster's last segment, and learns the time within a second.
  if (!isHealthy() && env.hosts.length > 1) await env.runFor(2_000);
  // While the location was empty, another cluster may have claimed it.
  if (!isHealthy() && context.model.lossMs > 0 && env.hosts.length > 1 && host.adopted !== env.main)
    return runWithoutFaults(context);
  const { current, problems } = host.process?.archiver.state ?? {};
  if (env.failures.length > 0) return;
  if (current === undefined || !isHealthy())
    return env.fail("rule 5", `the archiver does not recover: ${problems}`);
  await checkSteadyState(context, env.main, current.timeline);
  await checkRestores(context, await viewOf(context));
  if (env.hosts.length === 1) await runDrill(context);
}
