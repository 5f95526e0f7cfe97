// Handles actions that the API server or the members rejected before, and that are still pending.
import type { Observation, RejectedAction } from "../../model/observation.ts";
import { actionKeyOf, keyOf } from "./action-table.ts";
import type { Step } from "./decision.ts";
import type { MemberView, View } from "./view.ts";

/** Returns the rejection of the step's last attempt, or undefined if there was none. */
export function rejectionOfStep(
  { observation: { rejections = [] } }: View,
  step: Step | undefined,
): RejectedAction | undefined {
  if (step?.kind !== "Act") return undefined;
  const actionKey = actionKeyOf(step.action);
  return rejections.find(({ action }) => action === actionKey);
}

/** Returns the last rejection of the member's Pod or PVC, until that has been created. */
export function rejectionOfCreation(
  { rejections = [] }: Observation,
  kind: "CreatePod" | "CreateVolume",
  member: string,
): RejectedAction | undefined {
  return rejections.find(({ action }) => action === keyOf(kind, member));
}

/** Returns the verdict of the ResourceQuota that the member's missing Pod or PVC exceeds. */
export function exceededQuotaOf({ observation }: View, { name, pod, volume }: MemberView) {
  if (volume !== undefined && pod !== undefined) return undefined;
  const { quota } =
    rejectionOfCreation(observation, volume === undefined ? "CreateVolume" : "CreatePod", name) ?? {};
  return quota?.kind === "Exceeded" ? quota : undefined;
}

/** Whether the member's Pod fits on no node, or its Pod or PVC exceeds a ResourceQuota. */
export function lacksCapacity(view: View, one: MemberView): boolean {
  return one.problem?.reason === "Unschedulable" || exceededQuotaOf(view, one) !== undefined;
}

/** Orders the steps by their last rejection, oldest first. Steps without a rejection come before all others. */
export function inRetryOrder(view: View, steps: readonly Step[]): readonly Step[] {
  const { rejections = [] } = view.observation;
  const rankOf = (step: Step) =>
    rejections.findIndex(({ action }) => action === rejectionOfStep(view, step)?.action);
  return steps.toSorted((a, b) => rankOf(a) - rankOf(b));
}

/**
 * Postpones rejected steps, so that they block no other work on a running cluster. They are retried in turn when there is nothing
 * else to do.
 */
export class StepRetryQueue {
  readonly #view: View;
  readonly #steps: Step[] = [];

  constructor(view: View) {
    this.#view = view;
  }

  /** Returns the first step that is not postponed. */
  firstOf(steps: Iterable<Step | undefined>): Step | undefined {
    for (const step of steps) {
      if (step === undefined) continue;
      if (!this.#isRejected(step)) return step;
      this.#steps.push(step);
    }
    return undefined;
  }

  /** Returns the first step that is neither postponed nor a Wait, or else the first Wait. */
  firstActionable(steps: Iterable<Step | undefined>): Step | undefined {
    const waiting: Step[] = [];
    const pendingSteps = function* () {
      for (const step of steps) {
        if (step?.kind === "Wait") waiting.push(step);
        else yield step;
      }
    };
    return this.firstOf(pendingSteps()) ?? waiting[0];
  }

  /** Whether `step` is idle or was rejected, so that other work can run instead. */
  allowsOtherWork(step: Step): boolean {
    return isIdle(step) || this.#isRejected(step);
  }

  /**
   * Returns the step to run (`tried`): `main`, or the least recently rejected step if `main` is idle or was rejected.
   * The status describes `reported`, which is stable between retries because a status change triggers a reconcile.
   */
  nextAttempt(main: Step): { readonly tried: Step; readonly reported: Step } {
    if (!this.allowsOtherWork(main)) return { tried: main, reported: main };
    const steps = this.#isRejected(main) ? [main, ...this.#steps] : this.#steps;
    const [tried = main] = inRetryOrder(this.#view, steps);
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
