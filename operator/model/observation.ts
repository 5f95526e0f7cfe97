// The input of a decision: everything that was read about one cluster, as plain data.

import type { ArchiveStatus } from "../api/backup-spec.ts";
import type { OwnerReference } from "../kube/objects.ts";
import type { Rejection } from "../kube/rejection.ts";
import type * as k8s from "../lib/manifests.ts";
import type { AuthState, PasswordFact } from "./accounts.ts";
import type { Bindings } from "./bindings.ts";
import type { Problem } from "./causes.ts";
import type { CaCertificate, DisownedSecret, Overwrite, SecretFact } from "./certificates.ts";
import type { ExitReason } from "./exits.ts";
import type { Cluster, Defrag, Member, Role, User } from "./objects.ts";
import type { PreviousPod, RejectedUpdate } from "./previous-pod.ts";
import type { BrokenReference } from "./references.ts";
import type { OutdatedCopy } from "./secret-copies.ts";
import type { AgentResult, Restore, Snapshot } from "./snapshot-objects.ts";
import type { ByPlane, Trust } from "./trust.ts";
import type { VolumeRecord } from "./volume-record.ts";

export interface Observation extends MemberFacts, TlsFacts, AccountFacts, MigrationFacts, RestoreFacts {
  /** The wall-clock time. */
  readonly nowMs: number;
  /** The identity of this operator instance. */
  readonly holder: string;
  readonly cluster: Cluster;
  /** The cluster as it is stored, if `cluster` has a newer status. */
  readonly storedCluster?: Cluster;
  /** The objects of a previous cluster with this name that have lost their owner, and that this cluster adopts. */
  readonly orphans?: readonly Orphan[];
  /** The names of this cluster's password Secrets whose labels were removed. */
  readonly unlabelledSecrets?: readonly string[];
  /** The EtcdLikeDefrags whose clusterRef names this cluster. */
  readonly defrags: readonly Defrag[];
  readonly volumes: readonly VolumeFact[];
  /** The Services, PodDisruptionBudgets and NetworkPolicies under the names that this cluster uses, keyed by KIND/NAME. */
  readonly objects: Readonly<Record<string, ObjectFact>>;
  readonly settings: Settings;
  /** The schema revision of the cluster CRD. */
  readonly crdRevision: number;
  /** The actions that were rejected and have not succeeded since, oldest first. */
  readonly rejections?: readonly RejectedAction[];
  /** When the members rejected the last action, because a voter is down. */
  readonly unhealthyAtMs?: number;
}

interface MemberFacts {
  /** The members that this cluster object owns, matched by its UID. */
  readonly members: readonly Member[];
  /** The names of deleted members whose objects are only kept by other controllers' finalizers. */
  readonly finalizedMemberNames: readonly string[];
  /** The members of a previous cluster with the same name. */
  readonly foreignMembers: readonly string[];
  readonly pods: readonly PodFact[];
  /** The probe results, keyed by member name. Members whose Pod has no IP address are omitted. */
  readonly probes: Readonly<Record<string, Probe>>;
  /** The member list from a member with quorum; undefined without quorum. */
  readonly memberList: MemberList | undefined;
  /** The KV hash of each member, by name. It is only read while a CORRUPT alarm is active. */
  readonly hashes?: ReadonlyMap<string, string>;
  /** The zones of the Pods by name, if spec.leadership or a scale-in needs them; undefined when they could not be read. */
  readonly zones?: Readonly<Record<string, string>> | undefined;
  /** The members' current or last Nodes by name. One that the operator cannot read is omitted. */
  readonly nodes?: ReadonlyMap<string, NodeFact | "Gone">;
  /** The namespace's ResourceQuotas. They are read while one rejects a request or has stopped an update, if the operator may list them. */
  readonly quotas?: readonly k8s.StoredQuota[];
  /** Whether any Pod waits for a node. It is read while a quota holds up a replacement, if the operator may list all Pods. */
  readonly hasUnscheduledPods?: boolean;
}

