// Decides the next step for the Deployment that runs a cluster's archiver. The function is pure.
import type * as k8s from "../../lib/manifests.ts";
import { strategicMerge } from "../../lib/strategic-merge.ts";
import type { ArchiverReport } from "../../model/archiver-report.ts";
import type { ArchiveCode } from "../../model/causes.ts";
import type { Cluster } from "../../model/objects.ts";
import type { Settings } from "../../model/observation.ts";
import type { ArchiverFact, ArchiverPod } from "../../model/snapshot-objects.ts";
import { type ArchiveConfig, type ArchiveJob, archiverOf } from "../../render/archive.ts";
import { repositoryOf } from "../../render/image.ts";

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
  readonly report?: ArchiveMessage | undefined;
}

/** The message of status.archive, and its cause. */
export interface ArchiveMessage {
  readonly cause: ArchiveCode;
  readonly message: string;
}

export function notRunning(message: string): ArchiveMessage {
  return { cause: "ArchiverNotRunning", message };
}

export interface ArchiverObservation {
  readonly nowMs: number;
  readonly deployment: ArchiverFact | undefined;
  readonly pods: readonly ArchiverPod[];
  /** The archiver's status report; undefined if no archiver has responded. */
  readonly report: ArchiverReport | undefined;
  /** Set if an admission policy has just denied the Deployment with its anti-affinity. */
  readonly isAffinityDenied?: boolean;
}

/** A Pod that is still terminating this long after its grace period is presumed to be on a lost node. */
const stuckAfterMs = 10_000;
const starting = notRunning("starting the archiver");

/** Decides the next action for the archiver. `adoptableClusterId` is a new cluster ID that it must switch to. */
export function decideArchiver(
  config: ArchiveConfig,
  { nowMs, deployment, pods, report, isAffinityDenied }: ArchiverObservation,
  adoptableClusterId: string | undefined,
): Step {
  // Force-delete a Pod on a lost node, because the anti-affinity would keep its replacement Pending.
  const lost = pods.find(({ graceEndsAt }) => graceEndsAt && nowMs - Date.parse(graceEndsAt) > stuckAfterMs);
  if (lost !== undefined) return { action: deletionOf("pod", lost), report: starting };
  const { name, hash, body } = archiverOf(config, adoptableClusterId);
  // The cluster ID is not in the template hash: adding it needs an update, but dropping it causes no restart.
  const lacksClusterId =
    adoptableClusterId !== undefined && adoptableClusterId !== deployment?.adoptableClusterId;
  if (deployment?.hash !== hash || !deployment.hasOneReplica || lacksClusterId) {
    const replaces = deployment?.resourceVersion;
    // GKE Autopilot rejects the anti-affinity. It only keeps two archivers from overlapping during an eviction.
    const admissible = isAffinityDenied === true ? withoutAffinity(body) : body;
    return { action: { kind: "PutDeployment", body: admissible, replaces }, report: starting };
  }
  const pod = pods.find((one) => one.hash === hash && one.graceEndsAt === undefined);
  if (pod === undefined)
    return {
      report: deployment.problem
        ? notRunning(`the archiver's Pod is rejected: ${deployment.problem}`)
        : starting,
    };
  if (report === undefined) {
    const why = pod.problem ?? `see the logs of Deployment ${name}`;
    return { report: notRunning(`the archiver does not respond: ${why}`) };
  }
  const message = report.problems.join("; ");
  return message === "" ? {} : { report: { cause: "ArchiverFailing", message } };
}

function withoutAffinity(body: k8s.Deployment): k8s.Deployment {
  return strategicMerge(body, { spec: { template: { spec: { affinity: null } } } }) as k8s.Deployment;
}

/**
 * Returns the cluster with the archiver's current image in its spec, until a member is healthy with the declared image.
 * The old Pod stops before the new one starts, so an image that does not work would otherwise stop the archiving.
 */
export function withWorkingImage(
  cluster: Cluster,
  settings: Settings,
  deployment: ArchiverFact | undefined,
): Cluster {
  const { metadata, spec, status = {} } = cluster;
  const { observedGeneration, updatedReplicas = 0, readyReplicas = 0, replicas = 0 } = status;
  // The two counts can only exceed the number of members if one member is both updated and healthy.
  const isProven = observedGeneration === metadata.generation && updatedReplicas + readyReplicas > replicas;
  const continuous = spec.backup?.continuous;
  if (isProven || deployment === undefined || continuous === undefined) return cluster;
  if (deployment.hash === archiverOf({ cluster, spec: continuous, settings }).hash) return cluster;
  const repository = repositoryOf(deployment.image);
  const [tag = "", digest] = deployment.image.slice(repository.length).split("@");
  const { digest: _, ...image } = spec.image;
  const version = tag.slice(1) || (status.settledVersion ?? spec.version);
  return {
    ...cluster,
    spec: { ...spec, version, image: { ...image, repository, ...(digest && { digest }) } },
  };
}

export function deletionOf(
  of: "job" | "deployment" | "pod",
  object: { readonly name: string; readonly uid: string } | undefined,
): ArchiveAction | undefined {
  return object && { kind: "Delete", of, name: object.name, uid: object.uid };
}
