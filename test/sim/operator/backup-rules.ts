// The rules for snapshots, schedules and restores. Each message begins with its rule: safety, liveness, truth or quiet.
// backup-agent.ts checks the deletion of files.
import { labels } from "../../../operator/api/group.ts";
import type { StoredObject } from "../../../operator/clusters/testing/memory-api.ts";
import { Violation } from "../../../operator/clusters/testing/violation.ts";
import type { ApiRequest } from "../../../operator/kube/client.ts";
import { kinds } from "../../../operator/kube/objects.ts";
import { conditionOf } from "../../../operator/model/conditions.ts";
import type { Cluster } from "../../../operator/model/objects.ts";
import { hasEnded, type Restore, type Snapshot } from "../../../operator/model/snapshot-objects.ts";
import type { JobController } from "./backup-jobs.ts";
import { gracePeriodMs, hasStopped, type JobKubelet, type PodRun } from "./backup-kubelet.ts";
import type { BackupOperator } from "./backup-operator.ts";
import { type BackupState, clusterName, isDeleted, isFileOf, ownerUidOf } from "./backup-world.ts";

export interface BackupParts {
  readonly state: BackupState;
  readonly jobs: JobController;
  readonly kubelet: JobKubelet;
  readonly operator: BackupOperator;
}

/** The number of rounds of reconciles with current caches after which the operator must have reacted. */
const reactionRounds = 12;

export function isGood(snapshot: Snapshot): boolean {
  return !isDeleted(snapshot) && conditionOf(snapshot, "Verified")?.status === "True";
}

/** Within a timeline the revision decides. Otherwise the operator knows only when the other snapshot was due. */
function isNewer(one: Snapshot, other: Snapshot): boolean {
  const placeOf = ({ spec, status }: Snapshot) =>
    status?.timeline && JSON.stringify([status.timeline, spec.destination]);
  // In the simulation, a snapshot's revision is the second in which it was really taken.
  const [revision = 0, otherRevision = 0] = [one.status?.revision, other.status?.revision];
  if (placeOf(one) === undefined) return one.metadata.name > other.metadata.name;
  if (placeOf(one) === placeOf(other) && revision !== otherRevision) return revision > otherRevision;
  if (placeOf(one) === placeOf(other)) return one.metadata.name > other.metadata.name;
  return (
    revision >= Date.parse(other.metadata.creationTimestamp ?? "") / 1_000 ||
    one.metadata.name > other.metadata.name
  );
}

export class BackupRules {
  readonly #parts: BackupParts;
  /** The last state of each snapshot that has ever existed, by UID. */
  readonly #snapshots = new Map<string, Snapshot>();
  /** The UIDs of the snapshots whose file a user was told about, or chose to keep. */
  readonly #leftBehind = new Set<string>();
  /** The Jobs that the operator has deleted although they had a result, as OWNER_UID/NAME. */
  readonly #discarded = new Set<string>();
  /** For how many rounds each complaint has been true. */
  #complaints = new Map<string, number>();

  constructor(parts: BackupParts) {
    this.#parts = parts;
  }

