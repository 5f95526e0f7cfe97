// Runs a modelled goroutine on virtual time.

import type { SimEnvironment } from "../environment.ts";

/** A goroutine yields the milliseconds until its next step. Other events can run only during a delay above 0. */
export type Steps<Result = void> = Generator<number, Result, void>;

/** Runs the steps until they end, or until `isAlive` returns false. */
export function runSteps(env: SimEnvironment, steps: Steps, isAlive = () => true): void {
  while (isAlive()) {
    const { done, value: delayMs } = steps.next();
    if (done) return;
    if (delayMs > 0) {
      env.after(delayMs, () => runSteps(env, steps, isAlive));
      return;
    }
  }
}

/** Returns the time between two statements of a goroutine, which the scheduler sometimes preempts. */
export function preemptionMs(env: SimEnvironment): number {
  return env.chance(8) ? env.between(1, 10) : 0;
}

/** Waits for the delay of a fault, or until that fault ends. */
export function* delayBy(faultMs: () => number): Steps {
  for (let waitedMs = 0; waitedMs < faultMs(); waitedMs += 50) yield 50;
}
