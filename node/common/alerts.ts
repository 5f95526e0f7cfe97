// The thresholds and explanations that the chart's alerts, the kubectl plugin and the web console share. `npm run docs` writes
// them into the chart's rules and runbooks. Durations are in seconds, as in Prometheus.

const day = 86_400;

/** The alerts by name. The names of the Prometheus alert and of its runbook add the prefix "Etcdlike". */
export const alerts = {
  QuorumLost: { explanation: "Writes and linearizable reads fail until a majority is back." },
  MemberWithoutLeader: { explanation: "It is partitioned from its peers, or the cluster has lost quorum." },
  MembersMissing: { explanation: "The cluster tolerates fewer failures than it should." },
  DatabaseNearQuota: { threshold: 0.85, explanation: "At 100% the cluster rejects writes that add data." },
  SlowDisk: { threshold: 0.5, explanation: "Every write waits for an fsync." },
  CertificateExpires: { threshold: 5 * day },
  ArchiveLagging: { threshold: 120 },
  ArchiveGap: { threshold: day / 4 },
} as const;

/** Describes the effect of each etcd alarm. Each text completes the phrase "the cluster ...". */
export const alarmEffects: Readonly<Record<string, string>> = {
  NOSPACE: "accepts only reads and deletes",
  CORRUPT: "rejects writes and deletes, but still serves reads",
};
