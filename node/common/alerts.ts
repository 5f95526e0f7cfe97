// The thresholds and explanations that the chart's alerts, the kubectl plugin and the web console share. `npm run docs` writes
// them into the chart's rules and runbooks. Durations are in seconds, as in Prometheus.

const day = 86_400;

/** Each key is the name of an alert and of its runbook, without the prefix "Etcdlike". */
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

/** What the cluster does while one of etcd's alarms is active. */
export const alarmEffects: Readonly<Record<string, string>> = {
  NOSPACE: "accepts only reads and deletes",
  CORRUPT: "rejects writes and deletes, but still serves reads",
};
