// The types for the status page's inputs and for the problems that it reports.

import type { Condition } from "../../api/conditions.ts";
import { etcdDefaultQuotaBytes } from "../../model/disk-space.ts";
import type { Cluster } from "../../model/objects.ts";
import { tooOldConditionOf } from "../../model/releases.ts";
import { type Restore, type Schedule, type Snapshot, takenMsOf } from "../../model/snapshot-objects.ts";

export interface StatusFacts {
  /** The current Unix time in milliseconds. */
  readonly nowMs: number;
  readonly cluster: Cluster;
  readonly snapshots: readonly Snapshot[];
  readonly schedules: readonly Schedule[];
  readonly restores: readonly Restore[];
  /** Maps the name of each unavailable node of a member to a description, such as "is not ready". */
  readonly nodeProblems: ReadonlyMap<string, string>;
  /** The errors of failed list requests, keyed by the resource's plural name. */
  readonly listErrors: ReadonlyMap<string, string>;
}

export interface Problem {
  /** A machine-readable reason, such as QuorumLost. */
  readonly code: string;
  /** Critical: the cluster rejects writes. Notice: the state may be intended. */
  readonly severity: "Critical" | "Warning" | "Notice";
  readonly cause: string;
  /** Sentences that say what to do. */
  readonly advice: readonly string[];
}

function problemWith(severity: Problem["severity"]) {
  return (code: string, cause: string, ...advice: string[]): Problem => ({ code, severity, cause, advice });
}

export const warning = problemWith("Warning");
export const notice = problemWith("Notice");

export function conditionOf(
  { status }: { readonly status?: { readonly conditions?: readonly Condition[] } },
  type: string,
): Condition | undefined {
  return status?.conditions?.find((one) => one.type === type);
}

export function quotaBytesOf({ spec, status }: Cluster): number {
  return spec.options.quotaBackendBytes ?? status?.quotaBackendBytes ?? etcdDefaultQuotaBytes;
}

/** Returns a command line of the plugin for this cluster, in quotes. */
export function commandText({ metadata }: Cluster, command: string, ...args: readonly string[]): string {
  return `"${["kubectl etcdlike", command, metadata.name, "-n", metadata.namespace, ...args].join(" ")}"`;
}

export function newestFirst(snapshots: readonly Snapshot[]): readonly Snapshot[] {
  const kept = snapshots.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  return kept.toSorted((a, b) => takenMsOf(b) - takenMsOf(a));
}

/** Returns why a snapshot is damaged, has failed or cannot be taken; undefined if it is good or in progress. */
export function failureOf(snapshot: Snapshot): string | undefined {
  const [complete, verified] = [conditionOf(snapshot, "Complete"), conditionOf(snapshot, "Verified")];
  if (verified?.status === "False") return `is damaged: ${verified.message}`;
  if (snapshot.status?.phase === "Failed") return `failed: ${(verified ?? complete)?.message}`;
  return complete?.status === "False" && complete.reason !== "Running"
    ? `cannot be taken: ${complete.message}`
    : undefined;
}

/** Throws an Error if the operator leaves the cluster alone. A request would wait, and then run unexpectedly after the upgrade. */
export function assertNotTooOld(cluster: Cluster): void {
  const { message } = tooOldConditionOf(cluster) ?? {};
  if (message !== undefined) throw new Error(`cluster ${cluster.metadata.name} is not managed: ${message}`);
}
