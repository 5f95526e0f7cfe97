/** Formats a metav1.MicroTime, which is RFC 3339 with exactly six fractional digits. The API server rejects three. */
export function microTime(wallMs: number): string {
  return new Date(wallMs).toISOString().replace("Z", "000Z");
}

/** Kubernetes' Time: RFC 3339 in whole seconds. */
export function secondTime(wallMs: number): string {
  return new Date(wallMs).toISOString().replace(/\.\d+Z$/, "Z");
}

/**
 * Whether a recorded time is within `spanMs` of now, in either direction. A clock that was ahead may have written a time far in
 * the future, which must not count as recent.
 */
export function isWithin(spanMs: number, time: string, nowMs: number): boolean {
  return Math.abs(nowMs - Date.parse(time)) < spanMs;
}
