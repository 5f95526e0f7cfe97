// The input of a decision: everything that was read about one cluster, as plain data.

import type { ArchiveStatus } from "../api/backup-spec.ts";
import type { ProblemReason } from "../api/reasons.ts";
import type { OwnerReference } from "../kube/objects.ts";
import type { Rejection } from "../kube/rejection.ts";
import type * as k8s from "../lib/manifests.ts";
import type { AuthState, PasswordFact } from "./accounts.ts";
import type { Bindings } from "./bindings.ts";
import type { SecretFact } from "./certificates.ts";
import type { ExitReason } from "./exits.ts";
import type { Cluster, Defrag, Member, Role, User } from "./objects.ts";
import type { BrokenReference } from "./references.ts";
import type { OutdatedCopy } from "./secret-copies.ts";
import type { Restore, Snapshot } from "./snapshot-objects.ts";
import type { VolumeRecord } from "./volume-record.ts";

export interface Observation {
  /** The wall-clock time. */
  readonly nowMs: number;
  /** The identity of this operator instance. */
  readonly holder: string;
  readonly cluster: Cluster;
  /** The members that this cluster object owns, matched by its UID. */
  readonly members: readonly Member[];
  /** The names of deleted members whose objects are only kept by other controllers' finalizers. */
  readonly finalizedMemberNames: readonly string[];
  /** The members of a previous cluster with the same name. */
  readonly foreignMembers: readonly string[];
  /** The objects of a previous cluster with this name that have lost their owner, and that this cluster adopts. */
  readonly orphans?: readonly Orphan[];
  /** The names of this cluster's Secrets whose labels were removed. */
  readonly unlabelledSecrets?: readonly string[];
  /** The defragmentation runs that name this cluster. */
  readonly defrags: readonly Defrag[];
  /** All snapshots in the namespace. */
  readonly snapshots: readonly Snapshot[];
  /** The restores that name this cluster. */
  readonly restores: readonly Restore[];
  readonly pods: readonly PodFact[];
  readonly volumes: readonly VolumeFact[];
  /** Keyed by member name. Members whose Pod has no IP address are omitted. */
  readonly probes: Readonly<Record<string, Probe>>;
  /** The member list from a member with quorum; undefined without quorum. */
  readonly memberList: MemberList | undefined;
  /** The Services, PodDisruptionBudgets and NetworkPolicies with this cluster's names, keyed by KIND/NAME. */
  readonly objects: Readonly<Record<string, ObjectFact>>;
  /** The TLS Secrets that the operator created for this cluster, and those that its spec names. */
  readonly secrets: readonly SecretFact[];
  /** The operator's TLS credentials, including a private key. Undefined without client TLS, or while it has no certificate. */
  readonly access: MemberAccess | undefined;
  /** The users that the operator can authenticate as. It uses the first that the members accept. */
  readonly logins: readonly Login[];
  /** Users and roles that name this cluster. */
  readonly users: readonly User[];
  readonly roles: readonly Role[];
  /** The password Secrets that exist, keyed by `passwordKeyOf`. */
  readonly passwords: ReadonlyMap<string, PasswordFact>;
  /** The users and roles in the cluster. Undefined if none are declared, or if they cannot be read. */
  readonly auth: AuthState | undefined;
  /** Why the users and roles cannot be read. */
  readonly authError?: string;
  /** The KV hash of each member, by name. It is only read while a CORRUPT alarm is active. */
  readonly hashes?: ReadonlyMap<string, string>;
  /** The KV hashes at one revision, by member name. They are only read when a decision asks for them. */
  readonly comparison?: ReadonlyMap<string, HashResult> | undefined;
  /** The binding Secrets that exist, and the certificates that go into them. */
  readonly bindings?: Bindings;
  /** The cluster that spec.bootstrap.migrateFrom names, until the migration is completed. */
  readonly source?: SourceFact;
  /** Why the key that spec.auth.jwt names cannot be used. */
  readonly jwtProblem?: string;
  readonly outdatedCopies?: readonly OutdatedCopy[];
  readonly settings: Settings;
  /** The schema revision of the installed CRDs; undefined when it could not be read. */
  readonly crdRevision?: number | undefined;
  /** The result of the archive's reconcile; undefined until that has run. */
  readonly archive?: ArchiveStatus | undefined;
  /** Why the first member cannot access the snapshot that it restores. */
  readonly brokenReference?: BrokenReference;
  /** The actions that were rejected and have not succeeded since, oldest first. */
  readonly rejections?: readonly RejectedAction[];
}

