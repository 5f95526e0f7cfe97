// Prints durations as Go does, since log lines and messages have them in that form.

const nanosecondsPerMs = 1e6;

/** For example "1ns", "403.526µs", "9.5ms", "1m30s". */
export function formatDuration(durationMs: number): string {
  const nanoseconds = Math.round(durationMs * nanosecondsPerMs);
  if (nanoseconds === 0) return "0s";
  if (nanoseconds < 1000) return `${nanoseconds}ns`;
  if (nanoseconds < 1e6) return `${nanoseconds / 1000}µs`;
  if (nanoseconds < 1e9) return `${nanoseconds / 1e6}ms`;
  const totalSeconds = Math.floor(nanoseconds / 1e9);
  const hours = Math.floor(totalSeconds / 3600);
  const minutes = Math.floor((totalSeconds % 3600) / 60);
  const seconds = (totalSeconds % 60) + (nanoseconds % 1e9) / 1e9;
  const secondsText = `${Number(seconds.toFixed(9))}s`;
  if (hours > 0) return `${hours}h${minutes}m${secondsText}`;
  return minutes > 0 ? `${minutes}m${secondsText}` : secondsText;
}
