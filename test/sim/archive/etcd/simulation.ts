// The seeds of the archive's simulator that archive etcd. One or three modelled members write real WAL bytes, and the real
// archiver runs beside each. The model must not share the archiver's rules about what is committed. Rules 1 to 5 of
// ../simulation.ts hold here too, and so do these:
//
// 6. An archive holds only committed and known entries of its range's history, with marks that fit them.
// 7. While one archiver runs beside a healthy member, every write is archived, and no gap or clock period begins.
// 8. A stale WAL makes the archiver exit, and its member's WAL never does.
// 9. The archivers of a cluster take one base snapshot, not one each.

import { names } from "../../../../node/tools/archive/format/format.ts";
import { SimEnvironment } from "../environment.ts";
import { runFaults } from "../fault-phase.ts";
import { consent, noteFault } from "../faults.ts";
import { Model } from "../model.ts";
import { checkRestores, checkSteadyState, lifecycleMsOf, restore, type View, viewOf } from "../rules.ts";
import type { Outcome } from "../simulation.ts";
import type { File } from "../storage.ts";
import { Deployment } from "./deployment.ts";
import { type EtcdContext, etcdFaultNames, faults, hostsOf, staleWalFault } from "./faults.ts";
import { Monitor } from "./monitor.ts";
import { etcdSeeds } from "./seeds.ts";

/** An archiver can wait 30 s before a gap, and 45 s for its turn at the first base snapshot. */
const recoveryMs = 100_000;

export async function simulateEtcd(seed: number, print?: (line: string) => void): Promise<Outcome> {
  const model: Model = new Model(() => env);
  const onWrite = (name: string, file: File) => {
    model.onWrite(name, file);
    monitor.onWrite(name, file);
  };
  const env = new SimEnvironment(
    { seed, source: "wal" },
    { onWrite, onRemove: model.onRemove.bind(model) },
    print,
  );
  const {
    windowMs,
    baseIntervalMs,
    segmentIntervalMs,
    bucket: { isExclusive, lockMs },
  } = env;
  env.trace(JSON.stringify({ windowMs, baseIntervalMs, segmentIntervalMs, isExclusive, lockMs }));
  const deployment = new Deployment(env);
  const monitor: Monitor = new Monitor(env, model, deployment);
  const context: EtcdContext = {
    ...{ env, model, deployment, monitor, stray: undefined, repairs: new Set() },
    get host() {
      return hostsOf(context)[0] as EtcdContext["host"];
    },
    markDelayMsOf: (entry) => monitor.markDelayMsOf(entry),
  };
  try {
    const first = firstFaultOf(seed);
    // A range without a base snapshot has no revision that could expose a stale WAL.
    if (first === staleWalFault && !env.chance(3)) await runUntilFirstRange(env);
    else await env.runFor(env.between(3_000, 20_000));
    await runFaults(context, faults, {
      first,
      onFault: () => monitor.sample(),
      check: (view) => checkTimes(context, view),
    });
    await runWithoutFaults(context);
    if (env.chance(3)) await runUnknownEntry(context);
  } catch (error) {
    env.fail("rule 1", (error as Error).stack ?? "");
  }
  return { failure: env.failures[0], counts: env.counts };
}

async function runUntilFirstRange(env: SimEnvironment): Promise<void> {
  for (let i = 0; i < 200 && !env.bucket.files.has(names.range(1)); i++) await env.runFor(50);
}

/** The seeds take turns, so that a few consecutive ones reach every fault of etcd whatever the random numbers are. */
function firstFaultOf(seed: number): string | undefined {
  return etcdFaultNames[(seed / etcdSeeds.step) % etcdFaultNames.length];
}

/** Restores the last moment that must lack a recent write, and the first that must have it. */
async function checkTimes(context: EtcdContext, view: View): Promise<void> {
  const { env, monitor } = context;
  const recent = env.main.log.filter(({ trueMs }) => trueMs > env.trueMs - env.windowMs);
  for (let count = 0; count < 6; count++) {
    const entry = env.pick(recent);
    if (entry === undefined) return;
    for (const timeMs of [entry.trueMs - 1, entry.trueMs + monitor.markDelayMsOf(entry)])
      await restore(context, view, { kind: "time", timeMs });
  }
}