  /** Checks a change that the operator is about to request. */
  checkRequest({ method, path, body }: ApiRequest): void {
    const [plural = "", name = "", subresource] = path.split("/namespaces/")[1]?.split("/").slice(1) ?? [];
    const target = this.#parts.state.world.api.get(plural, name);
    const { preconditions, metadata } = (body ?? {}) as Partial<StoredObject> & { preconditions?: object };
    if (method === "POST" && plural === kinds.job.plural) this.#checkNewJob(body as StoredObject);
    if (method === "DELETE" && target !== undefined && target.metadata.uid === Object(preconditions).uid) {
      if (plural === kinds.job.plural) this.#checkJobDeletion(target);
      if (plural === kinds.pod.plural && !this.#parts.state.has("a policy rejects changes to Pods"))
        throw new Violation(`truth: Pod ${name} is deleted with its log`);
      if (plural === kinds.snapshot.plural) this.#checkRetention(target.metadata.uid);
    }
    const isCurrent = target !== undefined && target.metadata.resourceVersion === metadata?.resourceVersion;
    if (subresource !== "status" || !isCurrent) return;
    if (plural === kinds.snapshot.plural) this.#checkSnapshotStatus(body as Snapshot);
    if (plural !== kinds.schedule.plural && !hasEnded((target["status"] ?? {}) as Snapshot["status"]))
      this.#checkFailure(body as Snapshot | Restore);
  }

  checkEvent({ metadata }: Pick<StoredObject, "metadata">, type: string, reason: string): void {
    if (reason === "SnapshotLeftBehind") {
      if (this.#snapshots.get(metadata.uid)?.status?.artifact !== undefined)
        throw new Violation(`safety: the stored file of ${metadata.name} is left behind`);
      this.keepFileOf(metadata.uid);
    }
    if (reason.endsWith("Failed") && type !== "Warning")
      throw new Violation(`truth: the Event ${reason} is not a Warning`);
  }

  keepFileOf(uid: string): void {
    this.#leftBehind.add(uid);
  }

  /** Checks that a file outlives its snapshot only if the user knows. */
  checkFiles(): void {
    const { state } = this.#parts;
    const present = state.snapshots();
    for (const snapshot of present) this.#snapshots.set(snapshot.metadata.uid, snapshot);
    for (const [uid, snapshot] of this.#snapshots) {
      if (snapshot.spec.deletionPolicy !== "Delete" || this.#leftBehind.has(uid)) continue;
      if (present.includes(snapshot)) continue;
      for (const location of state.files.keys())
        if (isFileOf(location, snapshot)) throw new Violation(`safety: ${location} is orphaned`);
    }
  }

  /** Called after each complete round of reconciles. Checks that the operator reacts to what it can see. */
  checkReactions(): void {
    if (this.#parts.operator.hasStaleCache) return;
    const counts = new Map<string, number>();
    for (const complaint of [
      ...this.#jobComplaints(),
      ...this.#scheduleComplaints(),
      ...this.#restoreComplaints(),
    ]) {
      const count = (this.#complaints.get(complaint) ?? 0) + 1;
      if (count > reactionRounds) throw new Violation(complaint);
      counts.set(complaint, count);
    }
    this.#complaints = counts;
  }

  *#jobComplaints(): Iterable<string> {
    const { state, jobs, kubelet } = this.#parts;
    for (const job of state.world.api.all(kinds.job.plural)) {
      const { name } = job.metadata;
      const owner = this.#ownerOf(job);
      if (owner === undefined) continue;
      const isWorking =
        !hasEnded(owner.status) &&
        owner.status?.phase !== "Pending" &&
        !isDeleted(owner) &&
        /-(take|verify)$/.test(name);
      if (isWorking && jobs.runOf(job).failure !== undefined && conditionOf(owner, "Verified") === undefined)
        yield `liveness: Job ${name} has failed, but ${owner.metadata.name} does not end`;
      for (const pod of jobs.podsOf(job)) {
        const run = kubelet.runOf(pod);
        if (hasStopped(run) || run.isOnLostNode || isDeleted(pod) || run.cause === undefined) continue;
        if (run.exit !== undefined && run.exit.exitCode !== 0)
          yield `liveness: a sidecar keeps the failed Pod ${pod.metadata.name} from being retried`;
        const reason = conditionOf(owner, "Complete")?.reason;
        if (isWorking && run.phase === "Pending" && (reason === "Running" || reason === "Verifying"))
          yield `truth: ${owner.metadata.name} does not report that its Pod waits for ${run.cause}`;
      }
    }
  }

  *#scheduleComplaints(): Iterable<string> {
    const { state } = this.#parts;
    for (const { metadata, spec, status } of state.schedules()) {
      const own = state.snapshots().filter((one) => one.metadata.labels?.[labels.schedule] === metadata.name);
      const expiring = own.filter((one) => isGood(one) && !state.timelines.isKept(one.status?.clusterId));
      if (expiring.length > (spec.retention.keepLast ?? Number.POSITIVE_INFINITY) + 1)
        yield `liveness: ${metadata.name} keeps more snapshots than keepLast`;
      const skipped = status?.conditions?.find(({ reason }) => reason === "StillActive")?.message ?? "";
      const blocker = own.find((one) => skipped.includes(`${one.metadata.name} `) && !isDeleted(one));
      const isObsolete =
        JSON.stringify(blocker?.spec.destination) !== JSON.stringify(spec.template.destination);
      const isWaiting = conditionOf(blocker, "Complete")?.reason === "ServiceAccountNotAllowed";
      const sinceMs = Date.parse(status?.lastScheduleTime ?? "");
      // The first run after the correction must replace the blocker.
      if (
        isObsolete &&
        isWaiting &&
        !spec.suspend &&
        sinceMs > (state.correctedMs.get(metadata.name) ?? 0) + 60_000
      )
        yield `liveness: the corrected schedule ${metadata.name} waits for ${blocker?.metadata.name}, which cannot start`;
    }
  }

  /** Checks what follows a restore in place. */
  *#restoreComplaints(): Iterable<string> {
    const { state } = this.#parts;
    const cluster = state.world.api.get(kinds.cluster.plural, clusterName) as Cluster | undefined;
    const { clusterId, lastRestore, operation } = cluster?.status ?? {};
    if (lastRestore === undefined || lastRestore.refusal !== undefined || operation?.type === "Restore")
      return;
    const taken = [...this.#snapshots.values()].filter(
      ({ status }) => (status?.clusterId ?? clusterId) === clusterId,
    );
    for (const { metadata, spec } of state.schedules()) {
      const hasStarted = taken.some((one) => one.metadata.labels?.[labels.schedule] === metadata.name);
      if (!spec.suspend && !hasStarted)
        yield `liveness: ${metadata.name} starts no snapshot of the restored cluster ${clusterId}`;
    }
    if (
      conditionOf(cluster, "RestoreRecorded") !== undefined &&
      !state.timelines.unrecorded.has(clusterId ?? "")
    )
      yield `truth: a condition says that the record of the restore of ${clusterId} is missing`;
  }

  #ownerOf(job: StoredObject): Snapshot | Restore | undefined {
    const { state } = this.#parts;
    return [...state.snapshots(), ...state.restores()].find(
      ({ metadata }) => metadata.uid === ownerUidOf(job),
    );
  }

  #runsOf(job: StoredObject): readonly PodRun[] {
    const { jobs, kubelet } = this.#parts;
    return jobs.podsOf(job).map((pod) => kubelet.runOf(pod));
  }

