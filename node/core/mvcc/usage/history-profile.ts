// Measures how much space a compaction would free, for each revision at which it could end.

import { emptyBytes } from "../../../lib/bytes.ts";
import { recordSize } from "../records.ts";
import type { ScanView } from "./scan.ts";
import { StoredVersions } from "./stored-versions.ts";

const stepsMax = 1024;
/** The approximate space that a version takes besides its record: its revision, checksum and index entry. */
const versionOverheadBytes = 100;

export interface CompactionGoal {
  readonly wantedBytes: number;
  /** The history that must remain, except for the part of it that is in the last step taken. */
  readonly keptBytes: number;
  readonly revisionMax: number;
}

export class HistoryProfile {
  readonly #view: ScanView;
  readonly #versions: StoredVersions;
  readonly #stepRevisions: number;
  /** The bytes that each step of `#stepRevisions` revisions frees, oldest first. */
  readonly #freedBytes = new Float64Array(stepsMax);

  constructor(view: ScanView) {
    const { reader, compactRevision, currentRevision } = view;
    this.#view = view;
    this.#stepRevisions = Math.ceil((currentRevision - compactRevision) / stepsMax);
    let newer = 0;
    this.#versions = new StoredVersions(
      view,
      { start: emptyBytes, end: undefined },
      {
        key: () => true,
        version: (version, isLive) => {
          // A compaction removes a put once it is replaced, and a tombstone one revision after its own.
          const removedAt = version.isTombstone ? version.main + 1 : newer;
          newer = version.main;
          if (isLive || removedAt > currentRevision || removedAt <= compactRevision) return;
          const step = Math.floor((removedAt - compactRevision - 1) / this.#stepRevisions);
          const bytes = recordSize(reader, version) + versionOverheadBytes;
          this.#freedBytes[step] = (this.#freedBytes[step] as number) + bytes;
        },
      },
    );
  }

  /** Visits about `entriesMax` versions. Returns true when the profile is complete. */
  step(entriesMax: number): boolean {
    return this.#versions.step(entriesMax);
  }

  /** Returns the lowest revision whose compaction meets the goal, or comes closest, and the bytes that it frees. */
  plan({ wantedBytes, keptBytes, revisionMax }: CompactionGoal): { revision: number; freedBytes: number } {
    const { compactRevision, currentRevision } = this.#view;
    const goalBytes = Math.min(wantedBytes, this.#freedBytes.reduce((a, b) => a + b) - keptBytes);
    const plan = { revision: compactRevision, freedBytes: 0 };
    for (const [step, bytes] of this.#freedBytes.entries()) {
      const revision = Math.min(compactRevision + (step + 1) * this.#stepRevisions, currentRevision);
      if (plan.freedBytes >= goalBytes || revision > revisionMax) break;
      if (bytes > 0) plan.revision = revision;
      plan.freedBytes += bytes;
    }
    return plan;
  }
}
