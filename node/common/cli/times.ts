// Parses times and durations in human-readable and Go formats. The functions return undefined for invalid text.

const units: readonly (readonly [pattern: RegExp, ms: number])[] = [
  [/^ns$/, 1e-6],
  [/^[uµμ]s$/, 1e-3],
  [/^(ms|milliseconds?)$/, 1],
  [/^(s|secs?|seconds?)$/, 1_000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/, 3_600_000],
  [/^(d|days?)$/, 86_400_000],
  [/^(w|weeks?)$/, 604_800_000],
];
/** The longest accepted duration, 100 years, which keeps every result within the range of a Date. */
const durationMsMax = 36_500 * 86_400_000;
/** Matches a timestamp with a time zone. The zone's name may follow the offset, as in Go's default format. */
const timestampPattern =
  /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(?::(\d\d)(?:[.,](\d+))?)? ?(?:Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?(?: [A-Z]{2,5})?)$/i;

/** Parses a time with a zone, or a relative time such as "10m ago", into Unix time in milliseconds. */
export function parseTimeMs(text: string, nowMs: number): number | undefined {
  const ago = /^(.*?)\s*\bago$/i.exec(text.trim())?.[1];
  const ms = ago === undefined ? parseTimestampMs(text.trim()) : nowMs - (parseDurationMs(ago) ?? Number.NaN);
  return Number.isFinite(ms) ? ms : undefined;
}

function parseTimestampMs(text: string): number {
  const [, date, minute, seconds = "00", fraction = "", hours = "+00", minutes = "00"] =
    timestampPattern.exec(text) ?? [];
  const local = `${date}T${minute}:${seconds}.${fraction.padEnd(3, "0").slice(0, 3)}`;
  // Date.parse would roll February 30 over into March.
  const isValidDate = new Date(`${local}Z`).toJSON()?.startsWith(local) === true;
  return isValidDate ? Date.parse(`${local}${hours}:${minutes}`) : Number.NaN;
}

/** Parses a duration such as 1h30m or "7 days" into whole milliseconds. */
export function parseDurationMs(text: string): number | undefined {
  const parts = [...text.matchAll(/\s*(\d{1,18}\.?\d{0,9}|\.\d{1,9})\s*([a-zµμ]+)\s*/gy)];
  if (parts.length === 0 || parts.map(([whole]) => whole).join("") !== text) return undefined;
  const unitMs = (unit = "") => units.find(([pattern]) => pattern.test(unit))?.[1] ?? Number.NaN;
  const ms = parts.reduce((sum, [, count, unit]) => sum + Number(count) * unitMs(unit), 0);
  return ms <= durationMsMax ? Math.round(ms) : undefined;
}