  #checkNewJob(job: StoredObject): void {
    const { state, kubelet } = this.#parts;
    const { name, labels: own } = job.metadata;
    const isWriter = (pod: StoredObject) => {
      const { phase, exit, isOnLostNode } = kubelet.runOf(pod);
      const isInGrace = !(
        state.world.nowMs() - Date.parse(pod.metadata.deletionTimestamp ?? "") >
        gracePeriodMs
      );
      const isOwn = pod.metadata.labels?.[labels.snapshot] === own?.[labels.snapshot];
      return (
        isOwn &&
        phase === "Running" &&
        exit === undefined &&
        !isOnLostNode &&
        isInGrace &&
        pod.metadata.name.includes("-take-")
      );
    };
    if (name.endsWith("-delete") && state.pods().some(isWriter))
      throw new Violation(`safety: Job ${name} starts while an agent can still store the file`);
    const key = `${ownerUidOf(job)}/${name}`;
    if (this.#discarded.has(key) && !this.#parts.operator.hasStaleCache)
      throw new Violation(`quiet: the operator deletes Job ${job.metadata.name} and starts it again`);
  }

  #checkJobDeletion(job: StoredObject): void {
    const { name } = job.metadata;
    const owner = this.#ownerOf(job);
    const runs = this.#runsOf(job);
    if (owner === undefined || this.#parts.operator.hasStaleCache) return;
    if (isDeleted(owner) && !name.endsWith("-delete")) return;
    if (runs.some(({ exit }) => exit !== undefined) && !runs.some(({ exit }) => exit?.exitCode === 0)) {
      const hasSucceeded = conditionOf(owner, "Verified") !== undefined && !name.endsWith("-delete");
      if (!hasSucceeded) throw new Violation(`truth: the failed Job ${name} is deleted with its logs`);
    }
    if (runs.some(({ exit }) => exit?.exitCode === 0) && /-(take|verify|delete)$/.test(name))
      this.#discarded.add(`${ownerUidOf(job)}/${name}`);
  }

