// The settings that the operator gives the members of a new cluster by default, for members that run without it.
// test/bench.test.ts compares them with a rendered Pod.
import { join } from "node:path";

/** These files set no quota and no priority, but a member polls them as it does in a Pod. */
const settingsFiles = join(import.meta.dirname, "operator-settings");

/** A member rejects a flag for one of these settings, so override the variable instead. */
export const operatorVariables: Readonly<Record<string, string>> = {
  ETCD_COMPACT_NEAR_QUOTA: "true",
  ETCD_QUOTA_COUNTS_PADDING: "true",
  ETCD_CORRUPT_CHECK_TIME: "6h",
  ETCD_FEATURE_GATES: "CompactHashCheck=true",
  ETCD_EXIT_ON_CLUSTER_MISMATCH: "true",
  ETCD_STRICT_LEARNER_CHECK: "false",
  ETCD_MAX_LEARNERS: "2",
  ETCD_PREFIX_QUOTA_FILE: join(settingsFiles, "prefix-quotas"),
  ETCD_LEADER_PRIORITY_FILE: join(settingsFiles, "leader-priority"),
};
