// Handles actions that the API server or the members refused before, and that are still to be done.
import type { RejectedAction } from "../../model/observation.ts";
import { actionKeyOf } from "./action.ts";
import type { Step } from "./decision.ts";
import type { View } from "./view.ts";

/** Why the step was refused the last time; undefined if it was not. */
export function rejectionOfStep(
  { observation: { rejections = [] } }: View,
  step: Step | undefined,
): RejectedAction | undefined {
  if (step?.kind !== "Act") return undefined;
  const actionKey = actionKeyOf(step.action);
  return rejections.find(({ action }) => action === actionKey);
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
      if (!this.#isRejected(step)) return step;
      this.#steps.push(step);
    }
    return undefined;
  }

  /** The first that can be done; what only waits gives way to what comes after it. */
  firstToDo(steps: Iterable<Step | undefined>): Step | undefined {
    const waiting: Step[] = [];
    const pendingSteps = function* () {
      for (const step of steps) {
        if (step?.kind === "Wait") waiting.push(step);
        else yield step;
      }
    };
    return this.firstOf(pendingSteps()) ?? waiting[0];
  }

  /** Whether `step` leaves time for others. */
  isFree(step: Step): boolean {
    return isIdle(step) || this.#isRejected(step);
  }

  /**
   * `tried` is `main`, unless that only waits or was refused itself: then what was refused the longest time ago. `told` is what
   * the status says. It stays the same from turn to turn, as a status that changes brings the next pass at once.
   */
  nextAttempt(main: Step): { readonly tried: Step; readonly reported: Step } {
    if (!this.isFree(main)) return { tried: main, reported: main };
    const steps = this.#isRejected(main) ? [main, ...this.#steps] : this.#steps;
    const rejections = this.#view.observation.rejections ?? [];
    const rankOf = (step: Step) =>
      rejections.findIndex(({ action }) => action === rejectionOfStep(this.#view, step)?.action);
    const [tried = main] = steps.toSorted((a, b) => rankOf(a) - rankOf(b));
    return { tried, reported: steps[0] ?? main };
  }

  #isRejected(step: Step): boolean {
    const isFormed = this.#view.observation.cluster.status?.clusterId !== undefined;
    return isFormed && rejectionOfStep(this.#view, step) !== undefined;
  }
}

function isIdle(step: Step): boolean {
  return step.kind === "Idle" || step.kind === "Wait";
}
