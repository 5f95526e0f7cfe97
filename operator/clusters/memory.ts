// Holds what one operator remembers of clusters between passes. Nothing depends on it: whatever is forgotten is found
// out again.
import type { Refusal } from "../kube/refusal.ts";
import type { Cluster } from "../model/objects.ts";
import type { RefusedAction } from "../model/observation.ts";

const clustersMax = 10_000;
/** So many refusals are kept for one cluster. Actions that are never tried again may be among them. */
const refusalsMax = 32;
/** The operator that looks after a cluster says so once a minute, also while it waits after failures. */
const silenceMaxMs = 180_000;
/** Clocks differ less than this. */
const staleMs = 15 * 60_000;

interface Remembered {
  /** The last one comes last. */
  readonly refusals?: readonly RefusedAction[];
  /** The last mark of another operator, and since when it stands there by our own clock. */
  readonly sign?: { readonly text: string; readonly sinceMs: number };
}

export class Memory {
  readonly #clusters = new Map<string, Remembered>();

  /** Undefined once the action was done. */
  refuse({ metadata }: Cluster, action: string, refusal: Refusal | undefined): void {
    const others = this.refusalsOf({ metadata }).filter((one) => one.action !== action);
    const refusals = refusal === undefined ? others : [...others, { action, ...refusal }].slice(-refusalsMax);
    this.#remember(metadata.uid, refusals.length === 0 ? {} : { refusals });
  }

  refusalsOf({ metadata }: Pick<Cluster, "metadata">): readonly RefusedAction[] {
    return this.#clusters.get(metadata.uid)?.refusals ?? [];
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
    const known = this.#clusters.get(metadata.uid)?.sign;
    const sign = known?.text === text ? known : { text, sinceMs: now.nowMs };
    this.#remember(metadata.uid, { sign });
    return now.nowMs - sign.sinceMs > silenceMaxMs ? undefined : operator;
  }

  #remember(uid: string, what: Remembered): void {
    this.#clusters.delete(uid);
    if (Object.keys(what).length > 0) this.#clusters.set(uid, what);
    for (const oldest of this.#clusters.keys()) {
      if (this.#clusters.size <= clustersMax) break;
      this.#clusters.delete(oldest);
    }
  }
}
