import assert from "node:assert/strict";
import { test } from "node:test";
import type * as k8s from "../lib/manifests.ts";
import { fitsQuotas } from "./quota-headroom.ts";

type Spec = NonNullable<k8s.StoredPod["spec"]>;

const verdictOf = (requested: Record<string, string>) =>
  ({ kind: "Exceeded", name: "q", requested }) as const;

function quotaOf(resource: string, used: string, hard: string, name = "q", spec = {}): k8s.StoredQuota {
  return { metadata: { name }, spec, status: { used: { [resource]: used }, hard: { [resource]: hard } } };
}

function podOf(cpu: string, memory: string): Spec {
  return { containers: [{ name: "member", resources: { requests: { cpu, memory }, limits: { memory } } }] };
}

const old = podOf("500m", "1Gi");
const fits = (
  quotas: readonly k8s.StoredQuota[],
  wanted: Spec,
  leaving = [old],
  verdict = verdictOf({ pods: "1" }),
) => fitsQuotas(quotas, { wanted, leaving: leaving.map((spec) => ({ spec, phase: "Running" })), verdict });

test("a Pod fits the ResourceQuota if the Pod that it replaces frees enough resources", () => {
  const table = [
    ["pods", "1", "1", old, true],
    ["pods", "4", "3", old, false],
    ["requests.cpu", "1", "1", old, true],
    ["cpu", "1", "1", podOf("501m", "1Gi"), false],
    ["limits.memory", "2Gi", "3Gi", podOf("1", "2Gi"), true],
    ["requests.memory", "1Gi", "8Gi", podOf("1", "64Gi"), false],
    ["services", "9", "1", old, true],
  ] as const;
  for (const [resource, used, hard, wanted, expected] of table)
    assert.equal(fits([quotaOf(resource, used, hard)], wanted), expected, `${resource} ${used}/${hard}`);
  assert.ok(fits([quotaOf("memory", "2Gi", "2Gi")], podOf("1", "2Gi"), [old, old]));
});

test("a Pod must fit every quota whose scope includes it, whichever one the rejection names", () => {
  const beside = (spec: object, wanted = podOf("1", "2Gi")) =>
    fits([quotaOf("pods", "3", "3"), quotaOf("memory", "3Gi", "3Gi", "other", spec)], wanted);
  const ofClass = (operator: string, values?: readonly string[]) => ({
    scopeSelector: { matchExpressions: [{ scopeName: "PriorityClass", operator, values }] },
  });
  assert.equal(beside({}, old), true);
  for (const spec of [
    {},
    { scopes: ["NotTerminating", "NotBestEffort"] },
    ofClass("NotIn", ["high"]),
    ofClass("DoesNotExist"),
  ])
    assert.equal(beside(spec), false, JSON.stringify(spec));
  for (const spec of [
    { scopes: ["Terminating"] },
    { scopes: ["BestEffort"] },
    ofClass("In", ["high"]),
    ofClass("Exists"),
  ])
    assert.equal(beside(spec), true, JSON.stringify(spec));
  assert.equal(
    beside(ofClass("In", ["high"]), { ...old, priorityClassName: "high" }),
    false,
    "the old Pod frees nothing there",
  );
});

test("believes the rejection's figures, which include what admission adds", () => {
  const bare = { containers: [{ name: "member" }] };
  const full = [quotaOf("requests.cpu", "2", "2")];
  assert.equal(fits(full, bare, [old], verdictOf({ "requests.cpu": "500m" })), true);
  assert.equal(fits(full, bare, [old], verdictOf({ "requests.cpu": "2" })), false);
  const other = [quotaOf("cpu", "2", "4"), quotaOf("requests.cpu", "2", "2", "other")];
  assert.equal(fits(other, bare, [old], verdictOf({ cpu: "1" })), false, "they hold for every quota");
  assert.equal(fits(full, { containers: [{ name: "member", resources: { limits: { cpu: "1" } } }] }), false);
});

test("the quota that the rejection names is in scope, and a Pod frees only a quota that is known to count it", () => {
  const term = { topologyKey: "zone", namespaces: ["apps"] };
  const across = {
    ...old,
    affinity: { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } },
  };
  const fitsIn = (scope: string, leaving: Spec) =>
    fits([quotaOf("pods", "1", "1", "q", { scopes: [scope] })], old, [leaving]);
  assert.deepEqual(
    [fitsIn("CrossNamespacePodAffinity", across), fitsIn("CrossNamespacePodAffinity", old)],
    [true, false],
  );
  assert.deepEqual([fitsIn("NotTerminating", old), fitsIn("OfALaterRelease", old)], [true, false]);
  const leaving = [{ spec: old, phase: "Failed" }];
  assert.ok(
    !fitsQuotas([quotaOf("pods", "1", "1")], { wanted: old, leaving, verdict: verdictOf({ pods: "1" }) }),
  );
});

test("counts init containers when they need more than the other containers", () => {
  const fitsWith = (memory: string, restartPolicy?: string) => {
    const initContainers = [
      { name: "init", resources: { requests: { memory } }, ...(restartPolicy && { restartPolicy }) },
    ];
    return fits([quotaOf("memory", "7Gi", "9Gi")], { ...old, initContainers });
  };
  assert.deepEqual([fitsWith("3Gi"), fitsWith("4Gi")], [true, false]);
  assert.deepEqual([fitsWith("2Gi", "Always"), fitsWith("3Gi", "Always")], [true, false]);
});

test("assumes that a Pod does not fit if the rejection names an unknown quota", () => {
  assert.ok(!fits([quotaOf("pods", "1", "9", "another")], old));
});
