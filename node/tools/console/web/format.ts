// Formats numbers, sizes, times and keys for the page.

import { separator } from "./route.ts";

export const numberText = (value: number): string =>
  value.toLocaleString("en", { maximumFractionDigits: value < 10 ? 1 : 0 });

export const countText = (count: number, noun: string): string =>
  `${numberText(count)} ${noun}${count === 1 ? "" : "s"}`;

/** Formats a size in powers of 1,000, as etcdctl does. */
export function bytesText(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log10(Math.max(1, bytes)) / 3));
  return `${numberText(bytes / 1000 ** power)} ${["B", "kB", "MB", "GB", "TB"][power]}`;
}

/** Formats a duration to the second, as in "1 h 30 s". */
export function secondsText(seconds: number): string {
  const whole = Math.round(seconds);
  const parts = { d: whole / 86_400, h: (whole / 3_600) % 24, min: (whole / 60) % 60, s: whole % 60 };
  return (
    Object.entries(parts)
      .flatMap(([unit, count]) => (count < 1 ? [] : `${Math.floor(count)} ${unit}`))
      .join(" ") || "0 s"
  );
}

/** Formats a timestamp in local time, as in "2030-01-31 23:59:00". */
export const timeText = (timeMs: number | undefined): string =>
  timeMs === undefined ? "" : new Date(timeMs).toLocaleString("sv");

/** Returns the part of a key after its parent prefix. */
export function relativeName(prefix: string, key: string): string {
  return (key.startsWith(prefix) && key.slice(prefix.length)) || key;
}

/** Returns the prefixes of a key that end with the separator, shortest first. */
export function prefixesOf(key: string): string[] {
  return key
    .split(separator, 101)
    .slice(0, -1)
    .map((_, i, names) => names.slice(0, i + 1).join(separator) + separator);
}

/** Compares keys by their bytes, as etcd does. Escaped text sorts differently for escapes and non-ASCII characters. */
export function isBefore(key: string, other: string): boolean {
  const bytesOf = (text: string) =>
    text.replace(/\\(?:\\|x(\w\w)|u(\w{4}))|[^ -~]+/g, (found, byte?: string, unit?: string) => {
      const character = String.fromCharCode(Number.parseInt(byte ?? unit ?? "5c", 16));
      if (byte !== undefined) return character;
      return Array.from(new TextEncoder().encode(found.startsWith("\\") ? character : found), (one) =>
        String.fromCharCode(one),
      ).join("");
    });
  return bytesOf(key) < bytesOf(other);
}
