// Defragments the store, which returns the free space in its file to the file system, and logs and measures the result.

import type { DefragmentOutcome } from "../../../lib/backend.ts";
import { formatDuration } from "../../../lib/text/duration.ts";
import type { Store } from "../../mvcc/store.ts";
import type { ReplicaOptions } from "../options.ts";
import { sizeFields } from "../size-fields.ts";
import type { Compactor } from "./compactor.ts";
import type { Space } from "./space.ts";

export type DefragmentDone = (outcome: DefragmentOutcome) => void;

interface Parts {
  readonly store: Store;
  readonly space: Space;
  readonly compactor: Compactor;
}

export class Defragmenter {
  isInProgress = false;
  /** The time at which the last defragmentation ended. */
  endedAtMs = -Infinity;
  readonly #options: ReplicaOptions;
  readonly #parts: Parts;

  constructor(options: ReplicaOptions, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
  }

  /** Finishes a pending compaction, and defragments. The member keeps serving meanwhile. `done` runs once. */
  run(done: DefragmentDone): void {
    const { engine, logger, clock, metrics } = this.#options;
    const { store, space, compactor } = this.#parts;
    if (this.isInProgress) {
      done({ ok: false, reason: "underWay" });
      return;
    }
    const before = engine.size();
    const startedMs = clock.nowMs();
    this.isInProgress = true;
    space.onDefragmentationStarted(before.sizeBytes);
    logger.info("defragmenting", sizeFields(before));
    const end: DefragmentDone = (outcome) => {
      this.isInProgress = false;
      space.onDefragmentationEnded();
      this.endedAtMs = clock.nowMs();
      const tookMs = this.endedAtMs - startedMs;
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
    };
    compactor.finish(store.compactRevision, (isFinished) =>
      isFinished ? engine.defragment(end) : end({ ok: false, reason: "interrupted" }),
    );
  }
}
