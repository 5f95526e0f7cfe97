// A point-in-time view of the store, for related reads that span several event loop iterations. The job that reads it
// has the default pin, so later compactions do not affect the view.

import type { BackendReader } from "../../../lib/backend.ts";
import { unlimited } from "../../../lib/job.ts";
import { liveVersionAt } from "../index/key-index.ts";
import type { Version } from "../index/version.ts";
import type { Revision } from "../revision.ts";
import { endOf, RangeJob, type RangeOutcome, type RangeRequest, type RangeView } from "./range.ts";
import { RangeCheck } from "./range-check.ts";

export interface RevisionViewOptions {
  readonly reader: BackendReader;
  readonly currentRevision: Revision;
  readonly compactRevision: Revision;
  readonly startCount: RangeView["startCount"];
}

export class RevisionView {
  readonly #options: RevisionViewOptions;

  constructor(options: RevisionViewOptions) {
    this.#options = options;
  }

  /** The backend reader. It also sees later revisions, and compacted records that are not removed yet. */
  get reader(): BackendReader {
    return this.#options.reader;
  }

  get currentRevision(): Revision {
    return this.#options.currentRevision;
  }

  get compactRevision(): Revision {
    return this.#options.compactRevision;
  }

  /** Reads a range synchronously. This is meant for single keys. */
  range(request: RangeRequest): RangeOutcome {
    const { currentRevision, compactRevision } = this.#options;
    if (request.revision > currentRevision) return { ok: false, reason: "future", currentRevision };
    if (request.revision > 0 && request.revision < compactRevision)
      return { ok: false, reason: "compacted", compactRevision };
    const job = this.startRange(request);
    while (!job.step(unlimited));
    return job.result();
  }

  /** Returns a key's version from the key index, or undefined if the key does not exist. */
  versionOf(key: Uint8Array): Version | undefined {
    return liveVersionAt(this.#options.reader, key, this.#options.currentRevision);
  }

  /** Starts a range read in batches. The request's revision must be neither compacted nor in the future. */
  startRange(request: RangeRequest): RangeJob {
    const { reader, currentRevision, startCount } = this.#options;
    const revision = request.revision > 0 ? request.revision : currentRevision;
    return new RangeJob({ reader, revision, currentRevision, startCount }, request);
  }

  /** Starts a job that checks whether every key of a range satisfies the predicate `passes`. */
  startCheck(
    { key, rangeEnd }: Pick<RangeRequest, "key" | "rangeEnd">,
    passes: (record: Uint8Array) => boolean,
  ): RangeCheck {
    const { reader, currentRevision: revision } = this.#options;
    return new RangeCheck(reader, { start: key, end: endOf(key, rangeEnd), revision }, passes);
  }
}
