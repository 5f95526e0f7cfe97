// Ends a member that was removed from its cluster. If a client has asked this member for that removal, the member first
// waits until a remaining voter has it too. Otherwise a crash could make that voter forget an acknowledged removal, and
// wait for this member's vote for ever. Tested with a manual clock, and in test/e2e/cluster/removal.test.ts.

import { apiError } from "../../api/errors.ts";
import type { LogContents } from "../../core/replica/log-store.ts";
import type { Clock } from "../../lib/clock.ts";
import { FatalError } from "../../lib/fatal.ts";
import { hexId } from "../../lib/ids.ts";
import type { Logger } from "../../lib/log.ts";

/** How long the member keeps running after its response, so that the response is sent. */
const respondMs = 500;

export interface RemovalOptions {
  readonly contents: Pick<LogContents, "nodeId" | "clusterId">;
  readonly clock: Clock;
  readonly log: Logger;
  readonly onFatal: (error: FatalError) => void;
}

export class Removal {
  readonly #options: RemovalOptions;
  readonly #awaitingVoter = new Set<() => void>();
  #isReportedByVoter = false;
  #requestCount = 0;
  #isExitDue = false;

  constructor(options: RemovalOptions) {
    this.#options = options;
  }

  /** Call this when a peer rejects this member as removed. A peer does that only after it has synced the removal. */
  onReported({ isVoter }: { readonly isVoter: boolean }): void {
    this.#isReportedByVoter ||= isVoter;
    if (isVoter) for (const resume of this.#awaitingVoter) resume();
    this.exit();
  }

  /** Logs etcd's warnings and exits, as soon as no client waits for the removal. */
  exit(): void {
    this.#isExitDue = true;
    if (this.#requestCount > 0) return;
    const { contents, log, onFatal } = this.#options;
    const error = "the member has been permanently removed from the cluster";
    log.warn("server error", { error });
    log.warn("data-dir used by this member must be removed");
    const ids = `member ${hexId(contents.nodeId)} of cluster ${hexId(contents.clusterId)}`;
    onFatal(new FatalError("REMOVED", `${error}: ${ids}`));
  }

  /**
   * Returns the result of `remove`, which proposes this member's removal, once a voter has reported it. Rejects with an
   * ApiError if none does within `timeoutMs`.
   */
  async removeSelf<Result>(remove: () => Promise<Result>, timeoutMs: number): Promise<Result> {
    // Further requests must not postpone the exit for ever.
    if (this.#isExitDue) throw apiError("stopped");
    this.#requestCount++;
    try {
      const result = await remove();
      if (!this.#isReportedByVoter) await this.#reportByVoter(timeoutMs);
      return result;
    } finally {
      this.#options.clock.after(respondMs, () => this.#endRequest());
    }
  }

  #reportByVoter(timeoutMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#awaitingVoter.add(resolve);
      this.#options.clock.after(timeoutMs, () => reject(apiError("timeout")));
    });
  }

  #endRequest(): void {
    this.#requestCount--;
    if (this.#isExitDue) this.exit();
  }
}