export type HashResult = { readonly hash: string } | { readonly hash?: undefined; readonly error: string };

export interface Orphan {
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  /** The member or user that becomes its owner. Defaults to the cluster. */
  readonly owner?: OwnerReference;
}

export interface RejectedAction extends Rejection {
  /** The key from `actionKeyOf`. */
  readonly action: string;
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
  /** NAMESPACE/NAME of its Lease, which all replicas of one installation share. */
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
  /** Whether Pods leave their UID and GID to the platform. */
  readonly leavesIdsToPlatform?: boolean;
  /** The repositories, or path prefixes of them, that clusters may use. Any is allowed if this is absent or empty. */
  readonly allowedImageRepositories?: readonly string[];
}

/** An existing object that has the name of one of the cluster's objects. */
export interface ObjectFact {
  readonly uid: string;
  /** `Earlier`: a deleted cluster with this name, so the object will be garbage-collected. Only `Ours` is changed. */
  readonly owner: "Ours" | "Earlier" | "Other";
  readonly hash: string | undefined;
  /** The wall-clock time of the operator's last write. */
  readonly writtenAtMs: number | undefined;
  /** The whole object. Only these fields of Services and NetworkPolicies are read by name. */
  readonly content: {
    readonly metadata?: Partial<k8s.ObjectMeta>;
    readonly spec?: k8s.ServiceSpec & Partial<k8s.NetworkPolicy["spec"]>;
  };
}

export interface PodFact {
  readonly name: string;
  readonly uid: string;
  /** Set if the Pod has lost the labels by which the operator lists it. */
  readonly isUnlabelled?: true;
  /** The UID of the Pod's cluster. It is missing on Pods that older operators created. */
  readonly clusterUid?: string;
  readonly phase: string;
  readonly isTerminating: boolean;
  /** The wall-clock time at which the Pod's grace period ends. */
  readonly terminatingSinceMs?: number;
  readonly isReady: boolean;
  readonly nodeName?: string;
  /** Whether none of the Pod's containers is running. */
  readonly isIdle?: boolean;
  /** Why the kubelet does not run the Pod. */
  readonly problem?: Problem;
  /** The scheduler's message while the Pod is unschedulable. */
  readonly unschedulable?: string;
  readonly address?: string;
  readonly templateHash?: string;
  readonly role?: string;
  readonly initialCluster?: string;
  readonly initialClusterState?: string;
  /** The last exit of the member's container, if it is not running now. */
  readonly exit?: PodExit;
  readonly restarts: number;
  /** The agent's error while the snapshot cannot be restored. */
  readonly restoreError?: string;
  /** The file that the agent chose as the latest, once it has restored it. */
  readonly restoredFrom?: string;
  /** Set if the member serves clients only in plaintext, whatever the spec says now. */
  readonly isPlaintext?: true;
  /** Set if the member accepts a second learner. */
  readonly takesTwoLearners?: true;
  /** The Secret from which the Pod mounts the JWT key. */
  readonly jwtSecret?: string;
}

/** A problem that Kubernetes reports about a Pod or a PVC. */
export interface Problem {
  readonly reason: ProblemReason;
  readonly message: string;
}

export interface PodExit {
  readonly code: number;
  /** The reason in the member's termination message, if it wrote one. */
  readonly reason?: ExitReason;
  readonly message: string;
}

