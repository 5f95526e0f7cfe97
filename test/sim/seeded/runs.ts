// Runs seeds of the simulator of the archive, the operator or the timelines of snapshots in a thread, which loads its own copy of the code under test, with
// or without a mutant.

import { once } from "node:events";
import { flushCompileCache, registerHooks } from "node:module";
import { posix } from "node:path";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";

/** Replaces a string in a source file at load time. */
export interface Edit {
  /** The path below the simulator's `sourceDir`. */
  readonly file: string;
  readonly from: string;
  readonly to: string;
}

/** A bug that the simulator has to find. */
export interface Mutant extends Edit {
  readonly name: string;
  /** The rule that must be reported as violated. */
  readonly breaks: string;
  /** Only the multiples of this are tried as seeds, because the others rarely reach the bug. */
  readonly seedStep?: number;
  /** How far the search goes, if the usual range has too few such multiples. */
  readonly seedsMax?: number;
  /** Further edits that the bug needs. */
  readonly more?: readonly Edit[];
}

export type Simulator = "archive" | "operator" | "history" | "sites";

export function mutantsOf(simulator: Simulator): Promise<{
  readonly sourceDir: string;
  readonly mutants: readonly Mutant[];
  readonly commonEdits?: readonly Edit[];
}> {
  if (simulator === "sites") return import("../history/site-mutants.ts");
  if (simulator === "history") return import("../history/mutants.ts");
  return simulator === "archive" ? import("../archive/mutants.ts") : import("../operator/mutants.ts");
}

const simulations = {
  archive: () => import("../archive/simulation.ts"),
  operator: () => import("../operator/simulation.ts"),
  history: () => import("../history/simulation.ts"),
  sites: () => import("../history/sites.ts"),
};

export interface Task {
  readonly simulator: Simulator;
  readonly first: number;
  readonly seeds: number;
  /** Only the multiples of this are run. */
  readonly seedStep?: number;
  /** With a mutant, the run ends at the first violation of the rule that the mutant breaks. */
  readonly mutant?: string;
  readonly isTraced?: boolean;
}

export interface Result {
  readonly seeds: number;
  /** Each failure message begins with its seed and its rule. */
  readonly failures: readonly string[];
  readonly counts: ReadonlyMap<string, number>;
  readonly trace: readonly string[];
}

/** Loading and optimizing a simulator costs several times as much as one seed, so such tasks reuse a thread. */
const idleWorkers = new Map<Simulator, Worker>();

export async function runSeeds(task: Task): Promise<Result> {
  const { simulator } = task;
  const sharesThread = task.seeds === 1 && task.mutant === undefined && task.isTraced !== true;
  const idle = sharesThread ? idleWorkers.get(simulator) : undefined;
  if (idle !== undefined) idleWorkers.delete(simulator);
  const worker = idle ?? new Worker(new URL(import.meta.url), { workerData: task });
  worker.ref();
  worker.postMessage(task);
  const [result] = await once(worker, "message");
  if (sharesThread && !idleWorkers.has(simulator)) {
    worker.unref();
    idleWorkers.set(simulator, worker);
  } else {
    await worker.terminate();
  }
  return result;
}

/** Loads the task's simulator with its mutant, and returns a function that runs seeds on it. */
async function load({ simulator, mutant: name }: Task): Promise<(task: Task) => Promise<Result>> {
  const { sourceDir, mutants, commonEdits = [] } = await mutantsOf(simulator);
  const mutant = mutants.find((one) => one.name === name);
  const pending = new Set([...commonEdits, ...(mutant ? [mutant, ...(mutant.more ?? [])] : [])]);
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context);
      let source: string | undefined;
      for (const edit of [...pending].filter(({ file }) => url.endsWith(posix.join("/", sourceDir, file)))) {
        source ??= Buffer.from(loaded.source as string).toString();
        if (source.split(edit.from).length === 2) pending.delete(edit);
        source = source.replace(edit.from, edit.to);
      }
      return source === undefined ? loaded : { ...loaded, source };
    },
  });
  const { simulate } = await simulations[simulator]();
  for (const { file, from } of pending) throw new Error(`${file} does not have "${from}" exactly once`);
  // An idle thread may never exit, and other threads need the cache before that.
  flushCompileCache();
  return (task) => work(task, simulate, mutant);
}

async function work(
  { first, seeds, seedStep = 1, isTraced }: Task,
  simulate: Awaited<ReturnType<(typeof simulations)[Simulator]>>["simulate"],
  mutant: Mutant | undefined,
): Promise<Result> {
  const result = {
    seeds: 0,
    failures: [] as string[],
    counts: new Map<string, number>(),
    trace: [] as string[],
  };
  for (let seed = first; seed < first + seeds; seed++) {
    if (seed % (mutant?.seedStep ?? seedStep) !== 0) continue;
    const { failure, counts } = await simulate(
      seed,
      isTraced ? (line) => result.trace.push(line) : undefined,
    );
    result.seeds++;
    for (const [what, count] of counts) result.counts.set(what, (result.counts.get(what) ?? 0) + count);
    if (failure === undefined || !failure.startsWith(mutant?.breaks ?? "")) continue;
    result.failures.push(`seed ${seed}: ${failure}`);
    if (mutant !== undefined) break;
  }
  return result;
}

if (!isMainThread) {
  // Stack traces of the many expected errors take a third of the time.
  if (!workerData.isTraced) Error.stackTraceLimit = 0;
  const loaded = load(workerData);
  parentPort?.on("message", async (task: Task) => parentPort?.postMessage(await (await loaded)(task)));
}
