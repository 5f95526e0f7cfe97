// A last phase of a seed: a recovery drill archives into production's location. It must never become the latest state (rule 1):
// neither while production is archived, however idle it is, nor if production has taken a write since the restore and is lost.

import type { Host } from "./environment.ts";
import { archiveElsewhere, drillOf, type FaultContext, faults } from "./faults.ts";
import { restoreOf } from "./restores.ts";
import { recoveryMs, restore, viewOf } from "./rules.ts";

const checkIntervalMs = 4_000;

/** What can precede the drill. */
const preludes: Readonly<Record<string, (context: FaultContext) => Promise<void>>> = {
  // Retention has deleted the earlier timelines by now, so only another restore gives the drill a sibling.
  async "the cluster is restored"(context) {
    faults["the cluster is restored"]?.(context);
    for (const repair of context.repairs) repair();
    await context.env.runFor(recoveryMs + 5_000);
  },
  async "the archiver returns from an outage"({ env, host }) {
    env.restart(host, recoveryMs);
    await env.runFor(recoveryMs + 6_000);
  },
  async "one of two archivers stops"({ env, host }) {
    const second = env.addHost(host.endpoints);
    await env.runFor(env.between(2_000, env.windowMs));
    second.process?.stopping.abort();
    await env.runFor(11_000);
  },
};

export async function runDrill(context: FaultContext): Promise<void> {
  const { env, model, host } = context;
  const prelude = env.pick(Object.keys(preludes)) ?? "";
  // With a short window, an idle archiver writes as often as a busy one must.
  const isSlow = env.windowMs > recoveryMs;
  if (isSlow) {
    env.trace(prelude);
    await preludes[prelude]?.(context);
  }
  if (model.historyOf(host.process?.archiver.state.current?.id ?? "") !== env.main) return;
  env.trace("a drill begins");
  env.count("drill");
  let drill = await drillOf(context);
  if (env.chance(3)) {
    env.count("drill after the loss of production");
    await env.runFor(env.between(2_000, 10_000));
    env.main.end();
    env.kill(host);
    archiveElsewhere(context, () => drill);
    return checkLatest(context, env.windowMs / 4 + 4 * checkIntervalMs);
  }
  const drillHost = archiveElsewhere(context, () => drill);
  await checkLatest(context, isSlow ? recoveryMs + checkIntervalMs : env.windowMs);
  if (drillHost.process?.archiver.state.foreignCluster !== undefined && env.chance(2))
    return checkRejectionLasts(context, drillHost);
  if (!isSlow) return;
  if (env.chance(2)) {
    env.trace("the drill is restored again");
    drill.end();
    drill = await restoreOf(context, { parent: drill, isSameId: false });
  } else {
    env.trace("the cluster and its archiver are lost");
    env.main.end();
    env.kill(host);
    if (env.chance(2)) env.restart(drillHost, 500);
  }
  await checkLatest(context, 2 * recoveryMs);
}

/** A drill that was rejected must not take the location while the cluster's archiver cannot write, even after a restart. */
async function checkRejectionLasts({ env, host }: FaultContext, drill: Host): Promise<void> {
  env.trace("the cluster's archiver is down, and the drill's restarts");
  env.count("restart of a rejected drill");
  env.kill(host);
  env.restart(drill, env.random.below(5_000));
  await env.runFor(env.windowMs / 4 + 25_000);
  if (drill.process?.archiver.state.foreignCluster === undefined)
    env.fail("rule 3", "a drill that has run beside its parent is archived without consent");
}

async function checkLatest(context: FaultContext, durationMs: number): Promise<void> {
  const { env } = context;
  for (let waitedMs = 0; waitedMs < durationMs && env.failures.length === 0; waitedMs += checkIntervalMs) {
    await env.runFor(checkIntervalMs);
    await restore(context, await viewOf(context), { kind: "latest" });
  }
}