  /** Judges a schedule's deletion of a snapshot by what the operator could know. */
  #checkRetention(uid: string): void {
    const { operator, state } = this.#parts;
    const known = operator.cached(kinds.snapshot) as readonly object[] as readonly Snapshot[];
    const victim = known.find(({ metadata }) => metadata.uid === uid);
    if (victim === undefined || !isGood(victim)) return;
    const { name, creationTimestamp = "", labels: own } = victim.metadata;
    const clusterId = state.world.clusterId();
    const listings = known.filter(({ status }) => status?.clusterId === clusterId && status.otherHistories);
    const hasGoneOn = ({ status }: Snapshot) =>
      status?.otherHistories?.some(({ id }) => id === victim.status?.clusterId);
    if (listings.length > 0 && listings.every(hasGoneOn))
      throw new Violation(`safety: retention deletes ${name}, whose timeline may hold the newest data`);
    const schedule = operator
      .cached(kinds.schedule)
      .find((one) => one.metadata.name === own?.[labels.schedule]);
    const { keepLast, maxAgeSeconds } = Object(schedule?.["spec"]).retention ?? {};
    const newer = known.filter(
      (one) =>
        isGood(one) &&
        one.metadata.labels?.[labels.schedule] === own?.[labels.schedule] &&
        isNewer(one, victim),
    );
    const ageSeconds = (state.world.nowMs() - Date.parse(creationTimestamp)) / 1_000;
    // startedAt is rounded down to a second.
    if (newer.length >= keepLast || (newer.length > 0 && ageSeconds + 1 > maxAgeSeconds)) return;
    throw new Violation(`safety: retention deletes ${name}, which has ${newer.length} newer good snapshots`);
  }

  #checkSnapshotStatus(snapshot: Snapshot): void {
    if (snapshot.status?.phase !== "Succeeded" || isDeleted(snapshot)) return;
    const file = [...this.#parts.state.files].find(([location]) => isFileOf(location, snapshot))?.[1];
    if (file?.wasVerified !== true)
      throw new Violation(`truth: ${snapshot.metadata.name} has succeeded without a verified file`);
  }

  /** Checks the first status of a snapshot or restore that says that its Job has failed. */
  #checkFailure(object: Snapshot | Restore): void {
    const { state, jobs, operator } = this.#parts;
    const { reason, message = "" } = conditionOf(object, "Complete") ?? {};
    const { name, uid } = object.metadata;
    const job = state.world.api.all(kinds.job.plural).find((one) => ownerUidOf(one) === uid);
    if (reason !== "JobFailed" || job === undefined || operator.hasStaleCache) return;
    const runs = this.#runsOf(job);
    const success = runs.find(({ exit }) => exit?.exitCode === 0);
    if (success !== undefined && success.cause === undefined)
      throw new Violation(`truth: ${name} has failed, although its agent has succeeded`);
    if (success === undefined && jobs.runOf(job).failure === undefined)
      throw new Violation(`liveness: ${name} has failed without a retry: ${message}`);
    const causes = runs.flatMap(({ cause }) => cause ?? []);
    if (causes.length > 0 && !causes.some((cause) => message.includes(cause)))
      throw new Violation(`truth: ${name} has failed with "${message}", which names none of: ${causes}`);
  }
}
