// Derives status.archive from the archiver's report, and decides whether the archiver may take over a location that holds
// another cluster's history. The functions are pure.
import type { ArchiveStatus } from "../../api/backup-spec.ts";
import { secondTime } from "../../lib/time.ts";
import type { ArchiverReport } from "../../model/archiver-report.ts";

/** The archiver of an idle cluster writes once a minute. */
const silenceMs = 3 * 60_000;

interface Reading {
  readonly nowMs: number;
  readonly clusterId: string | undefined;
  readonly before: ArchiveStatus;
  readonly report: ArchiverReport | undefined;
}

export function statusAfter({ nowMs, clusterId, before, report }: Reading): ArchiveStatus {
  // These fields hold only while an archiver confirms them.
  const { message: _, keyProblem: __, isRestorable: ___, otherCluster, ...kept } = before;
  const { unchangedSince, ...other } = otherCluster ?? { isLive: false };
  if (report === undefined) return { ...kept, ...(otherCluster && { otherCluster: other }) };
  const { reported, foreignCluster, problems } = report;
  const { ranges = [], lastRecoverableTime: lastWriteAt } = reported;
  if (foreignCluster === undefined) {
    // A restarted archiver lacks the recovery window until it has read the location. Only 0.3.0 tells if that is empty.
    const {
      firstRecoverableTime,
      firstRecoverableRevision,
      lastRecoverableTime,
      lastRecoverableRevision,
      ...rest
    } = kept;
    const status = { ...(reported.isRestorable === undefined ? kept : rest), ...reported };
    if (clusterId !== undefined && ranges.at(-1)?.clusterId === clusterId) return { ...status, clusterId };
    return { ...status, ...(otherCluster && { otherCluster: other }) };
  }
  // The report describes the other cluster's history, so it must not advance this cluster's recovery window.
  const hasWritten = (other.lastWriteAt ?? lastWriteAt) !== (lastWriteAt ?? other.lastWriteAt);
  // The rejection is one problem. Another one may hide writes, or keep the other cluster from writing too.
  const isUnchanged = unchangedSince !== undefined && !hasWritten && problems.length <= 1;
  return {
    ...{ ...kept, ranges, isRestorable: false },
    otherCluster: {
      ...{ ...other, ...(lastWriteAt && { lastWriteAt }), isLive: other.isLive || hasWritten },
      unchangedSince: isUnchanged ? unchangedSince : secondTime(nowMs),
    },
  };
}

/**
 * Returns the cluster's ID if the archiver rejects it and has to accept it. Only the operator's clock counts. A cluster that was
 * seen writing keeps its location, because its archiver may be silent during any outage.
 */
export function consentOf(
  { nowMs, clusterId, report }: Reading,
  { clusterId: archivedId, ranges, otherCluster }: ArchiveStatus,
): string | undefined {
  if (clusterId === undefined || report?.foreignCluster !== clusterId) return undefined;
  const isRestoredInPlace = archivedId !== undefined && archivedId === ranges?.at(-1)?.clusterId;
  const isAbandoned =
    otherCluster?.isLive === false && nowMs - Date.parse(otherCluster.unchangedSince ?? "") >= silenceMs;
  return isRestoredInPlace || isAbandoned ? clusterId : undefined;
}

/** Returns why a key cannot decrypt the archive. `publicKeys` are those of the private keys in the Secret. */
export function problemOfKey(
  publicKeys: readonly string[],
  { wanted, stored }: { readonly wanted: readonly string[]; readonly stored: readonly (readonly string[])[] },
): string | undefined {
  const fits = (recipients: readonly string[]) => recipients.some((one) => publicKeys.includes(one));
  if (!fits(wanted)) return "matches none of encryption.recipients";
  const unfit = stored.find((recipients) => recipients.length > 0 && !fits(recipients));
  return unfit && `cannot decrypt the base snapshots that are encrypted to ${unfit.join(", ")}`;
}
