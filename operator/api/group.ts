// The names that users, charts and objects in clusters rely on.

export const group = "etcdlike.io";
export const version = "v1alpha1";
export const apiVersion = `${group}/${version}`;

/** This number goes up with every change of a schema. */
export const schemaRevision = 19;
/**
 * The revision of the first release. The operator refuses to act while the API server has definitions of a lower one.
 * They would prune fields that the operator depends on, such as its record of the operation in flight. It goes on
 * without the fields that came later.
 */
export const schemaRevisionMin = 4;
/** From this revision on the definitions keep the record of users and roles, which nothing is changed without. */
export const accountsRevision = 7;
/** Older CRDs allow only 16 conditions, and would reject a status that also has ArchiveReady. */
export const archiveConditionRevision = 18;
/** From this revision on the CRDs accept LoginRefused as the health of a member. */
export const loginHealthRevision = 18;
/** From this revision on the CRDs keep status.secretCopies and status.aliases, and accept the checks UpgradeHook and Hashes. */
export const takeoverRevision = 19;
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

/** The user that the operator makes for itself where spec.auth.enabled is set. */
export const operatorUser = "etcdlike-operator";

export const labels = {
  cluster: `${group}/cluster`,
  /** On Pods: the uid of their cluster. A later cluster of the same name has another one. */
  clusterUid: `${group}/cluster-uid`,
  member: `${group}/member`,
  slot: `${group}/slot`,
  /** On Pods: `voter` for members that vote. The client Service sends clients only to these. */
  role: `${group}/role`,
  quarantined: `${group}/quarantined`,
  /** On Pods: `false` if the chart's PodMonitor should ignore them. */
  scrape: `${group}/scrape`,
  /** On agent Pods and their controllers: the snapshot or restore that they work for, or CLUSTER.archive. */
  snapshot: `${group}/snapshot`,
  /** On the Pods of an archive and their controllers: `archive` or `rehearse`. The Jobs of 0.2.0 lack it. */
  task: `${group}/task`,
  /** On snapshots: the schedule that created them. */
  schedule: `${group}/schedule`,
} as const;

export const annotations = {
  templateHash: `${group}/template-hash`,
  /** On Pods: the container reads this at each of its starts. It is `new` only until the cluster is formed. */
  initialClusterState: `${group}/initial-cluster-state`,
  initialCluster: `${group}/initial-cluster`,
  clusterId: `${group}/cluster-id`,
  clusterUid: `${group}/cluster-uid`,
  clusterToken: `${group}/cluster-token`,
  memberId: `${group}/member-id`,
  /** On volume claims: what the operator asked for when it made the claim. Webhooks may have changed it since. */
  requestedBytes: `${group}/requested-bytes`,
  /** On volume claims: size, time and text of a refused growth, as JSON. */
  resizeRejection: `${group}/resize-refusal`,
  /** On PVCs: the part of the cluster's status that must survive a backup of the objects, as JSON. */
  record: `${group}/record`,
  /** On snapshots and restores: what tells a copy from a backup apart from a new object, as JSON. */
  origin: `${group}/origin`,
  /** On Pods: spec.restartedAt of the cluster. */
  restartedAt: `${group}/restarted-at`,
  /** On binding Secrets in other namespaces: the namespace of their cluster. */
  deliveredFrom: `${group}/delivered-from`,
  /** On Services: an entry of spec.services.aliases asked for it. */
  alias: `${group}/alias`,
  /** On a migration's source StatefulSet, set by users: `disabled` says that its chart's pre-upgrade hook does not run. */
  preUpgradeHook: `${group}/pre-upgrade-hook`,
  /** On clusters, set by users: `true` lets a deletion go on in the middle of a migration. */
  forceDelete: `${group}/force-delete`,
  /** On the copy of a Secret: the name of the original. */
  copyOf: `${group}/copy-of`,
  quarantineReason: `${group}/quarantine-reason`,
  /** On a snapshot: a new value asks for another verification. */
  verify: `${group}/verify`,
  /** On clusters, set by users: a new value renews all certificates of source Auto. */
  rotateCertificates: `${group}/rotate-certificates`,
  /** On clusters, set by users: a new value replaces the certificate authorities of source Auto. */
  rotateAuthorities: `${group}/rotate-authorities`,
  /** On Secrets, like the next three: what the certificates were made from, and when. */
  certificateHosts: `${group}/certificate-hosts`,
  rotationRequest: `${group}/rotation-request`,
  writtenAt: `${group}/written-at`,
  authorityPhase: `${group}/authority-phase`,
} as const;

/**
 * Argo CD takes an object with this label for a leftover and deletes it, if the object has no owner and is not in Git.
 */
export const instanceLabel = "app.kubernetes.io/instance";

/** The labels of every object that the operator makes for a cluster. */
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

/** On clusters with a continuous archive: the archiver stores the last write before it is deleted with the cluster. */
export const archiveFinalizer = `${group}/archive`;

/** On clusters in a migration: the new members leave the source before they are deleted with the cluster. */
export const migrationFinalizer = `${group}/migration`;

/** On snapshots: the operator removes the stored file, if it is to go, before the object is deleted. */
export const snapshotFinalizer = `${group}/snapshot`;
