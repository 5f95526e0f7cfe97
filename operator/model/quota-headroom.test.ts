import assert from "node:assert/strict";
import { test } from "node:test";
import { fitsQuotaWithout, type PodResources } from "./quota-headroom.ts";

const rejection = (requested: string, used: string, limited: string) =>
  `pods "c-0" is forbidden: exceeded quota: q, requested: ${requested}, used: ${used}, limited: ${limited} (403 Forbidden)`;

function podOf(cpu: string, memory: string): PodResources {
  return { containers: [{ resources: { requests: { cpu, memory }, limits: { memory } } }] };
}

test("a Pod fits the ResourceQuota if the Pod that it replaces frees enough resources", () => {
  const old = podOf("500m", "1Gi");
  const table: readonly (readonly [string, string, string, boolean])[] = [
    ["pods=1", "pods=1", "pods=1", true],
    ["requests.cpu=500m", "requests.cpu=1", "requests.cpu=1", true],
    ["cpu=501m", "cpu=1", "cpu=1", false],
    ["limits.memory=2Gi,pods=1", "limits.memory=2Gi,pods=3", "limits.memory=3Gi,pods=3", true],
    ["limits.memory=2Gi,pods=1", "limits.memory=2Gi,pods=4", "limits.memory=3Gi,pods=3", false],
    ["requests.memory=64Gi", "requests.memory=1Gi", "requests.memory=8Gi", false],
    ["requests.example.com/disk=1", "requests.example.com/disk=1", "requests.example.com/disk=1", false],
  ];
  for (const [requested, used, limited, fits] of table) {
    assert.equal(fitsQuotaWithout([old], rejection(requested, used, limited)), fits, requested);
  }
  assert.ok(fitsQuotaWithout([old, old], rejection("memory=2Gi", "memory=2Gi", "memory=2Gi")));
});

test("counts init containers when they need more than the other containers", () => {
  const resources = { requests: { memory: "3Gi" } };
  const needs = (amount: string, pod: PodResources) =>
    fitsQuotaWithout([pod], rejection(`memory=${amount}`, "memory=9Gi", "memory=9Gi"));
  const restored = { ...podOf("1", "1Gi"), initContainers: [{ resources }] };
  assert.deepEqual([needs("3Gi", restored), needs("4Gi", restored)], [true, false]);
  const besideOthers = { ...restored, initContainers: [{ resources, restartPolicy: "Always" }] };
  assert.deepEqual([needs("4Gi", besideOthers), needs("5Gi", besideOthers)], [true, false]);
});

test("assumes that a Pod does not fit if the quota error contains no amounts", () => {
  assert.ok(!fitsQuotaWithout([podOf("1", "1Gi")], "failed quota: q: must specify limits.memory"));
});