interface TlsFacts {
  /** The TLS Secrets that the operator created for this cluster, and those that its spec names. */
  readonly secrets: readonly SecretFact[];
  /** The trusted CAs of peer and client TLS, where the operator manages them. */
  readonly trust?: ByPlane<Trust>;
  readonly disownedSecrets?: readonly DisownedSecret[];
  /** The changes that others have made to TLS and binding Secrets, keyed by NAMESPACE/NAME. */
  readonly overwrites?: ReadonlyMap<string, Overwrite>;
  /** The operator's TLS credentials, including a private key. Undefined without client TLS, or while it has no certificate. */
  readonly access: MemberAccess | undefined;
}

interface AccountFacts {
  /** The users that the operator can authenticate as. It uses the first that the members accept. */
  readonly logins: readonly Login[];
  /** The EtcdLikeUsers and EtcdLikeRoles whose clusterRef names this cluster. */
  readonly users: readonly User[];
  readonly roles: readonly Role[];
  /** The password Secrets that exist, keyed by `passwordKeyOf`. */
  readonly passwords: ReadonlyMap<string, PasswordFact>;
  /** The users and roles in the cluster. Undefined if none are declared, or if they cannot be read. */
  readonly auth: AuthState | undefined;
  /** Why the users and roles cannot be read. */
  readonly authError?: string;
  /** The binding Secrets that exist, and the certificates that go into them. */
  readonly bindings?: Bindings;
  /** Why the key that spec.auth.jwt names cannot be used. */
  readonly jwtProblem?: string;
}

interface MigrationFacts {
  /** The cluster that spec.bootstrap.migrateFrom names, until the migration is completed. */
  readonly source?: SourceFact;
  /** All members' KV hashes at the same revision, by member name. Only read for a Wait step with `needsComparison`. */
  readonly comparison?: ReadonlyMap<string, HashResult> | undefined;
  /** The addresses that DNS returns for the host name of a migration's trial alias. */
  readonly trialAddresses?: readonly string[];
  readonly outdatedCopies?: readonly OutdatedCopy[];
}

interface RestoreFacts {
  /** All snapshots in the namespace. */
  readonly snapshots: readonly Snapshot[];
  /** The EtcdLikeRestores whose clusterRef names this cluster. */
  readonly restores: readonly Restore[];
  /** The archive's status, as its controller last computed it; undefined before its first reconcile. */
  readonly archive?: ArchiveStatus | undefined;
  /** The missing Secret or PVC that keeps the first member from restoring its snapshot. */
  readonly brokenReference?: BrokenReference;
}

export type HashResult = { readonly hash: string } | { readonly hash?: undefined; readonly error: string };

export interface Orphan {
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  /** The EtcdLikeMember or EtcdLikeUser that adopts the object. By default, the cluster does. */
  readonly owner?: OwnerReference;
}

export interface RejectedAction extends Rejection {
  /** The rejected action's key, from `actionKeyOf`. */
  readonly action: string;
  /** The wall-clock times of the first and the last of its rejections in a row. */
  readonly firstAtMs?: number;
  readonly lastAtMs?: number;
}

export interface Login {
  readonly name: string;
  readonly password: string;
}

export interface MemberAccess {
  readonly caPem: string;
  readonly certPem: string;
  readonly keyPem: string;
}

/** The operator's configuration. */
export interface Settings {
  /** NAMESPACE/NAME of the operator's leader election Lease, which identifies the installation. */
  readonly operator: string;
  /** The watched namespaces; all namespaces if absent or empty. */
  readonly namespaces?: readonly string[];
  /** The image repository for clusters that set none. */
  readonly memberImageRepository: string;
  /** Whether IPv6 is the Pods' primary IP family. */
  readonly isIpv6?: boolean;
  /** The ServiceAccounts that snapshots may use. */
  readonly snapshotServiceAccounts?: readonly string[];
  /** Whether clusters may patch their Pods with spec.template.pod. */
  readonly allowsPodTemplates?: boolean;
  /** Whether Pods omit their UID and GID so that the platform assigns them, as OpenShift does. */
  readonly leavesIdsToPlatform?: boolean;
  /** The repositories, or path prefixes of them, that clusters may use. Any is allowed if this is absent or empty. */
  readonly allowedImageRepositories?: readonly string[];
}

