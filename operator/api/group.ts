// The API group, labels, annotations and finalizers. Users, charts and stored objects depend on these names.

export const group = "etcdlike.io";
export const version = "v1alpha1";
export const apiVersion = `${group}/${version}`;

/** The revision of the CRD schemas. Increment it with every schema change. */
export const schemaRevision = 29;
/**
 * The oldest supported CRD schema revision, that of 0.6.0. Older CRDs would silently prune records such as status.lineage, so the
 * operator leaves every cluster alone while one of them is installed.
 */
export const schemaRevisionMin = 28;
export const schemaRevisionAnnotation = `${group}/schema-revision`;

/** Kind, plural and short name of every custom resource. */
export const resources = {
  cluster: { kind: "EtcdLikeCluster", plural: "etcdlikeclusters", shortName: "elc" },
  member: { kind: "EtcdLikeMember", plural: "etcdlikemembers", shortName: "elm" },
  snapshot: { kind: "EtcdLikeSnapshot", plural: "etcdlikesnapshots", shortName: "els" },
  schedule: {
    kind: "EtcdLikeSnapshotSchedule",
    plural: "etcdlikesnapshotschedules",
    shortName: "elss",
  },
  restore: { kind: "EtcdLikeRestore", plural: "etcdlikerestores", shortName: "elr" },
  defrag: { kind: "EtcdLikeDefrag", plural: "etcdlikedefrags", shortName: "eld" },
  user: { kind: "EtcdLikeUser", plural: "etcdlikeusers", shortName: "elu" },
  role: { kind: "EtcdLikeRole", plural: "etcdlikeroles", shortName: "elro" },
} as const;

/** The etcd user that the operator creates for itself if spec.auth.enabled is set. */
export const operatorUser = "etcdlike-operator";

export const labels = {
  cluster: `${group}/cluster`,
  /** On Pods: the UID of their cluster, which distinguishes it from a later cluster with the same name. */
  clusterUid: `${group}/cluster-uid`,
  member: `${group}/member`,
  slot: `${group}/slot`,
  /** On Pods: `voter`, `learner`, or `standby` for a voter that clients may not trust yet. The client Service selects `voter`. */
  role: `${group}/role`,
  quarantined: `${group}/quarantined`,
  /** On Pods: `false` if the chart's PodMonitor should ignore them. */
  scrape: `${group}/scrape`,
  /** On backup Jobs, Deployments and their Pods: the name of their snapshot or restore, or CLUSTER.archive. */
  snapshot: `${group}/snapshot`,
  /** On an archive's workloads and Pods: `archive` or `rehearse`. */
  task: `${group}/task`,
  /** On snapshots: the schedule that created them. */
  schedule: `${group}/schedule`,
} as const;

