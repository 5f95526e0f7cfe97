// Holds per-cluster state in memory between reconciles. Correctness does not depend on it: lost state is rediscovered.

import type { Rejection } from "../kube/rejection.ts";
import type { Cluster } from "../model/objects.ts";
import type { RejectedAction } from "../model/observation.ts";
import { compare } from "./base/view.ts";
import { NodeReader } from "./members/capacity.ts";
import { SecretMemory } from "./tls/memory.ts";

const clustersMax = 10_000;
/** The maximum number of rejections kept per cluster. It includes those of actions that are never retried. */
const rejectionsMax = 32;
/** How long another operator may leave status.lastProbeTime unchanged before it counts as gone. It updates every minute. */
const heartbeatTimeoutMs = 180_000;
/** The age at which another operator's status.lastProbeTime is ignored. It must exceed the clock skew of operators. */
const heartbeatAgeMaxMs = 15 * 60_000;

type Remembered = RejectedAction & { readonly recent?: readonly Rejection[] };

interface ClusterMemory {
  /** The rejected actions, oldest first. */
  readonly rejections?: readonly Remembered[];
  /** The wall-clock time at which the members rejected the last action, because a voter is down. */
  readonly unhealthyAtMs?: number;
  /** The other operator's name and lastProbeTime, and the monotonic time at which this operator first saw them. */
  readonly heartbeat?: { readonly text: string; readonly sinceMs: number };
}

export class ReconcileMemory {
  readonly nodes = new NodeReader();
  readonly secrets = new SecretMemory();
  readonly #clusters = new Map<string, ClusterMemory>();

  recordRejection({ metadata }: Cluster, action: string, rejection: Rejection, atMs: number): void {
    const all = this.rejectionsOf({ metadata });
    const before = all.find((one) => one.action === action);
    const times = { firstAtMs: before?.firstAtMs ?? atMs, lastAtMs: atMs };
    const now = { action, ...times, ...withStableMessage(rejection, before) };
    const rejections = [...all.filter((one) => one !== before), now].slice(-rejectionsMax);
    this.#remember(metadata.uid, { rejections });
  }

  /** Forgets the rejections of actions that have succeeded, or have failed in another way. */
  forgetRejections({ metadata }: Cluster, actions: readonly string[]): void {
    const rejections = this.rejectionsOf({ metadata }).filter(({ action }) => !actions.includes(action));
    this.#remember(metadata.uid, rejections.length === 0 ? {} : { rejections });
  }

  recordUnhealthy({ metadata: { uid } }: Cluster, unhealthyAtMs: number): void {
    this.#remember(uid, { ...this.#clusters.get(uid), unhealthyAtMs });
  }

  unhealthyAtMsOf({ metadata }: Cluster): number | undefined {
    return this.#clusters.get(metadata.uid)?.unhealthyAtMs;
  }

  rejectionsOf({ metadata }: Pick<Cluster, "metadata">): readonly Remembered[] {
    return this.#clusters.get(metadata.uid)?.rejections ?? [];
  }

  /** Returns the other operator that manages the cluster, while it keeps updating status.lastProbeTime; else undefined. */
  otherOperatorOf(
    { metadata, status }: Cluster,
    own: string,
    now: { readonly nowMs: number; readonly wallMs: number },
  ): string | undefined {
    const { operator, lastProbeTime = "" } = status ?? {};
    if (operator === undefined || operator === own) return undefined;
    if (now.wallMs - Date.parse(lastProbeTime) > heartbeatAgeMaxMs) return undefined;
    const text = `${operator} ${lastProbeTime}`;
    const known = this.#clusters.get(metadata.uid)?.heartbeat;
    const heartbeat = known?.text === text ? known : { text, sinceMs: now.nowMs };
    this.#remember(metadata.uid, { heartbeat });
    return now.nowMs - heartbeat.sinceMs > heartbeatTimeoutMs ? undefined : operator;
  }

  #remember(uid: string, what: ClusterMemory): void {
    this.#clusters.delete(uid);
    if (Object.keys(what).length > 0) this.#clusters.set(uid, what);
    for (const oldest of this.#clusters.keys()) {
      if (this.#clusters.size <= clustersMax) break;
      this.#clusters.delete(oldest);
    }
  }
}

/** Of several exceeded quotas, the API server names one at random. A status that followed it would trigger reconciles forever. */
function withStableMessage(now: Rejection, before: Remembered | undefined): Omit<Remembered, "action"> {
  if (now.reason !== "QuotaExceeded") return now;
  const recent = [...(before?.recent ?? []), now].slice(-8);
  const [first = now] = recent.toSorted((a, b) => compare(a.message, b.message));
  return { ...first, recent };
}
