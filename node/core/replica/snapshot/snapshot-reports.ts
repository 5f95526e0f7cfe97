// Reports the outcome of this leader's snapshots to Raft. Raft sends the next snapshot as soon as it learns of a
// failure, so repeated failures (a full disk, a follower that rejects snapshots) are reported with exponential backoff.
// Success is reported immediately.

import { backoffMs } from "../../../lib/backoff.ts";
import type { Clock, Timer } from "../../../lib/clock.ts";
import type { NodeId } from "../../../lib/ids.ts";

export interface SnapshotReportsOptions {
  readonly clock: Clock;
  /** Reports to Raft, which ignores the report if it is no longer the leader or expects no snapshot for this peer. */
  readonly report: (peer: NodeId, ok: boolean, index?: number) => void;
}

/** Delays the reports from the second failure in a row on. A follower waits at most `maxMs` once the cause is fixed. */
const backoff = { firstMs: 200, maxMs: 5_000 };

interface Failures {
  readonly count: number;
  readonly timer: Timer | undefined;
}

export class SnapshotReports {
  readonly #options: SnapshotReportsOptions;
  /** The failures of each peer whose last snapshot failed. */
  readonly #failures = new Map<NodeId, Failures>();

  constructor(options: SnapshotReportsOptions) {
    this.#options = options;
  }

  succeeded(peer: NodeId, index?: number): void {
    this.#failures.get(peer)?.timer?.cancel();
    this.#failures.delete(peer);
    this.#options.report(peer, true, index);
  }

  failed(peer: NodeId): void {
    const { clock, report } = this.#options;
    const before = this.#failures.get(peer);
    before?.timer?.cancel();
    const count = (before?.count ?? 0) + 1;
    if (before === undefined) {
      this.#failures.set(peer, { count, timer: undefined });
      report(peer, false);
      return;
    }
    const delayMs = backoffMs(count - 1, backoff);
    this.#failures.set(peer, { count, timer: clock.after(delayMs, () => report(peer, false)) });
  }

  /** Resets the backoff of all peers. Called when this member stops being the leader. */
  clear(): void {
    for (const { timer } of this.#failures.values()) timer?.cancel();
    this.#failures.clear();
  }
}
