// spec.options of EtcdLikeCluster: the settings of the members.
import { boolean, integer, object, oneOf, optional, string } from "./schema.ts";

export const optionsSpec = object(
  {
    quotaBackendBytes: optional(
      integer({
        description:
          "Storage quota of each member, in bytes (--quota-backend-bytes). If unset, it is derived from " +
          "spec.storage.size: 3.5 GiB for an 8Gi volume, and 45 GiB for 100Gi. The volume must hold a " +
          "database of this size, a copy of it for defragmentation or a snapshot, and the WAL.",
        minimum: 1,
        format: "int64",
      }),
    ),
    maxRequestBytes: optional(
      integer({
        description:
          "Maximum size of a client request, in bytes (--max-request-bytes). Defaults to 1572864 (1.5 MiB).",
        minimum: 1,
        maximum: 64 * 1024 * 1024,
      }),
    ),
    snapshotCount: optional(
      integer({
        description:
          "Number of applied Raft entries between Raft snapshots (--snapshot-count). Defaults to 10000.",
        minimum: 100,
        maximum: 10_000_000,
      }),
    ),
    heartbeatIntervalMs: optional(
      integer({
        description:
          "Interval between the leader's Raft heartbeats, in milliseconds (--heartbeat-interval). Defaults to 100.",
        minimum: 10,
        maximum: 10_000,
      }),
    ),
    electionTimeoutMs: optional(
      integer({
        description:
          "Time without a heartbeat after which a follower starts an election, in milliseconds " +
          "(--election-timeout). It must be at least five times heartbeatIntervalMs. Defaults to 1000.",
        minimum: 50,
        maximum: 50_000,
      }),
    ),
    compatibleVersion: optional(
      oneOf(["3.6", "3.7"], {
        description:
          "The etcd version that the cluster moves to (--compatible-version). With 3.7, etcd 3.6 can no " +
          "longer read its data or snapshots. Defaults to 3.6. A cluster whose data are at 3.7 stays there " +
          "until you run etcdctl downgrade.",
      }),
    ),
    logLevel: optional(
      oneOf(["debug", "info", "warn", "error"], {
        description: "Log level of the members (--log-level). Defaults to info.",
      }),
    ),
    corruptionCheck: optional(
      object(
        {
          intervalSeconds: optional(
            integer({
              description:
                "Interval at which the leader compares the KV hashes of all members, in seconds " +
                "(--corrupt-check-time). 0 disables the check. Defaults to 21600 (6 hours).",
              minimum: 0,
              maximum: 2_592_000,
            }),
          ),
          afterCompaction: optional(
            boolean({
              description:
                "Whether the leader compares the KV hashes of the members after each compaction (feature gate " +
                "CompactHashCheck), or hourly if the store exceeds 64 MiB. Defaults to true.",
            }),
          ),
        },
        {
          description:
            "Data corruption checks, which raise the CORRUPT alarm if the members' data differs and no member exits for it. Both " +
            "checks are enabled by default.",
        },
      ),
    ),
    compactNearQuota: optional(
      boolean({
        description:
          "Whether the members compact the oldest history, defragment and disarm NOSPACE when the database nears " +
          "its quota (--compact-near-quota). Defaults to true, except on " +
          "clusters that were created by an operator before 0.3.0, and during a migration from etcd.",
      }),
    ),
    autoCompaction: optional(
      object(
        {
          mode: oneOf(["periodic", "revision"], {
            description:
              "Whether retention is a duration (periodic, the default) or a number of revisions (revision). " +
              "Sets --auto-compaction-mode.",
            default: "periodic",
          }),
          retention: string({
            description:
              "Amount of history to keep (--auto-compaction-retention): a duration such as 1h in periodic " +
              "mode, or a number of revisions in revision mode.",
            minLength: 1,
            maxLength: 32,
            pattern: "^([0-9]+|([0-9]+(\\.[0-9]+)?(ms|s|m|h))+)$",
          }),
        },
        {
          description:
            "Automatic compaction of the key history by the members. If unset, the history grows until a " +
            "client compacts it, as kube-apiserver does, or until compactNearQuota applies.",
          rules: [
            {
              rule: "self.mode != 'revision' || self.retention.matches('^[0-9]+$')",
              message: "retention must be a number of revisions when mode is revision",
            },
          ],
        },
      ),
    ),
  },
  {
    description:
      "Configuration of the members. Each field sets the etcd flag that its description names. " +
      "Changing any of them triggers a rolling update.",
    default: {},
    rules: [
      {
        rule: "!has(self.heartbeatIntervalMs) || !has(self.electionTimeoutMs) || self.electionTimeoutMs >= 5 * self.heartbeatIntervalMs",
        message: "electionTimeoutMs must be at least five times heartbeatIntervalMs",
      },
      {
        rule: "!has(self.electionTimeoutMs) || has(self.heartbeatIntervalMs) || self.electionTimeoutMs >= 500",
        message: "electionTimeoutMs must be at least 500 when heartbeatIntervalMs has its default of 100",
      },
      {
        rule: "!has(self.heartbeatIntervalMs) || has(self.electionTimeoutMs) || self.heartbeatIntervalMs <= 200",
        message: "heartbeatIntervalMs must be at most 200 when electionTimeoutMs has its default of 1000",
      },
    ],
  },
);
