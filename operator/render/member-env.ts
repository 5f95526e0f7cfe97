// Settings that members get as environment variables rather than flags. The previous release's image ignores an unknown variable,
// and spec.template.pod can override a variable, whereas a member rejects a flag and a variable for the same setting.

import { must } from "../../node/common/lib.ts";
import type * as k8s from "../lib/manifests.ts";
import { isJoined } from "../model/migration.ts";
import type { Cluster } from "../model/objects.ts";
import { createdByReleaseOf } from "../model/releases.ts";
import { sourcePeerUrlsOf } from "./migration.ts";

type Variables = Readonly<Record<string, string | undefined>>;

export const learnersVariable = "ETCD_MAX_LEARNERS";

/** It deletes history, so it is not the default for a cluster that was created before 0.3.0, or for a migration's source. */
export function compactsNearQuota(cluster: Cluster): boolean {
  const { spec } = cluster;
  const isDefault = createdByReleaseOf(cluster) !== undefined && !isJoined(cluster);
  return spec.options.compactNearQuota ?? isDefault;
}

/** Returns the variables that follow from the spec. Changing one triggers a rolling update. */
export function declaredVariablesOf(cluster: Cluster): Variables {
  const { metadata, spec, status } = cluster;
  const isProtected = (spec.membershipProtection ?? status?.membershipProtection) === true;
  // A derived quota is a share of the volume. Clusters that were created before 0.3.0 keep their size and their Pods.
  const countsPadding =
    spec.options.quotaBackendBytes === undefined && createdByReleaseOf(cluster) !== undefined;
  const manager = `EtcdLikeCluster ${metadata.namespace}/${metadata.name}: change its spec.replicas, or delete an EtcdLikeMember to replace it`;
  const {
    logLevel,
    compatibleVersion,
    corruptionCheck: { intervalSeconds, afterCompaction } = {},
  } = spec.options;
  return {
    ETCD_MEMBERSHIP_MANAGER: isProtected ? manager : undefined,
    ETCD_QUOTA_COUNTS_PADDING: countsPadding ? "true" : undefined,
    ETCD_COMPACT_NEAR_QUOTA: compactsNearQuota(cluster) ? "true" : undefined,
    ETCD_LOG_LEVEL: logLevel,
    ETCD_COMPATIBLE_VERSION: compatibleVersion,
    ETCD_CORRUPT_CHECK_TIME: intervalSeconds === undefined ? undefined : `${intervalSeconds}s`,
    ETCD_FEATURE_GATES: afterCompaction === undefined ? undefined : `CompactHashCheck=${afterCompaction}`,
    ...auditVariablesOf(cluster),
  };
}

function auditVariablesOf({ spec: { auditLog } }: Cluster): Variables {
  if (auditLog?.enabled !== true) return {};
  const { reads, prefixes = [] } = auditLog;
  return {
    ETCD_AUDIT_LOG_OUTPUT: "stdout",
    ETCD_AUDIT_LOG_READS: reads === true ? "true" : undefined,
    ETCD_AUDIT_LOG_PREFIXES: prefixes.length === 0 ? undefined : prefixes.map(escapedPrefix).join(),
  };
}

/** Escapes the characters that a member would take for syntax, and the $ that the kubelet would expand. */
function escapedPrefix(prefix: string): string {
  return prefix.replace(
    /[\\,*$\s\p{Cc}]/gu,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** Returns the variables that every new Pod gets. They are not in the Pod template hash, so they restart no member. */
export function defaultVariablesOf(cluster: Cluster): Variables {
  const always = {
    // A member whose peers belong to another cluster exits with an error instead of waiting.
    ETCD_EXIT_ON_CLUSTER_MISMATCH: "true",
    // Replacing a lost member starts by adding a learner, even if one more voter failure would break quorum.
    ETCD_STRICT_LEARNER_CHECK: "false",
    // A single voter grows with two learners at once.
    [learnersVariable]: "2",
    // Blocks the removed members of a migration's source, which some Helm charts' start scripts add again.
    ETCD_BLOCKED_PEER_URLS: sourcePeerUrlsOf(cluster),
  };
  // Corruption checks stay off during a migration, because an alarm would stop writes to the source cluster.
  if (isJoined(cluster)) return always;
  return {
    ...always,
    ETCD_CORRUPT_CHECK_TIME: "6h",
    ETCD_FEATURE_GATES: "CompactHashCheck=true",
  };
}

/** Adds variables to the member's container, except those that are undefined or already set. */
export function withVariables(spec: k8s.PodSpec, variables: Variables): k8s.PodSpec {
  const [first, ...others] = spec.containers;
  const container = must(first, "a Pod has a container");
  const { env = [] } = container;
  const added = Object.entries(variables).flatMap(([name, value]) =>
    value === undefined || env.some((one) => one.name === name) ? [] : [{ name, value }],
  );
  return added.length === 0
    ? spec
    : { ...spec, containers: [{ ...container, env: [...env, ...added] }, ...others] };
}
