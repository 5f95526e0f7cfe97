// The simulator of the continuous archive. One seed runs the real archiver, retention, status, verify and the choice of a
// restore point under faults (faults.ts), and then without any, and checks five rules against a model of what was written when:
//
// 1. A restore gives the state at its target, or is rejected with a list of the candidates. Undo uses only a cluster's own past.
// 2. Retention deletes a history only when a descendant has covered a whole window.
// 3. A location belongs to one cluster and its restores.
// 4. Damage stays local, and no file has to live longer than the window plus one base interval.
// 5. What is reported as restorable can be restored, and damage is reported and healed.
//
// Some seeds archive etcd from its WAL instead, with further faults and rules (etcd/simulation.ts).

import { runDrill } from "./drill.ts";
import { SimEnvironment } from "./environment.ts";
import { isEtcdSeed } from "./etcd/seeds.ts";
import { simulateEtcd } from "./etcd/simulation.ts";
import { runFaults } from "./fault-phase.ts";
import { consent, type FaultContext, faults } from "./faults.ts";
import { Model } from "./model.ts";
import { runRecovery } from "./recovery.ts";
import { checkRestores, checkSteadyState, lifecycleMsOf, recoveryMs, viewOf } from "./rules.ts";

/** The longest watch of a restored cluster's parent, and the time to start a timeline. */
const watchMs = 150_000;

export interface Outcome {
  readonly failure: string | undefined;
  readonly counts: ReadonlyMap<string, number>;
}

export async function simulate(seed: number, print?: (line: string) => void): Promise<Outcome> {
  if (isEtcdSeed(seed)) return simulateEtcd(seed, print);
  const model: Model = new Model(() => env);
  const hooks = { onWrite: model.onWrite.bind(model), onRemove: model.onRemove.bind(model) };
  const env: SimEnvironment = new SimEnvironment({ seed, source: "service" }, hooks, print);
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
    await runFaults(context, faults);
    await runWithoutFaults(context);
  } catch (error) {
    env.fail("rule 1", (error as Error).stack ?? "");
  }
  return { failure: env.failures[0], counts: env.counts };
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
  const isWatchingOtherSite = () =>
    env.hosts.length > 1 &&
    host.process?.archiver.state.problems.some((text) => text.includes("still writes timeline"));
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
    // The manual allows this long to find that a site whose clock is behind still writes the parent.
    for (let leftMs = watchMs - recoveryMs; leftMs > 0 && isWatchingOtherSite(); leftMs -= 5_000)
      await env.runFor(5_000);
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
  if (env.hosts.length === 1) await (env.chance(3) ? runRecovery : runDrill)(context);
}
