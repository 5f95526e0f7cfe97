// Parses the archiver's response to /status. Its image is the user's choice, so nothing in it is trusted.
import { type ArchiveRange, type ArchiveStatus, damageMax, rangesMax } from "../api/backup-spec.ts";
import { plainLine } from "../lib/plain-text.ts";
import { secondTime } from "../lib/time.ts";

export interface ArchiverReport {
  readonly reported: Partial<ArchiveStatus>;
  /** The failures that the archiver is retrying. */
  readonly problems: readonly string[];
  /** The ID of the cluster at the archiver's endpoints, while the archiver rejects that cluster. */
  readonly foreignCluster: string | undefined;
  /** The distinct sets of public keys to which the base snapshots are encrypted. */
  readonly recipients: readonly (readonly string[])[];
}

/** Returns undefined for text that is not JSON. Invalid fields are left out. */
export function archiverReportOf(text: string): ArchiverReport | undefined {
  let fields: Readonly<Record<string, unknown>>;
  try {
    fields = Object(JSON.parse(text));
  } catch {
    return undefined;
  }
  const { first, last, timeline, completeAt, lastGapAt, problems, recipients } = fields;
  const { isRestorable, damage, lastDamageAt, ranges, foreignCluster } = fields;
  const reported = {
    timeline: countOf(timeline),
    // The status has whole seconds, so both ends are rounded inwards to times that can be restored.
    firstRecoverableTime: timeOf(Object(first).time, Math.ceil),
    firstRecoverableRevision: countOf(Object(first).revision),
    lastRecoverableTime: timeOf(Object(last).time),
    lastRecoverableRevision: countOf(Object(last).revision),
    archivedUntil: timeOf(completeAt),
    lastGapAt: timeOf(lastGapAt),
    isRestorable: typeof isRestorable === "boolean" ? isRestorable : undefined,
    damage: damage === undefined ? undefined : textsOf(damage, damageMax).map(shortened),
    lastDamageAt: timeOf(lastDamageAt),
    ranges: Array.isArray(ranges) ? ranges.slice(-rangesMax).flatMap(rangeOf) : undefined,
  };
  return {
    reported: Object.fromEntries(Object.entries(reported).filter(([, value]) => value !== undefined)),
    problems: textsOf(problems, 4),
    foreignCluster: idOf(foreignCluster),
    recipients: Array.isArray(recipients) ? recipients.map((set) => textsOf(set, 64)) : [],
  };
}

/** Returns text that fits into a field of status.archive. */
export function shortened(text: string): string {
  return plainLine(text).slice(0, 1_024);
}

function rangeOf(value: unknown): readonly ArchiveRange[] {
  const row = Object(value);
  const momentOf = (one: unknown, round = Math.floor) => {
    const [time, revision] = [timeOf(Object(one).time, round), countOf(Object(one).revision)];
    return time === undefined || revision === undefined ? undefined : { time, revision };
  };
  const [timeline, parentTimeline] = [countOf(row.timeline), countOf(row.parentTimeline)];
  const [clusterId, first, last] = [idOf(row.clusterId), momentOf(row.first, Math.ceil), momentOf(row.last)];
  if (!timeline || !clusterId || !first || !last) return [];
  return [{ timeline, clusterId, first, last, ...(parentTimeline && { parentTimeline }) }];
}

function textsOf(value: unknown, countMax: number): readonly string[] {
  return Array.isArray(value) ? value.filter((one) => typeof one === "string").slice(0, countMax) : [];
}

function idOf(value: unknown): string | undefined {
  return typeof value === "string" && /^[0-9a-f]{1,16}$/.test(value) ? value : undefined;
}

function countOf(value: unknown): number | undefined {
  return Number.isSafeInteger(value) && (value as number) >= 0 ? (value as number) : undefined;
}

/** The API server accepts only years with four digits. */
function timeOf(value: unknown, round = Math.floor): string | undefined {
  const timeMs = typeof value === "string" && /^2\d{3}-/.test(value) ? Date.parse(value) : Number.NaN;
  return Number.isFinite(timeMs) ? secondTime(round(timeMs / 1000) * 1000) : undefined;
}
