// Derives status.archive from the archiver's report, and decides whether the archiver may take over a location that holds
// another cluster's archive. The functions are pure.
import type { ArchiveStatus } from "../../api/backup-spec.ts";
import { secondTime } from "../../lib/time.ts";
import type { ArchiverReport } from "../../model/archiver-report.ts";

/** Another cluster's archive counts as abandoned after this long without a write. Idle archivers write every minute. */
const idleLimitMs = 3 * 60_000;

interface StatusInput {
  readonly nowMs: number;
  readonly clusterId: string | undefined;
  readonly before: ArchiveStatus;
  readonly report: ArchiverReport | undefined;
}

export function nextStatus(input: StatusInput): ArchiveStatus {
  const { clusterId, before, report } = input;
  // These fields are dropped unless this reconcile confirms them.
  const { message, cause, keyProblem, isRestorable, otherCluster: _, ...kept } = before;
  const otherCluster = nextOtherCluster(input);
  const known = { ...kept, ...(otherCluster && { otherCluster }) };
  if (report === undefined) return known;
  const { ranges = [] } = report.reported;
  const owner = ownerOf(report);
  // Another cluster's timeline must not advance this cluster's recovery window.
  if (report.foreignCluster !== undefined || ![undefined, clusterId, before.clusterId].includes(owner))
    return { ...known, ranges, isRestorable: false };
  const { firstRecoverableTime, firstRecoverableRevision, ...withoutFirst } = known;
  const { lastRecoverableTime, lastRecoverableRevision, ...withoutWindow } = withoutFirst;
  return { ...withoutWindow, ...report.reported, ...(owner && { clusterId: owner }) };
}

/** Returns the ID of the cluster whose timeline the report describes. */
function ownerOf({ reported: { ranges = [], timeline } }: ArchiverReport): string | undefined {
  return (ranges.findLast((one) => one.timeline === timeline) ?? ranges.at(-1))?.clusterId;
}

function nextOtherCluster({ nowMs, clusterId, before, report }: StatusInput): ArchiveStatus["otherCluster"] {
  const { unchangedSince, ...other } = before.otherCluster ?? { isLive: false };
  if (report?.foreignCluster === undefined) {
    return report !== undefined && ownerOf(report) === clusterId ? undefined : before.otherCluster && other;
  }
  const { lastRecoverableTime: lastWriteAt = other.lastWriteAt } = report.reported;
  const hasWritten = other.lastWriteAt !== undefined && other.lastWriteAt !== lastWriteAt;
  // One problem is always the cluster ID mismatch. With more, the other cluster's writes may have gone unseen.
  const isUnchanged = unchangedSince !== undefined && !hasWritten && report.problems.length <= 1;
  return {
    ...(lastWriteAt && { lastWriteAt }),
    isLive: other.isLive || hasWritten,
    unchangedSince: isUnchanged ? unchangedSince : secondTime(nowMs),
  };
}

/**
 * Returns this cluster's ID if the archiver should take over the archive from another cluster ID: after an in-place
 * restore, or if the archive is abandoned. A cluster that was seen writing never counts as gone, as it may be down.
 */
export function adoptableClusterIdOf(
  { nowMs, clusterId, report }: StatusInput,
  { clusterId: archivedId, ranges, otherCluster }: ArchiveStatus,
): string | undefined {
  if (clusterId === undefined || report?.foreignCluster !== clusterId) return undefined;
  const isRestoredInPlace = archivedId !== undefined && archivedId === ranges?.at(-1)?.clusterId;
  const isAbandoned =
    otherCluster?.isLive === false && nowMs - Date.parse(otherCluster.unchangedSince ?? "") >= idleLimitMs;
  return isRestoredInPlace || isAbandoned ? clusterId : undefined;
}

/** Returns why a key cannot decrypt the archive. `publicKeys` are those of the private keys in the Secret. */
export function problemOfKey(
  publicKeys: readonly string[],
  { wanted, stored }: { readonly wanted: readonly string[]; readonly stored: readonly (readonly string[])[] },
): string | undefined {
  const fits = (recipients: readonly string[]) => recipients.some((one) => publicKeys.includes(one));
  if (!fits(wanted)) return "matches none of encryption.recipients";
  const unusable = stored.find((recipients) => recipients.length > 0 && !fits(recipients));
  return unusable && `cannot decrypt the base snapshots that are encrypted to ${unusable.join(", ")}`;
}