async function runWithoutFaults(context: EtcdContext): Promise<void> {
  const { env, model, deployment, repairs } = context;
  if (env.failures.length > 0) return;
  env.trace("the faults end");
  for (const repair of repairs) repair();
  for (const host of hostsOf(context)) env.start(host);
  if (!(await recovers(context))) {
    const { number, restoredFrom } = env.main.origin;
    const isKnown = model.present.some(
      ({ history, rangeId }) => history === env.main || rangeId === restoredFrom?.range,
    );
    if (isKnown && model.lossMs < 0)
      env.fail("rule 3", `history ${number} is not archived without consent: ${problemsOf(context)}`);
    env.count("etcd: consent");
    for (const host of hostsOf(context)) consent({ ...context, host });
    noteFault(context);
    if (!(await recovers(context)))
      return env.fail("rule 5", `the archivers do not recover: ${problemsOf(context)}`);
  }
  await env.runFor(lifecycleMsOf(env) - 10_000);
  deployment.burst(1);
  deployment.isIdle = true;
  await env.runFor(11_000);
  const { current } = context.host.process?.archiver.state ?? {};
  if (env.failures.length > 0) return;
  if (current === undefined) return env.fail("rule 5", `the archiver has stopped: ${problemsOf(context)}`);
  env.count("etcd: last write of an idle cluster");
  await checkSteadyState(context, env.main, current.timeline);
  await checkRestores(context, await viewOf(context));
  await checkRestoreInPlace(context);
}

/** A recorded restore that is exchanged for the old cluster's directories must leave one latest state, however long that cluster went on. */
async function checkRestoreInPlace(context: EtcdContext): Promise<void> {
  const { env, model } = context;
  const { stopped, restoredFrom } = env.main.origin;
  const isOnlyChange = env.histories.length === 2 && model.lossMs < 0 && !env.counts.has("etcd: range: gap");
  if (stopped === undefined || !restoredFrom?.range || !isOnlyChange || context.deployment.hasReusedInode)
    return;
  env.count("etcd: restore in place");
  const latest = await restore(context, await viewOf(context), { kind: "latest" });
  if (latest instanceof Error) env.fail("rule 1", `after a restore in place, ${latest.message}`);
}

/** Waits until every archiver is healthy. Gives up early if all of them reject the cluster. */
async function recovers(context: EtcdContext): Promise<boolean> {
  const { env, model } = context;
  for (let waitedMs = 0; waitedMs < recoveryMs && env.failures.length === 0; waitedMs += 5_000) {
    await env.runFor(5_000);
    const states = hostsOf(context).map(({ process }) => process?.archiver.state);
    const isHealthy = (state: (typeof states)[number]) =>
      state?.isRestorable === true &&
      state.lagMs < 10_000 &&
      model.historyOf(state.current?.id ?? "") === env.main;
    if (states.every(isHealthy) && env.trueMs - model.lossMs > env.windowMs / 4 + 5_000) return true;
    if (waitedMs >= 10_000 && states.every((state) => state?.foreignCluster !== undefined)) return false;
  }
  return false;
}

function problemsOf(context: EtcdContext): string {
  return hostsOf(context)
    .flatMap(({ process }) => process?.archiver.state.problems ?? [])
    .join("; ");
}

/** The archivers must store everything before an unknown entry, then stop and raise their alert, also after a restart. */
async function runUnknownEntry(context: EtcdContext): Promise<void> {
  const { env, deployment, monitor } = context;
  if (env.failures.length > 0) return;
  env.trace("an unknown entry is written");
  env.count("etcd: unknown entry");
  monitor.expectStandstill();
  deployment.cluster.propose("write");
  const lastKnownIndex = deployment.cluster.leader?.log.length;
  deployment.cluster.propose("unknown");
  deployment.burst(5);
  await env.runFor(6_000);
  if (env.chance(2)) env.restart(context.host, 0);
  await env.runFor(8_000);
  for (const { name, process } of hostsOf(context))
    if (process?.archiver.state.hasUnknownEntry !== true)
      env.fail("rule 6", `${name} does not report the unknown entry`);
  if (monitor.archivedIndexOf(env.main) !== lastKnownIndex)
    env.fail(
      "rule 7",
      `the archive ends at entry ${monitor.archivedIndexOf(env.main)}, expected ${lastKnownIndex}`,
    );
  await restore(context, await viewOf(context), {
    kind: "time",
    timeMs: env.trueMs - env.random.below(15_000),
  });
}
