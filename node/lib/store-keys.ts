// The fixed keys in etcd's buckets `meta`, `cluster` and `auth`. Their names are part of the stored format. They are in
// lib/ because both the state machines and the storage adapters use them. datadir/store-metadata.ts decodes their values
// for code that inspects a store.

export const metaKeys = {
  /** The index of the last applied entry, as 8 big-endian bytes. */
  appliedIndex: "consistent_index",
  /** That entry's term, as 8 big-endian bytes. etcd 3.4 and older do not write it. */
  appliedTerm: "term",
  /** The Raft configuration, as JSON. etcd 3.4 and older do not write it. */
  confState: "confState",
  /** The revision of the last compaction that was scheduled, encoded like a key of the bucket `key`. */
  scheduledCompaction: "scheduledCompactRev",
  /** The revision of the last compaction that has finished, in the same encoding. */
  finishedCompaction: "finishedCompactRev",
  /** Text such as "3.6.0". etcd 3.5 and older do not write it. */
  storageVersion: "storageVersion",
} as const;

export const clusterKeys = {
  /** Text such as "3.6.0". It is absent until the cluster has agreed on a version. */
  version: "clusterVersion",
  /** The state of a downgrade, as JSON. */
  downgrade: "downgrade",
} as const;

export const authKeys = {
  /** One byte, which is 1 while authentication is enabled. */
  enabled: "authEnabled",
  /** The revision of the users and roles, as 8 big-endian bytes. */
  revision: "authRevision",
} as const;
