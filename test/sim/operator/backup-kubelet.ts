// The kubelet of the Jobs' Pods, with the containers that webhooks inject into them.
import type { StoredObject } from "../../../operator/clusters/testing/memory-api.ts";
import { kinds } from "../../../operator/kube/objects.ts";
import type { PodSpec } from "../../../operator/lib/manifests.ts";
import { runAgent } from "./backup-agent.ts";
import { type BackupState, isDeleted, type Sidecar } from "./backup-world.ts";

/** What really happened in a Pod, which the rules compare with the operator's reports. */
export interface PodRun {
  readonly sidecar: Sidecar;
  phase: "Pending" | "Running" | "Succeeded" | "Failed";
  /** The number of ticks until the agent exits. */
  ticksLeft: number;
  /** The agent's termination state. */
  exit?: { readonly exitCode: number; readonly reason?: string; readonly message?: string };
  /** A text that a user must be told, because it names why the Pod waits or has failed. */
  cause?: string | undefined;
  /** Whether the Pod's node is lost, so that its status no longer changes and its deletion does not finish. */
  isOnLostNode: boolean;
}

export const gracePeriodMs = 30_000;
const running = { running: {} };

export function hasStopped({ phase }: PodRun): boolean {
  return phase === "Succeeded" || phase === "Failed";
}

export class JobKubelet {
  readonly #state: BackupState;
  readonly #runs = new Map<string, PodRun>();

  constructor(state: BackupState) {
    this.#state = state;
  }

