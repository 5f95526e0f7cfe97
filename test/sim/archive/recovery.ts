// A last phase of a seed: the cluster is stopped and restored from its archive, as the manual says. If the archive had a latest
// state before, it must have one afterwards, and no person may be needed (rule 1).

import type { FaultContext } from "./faults.ts";
import { restoreOf } from "./restores.ts";
import { recoveryMs, restore, viewOf } from "./rules.ts";

export async function runRecovery(context: FaultContext): Promise<void> {
  const { env, model, host } = context;
  const latest = async () => restore(context, await viewOf(context), { kind: "latest" });
  const parent = env.main;
  if ((await latest()) instanceof Error || model.lossMs > 0) return;
  env.trace("the cluster is stopped for a restore");
  env.count("recovery");
  parent.end();
  await env.runFor(env.segmentIntervalMs + 2_000);
  const isSameId = env.chance(2);
  if (env.chance(2)) {
    env.trace("the restored cluster is lost before it is archived");
    const lost = await restoreOf(context, { parent, isSameId, method: "archive bootstrap" });
    lost.end();
    const state = await latest();
    if (
      lost.origin.restoredFrom?.range &&
      (state instanceof Error || state.entry.index !== lost.origin.fork?.index)
    )
      env.fail(
        "rule 1",
        `the latest state is not the restored one: ${state instanceof Error ? state.message : state.entry.index}`,
      );
  }
  const method = env.chance(2) ? "archive bootstrap" : "archive restore";
  env.main = await restoreOf(context, { parent, isSameId, method });
  const isArchived = () => model.present.some(({ kind, history }) => kind === "base" && history === env.main);
  for (let waitedMs = 0; waitedMs < recoveryMs && !isArchived(); waitedMs += 3_000) await env.runFor(3_000);
  if (!env.main.origin.restoredFrom?.range || env.failures.length > 0) return;
  const state = await latest();
  if (state instanceof Error || state.history !== env.main)
    env.fail(
      "rule 1",
      `the restored cluster is not the latest state: ${state} ${host.process?.archiver.state.problems}`,
    );
}