/** An existing Service, PodDisruptionBudget or NetworkPolicy under a name that the cluster uses. It may not own it. */
export interface ObjectFact {
  readonly uid: string;
  /** The owner: this cluster (`Ours`), a deleted cluster with this name (`Earlier`), or neither. Only `Ours` is changed. */
  readonly owner: "Ours" | "Earlier" | "Other";
  readonly hash: string | undefined;
  /** The wall-clock time of the operator's last write. */
  readonly writtenAtMs: number | undefined;
  /** The whole object. The type declares only the Service and NetworkPolicy fields that the operator accesses directly. */
  readonly content: {
    readonly metadata?: Partial<k8s.ObjectMeta>;
    readonly spec?: k8s.ServiceSpec & Partial<k8s.NetworkPolicy["spec"]>;
  };
}

export interface PodFact {
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion?: string;
  /** Set if the Pod has lost the labels by which the operator lists it. */
  readonly isUnlabelled?: true;
  /** The UID of the Pod's cluster, from its label. */
  readonly clusterUid?: string;
  readonly phase: string;
  readonly isTerminating: boolean;
  /** The wall-clock time at which the Pod's grace period ends. */
  readonly graceEndsAtMs?: number;
  /** Whether the member passes its readiness probe, which needs a quorum. It stays true for some seconds after a failure. */
  readonly isReady: boolean;
  /** The wall-clock time of the Pod's creation. */
  readonly createdMs?: number;
  /** The wall-clock time at which a kubelet accepted the Pod. */
  readonly startedMs?: number;
  /** The Pod's spec after admission, which is what ResourceQuotas count. */
  readonly spec?: k8s.StoredPod["spec"];
  readonly image?: string;
  readonly nodeName?: string;
  /** Set if no earlier Pod has used the PVC. Only the first members of a cluster record that. */
  readonly isFirst?: true;
  /** Whether none of the Pod's containers is running. */
  readonly isIdle?: boolean;
  /** Set while the init container restores a backup. */
  readonly isRestoring?: true;
  /** Why the kubelet does not run the Pod. */
  readonly problem?: Problem;
  /** The scheduler's message while the Pod is unschedulable. */
  readonly unschedulable?: string;
  readonly address?: string;
  readonly templateHash?: string;
  /** Set if the Pod was started again as it was, because its update was rejected. */
  readonly rejectedUpdate?: RejectedUpdate;
  readonly role?: string;
  /** Set for a voter that is kept out of the client Service. Its `role` is `voter`. */
  readonly isStandby?: true;
  /** The CAs in the Pod's annotations. A Pod of an operator before 0.6.0 does not mount them, and reads its Secrets' ca.crt. */
  readonly caBundles?: ByPlane<{ readonly cas: readonly CaCertificate[]; readonly isMounted: boolean }>;
  /** The wall-clock time at which `caBundles` last changed, if it has since the Pod was created. */
  readonly caBundlesWrittenAtMs?: number;
  readonly initialCluster?: string;
  readonly initialClusterState?: string;
  /** The annotations that the member reloads, if the Pod has any. */
  readonly liveSettings?: Readonly<Record<string, string>>;
  /** The last exit of the member's container, if it is not running now. */
  readonly exit?: PodExit;
  readonly restarts: number;
  /** The error of the restore init container, while it fails to restore the snapshot. */
  readonly restoreError?: string;
  /** The last result of the restore init container, whether it succeeded or failed. */
  readonly restoreResult?: AgentResult;
  /** Set if the Pod's flags advertise a plaintext client URL, even if the spec has since enabled client TLS. */
  readonly isPlaintext?: true;
  /** Set if the member accepts a second learner. */
  readonly allowsTwoLearners?: true;
  /** The Secret from which the Pod mounts the JWT key. */
  readonly jwtSecret?: string;
}

