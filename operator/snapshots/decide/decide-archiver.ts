// Decides the next step for the Deployment that runs a cluster's archiver. The function is pure.
import type * as k8s from "../../lib/manifests.ts";
import type { ArchiverReport } from "../../model/archiver-report.ts";
import type { ArchiverFact, ArchiverPod, JobFact } from "../../model/snapshot-objects.ts";
import { type Archived, type ArchiveJob, archiverOf, dueMsOfJob } from "../../render/archive.ts";

export type ArchiveAction =
  | { readonly kind: "CreateJob"; readonly job: ArchiveJob }
  | {
      readonly kind: "PutDeployment";
      readonly body: k8s.Deployment;
      readonly replaces: string | undefined;
    }
  | {
      readonly kind: "Delete";
      readonly of: "job" | "deployment" | "pod";
      readonly name: string;
      readonly uid: string;
    };

export interface Step {
  readonly action?: ArchiveAction | undefined;
  readonly message?: string | undefined;
}

export interface ArchiverObservation {
  readonly nowMs: number;
  readonly deployment: ArchiverFact | undefined;
  readonly pods: readonly ArchiverPod[];
  /** The Jobs with the archive's label that are not being deleted. */
  readonly jobs: readonly JobFact[];
  /** Undefined if no archiver has responded. */
  readonly report: ArchiverReport | undefined;
}

/** A kubelet removes a Pod within this time after its grace period, unless the node is lost. */
const overdueMs = 10_000;
const starting = "starting the archiver";

/** `adoptableClusterId` is the ID of a cluster that the archiver must now accept. */
export function stepOfArchiver(
  archived: Archived,
  { nowMs, deployment, pods, jobs, report }: ArchiverObservation,
  adoptableClusterId: string | undefined,
): Step {
  // The anti-affinity would keep the next Pod pending for as long as the node is unreachable.
  const lost = pods.find(({ graceEndsAt }) => graceEndsAt && nowMs - Date.parse(graceEndsAt) > overdueMs);
  if (lost !== undefined) return { action: deletionOf("pod", lost), message: starting };
  const { name, hash, body } = archiverOf(archived, adoptableClusterId);
  // The template hash omits the adoptable cluster ID. The ID stays until the next update, to avoid a restart.
  const lacksClusterId =
    adoptableClusterId !== undefined && adoptableClusterId !== deployment?.adoptableClusterId;
  if (deployment?.hash !== hash || !deployment.hasOneReplica || lacksClusterId) {
    const replaces = deployment?.resourceVersion;
    return { action: { kind: "PutDeployment", body, replaces }, message: starting };
  }
  const pod = pods.find((one) => one.hash === hash && one.graceEndsAt === undefined);
  if (pod === undefined)
    return {
      message: deployment.problem ? `the archiver's Pod is rejected: ${deployment.problem}` : starting,
    };
  // Jobs of 0.2.0 are deleted once the Deployment has a Pod. A running rehearsal would block it, and is rerun later.
  const old =
    jobs.find(
      (job) => dueMsOfJob(archived.cluster, job.name) && pods.some(({ ownerUid }) => ownerUid === job.uid),
    ) ?? jobs.find((job) => dueMsOfJob(archived.cluster, job.name) === undefined);
  if (old !== undefined) return { action: deletionOf("job", old), message: starting };
  if (report !== undefined) return { message: report.problems.join("; ") || undefined };
  return { message: `the archiver does not respond: ${pod.problem ?? `see the logs of Deployment ${name}`}` };
}

export function deletionOf(
  of: "job" | "deployment" | "pod",
  object: { readonly name: string; readonly uid: string } | undefined,
): ArchiveAction | undefined {
  return object && { kind: "Delete", of, name: object.name, uid: object.uid };
}
