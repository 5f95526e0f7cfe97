// Shows the store as it was at one moment, for several reads that belong together and take more than one slice. Later
// compactions do not affect it, because they remove no records until the view is closed.

import type { BackendReader } from "../../../lib/backend.ts";
import { liveVersionAt } from "../index/key-index.ts";
import type { Version } from "../index/version.ts";
import type { Revision } from "../revision.ts";
import { endOf, RangeJob, type RangeOutcome, type RangeRequest, type RangeView, unlimited } from "./range.ts";
import { RangeCheck } from "./range-check.ts";

export interface FixedViewParts {
  readonly reader: BackendReader;
  readonly currentRevision: Revision;
  readonly compactRevision: Revision;
  readonly startCount: RangeView["startCount"];
  readonly release: () => void;
}

export class FixedView {
  readonly #parts: FixedViewParts;

  constructor(parts: FixedViewParts) {
    this.#parts = parts;
  }

  /** The raw records, including those of later revisions and those that a compaction has yet to remove. */
  get reader(): BackendReader {
    return this.#parts.reader;
  }

  get currentRevision(): Revision {
    return this.#parts.currentRevision;
  }

  get compactRevision(): Revision {
    return this.#parts.compactRevision;
  }

  /** Reads a range synchronously. This is meant for single keys. */
  range(request: RangeRequest): RangeOutcome {
    const { currentRevision, compactRevision } = this.#parts;
    if (request.revision > currentRevision) return { ok: false, reason: "future", currentRevision };
    if (request.revision > 0 && request.revision < compactRevision)
      return { ok: false, reason: "compacted", compactRevision };
    const job = this.startRange(request);
    while (!job.step(unlimited));
    return job.result();
  }

  /** Returns a key's version from the key index, or undefined if the key does not exist. */
  versionOf(key: Uint8Array): Version | undefined {
    return liveVersionAt(this.#parts.reader, key, this.#parts.currentRevision);
  }

  /** Starts to read a range in slices. The request's revision must be readable. */
  startRange(request: RangeRequest): RangeJob {
    const { reader, currentRevision, startCount } = this.#parts;
    const revision = request.revision > 0 ? request.revision : currentRevision;
    return new RangeJob({ reader, revision, currentRevision, startCount, release: undefined }, request);
  }

  /** Starts to check whether every key of a range passes a test. */
  startCheck(
    { key, rangeEnd }: Pick<RangeRequest, "key" | "rangeEnd">,
    passes: (record: Uint8Array) => boolean,
  ): RangeCheck {
    const { reader, currentRevision: revision } = this.#parts;
    return new RangeCheck(reader, { start: key, end: endOf(key, rangeEnd), revision }, passes);
  }

  close(): void {
    this.#parts.release();
  }
}
