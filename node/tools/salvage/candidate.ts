// Describes the result of a base for the ranking.

import { createHash } from "node:crypto";
import { emptyBytes } from "../../lib/bytes.ts";
import type { Replay } from "../archive/restore/replay.ts";
import type { Job, Outcome } from "./attempt.ts";
import { type Base, isProvenByChecksums } from "./base.ts";
import { currentKeyValues } from "./key-values.ts";
import type { Candidate } from "./ranking.ts";
import { ranks } from "./record-table.ts";

export function candidateOf(
  base: Base | undefined,
  outcome: Outcome,
  { wal, newest }: Job,
): Omit<Candidate, "base"> {
  const { replay, revision, losses } = outcome;
  const index = base !== undefined && base.index === undefined ? undefined : replay.index;
  const storedRevision = newest?.table.lastRevision(ranks.later) ?? 0;
  return {
    path: base?.state.path,
    isCommitted: base?.state.isCommitted ?? false,
    isProven: !base?.lacksUnknownKeys && !outcome.isContradicted,
    // A replay onto incomplete data, or from the wrong entry, can create too many revisions.
    revision:
      base?.isIntact === false || outcome.doubt !== undefined ? Math.min(revision, storedRevision) : revision,
    index,
    hasAppliedWholeWal: index !== undefined && wal.lastIndex > 0 && index >= wal.lastIndex,
    missingRecordsMax: base === undefined ? 0 : missingRecordsMaxOf(base, storedRevision),
    lossCount: losses.count,
    isPositionVerified: base === undefined || base.isRewound || isProvenByChecksums(base.state, base.table),
    hasChecksums: base?.state.hasChecksums ?? true,
    stateIndex: base?.table.index,
    transactionId: base?.state.transactionId,
    endsWithTree: base?.endRevision !== Infinity,
    ...contentOf(replay),
  };
}

/** For bbolt, each revision in a gap counts as one record. */
function missingRecordsMaxOf({ scan, gaps }: Base, storedRevision: number): number {
  const widths = gaps.map(({ first, last }) => Math.max(1, Math.min(last, storedRevision) - first + 1));
  return scan.lmdb?.missingCount ?? widths.reduce((sum, width) => sum + width, 0);
}

/** The digest covers the current keys with their values, the leases and authentication, but not the history. */
function contentOf(replay: Replay): Pick<Candidate, "keyCount" | "digest"> {
  const hash = createHash("sha256");
  let keyCount = 0;
  for (const { bytes } of currentKeyValues(replay)) {
    hash.update(bytes);
    keyCount++;
  }
  for (const bucket of ["lease", "auth", "authUsers", "authRoles"] as const) {
    const cursor = replay.backend.cursor(bucket, { start: emptyBytes });
    while (cursor.next()) hash.update(cursor.key).update(cursor.value);
    cursor.close();
  }
  return { keyCount, digest: hash.digest("hex") };
}
