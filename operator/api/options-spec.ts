// spec.options of EtcdLikeCluster: the settings of the members.
import { boolean, integer, object, oneOf, optional, string } from "./schema.ts";

export const optionsSpec = object(
  {
    quotaBackendBytes: optional(
      integer({
        description:
          "--quota-backend-bytes; made from storage.size when absent. It has to fit there beside the log and a copy.",
        minimum: 1,
        format: "int64",
      }),
    ),
    maxRequestBytes: optional(
      integer({ description: "--max-request-bytes", minimum: 1, maximum: 64 * 1024 * 1024 }),
    ),
    snapshotCount: optional(integer({ description: "--snapshot-count", minimum: 100, maximum: 10_000_000 })),
    heartbeatIntervalMs: optional(
      integer({ description: "--heartbeat-interval", minimum: 10, maximum: 10_000 }),
    ),
    electionTimeoutMs: optional(integer({ description: "--election-timeout", minimum: 50, maximum: 50_000 })),
    logLevel: optional(oneOf(["debug", "info", "warn", "error"], { description: "--log-level" })),
    corruptionCheck: optional(
      object(
        {
          intervalSeconds: optional(
            integer({
              description:
                "--corrupt-check-time: how often the leader compares the data of all members; 0 never does.",
              minimum: 0,
              maximum: 2_592_000,
            }),
          ),
          afterCompaction: optional(
            boolean({
              description:
                "The feature gate CompactHashCheck: the leader compares the members after each compaction.",
            }),
          ),
        },
        {
          description:
            "Checks that raise the CORRUPT alarm. From spec.version 0.2.0 on, both are on by default, with an interval of 6 hours.",
        },
      ),
    ),
    autoCompaction: optional(
      object(
        {
          mode: oneOf(["periodic", "revision"], {
            description: "--auto-compaction-mode",
            default: "periodic",
          }),
          retention: string({
            description: "--auto-compaction-retention: a duration such as 1h, or a number of revisions.",
            minLength: 1,
            maxLength: 32,
            pattern: "^([0-9]+|([0-9]+(\\.[0-9]+)?(ms|s|m|h))+)$",
          }),
        },
        {
          description: "Compaction by the members themselves.",
          rules: [
            {
              rule: "self.mode != 'revision' || self.retention.matches('^[0-9]+$')",
              message: "with mode revision, retention is a number of revisions",
            },
          ],
        },
      ),
    ),
  },
  {
    description: "Settings of the members; each is the flag of etcd that its description names.",
    default: {},
    rules: [
      {
        rule: "!has(self.heartbeatIntervalMs) || !has(self.electionTimeoutMs) || self.electionTimeoutMs >= 5 * self.heartbeatIntervalMs",
        message: "electionTimeoutMs is at least five times heartbeatIntervalMs",
      },
      {
        rule: "!has(self.electionTimeoutMs) || has(self.heartbeatIntervalMs) || self.electionTimeoutMs >= 500",
        message: "electionTimeoutMs is at least 500 while heartbeatIntervalMs is its default of 100",
      },
      {
        rule: "!has(self.heartbeatIntervalMs) || has(self.electionTimeoutMs) || self.heartbeatIntervalMs <= 200",
        message: "heartbeatIntervalMs is at most 200 while electionTimeoutMs is its default of 1000",
      },
    ],
  },
);