export interface NodeFact {
  readonly name: string;
  readonly isCordoned: boolean;
  readonly labels: Readonly<Record<string, string>>;
  /** The taints that keep new Pods away. A node that is not ready has one too. */
  readonly taints: readonly { readonly key?: string; readonly value?: string; readonly effect?: string }[];
}

export interface PodExit {
  readonly code: number;
  /** The reason in the member's termination message, if it wrote one. */
  readonly reason?: ExitReason;
  readonly message: string;
}

export interface VolumeFact {
  readonly name: string;
  readonly resourceVersion?: string;
  readonly isTerminating: boolean;
  readonly isQuarantined: boolean;
  /** Whether the PVC has the app.kubernetes.io/instance label, which would make Argo CD prune it. */
  readonly hasInstanceLabel?: boolean;
  /** Set if the PVC has lost the labels by which the operator lists it. */
  readonly isUnlabelled?: true;
  /** Whether the bound PersistentVolume is gone. */
  readonly isLost: boolean;
  readonly clusterId?: string;
  readonly clusterToken?: string;
  /** The UID of the cluster that the PVC belongs or belonged to. */
  readonly clusterUid?: string;
  /** The UID of the cluster in the PVC's owner reference. */
  readonly ownerUid?: string;
  /** The member that the PVC was created for. */
  readonly member?: string;
  readonly slot?: number;
  /** The size that the operator requested at creation, before any webhook changed it. An unbound PVC cannot be resized. */
  readonly requestedBytes?: number;
  readonly storageClassName?: string;
  /** The annotation etcdlike.io/record, if it is valid. */
  readonly record?: VolumeRecord;
  /** The annotation etcdlike.io/previous-pod, if it is valid. */
  readonly previousPod?: PreviousPod;
  /** Why the PVC is not bound. */
  readonly problem?: Problem;
  /** The PVC's sizes and resize state, set once it is bound. */
  readonly bound?: {
    readonly requestedBytes: number;
    readonly capacityBytes: number;
    readonly isFileSystemPending: boolean;
    /** The storage driver's error, while an expansion fails. */
    readonly resizeError?: string;
  };
  /** The last expansion that the API server rejected, with its wall-clock time. */
  readonly resizeRejection?: ResizeRejection;
}

export interface ResizeRejection {
  readonly size: string;
  readonly atMs: number;
  readonly message: string;
}

export type Probe =
  | {
      readonly hasResponded: true;
      readonly clusterId: string;
      readonly memberId: string;
      /** The leader's member ID, or "0" if there is no leader. */
      readonly leaderId: string;
      readonly isLearner: boolean;
      /** Whether the member served a linearizable read. */
      readonly isParticipating: boolean;
      /** The member's commit index. */
      readonly raftIndex: number;
      readonly revision?: number;
      /** The last Raft log entry of a member without quorum. If it could not be read, the log may extend far beyond `raftIndex`. */
      readonly lastLog?: LogPosition;
      /** The etcd version that the member is compatible with. */
      readonly version: string;
      /** The member's etcdlike release, if known. */
      readonly release?: string;
      readonly dbSizeBytes: number;
      readonly dbInUseBytes: number;
      /** The storage quota, or 0 if there is none. */
      readonly dbQuotaBytes: number;
      /** The MVCC history statistics, read from the leader's metrics at most a minute ago. */
      readonly history?: History;
      /** The totals of the member's --compact-near-quota steps that have changed since the last probe. */
      readonly nearQuotaSteps?: readonly NearQuotaStep[];
    }
  | {
      readonly hasResponded: false;
      readonly error: string;
      /** Whether the member requires authentication and rejects all of the operator's logins. */
      readonly isLoginRejected?: boolean;
      /** Set if such a member passes its readiness check now, which includes a linearizable read. */
      readonly isCurrent?: true;
      /** Set for a learner, which requires a token but issues none. Probe it again with `Endpoint.loginAt`. */
      readonly needsVoter?: true;
    };

