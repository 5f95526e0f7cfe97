// The first phase of a seed: it injects a few kinds of faults, and checks the archive after each.

import { ArchiveError } from "../../../node/tools/archive/format/format.ts";
import { verifyArchive } from "../../../node/tools/archive/restore/verify.ts";
import { type FaultContext, noteFault } from "./faults.ts";
import { checkLocalDamage, checkRestores, isFork, restore, type View, viewOf } from "./rules.ts";

const stepCount = 6;

interface FaultOptions {
  /** The fault of the first step. By default it is drawn like the others. */
  readonly first?: string | undefined;
  readonly onFault?: () => void;
  /** A further check after each step. */
  readonly check?: (view: View) => Promise<void>;
}

export async function runFaults<Context extends FaultContext>(
  context: Context,
  faults: Readonly<Record<string, (context: Context) => void>>,
  { first, onFault, check }: FaultOptions = {},
): Promise<void> {
  const { env } = context;
  const chosen = Array.from({ length: env.between(1, 5) }, () => env.pick(Object.keys(faults)) ?? "");
  for (let step = 0; step < stepCount && env.failures.length === 0; step++) {
    const fixed = step === 0 ? first : undefined;
    const name = fixed ?? env.pick(chosen) ?? "";
    if (fixed !== undefined || !env.chance(4)) {
      env.trace(name);
      env.count(name);
      faults[name]?.(context);
      noteFault(context);
      onFault?.();
    }
    if (env.chance(8)) verifySlowly(context);
    await env.runFor(env.random.below(env.chance(4) ? 40_000 : 12_000));
    const view = await viewOf(context);
    await checkRestores(context, view);
    await check?.(view);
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

/** Once an archiver has started since the last loss, or had time to notice it, it may report healthy only if its newest state is restorable. */
async function checkHealth(context: FaultContext): Promise<void> {
  const { env, model } = context;
  for (const { process, name } of env.hosts) {
    const { isRestorable, current, rows, lagMs, lastDamageMs, problems } = process?.archiver.state ?? {};
    if (lastDamageMs !== undefined && model.lossMs < 0)
      env.fail("rule 5", `${name} reports damage, but nothing was lost`);
    const isHealthy =
      isRestorable === true && current !== undefined && (lagMs ?? 0) < 10_000 && problems?.length === 0;
    const hasStartedSince = (process?.startedMs ?? 0) > model.lossMs;
    if (!isHealthy || (!hasStartedSince && env.trueMs - model.lossMs < env.windowMs / 2 + 5_000)) continue;
    env.count("healthy archiver");
    const view = await viewOf(context);
    const range = view.overview.ranges.find(({ record }) => record.id === current.id);
    const reported = rows?.findLast((row) => row.range.record.id === current.id)?.span.lastIndex;
    const index = Math.max(range?.tail?.lastIndex ?? 0, reported ?? 0);
    const result = await restore(context, view, { kind: "position", range: current.number, index });
    if (result instanceof ArchiveError && !isFork(context, result))
      env.fail("rule 5", `${name} is healthy, but ${result.message}`);
  }
}
