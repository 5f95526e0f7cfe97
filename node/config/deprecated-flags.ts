// The warnings that etcd 3.6 logs for deprecated settings, regardless of their value. The settings still work here.

import type { Notice, Settings } from "./sources.ts";

const warnings: ReadonlyMap<string, string> = new Map([
  ["max-snapshots", "--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8."],
  [
    "v2-deprecation",
    "--v2-deprecation is deprecated and scheduled for removal in v3.8. The default value is enforced, ignoring user input.",
  ],
  [
    "experimental-warning-unary-request-duration",
    "--experimental-warning-unary-request-duration is deprecated, and will be decommissioned in v3.7. Use --warning-unary-request-duration instead.",
  ],
  ...experimental("3.6", "3.7", [
    ["compact-hash-check-enabled", "'--feature-gates=CompactHashCheck=true'"],
    ["compact-hash-check-time", "'--compact-hash-check-time'"],
    ["enable-distributed-tracing", "--enable-distributed-tracing"],
    ["distributed-tracing-address", "--distributed-tracing-address"],
    ["distributed-tracing-service-name", "--distributed-tracing-service-name"],
    ["distributed-tracing-instance-id", "--distributed-tracing-instance-id"],
    ["distributed-tracing-sampling-rate", "--distributed-tracing-sampling-rate"],
  ]),
  ...experimental("v3.6", "v3.7", [
    ["txn-mode-write-with-shared-buffer", "'--feature-gates=TxnModeWriteWithSharedBuffer=true'"],
    ["corrupt-check-time", "'--corrupt-check-time'"],
    ["compaction-batch-limit", "'--compaction-batch-limit'"],
    ["watch-progress-notify-interval", "'--watch-progress-notify-interval'"],
    ["warning-apply-duration", "'--warning-apply-duration'"],
    ["bootstrap-defrag-threshold-megabytes", "'--bootstrap-defrag-threshold-megabytes'"],
    ["memory-mlock", "'--memory-mlock'"],
    ["snapshot-catchup-entries", "'--snapshot-catchup-entries'"],
    ["compaction-sleep-interval", "'compaction-sleep-interval'"],
    ["downgrade-check-time", "'--downgrade-check-time'"],
  ]),
]);

/** Builds etcd's exact messages, since users search their logs for them. */
function experimental(
  since: string,
  until: string,
  names: readonly (readonly [name: string, instead: string])[],
): readonly (readonly [string, string])[] {
  return names.map(([name, instead]) => {
    const flag = `experimental-${name}`;
    return [
      flag,
      `--${flag} is deprecated in ${since} and will be decommissioned in ${until}. Use ${instead} instead.`,
    ];
  });
}

export function warnDeprecated(settings: Settings, notices: Notice[]): void {
  for (const name of settings.keys()) {
    const message = warnings.get(name);
    if (message !== undefined) notices.push({ level: "warn", message, fields: {} });
  }
}
