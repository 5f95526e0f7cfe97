import assert from "node:assert/strict";
import { test } from "node:test";
import type * as k8s from "../lib/manifests.ts";
import { fitsQuotas } from "./quota-headroom.ts";

type Spec = NonNullable<k8s.StoredPod["spec"]>;

const rejection =
  'pods "c-0" is forbidden: exceeded quota: q, requested: pods=1, used: pods=3, limited: pods=3';

function quotaOf(resource: string, used: string, hard: string, name = "q", spec = {}): k8s.StoredQuota {
  return { metadata: { name }, spec, status: { used: { [resource]: used }, hard: { [resource]: hard } } };
}

function podOf(cpu: string, memory: string): Spec {
  return { containers: [{ name: "member", resources: { requests: { cpu, memory }, limits: { memory } } }] };
}

const old = podOf("500m", "1Gi");
const fits = (quotas: readonly k8s.StoredQuota[], wanted: Spec, leaving = [old]) =>
  fitsQuotas(quotas, { wanted, leaving, rejection });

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

test("expects the defaults and sidecars that admission gave the old Pod", () => {
  const full = [quotaOf("requests.cpu", "2", "2")];
  const injected = {
    containers: [...(old.containers ?? []), { name: "proxy", resources: { requests: { cpu: "1" } } }],
  };
  assert.equal(fits(full, podOf("600m", "1Gi"), [injected]), false);
  assert.equal(fits(full, { containers: [{ name: "member" }] }, [injected]), true);
  assert.equal(fits(full, { containers: [{ name: "member", resources: { limits: { cpu: "1" } } }] }), false);
});

test("counts init containers when they need more than the other containers", () => {
  const resources = { requests: { memory: "3Gi" } };
  const needs = (amount: string, restartPolicy?: string) => {
    const initContainers = [{ name: "init", resources, ...(restartPolicy && { restartPolicy }) }];
    return fits([quotaOf("memory", "9Gi", "9Gi")], podOf("1", amount), [{ ...old, initContainers }]);
  };
  assert.deepEqual([needs("3Gi"), needs("4Gi")], [true, false]);
  assert.deepEqual([needs("1Gi", "Always"), needs("2Gi", "Always")], [true, false]);
});

test("assumes that a Pod does not fit if the rejection is not about the amounts of a known quota", () => {
  assert.ok(!fits([quotaOf("pods", "1", "9", "another")], old));
  const unspecified = "failed quota: q: must specify limits.memory";
  assert.ok(
    !fitsQuotas([quotaOf("pods", "1", "9")], { wanted: old, leaving: [old], rejection: unspecified }),
  );
});
