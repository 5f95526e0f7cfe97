// Reports the outcome of this leader's snapshots to Raft. Raft sends the next snapshot as soon as it learns of a
// failure, so repeated failures (a full disk, a follower that rejects snapshots) are reported with exponential backoff.
// Success is reported immediately.

import type { Clock, Timer } from "../../../lib/clock.ts";
import type { NodeId } from "../../../lib/ids.ts";

export interface SnapshotReportsOptions {
  readonly clock: Clock;
  /** Reports to Raft, which ignores the report if it is no longer the leader or expects no snapshot for this peer. */
  readonly report: (peer: NodeId, ok: boolean, index?: number) => void;
}

/** The second failure in a row is reported after this delay; each further one waits twice as long. */
const firstDelayMs = 200;
/** The maximum backoff, and so the longest that a follower waits once the cause is fixed. */
const delayMsMax = 5_000;

interface Failures {
  readonly count: number;
  readonly due: Timer | undefined;
}

export class SnapshotReports {
  readonly #options: SnapshotReportsOptions;
  /** The failures of each peer whose last snapshot failed. */
  readonly #failures = new Map<NodeId, Failures>();

  constructor(options: SnapshotReportsOptions) {
    this.#options = options;
  }

  succeeded(peer: NodeId, index?: number): void {
    this.#failures.get(peer)?.due?.cancel();
    this.#failures.delete(peer);
    this.#options.report(peer, true, index);
  }

  failed(peer: NodeId): void {
    const { clock, report } = this.#options;
    const before = this.#failures.get(peer);
    before?.due?.cancel();
    const count = (before?.count ?? 0) + 1;
    if (before === undefined) {
      this.#failures.set(peer, { count, due: undefined });
      report(peer, false);
      return;
    }
    const delayMs = Math.min(delayMsMax, firstDelayMs * 2 ** (count - 2));
    this.#failures.set(peer, { count, due: clock.after(delayMs, () => report(peer, false)) });
  }

  /** Forgets all failures, because they do not carry over to the next leadership. */
  clear(): void {
    for (const { due } of this.#failures.values()) due?.cancel();
    this.#failures.clear();
  }
}
