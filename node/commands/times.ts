// Reads times and durations as people write them. The functions throw OfflineUsageError for a wrong value.

import { type OfflineArguments, OfflineUsageError } from "./offline-flags.ts";

const units: readonly (readonly [pattern: RegExp, ms: number])[] = [
  [/^(ms|milliseconds?)$/, 1],
  [/^(s|secs?|seconds?)$/, 1_000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/, 3_600_000],
  [/^(d|days?)$/, 86_400_000],
  [/^(w|weeks?)$/, 604_800_000],
];
/** A hundred years, which keeps every result within the range of a Date. */
const durationMsMax = 36_500 * 86_400_000;
/** Go prints the name of the zone after the offset. */
const moment =
  /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(?::(\d\d)(?:[.,](\d+))?)? ?(?:Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?(?: [A-Z]{2,5})?)$/i;
const withoutZone = /^\d{4}-\d\d-\d\d([T ][\d:.,]+)?$|^\d\d?:\d\d(:\d\d)?$/i;

/** Returns Unix time in milliseconds, or undefined for an absent flag. A time without a zone is rejected as ambiguous. */
export function timeOf(
  given: Pick<OfflineArguments, "text">,
  name: string,
  nowMs = Date.now(),
): number | undefined {
  const value = given.text(name).trim();
  if (value === "") return undefined;
  const ago = /^(.*?)\s*\bago$/i.exec(value)?.[1];
  const ms = ago === undefined ? momentMs(value) : nowMs - durationMs(ago);
  if (Number.isFinite(ms)) return ms;
  const reason = withoutZone.test(value) ? ", which is ambiguous" : "";
  throw new OfflineUsageError(
    `--${name} must be a time with a zone, such as 2026-03-10T02:00:00Z, or one such as "10m ago", not "${value}"${reason}`,
  );
}

/** Returns milliseconds, at least `leastMs`. */
export function durationOf(given: Pick<OfflineArguments, "text">, name: string, leastMs: number): number {
  const value = given.text(name);
  const ms = durationMs(value);
  if (ms >= leastMs) return ms;
  throw new OfflineUsageError(
    `--${name} must be a duration of at least ${leastMs / 1000}s, such as 90s, 12h or "7 days", not "${value}"`,
  );
}

function momentMs(text: string): number {
  const [, date, minute, seconds = "00", fraction = "", hours = "+00", minutes = "00"] =
    moment.exec(text) ?? [];
  const local = `${date}T${minute}:${seconds}.${fraction.padEnd(3, "0").slice(0, 3)}`;
  // Date.parse takes February 30 for a day in March.
  const isReal = new Date(`${local}Z`).toJSON()?.startsWith(local) === true;
  return isReal ? Date.parse(`${local}${hours}:${minutes}`) : Number.NaN;
}

/** Returns NaN for anything but numbers with units. */
function durationMs(text: string): number {
  const parts = [...text.matchAll(/\s*(\d{1,12}(?:\.\d{1,9})?)\s*([a-z]+)\s*/gy)];
  if (parts.length === 0 || parts.map(([whole]) => whole).join("") !== text) return Number.NaN;
  const unitMs = (unit = "") => units.find(([pattern]) => pattern.test(unit))?.[1] ?? Number.NaN;
  const ms = parts.reduce((sum, [, count, unit]) => sum + Number(count) * unitMs(unit), 0);
  return ms <= durationMsMax ? Math.round(ms) : Number.NaN;
}
