// Custom resources for the plugin's tests. A cluster's status comes from the operator's `decide`.

import type { Condition } from "../../api/conditions.ts";
import { decide } from "../../clusters/decide/decide.ts";
import { nowMs, observationOf, type Situation } from "../../clusters/decide/testing/situation.ts";
import { secondTime } from "../../lib/time.ts";
import type { Cluster } from "../../model/objects.ts";
import type { Schedule, Snapshot } from "../../model/snapshot-objects.ts";

export function clusterIn(situation: Situation): Cluster {
  const observation = observationOf({ status: { quotaBackendBytes: 2 ** 28 }, ...situation });
  return { ...observation.cluster, status: decide(observation).status };
}

const storedAs = (claimName: string) =>
  ({ destination: { pvc: { claimName } }, deletionPolicy: "Delete", activeDeadlineSeconds: 3_600 }) as const;

/** Returns a schedule whose destination is a PVC of the same name. */
export function scheduleNamed(name: string): Schedule {
  return {
    metadata: { name, namespace: "apps", uid: name },
    spec: {
      clusterRef: { name: "c" },
      schedule: "0 3 * * *",
      timeZone: "Etc/UTC",
      suspend: false,
      concurrencyPolicy: "Forbid",
      template: storedAs(name),
      retention: {},
    },
  };
}

interface SnapshotOptions {
  readonly ageMinutes: number;
  readonly failure?: string;
  readonly isRunning?: boolean;
  readonly labels?: Readonly<Record<string, string>>;
  readonly cluster?: string;
  readonly clusterId?: string;
}

/** Returns a verified snapshot of revision 10, unless the options make it failed or running. */
export function snapshotNamed(name: string, options: SnapshotOptions): Snapshot {
  const { ageMinutes, failure, isRunning, labels = {}, cluster = "c", clusterId = "0" } = options;
  const creationTimestamp = secondTime(nowMs - ageMinutes * 60_000);
  const condition = (type: string, status: Condition["status"], reason: string, message = "") => ({
    type,
    status,
    reason,
    message,
    lastTransitionTime: creationTimestamp,
  });
  const snapshot = {
    metadata: { name, namespace: "apps", uid: name, creationTimestamp, labels },
    spec: { clusterRef: { name: cluster }, ...storedAs(name) },
  };
  if (isRunning === true)
    return {
      ...snapshot,
      status: { phase: "Running", conditions: [condition("Complete", "False", "Running")] },
    };
  if (failure !== undefined)
    return {
      ...snapshot,
      status: { phase: "Failed", conditions: [condition("Complete", "False", "JobFailed", failure)] },
    };
  const conditions = [condition("Complete", "True", "Stored"), condition("Verified", "True", "Restored")];
  const artifact = { uri: `pvc://${name}/file.db`, sizeBytes: 1, sha256: "" };
  return {
    ...snapshot,
    status: { phase: "Succeeded", revision: 10, totalKeys: 4, clusterId, artifact, conditions },
  };
}
