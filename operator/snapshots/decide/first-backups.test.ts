// Tests when a restore is complete, once its cluster serves.
import assert from "node:assert/strict";
import { test } from "node:test";
import { observationOf } from "../../clusters/decide/testing/situation.ts";
import type { Cluster } from "../../model/objects.ts";
import type { Restore, Schedule, Snapshot } from "../../model/snapshot-objects.ts";
import { decideRestore, type RestoreObservation } from "./decide-restore.ts";

const [earlier, justNow, now] = ["2026-01-01T11:30:00Z", "2026-01-01T11:59:00Z", "2026-01-01T12:00:00Z"];
const [clusterRef, destination] = [{ name: "c" }, { pvc: { claimName: "backups" } }];
const metadata = { name: "back", namespace: "default", uid: "uid-r", creationTimestamp: justNow };
const template = { destination, deletionPolicy: "Retain", activeDeadlineSeconds: 60 } as const;
const fromSnapshot = { source: { pvc: { claimName: "backups", path: "c/old.db" } } };

interface Given extends Partial<RestoreObservation> {
  /** The default is a survivor. */
  readonly source?: object;
  /** The ID of the cluster with which the archive ends, if there is an archive. */
  readonly archived?: string;
  readonly completedAt?: string;
}

/** Returns the phase of a restore that has formed the cluster "b", and the location that its message names. */
function outcomeOf({ source = { survivor: {} }, archived, completedAt = justNow, ...given }: Given): string {
  const point = { time: earlier, revision: 1 };
  const archive = {
    uri: "",
    enabledAt: earlier,
    ranges: [{ timeline: 1, clusterId: archived ?? "", first: point, last: point }],
  };
  const status = { clusterId: "b", archive, lastRestore: { name: "back", uid: "uid-r", completedAt } };
  const backup = { continuous: { destination } } as NonNullable<Cluster["spec"]["backup"]>;
  const { phase, conditions = [] } = decideRestore({
    nowMs: Date.parse(now),
    restore: { metadata, spec: { clusterRef, ...source } } as Restore,
    cluster: observationOf({ status, spec: archived === undefined ? {} : { backup } }).cluster,
    schedules: [{ metadata, spec: { clusterRef, template } } as Schedule],
    snapshots: [],
    jobs: [],
    ...given,
  }).status;
  return `${phase}${/ in \S+/.exec(conditions[0]?.message ?? "")?.[0] ?? ""}`;
}

const taken = (phase: "Succeeded" | "Failed"): readonly Snapshot[] => [
  { metadata, spec: { clusterRef, ...template }, status: { phase, clusterId: "b" } },
];

test("a restore is complete when each backup location has its record or a backup of the new cluster", () => {
  assert.equal(outcomeOf({ source: fromSnapshot }), "Succeeded");
  assert.equal(
    outcomeOf({ source: fromSnapshot, archived: "a" }),
    "Restoring in pvc://backups/default.c.archive",
  );
  assert.equal(outcomeOf({ source: fromSnapshot, archived: "b" }), "Succeeded");
  assert.equal(outcomeOf({}), "Restoring in pvc://backups/c");
  assert.equal(outcomeOf({ snapshots: taken("Succeeded") }), "Succeeded");
});

test("a restore names the location and stops waiting after a failure, after a time, and for another restore", () => {
  for (const given of [{ snapshots: taken("Failed") }, { completedAt: earlier }, { hasSuccessor: true }])
    assert.equal(outcomeOf(given), "Succeeded in pvc://backups/c");
});