export const annotations = {
  templateHash: `${group}/template-hash`,
  /** Marks the EtcdLikeMember of a founder that has never had a Pod. */
  awaitsFirstPod: `${group}/awaits-first-pod`,
  /** Marks a Pod before which no other has used the PVC. */
  firstPod: `${group}/first-pod`,
  /** On PVCs: the spec and the resources with which the member was last healthy or first started, as JSON. */
  previousPod: `${group}/previous-pod`,
  /** On a Pod that was started again as it was: why its update was rejected, as JSON. It stops the rolling update. */
  rejectedUpdate: `${group}/rejected-update`,
  /** On members: `true` for a founder that the operator has stopped for good before the cluster was formed. */
  discarded: `${group}/discarded`,
  /** On clusters, set by users: the successor for which the operator may stop the healthy member that it replaces. */
  freeCapacityFor: `${group}/free-capacity-for`,
  /** On clusters, set by users: the first founder of a cluster that the operator may discard although it may have formed. */
  discardFounders: `${group}/discard-founders`,
  /** On Pods: --initial-cluster-state, read at every container start. It is `new` only until the cluster is formed. */
  initialClusterState: `${group}/initial-cluster-state`,
  initialCluster: `${group}/initial-cluster`,
  /** On Pods: the content of --prefix-quota-file and --leader-priority-file. */
  prefixQuotas: `${group}/prefix-quotas`,
  leaderPriority: `${group}/leader-priority`,
  /** On Pods: the content of --peer-trusted-ca-file and --trusted-ca-file (`source: Auto`). */
  peerCaBundle: `${group}/peer-ca-bundle`,
  clientCaBundle: `${group}/client-ca-bundle`,
  clusterId: `${group}/cluster-id`,
  clusterUid: `${group}/cluster-uid`,
  clusterToken: `${group}/cluster-token`,
  memberId: `${group}/member-id`,
  /** On PVCs: the size that the operator requested at creation. Webhooks may have changed the PVC's own request. */
  requestedBytes: `${group}/requested-bytes`,
  /** On PVCs: the size, time and message of a rejected expansion, as JSON. */
  resizeRejection: `${group}/resize-refusal`,
  /** On PVCs: a JSON copy of the cluster status fields that must survive a Kubernetes backup and restore. */
  record: `${group}/record`,
  /** On snapshots and restores: JSON that distinguishes an object recreated from a backup from a new one. */
  origin: `${group}/origin`,
  /** On Pods: spec.restartedAt of the cluster. */
  restartedAt: `${group}/restarted-at`,
  /** On binding Secrets in other namespaces: the namespace of their cluster. */
  deliveredFrom: `${group}/delivered-from`,
  /** On Services: marks a Service of spec.services.aliases. */
  alias: `${group}/alias`,
  /** On a migration's source StatefulSet, set by users: `disabled` confirms that the Helm pre-upgrade hook is off. */
  preUpgradeHook: `${group}/pre-upgrade-hook`,
  /** On clusters, set by users: `true` lets a deletion proceed during a migration. */
  forceDelete: `${group}/force-delete`,
  /** On the cluster's copy of a Secret: the name of the original Secret. */
  copyOf: `${group}/copy-of`,
  quarantineReason: `${group}/quarantine-reason`,
  /** On the snapshot of a migration's source: the size of its data, in bytes. */
  dbBytes: `${group}/db-bytes`,
  /** On snapshots, set by users: a new value requests another verification. */
  verify: `${group}/verify`,
  /** On clusters, set by users: a new value renews all certificates that the operator issues (`source: Auto`). */
  rotateCertificates: `${group}/rotate-certificates`,
  /** On clusters, set by users: a new value rotates the CAs that the operator manages (`source: Auto`). */
  rotateAuthorities: `${group}/rotate-authorities`,
  /** On clusters, set by users: the SHA-256 fingerprints of CAs that the operator may use although it has not created them. */
  trustedCas: `${group}/trusted-cas`,
  /** On clusters, set by users: the SHA-256 fingerprints of CAs that members must stop trusting at once. */
  distrustedCas: `${group}/distrusted-cas`,
  /** This and the next three annotations are on TLS Secrets. They record how and when the certificate was issued. */
  certificateHosts: `${group}/certificate-hosts`,
  rotationRequest: `${group}/rotation-request`,
  writtenAt: `${group}/written-at`,
  authorityPhase: `${group}/authority-phase`,
} as const;

/** Argo CD prunes an object with this label if the object has no owner and is not in Git. */
export const instanceLabel = "app.kubernetes.io/instance";

/** The labels of every object that the operator creates for a cluster. */
export function clusterLabels(cluster: string): Readonly<Record<string, string>> {
  return {
    "app.kubernetes.io/name": "etcdlike",
    [instanceLabel]: cluster,
    "app.kubernetes.io/managed-by": "etcdlike-operator",
    [labels.cluster]: cluster,
  };
}

/** On members: the operator removes the member from the cluster before its object is deleted. */
export const memberFinalizer = `${group}/member`;

/** On clusters with a continuous archive: delays the deletion until the archiver has stored the last write. */
export const archiveFinalizer = `${group}/archive`;

/** On clusters in a migration: delays the deletion until the new members have left the source etcd cluster. */
export const migrationFinalizer = `${group}/migration`;

/** On snapshots with deletionPolicy Delete: the operator deletes the stored file before the object is deleted. */
export const snapshotFinalizer = `${group}/snapshot`;
