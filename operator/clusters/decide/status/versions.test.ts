import assert from "node:assert/strict";
import { test } from "node:test";
import { schemaRevision } from "../../../api/group.ts";
import { compareVersions, firstRelease } from "../../../model/releases.ts";
import { decide } from "../decide.ts";
import type { Decision } from "../decision.ts";
import { observationOf, type Situation } from "../testing/situation.ts";

function conditionValuesOf({ status }: Decision): readonly string[] {
  return ["VersionsCompatible", "Ready"].map((type) => {
    const condition = status.conditions?.find((one) => one.type === type);
    return `${condition?.status} ${condition?.reason}`;
  });
}

const mixed = { "c-0": "0.10.0", "c-1": firstRelease, "c-2": "0.2.0" };
const enablingAuth: Situation = {
  spec: { auth: { enabled: true } },
  passwords: {
    "etcdlike-operator@c-operator-login": { version: "1", password: "one" },
    "root@c-root-login": { version: "2", password: "two" },
  },
  auth: { isEnabled: false, users: new Map(), roles: new Map() },
};

test("sorts versions numerically, with pre-releases before their release", () => {
  const ordered = [firstRelease, "0.1.0", "0.2.0-rc.1", "0.2.0", "0.10.0", "1.0.0"];
  assert.deepEqual(ordered.toReversed().toSorted(compareVersions), ordered);
});

test("the status shows each member's release and the lowest release, even while members are down", () => {
  const decision = decide(observationOf({ releases: mixed }));
  assert.deepEqual(conditionValuesOf(decision), ["True Compatible", "True Ready"]);
  const { status } = decide(
    observationOf({ status: decision.status, unreachable: ["c-1"], releases: mixed }),
  );
  for (const one of [decision.status, status]) {
    assert.equal(one.currentRelease, firstRelease);
    assert.deepEqual(
      one.members?.map(({ release }) => release),
      Object.values(mixed),
    );
  }
});

test("CRDs that are newer than the operator make a cluster not Ready, and its members are still healed", () => {
  const withRevision = (crdRevision: number, situation: Situation = {}) =>
    decide({ ...observationOf(situation), crdRevision });
  for (const revision of [schemaRevision - 1, schemaRevision]) {
    assert.deepEqual(conditionValuesOf(withRevision(revision)), ["True Compatible", "True Ready"]);
  }
  const newer = schemaRevision + 1;
  assert.deepEqual(conditionValuesOf(withRevision(newer)), ["False OperatorTooOld", "False OperatorTooOld"]);
  assert.equal(withRevision(newer, { withoutPod: ["c-1"], unreachable: ["c-1"] }).action?.kind, "CreatePod");
});

test("does not enable authentication while any member, even a stopped one, runs a version that lacks support for it", () => {
  const decision = decide(observationOf({ ...enablingAuth, releases: mixed }));
  assert.deepEqual(conditionValuesOf(decision), ["False MemberTooOld", "False MemberTooOld"]);
  assert.match(
    decision.status.conditions?.find(({ type }) => type === "Ready")?.message ?? "",
    /^spec.auth.enabled needs etcdlike 0.1.0 or newer, but c-1 runs 0.1.0-82b1ff0/,
  );
  assert.equal(decision.action, undefined);
  const stopped = decide(observationOf({ ...enablingAuth, status: decision.status, unreachable: ["c-1"] }));
  assert.equal(stopped.action, undefined);

  const releases = { ...mixed, "c-1": "0.1.0" };
  const updated = decide(observationOf({ ...enablingAuth, status: decision.status, releases }));
  assert.equal(conditionValuesOf(updated)[0], "True Compatible");
  assert.equal(updated.action?.kind, "ChangeAccounts");
});

test("a member that is too old is updated when spec.version is raised", () => {
  const { step } = decide(observationOf({ ...enablingAuth, releases: mixed, outdated: ["c-1"] }));
  assert.deepEqual(step.kind === "Begin" && [step.operation.type, step.operation.member], ["Update", "c-1"]);
});
