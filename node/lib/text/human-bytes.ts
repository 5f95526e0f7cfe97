// Formats human-readable sizes, which etcd's log lines show next to the exact byte counts.

const units = ["B", "kB", "MB", "GB", "TB", "PB"] as const;

/** For example "20 kB" and "1.2 MB". */
export function humanBytes(bytes: number): string {
  if (bytes < 10) return `${bytes} B`;
  let power = 0;
  while (power + 1 < units.length && bytes >= 1000 ** (power + 1)) power++;
  const value = Math.floor((bytes / 1000 ** power) * 10 + 0.5) / 10;
  return `${value < 10 ? value.toFixed(1) : roundedToEven(value)} ${units[power]}`;
}

/** Rounds half to even, as Go's formatting does: 20.5 becomes 20. */
function roundedToEven(value: number): number {
  const below = Math.floor(value);
  return value - below === 0.5 ? below + (below % 2) : Math.round(value);
}
