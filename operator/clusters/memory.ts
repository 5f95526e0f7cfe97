// Holds what one operator remembers of clusters between passes. Nothing depends on it: whatever is forgotten is found
// out again.
import type { Rejection } from "../kube/rejection.ts";
import type { Cluster } from "../model/objects.ts";
import type { RejectedAction } from "../model/observation.ts";

const clustersMax = 10_000;
/** So many refusals are kept for one cluster. Actions that are never tried again may be among them. */
const rejectionsMax = 32;
/** The operator that looks after a cluster says so once a minute, also while it waits after failures. */
const silenceMaxMs = 180_000;
/** Clocks differ less than this. */
const staleMs = 15 * 60_000;

interface ClusterMemory {
  /** The last one comes last. */
  readonly rejections?: readonly RejectedAction[];
  /** The last mark of another operator, and since when it stands there by our own clock. */
  readonly heartbeat?: { readonly text: string; readonly sinceMs: number };
}

export class ReconcileMemory {
  readonly #clusters = new Map<string, ClusterMemory>();

  /** Undefined once the action was done. */
  recordRejection({ metadata }: Cluster, action: string, rejection: Rejection | undefined): void {
    const others = this.rejectionsOf({ metadata }).filter((one) => one.action !== action);
    const rejections =
      rejection === undefined ? others : [...others, { action, ...rejection }].slice(-rejectionsMax);
    this.#remember(metadata.uid, rejections.length === 0 ? {} : { rejections });
  }

  rejectionsOf({ metadata }: Pick<Cluster, "metadata">): readonly RejectedAction[] {
    return this.#clusters.get(metadata.uid)?.rejections ?? [];
  }

  /** The other operator that looks after the cluster and shows that it lives; undefined when it is free, or ours. */
  otherOperatorOf(
    { metadata, status }: Cluster,
    own: string,
    now: { readonly nowMs: number; readonly wallMs: number },
  ): string | undefined {
    const { operator, lastProbeTime = "" } = status ?? {};
    if (operator === undefined || operator === own) return undefined;
    if (now.wallMs - Date.parse(lastProbeTime) > staleMs) return undefined;
    const text = `${operator} ${lastProbeTime}`;
    const known = this.#clusters.get(metadata.uid)?.heartbeat;
    const heartbeat = known?.text === text ? known : { text, sinceMs: now.nowMs };
    this.#remember(metadata.uid, { heartbeat });
    return now.nowMs - heartbeat.sinceMs > silenceMaxMs ? undefined : operator;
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
