// Runs trials in child processes, so that a salvage that hangs or ends its process fails only its own trial.
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { range } from "./files.ts";
import type { Outcome, Trial } from "./trial.ts";

export interface PoolOptions {
  readonly jobCount: number;
  readonly onOutcome: (trial: Trial, outcome: Outcome) => void;
  readonly onDeath: (trial: Trial, error: unknown) => void;
}

/** A trial takes a few seconds. */
const trialTimeoutMs = 180_000;

export async function runTrials(trials: readonly Trial[], options: PoolOptions): Promise<void> {
  const queue = [...trials];
  await Promise.all(range(0, options.jobCount).map(() => drain(queue, options)));
}

async function drain(queue: Trial[], { onOutcome, onDeath }: PoolOptions): Promise<void> {
  let worker: ChildProcess | undefined;
  for (let trial = queue.shift(); trial !== undefined; trial = queue.shift()) {
    worker ??= fork(join(import.meta.dirname, "worker.ts"), { serialization: "advanced" });
    try {
      onOutcome(trial, await runIn(worker, trial));
    } catch (error) {
      worker.kill("SIGKILL");
      worker = undefined;
      onDeath(trial, error);
    }
  }
  if (worker === undefined) return;
  worker.disconnect();
  await once(worker, "exit");
}

function runIn(worker: ChildProcess, trial: Trial): Promise<Outcome> {
  let timer: NodeJS.Timeout;
  return new Promise<Outcome>((resolve, reject) => {
    timer = setTimeout(
      () => reject(new Error(`the trial took more than ${trialTimeoutMs} ms`)),
      trialTimeoutMs,
    );
    worker.once("exit", (code, signal) => reject(new Error(`the process exited with ${code ?? signal}`)));
    worker.once("message", (outcome) => resolve(outcome as Outcome));
    worker.send(trial);
  }).finally(() => {
    clearTimeout(timer);
    worker.removeAllListeners("exit");
  });
}
