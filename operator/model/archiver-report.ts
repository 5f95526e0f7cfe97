// Parses the archiver's response to /status. The response is untrusted, because users choose the archiver's image.

import { plainLine } from "../../node/common/lib.ts";
import { type ArchiveRange, type ArchiveStatus, damagedFilesMax, rangesMax } from "../api/backup-spec.ts";
import { secondTime } from "../lib/time.ts";
import { definedOf } from "./defined.ts";

export interface ArchiverReport {
  readonly reported: Partial<ArchiveStatus>;
  /** The failures that the archiver is retrying. */
  readonly problems: readonly string[];
  /** The ID of an unexpected cluster at the archiver's endpoints, which the archiver does not archive. */
  readonly foreignCluster: string | undefined;
  /** The distinct sets of public keys to which the base snapshots are encrypted. */
  readonly recipients: readonly (readonly string[])[];
}

/** Parses the response body. Returns undefined if it is not JSON, and omits invalid fields. */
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
    // Status times are whole seconds, so the first time is rounded up and the last down to keep both restorable.
    firstRecoverableTime: timeOf(Object(first).time, Math.ceil),
    firstRecoverableRevision: countOf(Object(first).revision),
    lastRecoverableTime: timeOf(Object(last).time),
    lastRecoverableRevision: countOf(Object(last).revision),
    archivedUntil: timeOf(completeAt),
    lastGapAt: timeOf(lastGapAt),
    isRestorable: typeof isRestorable === "boolean" ? isRestorable : undefined,
    damage: damage === undefined ? undefined : textsOf(damage, damagedFilesMax).map(toStatusText),
    lastDamageAt: timeOf(lastDamageAt),
    ranges: Array.isArray(ranges) ? ranges.slice(-rangesMax).flatMap(rangeOf) : undefined,
  };
  return {
    reported: definedOf(reported),
    problems: textsOf(problems, 4),
    foreignCluster: idOf(foreignCluster),
    recipients: Array.isArray(recipients) ? recipients.map((set) => textsOf(set, 64)) : [],
  };
}

/** Truncates text to one line that fits into a field of status.archive. */
export function toStatusText(text: string): string {
  return plainLine(text).slice(0, 1_024);
}

function rangeOf(value: unknown): readonly ArchiveRange[] {
  const row = Object(value);
  const pointOf = (one: unknown, round = Math.floor) => {
    const [time, revision] = [timeOf(Object(one).time, round), countOf(Object(one).revision)];
    return time === undefined || revision === undefined ? undefined : { time, revision };
  };
  const [timeline, parentTimeline] = [countOf(row.timeline), countOf(row.parentTimeline)];
  const [clusterId, first, last] = [idOf(row.clusterId), pointOf(row.first, Math.ceil), pointOf(row.last)];
  if (!timeline || !clusterId || !first || !last) return [];
  const relation = {
    ...(parentTimeline && { parentTimeline }),
    ...(typeof row.isReplaced === "boolean" && { isReplaced: row.isReplaced }),
    ...(row.isAbandoned === true && { isAbandoned: true }),
  };
  return [{ timeline, clusterId, first, last, ...relation }];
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

/** Returns a timestamp in whole seconds, or undefined if invalid. The API server only accepts four-digit years. */
function timeOf(value: unknown, round = Math.floor): string | undefined {
  const timeMs = typeof value === "string" && /^2\d{3}-/.test(value) ? Date.parse(value) : Number.NaN;
  return Number.isFinite(timeMs) ? secondTime(round(timeMs / 1000) * 1000) : undefined;
}