export interface VolumeFact {
  readonly name: string;
  readonly isTerminating: boolean;
  readonly isQuarantined: boolean;
  /** Whether the PVC has the label by which Argo CD would prune it. */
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
  /** The size that the operator requested at creation, before any webhook. It cannot change until the PVC is bound. */
  readonly requestedBytes?: number;
  readonly storageClassName?: string;
  /** The annotation etcdlike.io/record, if it is valid. */
  readonly record?: VolumeRecord;
  /** Why the PVC is not bound. */
  readonly problem?: Problem;
  /** Set once the PVC is bound. */
  readonly bound?: {
    readonly requestedBytes: number;
    readonly capacityBytes: number;
    readonly isFileSystemPending: boolean;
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
      /** "0" without a leader. */
      readonly leaderId: string;
      readonly isLearner: boolean;
      /** Whether the member served a linearizable read. */
      readonly isParticipating: boolean;
      /** The member's commit index. */
      readonly raftIndex: number;
      readonly revision?: number;
      /** The last Raft log entry, read only while the member has no quorum. Undefined if its release does not report it. */
      readonly lastLog?: LogPosition;
      /** Set if the request for `lastLog` failed. The log may then extend far beyond `raftIndex`. */
      readonly isLastLogUnknown?: true;
      /** The etcd version that the member is compatible with. */
      readonly version: string;
      /** The member's etcdlike release, if known. */
      readonly release?: string;
      readonly dbSizeBytes: number;
      readonly dbInUseBytes: number;
      /** 0 without a quota. */
      readonly dbQuotaBytes: number;
      /** Read from the leader's metrics, at most a minute ago. */
      readonly history?: History;
    }
  | {
      readonly hasResponded: false;
      readonly error: string;
      /** Whether the member requires authentication and rejects all of the operator's logins. */
      readonly isLoginRejected?: boolean;
      /** Set for a learner, which requires a token but issues none. Probe it again with `Endpoint.loginAt`. */
      readonly needsVoter?: true;
    };

/** How much history a store holds. */
export interface History {
  readonly revision: number;
  /** 0 before the first compaction. */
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
  /** Empty until the member has started. */
  readonly name: string;
  /** The first of its peer URLs. */
  readonly peerUrl: string;
  /** All of its peer URLs, if it has several. */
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
  /** Undefined without TLS. The certificate and the private key are empty if none is presented. */
  readonly access?: { readonly caPem: string; readonly certPem: string; readonly keyPem: string };
  /** The source's authentication settings, read only before the migration changes the source. */
  readonly auth?: SourceAuth;
  /** The StatefulSet that takeOver names, or why it cannot be read. */
  readonly statefulSet?: StatefulSetFact | string;
  readonly checkPod?: CheckPodFact;
  /** The chart's pre-upgrade hook. Read before the source is changed, if it is a StatefulSet in this namespace. */
  readonly hook?: HookFact;
}

/**
 * Whether the source's chart has a hook that removes members. `InChart`: it has one by default, and no Helm release says
 * otherwise.
 */
export type HookFact =
  | { readonly kind: "None" | "Declared"; readonly statefulSet: string }
  | { readonly kind: "InRelease"; readonly release: string; readonly job: string }
  | { readonly kind: "InChart"; readonly chart: string };

export type SourceAuth =
  | { readonly kind: "Disabled" | "SimpleToken" }
  /** `isVerified`: the key of spec.auth.jwt verifies the source's tokens. */
  | { readonly kind: "Jwt"; readonly signMethod: string; readonly isVerified: boolean }
  | { readonly kind: "Unusable"; readonly problem: string };

export interface StatefulSetFact {
  readonly uid: string;
  readonly replicas: number;
  /** Kubernetes deletes the PVC of a Pod that is scaled away. */
  readonly deletesVolumes: boolean;
  /** The kind and name of its controller, which would scale it up again. */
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
