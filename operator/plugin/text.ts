// Formats tables, sizes and times for display, and parses log lines that may be JSON.

export { tableLines } from "../../node/common/cli/table.ts";

export function bytesText(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const amount = bytes / 1024 ** power;
  return `${Number(amount.toFixed(amount < 100 ? 1 : 0))} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** Returns a duration in the style of kubectl's ages, such as 45s, 12m or 3d. */
export function durationText(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 120) return `${seconds}s`;
  if (seconds < 120 * 60) return `${Math.floor(seconds / 60)}m`;
  return seconds < 48 * 3_600 ? `${Math.floor(seconds / 3_600)}h` : `${Math.floor(seconds / 86_400)}d`;
}

/** Returns an RFC 3339 time with its distance from now: "2026-03-10T02:00:00Z (5m ago)". */
export function timeText(time: string, nowMs: number): string {
  const agoMs = nowMs - Date.parse(time);
  return `${time} (${agoMs > -1_000 ? `${durationText(agoMs)} ago` : `in ${durationText(-agoMs)}`})`;
}

export function countText(count: number, noun: string): string {
  return `${count.toLocaleString("en-US")} ${noun}${count === 1 ? "" : "s"}`;
}

export { fieldsOf, namesText } from "../../node/common/kube/text.ts";

export function sentenceOf(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Makes a sentence of a piece of advice. One that ends with a command gets no period, which would be copied with it. */
export function adviceSentenceOf(advice: string): string {
  return /: kubectl [^:]*$/.test(advice) ? sentenceOf(advice) : `${sentenceOf(advice)}.`;
}
