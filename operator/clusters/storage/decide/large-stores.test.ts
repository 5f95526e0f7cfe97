// Timeouts scale with the database size, and a growing database restarts no member.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Observation } from "../../../model/observation.ts";
import { podOf, templateHashOf } from "../../../render/pod.ts";
import { decide } from "../../decide/decide.ts";
import { nowMs, observationOf, type Situation } from "../../decide/testing/situation.ts";

const gibibyte = 2 ** 30;

/** The sizes are in the status, as after any reconcile. */
function withStore(gibibytes: number, situation: Situation = {}): Observation {
  const sizes = [gibibytes * gibibyte, gibibytes * gibibyte, 100 * gibibyte] as const;
  const { members } = decide(observationOf({ replicas: 4, sizes })).status;
  return observationOf({ ...situation, sizes, status: { members, ...situation.status } });
}

test("a new member gets 10 minutes per 8 GiB to join, and at least 10 minutes", () => {
  const outcome = (gibibytes: number, minutes: number) => {
    const startedAt = new Date(nowMs - minutes * 60_000).toISOString();
    const operation = {
      type: "Add",
      member: "c-3",
      reason: "it is wanted",
      startedAt,
      holder: "one",
    } as const;
    const joining = { replicas: 4, learners: ["c-3"], unreachable: ["c-3"] };
    const { step, status } = decide(withStore(gibibytes, { ...joining, status: { operation } }));
    return [
      step.kind === "UpdateOperation" ? "abandoned" : "continued",
      status.conditions?.find(({ type }) => type === "Progressing")?.status,
    ];
  };
  assert.deepEqual([outcome(1, 9), outcome(8, 9), outcome(24, 29)], Array(3).fill(["continued", "True"]));
  assert.deepEqual([outcome(1, 11), outcome(8, 11), outcome(24, 31)], Array(3).fill(["abandoned", "False"]));
});

test("the startup probe scales with the database size without changing the template hash", () => {
  const thresholdOf = (gibibytes: number) =>
    /"startupProbe":.*?"failureThreshold":(\d+)/.exec(
      JSON.stringify(podOf(withStore(gibibytes), "c-0", "existing")),
    )?.[1];
  assert.deepEqual([1, 8, 24].map(thresholdOf), ["300", "300", "900"]);
  assert.equal(templateHashOf(withStore(24), "c-0"), templateHashOf(withStore(1), "c-0"));
});
