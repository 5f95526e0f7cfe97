// The dependencies of the snapshot, restore and archive reconciles, and the checks that they share.

import type { ArtifactSource, SecretRef } from "../api/artifact.ts";
import type { ArchiveStatus } from "../api/backup-spec.ts";
import { group, labels } from "../api/group.ts";
import type { KubeClient } from "../kube/client.ts";
import { type KubeObject, kinds, type Resource } from "../kube/objects.ts";
import { findBrokenReference, type References } from "../kube/references.ts";
import { rejectionOfPod } from "../kube/rejection.ts";
import { listObjects } from "../kube/requests.ts";
import { lastWarningOf } from "../kube/warnings.ts";
import type { Clock } from "../lib/clock.ts";
import { loginRefOf } from "../model/accounts.ts";
import type { Cluster } from "../model/objects.ts";
import type { Settings } from "../model/observation.ts";
import type { JobFact, Restore } from "../model/snapshot-objects.ts";
import { referencesOf, serviceAccountError } from "../render/artifact.ts";
import { imageError } from "../render/image.ts";
import type { Obstacle, SnapshotObservation } from "./decide/decide-snapshot.ts";
import { type Caches, hasLiveAgent, jobsOf, type ObjectKey } from "./read.ts";

/** The last status of each archive, by NAMESPACE/NAME of its cluster. */
export type ArchiveStatusCache = Map<
  string,
  {
    readonly uid: string;
    readonly status: ArchiveStatus;
    /** The message with which an admission policy denied the archiver's anti-affinity in the last reconcile. */
    readonly affinityDenial?: string | undefined;
  }
>;

export interface SnapshotPorts {
  /** This client rejects writes while this operator is not the leader. */
  readonly client: KubeClient;
  readonly caches: Caches;
  readonly clock: Clock;
  readonly settings: Settings;
  readonly archives: ArchiveStatusCache;
  /** Gets a path from ADDRESS:PORT over HTTP. Resolves to undefined when that fails. */
  readonly fetchPage: (address: string, path: string) => Promise<string | undefined>;
  readonly recordEvent: (
    resource: Resource,
    about: KubeObject,
    event: { readonly type: "Normal" | "Warning"; readonly reason: string; readonly message: string },
  ) => void;
}

/** An operator whose lastProbeTime is this old no longer manages the cluster. Clock skew is assumed to be smaller. */
const operatorTimeoutMs = 15 * 60_000;

/** Whether another live operator manages the cluster, and with it the cluster's snapshots, schedules and restores. */
export function isManagedByOtherOperator(
  { clock, settings }: SnapshotPorts,
  cluster: Cluster | undefined,
): boolean {
  const { operator, lastProbeTime = "" } = cluster?.status ?? {};
  if (operator === undefined || operator === settings.operator) return false;
  return clock.wallMs() - Date.parse(lastProbeTime) < operatorTimeoutMs;
}

/** Checks a Job's image, ServiceAccount, Secrets and PVCs, so that the Job does not hang until its deadline. */
export async function findObstacle(
  { client, settings }: SnapshotPorts,
  cluster: Cluster | undefined,
  {
    namespace,
    source,
    identitySecretRef,
  }: {
    readonly namespace: string;
    readonly source: ArtifactSource;
    readonly identitySecretRef?: SecretRef | undefined;
  },
): Promise<Obstacle | undefined> {
  const image = imageError(cluster, settings);
  if (image !== undefined) return { reason: "ImageNotAllowed", message: image, mayAppear: false };
  const identity = serviceAccountError(source, settings);
  if (identity !== undefined)
    return { reason: "ServiceAccountNotAllowed", message: identity, mayAppear: false };
  const { secrets, pvcs } = referencesOf(source, identitySecretRef);
  const broken = await findBrokenReference(client, namespace, {
    secrets: [...secrets, ...loginReferenceOf(cluster)],
    pvcs,
  });
  if (broken === undefined) return undefined;
  return { ...broken, mayAppear: broken.reason === "SecretMissing" || broken.reason === "ClaimMissing" };
}

/** Returns the Jobs of a snapshot, restore or archive. For a Job without a Pod, the cause is read from its Events. */
export async function jobsFor(
  { client, caches }: { readonly client: KubeClient; readonly caches: Pick<Caches, "jobs" | "pods"> },
  object: { readonly metadata: ObjectKey },
): Promise<readonly JobFact[]> {
  const { namespace } = object.metadata;
  return Promise.all(
    jobsOf(caches, object).map(async (job) => {
      if (job.outcome !== "Active" || job.isRunning || job.isTerminating || job.problem) return job;
      const event = await lastWarningOf(client, kinds.job, { namespace, name: job.name, uid: job.uid });
      return event === undefined ? job : { ...job, problem: rejectionOfPod(event) };
    }),
  );
}

/** Reads who may still write or need a snapshot's file. A cache could lack one of them, so this asks the API server. */
export async function usersOfFile(
  { client, clock }: SnapshotPorts,
  snapshot: { readonly metadata: ObjectKey },
): Promise<Pick<SnapshotObservation, "jobs" | "hasLiveAgent" | "restores">> {
  const { namespace, name } = snapshot.metadata;
  const own = { namespace, labelSelector: `${labels.snapshot}=${name}` };
  const [jobs, pods] = [await listObjects(client, kinds.job, own), await listObjects(client, kinds.pod, own)];
  return {
    jobs: await jobsFor({ client, caches: { jobs: () => jobs, pods: () => pods } }, snapshot),
    hasLiveAgent: hasLiveAgent(pods, clock.wallMs()),
    restores: await listObjects<Restore>(client, kinds.restore, { namespace }),
  };
}

/** Describes the credentials Secret for `findBrokenReference`, which rejects it if it belongs to another cluster. */
function loginReferenceOf(cluster: Cluster | undefined): References["secrets"] {
  const ref = cluster === undefined ? undefined : loginRefOf(cluster);
  if (cluster === undefined || ref === undefined) return [];
  const { name, uid } = cluster.metadata;
  const onlyOf = { group, uid, label: { name: labels.cluster, value: name } };
  return [{ name: ref.secret, keys: [], isOptional: true, onlyOf }];
}
