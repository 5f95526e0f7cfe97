import assert from "node:assert/strict";
import { test } from "node:test";
import type { Observation } from "../../../model/observation.ts";
import { decide } from "../../decide/decide.ts";
import { observationOf } from "../../decide/testing/situation.ts";

function conditionIn(observation: Observation) {
  return decide(observation).status.conditions?.find(({ type }) => type === "SpecPlausible");
}

const templateWith = (more: object) => ({ template: { terminationGracePeriodSeconds: 30, ...more } });
const byteFields: Readonly<Record<string, (value: string | number) => object>> = {
  "storage.size": (size) => ({ storage: { size, reclaimPolicy: "Retain" } }),
  "template.resources.limits.memory": (memory) =>
    templateWith({ resources: { limits: { memory, cpu: "500m" } } }),
  "template.resources.requests.ephemeral-storage": (value) =>
    templateWith({ resources: { requests: { "ephemeral-storage": value } } }),
  "template.resources.limits.hugepages-2Mi": (value) =>
    templateWith({ resources: { limits: { "hugepages-2Mi": value } } }),
  "template.agentResources.requests.memory": (memory) =>
    templateWith({ agentResources: { requests: { memory } } }),
  "prefixQuotas[1].bytes": (bytes) => ({
    prefixQuotas: [
      { prefix: "/a", keys: 1 },
      { prefix: "/b", bytes },
    ],
  }),
  "maintenance.defrag.freeSpaceAbove": (freeSpaceAbove) => ({
    maintenance: { defrag: { freeSpaceAbove, minReclaim: "32Mi" } },
  }),
  "maintenance.defrag.minReclaim": (minReclaim) => ({ maintenance: { defrag: { minReclaim } } }),
};

for (const [field, specOf] of Object.entries(byteFields)) {
  test(`reports milli-units in spec.${field}`, () => {
    const of = (value: string | number) => conditionIn(observationOf({ spec: specOf(value) }));
    assert.equal(
      of("512m")?.message,
      `spec.${field} is 512m, which is 0.512 bytes: use a unit such as Mi or Gi`,
    );
    // Kubernetes prints 1.1Gi in milli-units.
    for (const value of ["512Mi", "512M", "1181116006400m", 2 ** 30]) assert.equal(of(value)?.status, "True");
    const isLimitOfData = /^(prefixQuotas|maintenance)/.test(field);
    assert.equal(of(512)?.reason, isLimitOfData ? "Plausible" : "TinyQuantity", "without a unit");
  });
}

function withZones(
  preferredZones: readonly string[],
  zones: readonly string[],
  replicas = zones.length,
): Observation {
  const observation = observationOf({ replicas, spec: { leadership: { preferredZones } } });
  return { ...observation, zones: Object.fromEntries(zones.map((zone, slot) => [`c-${slot}`, zone])) };
}

test("reports a preferred zone in which no member runs, and lists the members' zones", () => {
  const { reason, message } = conditionIn(withZones(["a", "bb"], ["b", "a", "b"])) ?? {};
  assert.deepEqual(
    [reason, message],
    [
      "ZoneWithoutMembers",
      "spec.leadership.preferredZones names bb, where no member runs; the members are in a, b",
    ],
  );
  assert.match(conditionIn(withZones(["a"], ["", "", ""]))?.message ?? "", /nodes have no label topology/);
  assert.equal(conditionIn(withZones(["b", "a"], ["a", "b", "c"]))?.status, "True");
});

test("a cluster with fewer members than preferred zones is only reported if a member is in none of them", () => {
  assert.equal(conditionIn(withZones(["a", "b", "c"], ["b"]))?.status, "True");
  assert.equal(conditionIn(withZones(["a", "b", "c"], ["d"]))?.status, "False");
});

test("the result for the zones stays the same while a member's zone is unknown", () => {
  assert.equal(conditionIn(withZones(["c"], ["a", "b"], 3))?.status, "True");
  const wrong = withZones(["cc"], ["a", "b", "c"]);
  const cluster = { ...wrong.cluster, status: decide(wrong).status };
  for (const zones of [undefined, { "c-0": "a" }]) {
    assert.deepEqual(conditionIn({ ...wrong, cluster, zones }), conditionIn(wrong));
  }
  const corrected = { ...withZones(["c"], ["a", "b", "c"]).cluster, status: cluster.status };
  const metadata = { ...corrected.metadata, generation: 99 };
  assert.equal(
    conditionIn({ ...wrong, cluster: { ...corrected, metadata }, zones: undefined })?.status,
    "True",
  );
});

test("reports a bootstrap for recovery that reads another place than the backups go to", () => {
  const [here, there] = [{ pvc: { claimName: "here" } }, { pvc: { claimName: "there" } }];
  const scheduled = (schedule: string, minute: number, destination: object) => ({
    metadata: {
      name: `${schedule}-${minute}`,
      creationTimestamp: `2026-01-01T00:0${minute}:00Z`,
      labels: { "etcdlike.io/schedule": schedule },
    },
    spec: { clusterRef: { name: "c" }, destination },
  });
  const reasonOf = (source: object, more: object, ...snapshots: readonly object[]) => {
    const bootstrap = { restoreFrom: { ifNoBackup: "StartEmpty", bumpRevision: 1, ...source } };
    const observation = observationOf({ spec: { bootstrap, ...more } as object });
    return conditionIn({ ...observation, snapshots: snapshots as Observation["snapshots"] })?.reason;
  };
  const latest = { latest: here };
  assert.equal(reasonOf(latest, {}), "Plausible");
  assert.equal(reasonOf(latest, {}, scheduled("a", 1, here), scheduled("b", 2, there)), "Plausible");
  assert.equal(reasonOf(latest, {}, scheduled("a", 2, there), scheduled("a", 1, here)), "BackupsElsewhere");
  assert.equal(reasonOf({ ...latest, ifNoBackup: "Wait" }, {}, scheduled("a", 1, there)), "Plausible");
  const archived = (destination: object) => ({ backup: { continuous: { destination } } });
  assert.equal(reasonOf({ archive: here }, archived(here)), "Plausible");
  assert.equal(reasonOf({ archive: here }, archived(there)), "BackupsElsewhere");
  assert.equal(reasonOf({ archive: here }, {}), "BackupsElsewhere");
});
