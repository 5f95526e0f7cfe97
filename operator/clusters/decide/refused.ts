// Handles actions that the API server or the members refused before, and that are still to be done.
import type { RefusedAction } from "../../model/observation.ts";
import { subjectOf } from "./action.ts";
import type { Step } from "./decision.ts";
import type { View } from "./view.ts";

/** Why the step was refused the last time; undefined if it was not. */
export function refusalOfStep(
  { observation: { refusals = [] } }: View,
  step: Step | undefined,
): RefusedAction | undefined {
  if (step?.kind !== "Act") return undefined;
  const subject = subjectOf(step.action);
  return refusals.find(({ action }) => action === subject);
}

/**
 * Puts off steps that were refused, so that they hold up nothing else of a cluster that runs. They are tried again when
 * there is nothing better to do, one after the other.
 */
export class Postponed {
  readonly #view: View;
  readonly #steps: Step[] = [];

  constructor(view: View) {
    this.#view = view;
  }

  /** The first of the steps that is not put off. */
  firstOf(steps: Iterable<Step | undefined>): Step | undefined {
    for (const step of steps) {
      if (step === undefined) continue;
      if (!this.#isRefused(step)) return step;
      this.#steps.push(step);
    }
    return undefined;
  }

  /** The first that can be done; what only waits gives way to what comes after it. */
  firstToDo(steps: Iterable<Step | undefined>): Step | undefined {
    const waiting: Step[] = [];
    const isToDo = function* () {
      for (const step of steps) {
        if (step?.kind === "Wait") waiting.push(step);
        else yield step;
      }
    };
    return this.firstOf(isToDo()) ?? waiting[0];
  }

  /** Whether `step` leaves time for others. */
  isFree(step: Step): boolean {
    return isIdle(step) || this.#isRefused(step);
  }

  /**
   * `tried` is `main`, unless that only waits or was refused itself: then what was refused the longest time ago. `told` is what
   * the status says. It stays the same from turn to turn, as a status that changes brings the next pass at once.
   */
  turnOf(main: Step): { readonly tried: Step; readonly told: Step } {
    if (!this.isFree(main)) return { tried: main, told: main };
    const steps = this.#isRefused(main) ? [main, ...this.#steps] : this.#steps;
    const refusals = this.#view.observation.refusals ?? [];
    const placeOf = (step: Step) =>
      refusals.findIndex(({ action }) => action === refusalOfStep(this.#view, step)?.action);
    const [tried = main] = steps.toSorted((a, b) => placeOf(a) - placeOf(b));
    return { tried, told: steps[0] ?? main };
  }

  #isRefused(step: Step): boolean {
    const isFormed = this.#view.observation.cluster.status?.clusterId !== undefined;
    return isFormed && refusalOfStep(this.#view, step) !== undefined;
  }
}

function isIdle(step: Step): boolean {
  return step.kind === "Rest" || step.kind === "Wait";
}
