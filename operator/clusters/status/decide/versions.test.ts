import assert from "node:assert/strict";
import { test } from "node:test";
import { schemaRevision } from "../../../api/group.ts";
import { compareVersions } from "../../../model/releases.ts";
import type { Decision } from "../../base/decision.ts";
import { decide } from "../../decide/decide.ts";
import { observationOf, type Situation } from "../../decide/testing/situation.ts";

function conditionValuesOf({ status }: Decision): readonly string[] {
  return ["VersionsCompatible", "Ready"].map((type) => {
    const condition = status.conditions?.find((one) => one.type === type);
    return `${condition?.status} ${condition?.reason}`;
  });
}

const mixed = { "c-0": "0.10.0", "c-1": "0.6.0", "c-2": "0.7.0" };

test("sorts versions numerically, with pre-releases before their release", () => {
  const ordered = ["0.1.0", "0.2.0-rc.1", "0.2.0", "0.10.0", "1.0.0"];
  assert.deepEqual(ordered.toReversed().toSorted(compareVersions), ordered);
});

test("the status shows each member's release and the lowest release, even while members are down", () => {
  const decision = decide(observationOf({ releases: mixed }));
  assert.deepEqual(conditionValuesOf(decision), ["True Compatible", "True Ready"]);
  const { status } = decide(
    observationOf({ status: decision.status, unreachable: ["c-1"], releases: mixed }),
  );
  for (const one of [decision.status, status]) {
    assert.equal(one.currentRelease, "0.6.0");
    assert.deepEqual(
      one.members?.map(({ release }) => release),
      Object.values(mixed),
    );
  }
});

test("CRDs that are newer than the operator make a cluster not Ready, and its members are still healed", () => {
  const withRevision = (crdRevision: number, situation: Situation = {}) =>
    decide({ ...observationOf(situation), crdRevision });
  assert.deepEqual(conditionValuesOf(withRevision(schemaRevision)), ["True Compatible", "True Ready"]);
  const newer = schemaRevision + 1;
  assert.deepEqual(conditionValuesOf(withRevision(newer)), ["False OperatorTooOld", "False OperatorTooOld"]);
  assert.equal(withRevision(newer, { withoutPod: ["c-1"], unreachable: ["c-1"] }).action?.kind, "CreatePod");
});