export interface NearQuotaStep {
  readonly step: "compaction" | "defragmentation" | "disarm";
  /** The total since the member started. */
  readonly count: number;
}

/** The numbers that show how much uncompacted MVCC history a member holds. */
export interface History {
  readonly revision: number;
  /** The revision of the last compaction, or 0 before the first. */
  readonly compactRevision: number;
  readonly keyCount: number;
}

/** The position of an entry in the Raft log. */
export interface LogPosition {
  readonly term: number;
  readonly index: number;
}

export interface MemberList {
  readonly clusterId: string;
  readonly members: readonly MemberListEntry[];
  readonly alarms: readonly { readonly memberId: string; readonly alarm: string }[];
}

export interface MemberListEntry {
  readonly id: string;
  /** The member's name, which is empty until the member has started. */
  readonly name: string;
  /** The member's first peer URL. */
  readonly peerUrl: string;
  /** All of the member's peer URLs, if it has several. */
  readonly peerUrls?: readonly string[];
  readonly clientUrls?: readonly string[];
  readonly isLearner: boolean;
}

/** The source of a migration. */
export interface SourceFact {
  /** The member list from a member of the source; undefined if none returns it. */
  readonly memberList: MemberList | undefined;
  /** Why there is no member list. */
  readonly problem?: string;
  /** The URL at which each member responded, keyed like `Observation.probes`. */
  readonly clientUrls: Readonly<Record<string, string>>;
  /** The TLS credentials for the source; undefined without TLS. Without mutual TLS, the certificate and key are empty. */
  readonly access?: MemberAccess;
  /** The source's authentication settings, read only before the migration changes the source. */
  readonly auth?: SourceAuth;
  /** The StatefulSet that takeOver names, or why it cannot be read. */
  readonly statefulSet?: StatefulSetFact | string;
  readonly checkPod?: CheckPodFact;
  /** The pre-upgrade hook of the source's Helm chart. Only read before joining, for a StatefulSet in this namespace. */
  readonly hook?: HookFact;
}

/**
 * Whether the source's Helm chart has a pre-upgrade hook that removes members. `InRelease`: the Helm release contains
 * the hook. `InChart`: no release was found, and the chart has the hook by default.
 */
export type HookFact =
  | { readonly kind: "None" | "Declared"; readonly statefulSet: string }
  | { readonly kind: "InRelease"; readonly release: string; readonly job: string }
  | { readonly kind: "InChart"; readonly chart: string };

export type SourceAuth =
  | { readonly kind: "Disabled" | "SimpleToken" }
  /** The source issues JWTs. `isVerified` is true if the key in spec.auth.jwt verifies them. */
  | { readonly kind: "Jwt"; readonly signMethod: string; readonly isVerified: boolean }
  | { readonly kind: "Unusable"; readonly problem: string };

export interface StatefulSetFact {
  readonly uid: string;
  readonly replicas: number;
  /** Whether Kubernetes deletes a Pod's PVC when the StatefulSet is scaled down. */
  readonly deletesVolumes: boolean;
  /** The kind and name of the StatefulSet's controlling owner, which would undo a scale-down. */
  readonly controller?: string;
}

export interface CheckPodFact {
  readonly uid: string;
  readonly hash: string | undefined;
  readonly isTerminating: boolean;
  readonly createdMs: number;
  readonly outcome: "Running" | "Passed" | "Failed";
  /** What failed, or what keeps the Pod from running. */
  readonly message: string | undefined;
}
