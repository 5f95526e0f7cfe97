// What an archiver says at /status. Its image is the user's choice, so nothing in it is trusted.
import type { ArchiveStatus } from "../api/backup-spec.ts";
import { secondTime } from "../lib/time.ts";

export type ArchiverReport = Omit<ArchiveStatus, "uri" | "enabledAt" | "message" | "rehearsal"> & {
  /** The failures that it is retrying. */
  readonly problems: readonly string[];
};

/** Returns undefined for text that is not JSON. Invalid fields are left out. */
export function archiverReportOf(text: string): ArchiverReport | undefined {
  let fields: Readonly<Record<string, unknown>>;
  try {
    fields = Object(JSON.parse(text));
  } catch {
    return undefined;
  }
  const { first, last, timeline, completeAt, lastGapAt, problems } = fields;
  const report = {
    timeline: countOf(timeline),
    // The status has whole seconds, and both ends must be times that can be restored.
    firstRecoverableTime: timeOf(Object(first).time, Math.ceil),
    firstRecoverableRevision: countOf(Object(first).revision),
    lastRecoverableTime: timeOf(Object(last).time),
    lastRecoverableRevision: countOf(Object(last).revision),
    archivedUntil: timeOf(completeAt),
    lastGapAt: timeOf(lastGapAt),
  };
  return {
    ...Object.fromEntries(Object.entries(report).filter(([, value]) => value !== undefined)),
    problems: Array.isArray(problems) ? problems.filter((one) => typeof one === "string").slice(0, 4) : [],
  };
}

function countOf(value: unknown): number | undefined {
  return Number.isSafeInteger(value) && (value as number) >= 0 ? (value as number) : undefined;
}

/** The API server accepts only years with four digits. */
function timeOf(value: unknown, round = Math.floor): string | undefined {
  const timeMs = typeof value === "string" && /^2\d{3}-/.test(value) ? Date.parse(value) : Number.NaN;
  return Number.isFinite(timeMs) ? secondTime(round(timeMs / 1000) * 1000) : undefined;
}
