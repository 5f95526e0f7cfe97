// Defragments the store, which returns the free space in its file to the file system, and logs and measures the result.

import type { DefragmentOutcome } from "../../lib/backend.ts";
import { formatDuration } from "../../lib/text/duration.ts";
import type { ReplicaOptions } from "./options.ts";
import { sizeFields } from "./size-fields.ts";

export class Defragmenter {
  readonly #options: ReplicaOptions;
  #runningCount = 0;

  constructor(options: ReplicaOptions) {
    this.#options = options;
  }

  get isInProgress(): boolean {
    return this.#runningCount > 0;
  }

  /** Starts a defragmentation. The member keeps serving meanwhile. `done` runs once. */
  run(done: (outcome: DefragmentOutcome) => void): void {
    const { engine, logger, clock, metrics } = this.#options;
    const before = engine.size();
    const startedMs = clock.nowMs();
    this.#runningCount++;
    logger.info("defragmenting", sizeFields(before));
    engine.defragment((outcome) => {
      this.#runningCount--;
      const tookMs = clock.nowMs() - startedMs;
      if (outcome.ok) {
        metrics.backendDefragSeconds.observe(tookMs / 1000);
        const after = engine.size();
        logger.info("finished defragmenting directory", {
          "current-db-size-bytes-diff": after.sizeBytes - before.sizeBytes,
          "current-db-size-in-use-bytes-diff": after.sizeInUseBytes - before.sizeInUseBytes,
          ...sizeFields(after),
          took: formatDuration(tookMs),
        });
      } else logger.warn("failed to defragment", outcome);
      done(outcome);
    });
  }
}