  runOf({ metadata: { uid } }: StoredObject): PodRun {
    const { sidecar, world } = this.#state;
    const run = this.#runs.get(uid) ?? {
      ...{ sidecar, phase: "Pending", ticksLeft: world.random.below(3), isOnLostNode: false },
    };
    this.#runs.set(uid, run);
    return run;
  }

  tick(): void {
    for (const pod of this.#state.pods()) {
      const run = this.runOf(pod);
      if (run.isOnLostNode) continue;
      if (isDeleted(pod)) this.#terminate(pod, run);
      else if (run.phase === "Pending") this.#start(pod, run);
      else if (run.phase === "Running") this.#run(pod, run);
    }
  }

  /** Evicts a Pod for node pressure. The Pod object stays. */
  evict(pod: StoredObject): void {
    const run = this.runOf(pod);
    if (hasStopped(run) || run.isOnLostNode) return;
    run.cause = run.exit === undefined ? "low on resource" : run.cause;
    run.exit ??= { exitCode: 137 };
    const message = "The node was low on resource: ephemeral-storage.";
    this.#report(pod, "Failed", { sidecar: { terminated: { exitCode: 137 } }, reason: "Evicted", message });
  }

  recoverNodes(): void {
    for (const run of this.#runs.values()) run.isOnLostNode = false;
  }

  /** An agent can still finish its work during the grace period. */
  #terminate(pod: StoredObject, run: PodRun): void {
    const { world } = this.#state;
    const isInGrace = world.nowMs() - Date.parse(pod.metadata.deletionTimestamp ?? "") <= gracePeriodMs;
    if (isInGrace && run.phase === "Running" && run.exit === undefined) {
      if (run.ticksLeft-- > 0) return;
      runAgent(this.#state, pod["spec"] as PodSpec);
    }
    world.api.erase(kinds.pod.plural, pod.metadata.name);
  }

  #start(pod: StoredObject, run: PodRun): void {
    const state = this.#state;
    const { containers, volumes = [] } = pod["spec"] as PodSpec;
    const isMissing = (plural: string, name: string | undefined) =>
      name !== undefined && state.world.api.get(plural, name) === undefined;
    const pvc = volumes
      .map((volume) => volume.persistentVolumeClaim?.claimName)
      .find((name) => isMissing(kinds.pvc.plural, name));
    const secret = (containers[0]?.env ?? [])
      .map(({ valueFrom }) => valueFrom?.secretKeyRef)
      .find((ref) => ref?.optional !== true && isMissing(kinds.secret.plural, ref?.name))?.name;
    const before = run.cause;
    const wait = (cause: string, status: Status) => {
      run.cause = cause;
      if (before !== cause) this.#report(pod, "Pending", status);
    };
    if (pvc !== undefined) {
      const message = `persistentvolumeclaim "${pvc}" not found`;
      wait(pvc, {
        conditions: [{ type: "PodScheduled", status: "False", reason: "Unschedulable", message }],
      });
    } else if (state.has("an injected image cannot be pulled")) {
      wait("mesh:1", { init: { waiting: { reason: "ImagePullBackOff", message: "not found" } } });
    } else if (state.has("an injected init container fails")) {
      run.cause = "mesh-init";
      this.#report(pod, "Failed", { init: { terminated: { exitCode: 3, reason: "Error" } } });
    } else if (secret !== undefined) {
      const waiting = { reason: "CreateContainerConfigError", message: `secret "${secret}" not found` };
      wait(secret, { agent: { waiting } });
    } else {
      run.cause = undefined;
      this.#report(pod, "Running", { agent: running });
    }
  }

  #run(pod: StoredObject, run: PodRun): void {
    const spec = pod["spec"] as PodSpec;
    if (spec.activeDeadlineSeconds !== undefined) {
      run.exit ??= { exitCode: 143 };
      const message = "Pod was active on the node longer than the specified deadline";
      const sidecar = { terminated: { exitCode: 143 } };
      this.#report(pod, "Failed", { sidecar, reason: "DeadlineExceeded", message });
      return;
    }
    if (run.exit === undefined) {
      if (run.ticksLeft-- > 0) return;
      this.#exitAgent(spec, run);
      // The kubelet stops a native sidecar in the next tick.
      if (run.sidecar === "classic" || run.sidecar === "native") {
        this.#report(pod, "Running", {});
        return;
      }
    }
    if (run.sidecar === "classic") return;
    const hasFailed = run.exit?.exitCode !== 0 || run.sidecar === "failing";
    this.#report(pod, hasFailed ? "Failed" : "Succeeded", { sidecar: { terminated: { exitCode: 1 } } });
  }

  #exitAgent(spec: PodSpec, run: PodRun): void {
    if (this.#state.has("agents run out of memory")) {
      run.exit = { exitCode: 137, reason: "OOMKilled" };
      run.cause = "memory";
      return;
    }
    const output = runAgent(this.#state, spec);
    const message = JSON.stringify(output);
    const isTruncated = output.error === undefined && this.#state.has("results are truncated");
    run.exit = { exitCode: output.error === undefined ? 0 : 1, message: isTruncated ? "5}}" : message };
    run.cause = isTruncated ? "result" : output.error;
  }

  #report(pod: StoredObject, phase: PodRun["phase"], status: Status): void {
    const run = this.runOf(pod);
    run.phase = phase;
    const initializing = { waiting: { reason: "PodInitializing" } };
    const agent = run.exit === undefined ? (status.agent ?? initializing) : { terminated: run.exit };
    const proxy = { name: "proxy", state: status.sidecar ?? (phase === "Running" ? running : initializing) };
    const isClassic = run.sidecar === "classic" || run.sidecar === "failing";
    this.#state.world.api.edit(kinds.pod.plural, pod.metadata.name, {
      status: {
        ...{ phase, reason: status.reason ?? null, message: status.message ?? null },
        conditions: status.conditions ?? [],
        initContainerStatuses: [
          ...(status.init === undefined ? [] : [{ name: "mesh-init", image: "mesh:1", state: status.init }]),
          ...(run.sidecar === "native" ? [proxy] : []),
        ],
        containerStatuses: [...(isClassic ? [proxy] : []), { name: "agent", state: agent }],
      },
    });
    this.#state.world.trace(`Pod ${pod.metadata.name} is ${phase}: ${run.cause ?? run.exit?.message ?? ""}`);
  }
}

/** The states of a Pod's containers, and the other fields of its status. */
interface Status {
  readonly init?: object;
  readonly agent?: object;
  readonly sidecar?: object;
  readonly conditions?: readonly object[];
  readonly reason?: string;
  readonly message?: string;
}
