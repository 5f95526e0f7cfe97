// Writes numbers, sizes and durations for the page.

export const numberText = (value: number): string =>
  value.toLocaleString("en", { maximumFractionDigits: value < 10 ? 1 : 0 });

export const countText = (count: number, noun: string): string =>
  `${numberText(count)} ${noun}${count === 1 ? "" : "s"}`;

/** Uses powers of 1,000, as etcdctl does. */
export function bytesText(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log10(Math.max(1, bytes)) / 3));
  return `${numberText(bytes / 1000 ** power)} ${["B", "kB", "MB", "GB", "TB"][power]}`;
}

export function secondsText(seconds: number): string {
  if (seconds < 120) return `${Math.round(seconds)} s`;
  if (seconds < 7_200) return `${Math.round(seconds / 60)} min`;
  return seconds < 172_800
    ? `${Math.round(seconds / 3_600)} h`
    : countText(Math.round(seconds / 86_400), "day");
}

/** Returns the part of a key after its parent prefix. */
export function nameBelow(prefix: string, key: string): string {
  return (key.startsWith(prefix) && key.slice(prefix.length)) || key;
}

/** Returns the prefixes of a key that end with a slash, shortest first. */
export function prefixesOf(key: string): string[] {
  return [...key.matchAll(/\//g)].slice(0, 100).map(({ index }) => key.slice(0, index + 1));
}
