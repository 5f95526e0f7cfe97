// The Job and TTL controllers, as in Kubernetes 1.31 and newer: a Job gets the condition FailureTarget when it fails, and
// Failed only when all its Pods have stopped.
import type { StoredObject } from "../../../operator/clusters/testing/memory-api.ts";
import { kinds } from "../../../operator/kube/objects.ts";
import type { Job } from "../../../operator/lib/manifests.ts";
import { hasStopped, type JobKubelet } from "./backup-kubelet.ts";
import { type BackupState, isDeleted, ownerUidOf } from "./backup-world.ts";

export interface JobRun {
  /** The number of Pods created. Only the last one can be active. */
  attempts: number;
  activePod?: string | undefined;
  nextAttemptMs: number;
  /** Why the Job has failed. */
  failure?: string;
  finishedMs?: number;
  /** The Warning Event about the Job's last rejected Pod. */
  event?: string;
}

export class JobController {
  readonly #state: BackupState;
  readonly #kubelet: JobKubelet;
  readonly #runs = new Map<string, JobRun>();
  #podCount = 0;

  constructor(state: BackupState, kubelet: JobKubelet) {
    this.#state = state;
    this.#kubelet = kubelet;
  }

  runOf({ metadata: { uid } }: StoredObject): JobRun {
    const run = this.#runs.get(uid) ?? { attempts: 0, nextAttemptMs: 0 };
    this.#runs.set(uid, run);
    return run;
  }

  podsOf(job: StoredObject): readonly StoredObject[] {
    return this.#state.pods().filter((pod) => ownerUidOf(pod) === job.metadata.uid);
  }

  tick(): void {
    const { api } = this.#state.world;
    for (const job of api.all(kinds.job.plural)) {
      const { finishedMs } = this.runOf(job);
      const { ttlSecondsAfterFinished: ttl = Number.POSITIVE_INFINITY } = job["spec"] as Job["spec"];
      if (finishedMs === undefined) this.#sync(job);
      else if (this.#state.world.nowMs() - finishedMs >= ttl * 1_000)
        api.erase(kinds.job.plural, job.metadata.name);
    }
  }

  #sync(job: StoredObject): void {
    const run = this.runOf(job);
    const nowMs = this.#state.world.nowMs();
    const { backoffLimit = 6, activeDeadlineSeconds = Number.POSITIVE_INFINITY } = job["spec"] as Job["spec"];
    const pods = this.podsOf(job);
    if (run.failure !== undefined) {
      if (pods.every((pod) => hasStopped(this.#kubelet.runOf(pod)))) this.#finish(job, "Failed");
      return;
    }
    const active = pods.find(({ metadata }) => metadata.name === run.activePod);
    const phase = active && this.#kubelet.runOf(active).phase;
    if (phase === "Succeeded") {
      this.#finish(job, "Complete");
      return;
    }
    if (run.activePod !== undefined && (active === undefined || phase === "Failed" || isDeleted(active))) {
      run.activePod = undefined;
      run.nextAttemptMs = nowMs + 10_000 * 2 ** (run.attempts - 1);
    }
    if (run.activePod === undefined && run.attempts > backoffLimit) {
      this.#fail(job, "Job has reached the specified backoff limit");
    } else if (nowMs - Date.parse(job.metadata.creationTimestamp ?? "") >= activeDeadlineSeconds * 1_000) {
      if (run.activePod !== undefined) this.#state.delete(kinds.pod, run.activePod);
      this.#fail(job, "Job was active longer than specified deadline");
    } else if (run.activePod === undefined && nowMs >= run.nextAttemptMs) this.#createPod(job, run);
  }

  #createPod(job: StoredObject, run: JobRun): void {
    const { name: jobName, uid } = job.metadata;
    const name = `${jobName}-${++this.#podCount}`;
    if (this.#state.has("a policy rejects Pods")) {
      run.event = `Error creating: pods "${name}" is forbidden: violates PodSecurity "restricted:latest"`;
      return;
    }
    const { template } = job["spec"] as Job["spec"];
    const { apiVersion, kind } = kinds.job;
    const ownerReferences = [{ apiVersion, kind, name: jobName, uid, controller: true }];
    const metadata = { ...template.metadata, name, ownerReferences };
    this.#state.create(kinds.pod, metadata, { spec: template.spec, status: { phase: "Pending" } });
    if (this.#state.world.api.get(kinds.pod.plural, name) === undefined) return;
    run.activePod = name;
    run.attempts++;
  }

  #fail(job: StoredObject, message: string): void {
    this.runOf(job).failure = message;
    this.#setConditions(job, ["FailureTarget"]);
  }

  #finish(job: StoredObject, type: "Complete" | "Failed"): void {
    this.runOf(job).finishedMs = this.#state.world.nowMs();
    this.#setConditions(job, type === "Failed" ? ["FailureTarget", type] : [type]);
  }

  #setConditions(job: StoredObject, types: readonly string[]): void {
    const { failure: message = "" } = this.runOf(job);
    const conditions = types.map((type) => ({ type, status: "True", message }));
    this.#state.world.api.edit(kinds.job.plural, job.metadata.name, { status: { conditions } });
    this.#state.world.trace(`Job ${job.metadata.name} is ${types.at(-1)}: ${message}`);
  }
}
