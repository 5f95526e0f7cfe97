import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterSpec } from "../../../api/cluster-spec.ts";
import { schemaRevision } from "../../../api/group.ts";
import { compareVersions, firstRelease, supports } from "../../../model/releases.ts";
import type { Decision } from "../../base/decision.ts";
import { decide } from "../../decide/decide.ts";
import { observationOf, type Situation } from "../../decide/testing/situation.ts";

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

const continuous = { destination: { pvc: { claimName: "backups" } } };
const viaProxy = { destination: { s3: { bucket: "backups", proxyUrl: "http://proxy:3128" } } };
const settings = [
  [{ options: { compatibleVersion: "3.7" } }, "0.1.0", "0.2.0"],
  [{ backup: { continuous } }, "0.1.0", "0.2.0"],
  [{ backup: { continuous: viaProxy } }, "0.2.0", "0.3.0"],
  [{ options: { compactNearQuota: true } }, "0.2.0", "0.3.0"],
  [{ membershipProtection: true }, "0.2.0", "0.3.0"],
  [{ prefixQuotas: [{ prefix: "/a", keys: 1 }] }, "0.2.0", "0.3.0"],
  [{ leadership: { preferredZones: ["a"] } }, "0.2.0", "0.3.0"],
  [{ auditLog: { enabled: true } }, "0.5.0", "0.6.0"],
] as const;

function versionsMessageOf(situation: Situation): string {
  const { conditions } = decide(observationOf(situation)).status;
  const { reason, message } = conditions?.find(({ type }) => type === "VersionsCompatible") ?? {};
  return `${reason}: ${message}`;
}

for (const [spec, older, first] of settings) {
  test(`${JSON.stringify(spec)} is reported until spec.version and all members are at ${first}`, () => {
    const needs = `^MemberTooOld: .* needs etcdlike ${first} or newer, but`;
    assert.match(
      versionsMessageOf({ spec: { ...spec, version: older } }),
      RegExp(`${needs} spec.version is ${older}`),
    );
    const raised = { spec: { ...spec, version: first } };
    assert.match(
      versionsMessageOf({ ...raised, releases: { "c-1": older } }),
      RegExp(`${needs} c-1 runs ${older}`),
    );
    assert.match(versionsMessageOf({ ...raised, releases: { "c-1": first } }), /^Compatible/);
  });
}

test("a feature that is turned off, or is only on by default, needs no newer version", () => {
  const options = { compactNearQuota: false };
  const off = { version: "0.1.0", membershipProtection: false, options };
  assert.match(versionsMessageOf({ spec: off }), /^Compatible/);
  const status = { membershipProtection: true };
  assert.match(versionsMessageOf({ spec: { version: "0.2.0" }, status }), /^Compatible/);
});

test("an unsupported setting does not hold back changes to authentication", () => {
  const spec = { ...enablingAuth.spec, version: "0.2.0", options: { compactNearQuota: true } };
  const decision = decide(observationOf({ ...enablingAuth, spec }));
  assert.equal(conditionValuesOf(decision)[0], "False MemberTooOld");
  assert.equal(decision.action?.kind, "ChangeAccounts");
});

test("the CRD's rule for prefixQuotas and leadership rejects exactly the versions that lack them", () => {
  const rules = JSON.stringify(clusterSpec.json["x-kubernetes-validations"]);
  const [, pattern = ""] = /has\(self.leadership\)\) \|\| !self.version.matches\('(.+?)'\)/.exec(rules) ?? [];
  for (const version of ["0.1.0", "0.2.9", "0.3.0", "0.10.0", "0.20.0", "1.0.0"]) {
    assert.equal(RegExp(pattern).test(version), !supports(version, "liveSettings"), version);
  }
});
