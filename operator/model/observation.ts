// Everything a decision is made from, read once into plain data.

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
  /** Wall clock. */
  readonly nowMs: number;
  /** Identity of this operator. */
  readonly holder: string;
  readonly cluster: Cluster;
  /** Members of this very cluster object, by its uid. */
  readonly members: readonly Member[];
  /** Names of its members that have been put away, and whose objects others hold back. */
  readonly finalizedMemberNames: readonly string[];
  /** Members that carry the cluster's name and belong to an earlier object of that name. */
  readonly foreignMembers: readonly string[];
  /** Objects of a cluster of this name whose owner was taken off them, and which are this cluster's from now on. */
  readonly orphans?: readonly Orphan[];
  /** Names of Secrets that were made for this cluster, and that somebody took the labels off by which they are found. */
  readonly unlabelledSecrets?: readonly string[];
  /** Runs that name this cluster. */
  readonly defrags: readonly Defrag[];
  /** All of the namespace. */
  readonly snapshots: readonly Snapshot[];
  /** Those that name this cluster. */
  readonly restores: readonly Restore[];
  readonly pods: readonly PodFact[];
  readonly volumes: readonly VolumeFact[];
  /** By member name; a member without an address is not there. */
  readonly probes: Readonly<Record<string, Probe>>;
  /** As a member with a quorum behind it tells; undefined without quorum. */
  readonly memberList: MemberList | undefined;
  /** Services, disruption budgets and network policies that have the names of this cluster's, by kind and name. */
  readonly objects: Readonly<Record<string, ObjectFact>>;
  /** Secrets with certificates: those made for this cluster, and those that its spec names. */
  readonly secrets: readonly SecretFact[];
  /** How members are spoken to; undefined in clear text, or while there is no certificate for it. Holds a key. */
  readonly access: MemberAccess | undefined;
  /** The users that the operator can sign in as; the first that members accept counts. */
  readonly logins: readonly Login[];
  /** Users and roles that name this cluster. */
  readonly users: readonly User[];
  readonly roles: readonly Role[];
  /** Secrets with passwords, by `passwordKeyOf`; what is missing is not there. */
  readonly passwords: ReadonlyMap<string, PasswordFact>;
  /** Users and roles as members have them. Undefined when none are declared, and when members do not tell them. */
  readonly auth: AuthState | undefined;
  /** Why they do not tell them. */
  readonly authError?: string;
  /** The hash of each member's keys, by its name. Asked for while the alarm CORRUPT stands. */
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
  /** From the reconcile of the continuous archive; undefined until that has run. */
  readonly archive?: ArchiveStatus | undefined;
  /** Why the snapshot that the first member begins with is out of reach. */
  readonly brokenReference?: BrokenReference;
  /** The actions that were refused and have not been done since, oldest first. */
  readonly rejections?: readonly RejectedAction[];
}

export type HashResult = { readonly hash: string } | { readonly hash?: undefined; readonly error: string };

export interface Orphan {
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  /** The member or user that it belongs to; without it, the cluster itself. */
  readonly owner?: OwnerReference;
}

export interface RejectedAction extends Rejection {
  /** As `subjectOf` calls it. */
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

/** How this operator was started. */
export interface Settings {
  /** NAMESPACE/NAME of its Lease, which all replicas of one installation share. */
  readonly operator: string;
  /** The namespaces that it watches; all when absent or empty. */
  readonly namespaces?: readonly string[];
  /** Image of members whose cluster names none. */
  readonly memberImageRepository: string;
  /** Pods get their first address from IPv6. */
  readonly isIpv6?: boolean;
  /** Service accounts that snapshots may name. */
  readonly snapshotServiceAccounts?: readonly string[];
  /** Whether clusters may change their Pods by spec.template.pod. */
  readonly allowsPodTemplates?: boolean;
  /** Pods name no user and group ids. */
  readonly leavesIdsToPlatform?: boolean;
  /** Clusters may name images below these alone; any without it. */
  readonly allowedImageRepositories?: readonly string[];
}

/** An object that stands where one of the cluster's own is to be. */
export interface ObjectFact {
  readonly uid: string;
  /** `Earlier`: of a cluster of this name that is gone, with which it goes. Only ours are ever changed. */
  readonly owner: "Ours" | "Earlier" | "Other";
  readonly hash: string | undefined;
  /** When the operator wrote it last, wall clock. */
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
  /** Somebody took the labels away by which it is found. */
  readonly isUnlabelled?: true;
  /** The uid of the cluster that it belongs to; missing where an earlier operator made it. */
  readonly clusterUid?: string;
  readonly phase: string;
  readonly isTerminating: boolean;
  /** When its time to stop is over, wall clock. */
  readonly terminatingSinceMs?: number;
  readonly isReady: boolean;
  readonly nodeName?: string;
  /** None of its containers runs now. */
  readonly isIdle?: boolean;
  /** The reason why the kubelet does not run it. */
  readonly problem?: Problem;
  /** The scheduler's message while it finds no node for it. */
  readonly unschedulable?: string;
  readonly address?: string;
  readonly templateHash?: string;
  readonly role?: string;
  readonly initialCluster?: string;
  readonly initialClusterState?: string;
  /** How its container ended last, if it is not running now. */
  readonly exit?: PodExit;
  readonly restarts: number;
  /** Why the snapshot could not be restored, in the agent's words; until it could. */
  readonly restoreError?: string;
  /** The file that the agent chose as the latest, once it has restored it. */
  readonly restoredFrom?: string;
  /** Its member serves clients without TLS only, whatever the spec says now. */
  readonly isPlaintext?: true;
  /** Its member accepts a second learner. */
  readonly takesTwoLearners?: true;
  /** The Secret from which it mounts the JWT key. */
  readonly jwtSecret?: string;
}

/** A problem that Kubernetes reports about a Pod or a claim. */
export interface Problem {
  readonly reason: ProblemReason;
  readonly message: string;
}

export interface PodExit {
  readonly code: number;
  /** The member's own word; undefined for an end without one. */
  readonly reason?: ExitReason;
  readonly message: string;
}

export interface VolumeFact {
  readonly name: string;
  readonly isTerminating: boolean;
  readonly isQuarantined: boolean;
  /** It carries the label by which Argo CD would delete it. */
  readonly hasInstanceLabel?: boolean;
  /** Somebody took the labels away by which it is found. */
  readonly isUnlabelled?: true;
  /** The bound volume is gone. */
  readonly isLost: boolean;
  readonly clusterId?: string;
  readonly clusterToken?: string;
  /** The uid of the cluster that it belongs to, or belonged to. */
  readonly clusterUid?: string;
  /** The uid of the cluster that it is deleted with. */
  readonly ownerUid?: string;
  /** The member it was made for. */
  readonly member?: string;
  readonly slot?: number;
  /** The size that the claim was created with, whatever webhooks made of it; it cannot change before it is bound. */
  readonly requestedBytes?: number;
  readonly storageClassName?: string;
  /** The annotation etcdlike.io/record, if it is valid. */
  readonly record?: VolumeRecord;
  /** Why it is not bound. */
  readonly problem?: Problem;
  /** Once it is bound. */
  readonly bound?: {
    readonly requestedBytes: number;
    readonly capacityBytes: number;
    readonly isFileSystemPending: boolean;
  };
  /** The API server did not take this size; wall clock. */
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
      /** A linearizable read was answered. */
      readonly isParticipating: boolean;
      /** Up to where it knows entries as committed. */
      readonly raftIndex: number;
      readonly revision?: number;
      /** Asked for while no quorum stands behind it; undefined where its release does not tell it. */
      readonly lastLog?: LogPosition;
      /** It was asked for, and no answer came: `raftIndex` may be far behind it. */
      readonly isLastLogUnknown?: true;
      /** The etcd version that it is compatible with. */
      readonly version: string;
      /** Its etcdlike release; undefined when that is not known. */
      readonly release?: string;
      readonly dbSizeBytes: number;
      readonly dbInUseBytes: number;
      /** 0 without one. */
      readonly dbQuotaBytes: number;
      /** Read from the leader's metrics, at most a minute ago. */
      readonly history?: History;
    }
  | {
      readonly hasResponded: false;
      readonly error: string;
      /** It serves those who sign in, and accepts no login of the operator. */
      readonly isLoginRejected?: boolean;
      /** It is a learner, which needs a token and issues none: ask it again with `Endpoint.loginAt`. */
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
  /** All of them, if it has several. */
  readonly peerUrls?: readonly string[];
  readonly clientUrls?: readonly string[];
  readonly isLearner: boolean;
}

/** The source of a migration. */
export interface SourceFact {
  /** As a member of the source tells it; undefined when none does. */
  readonly memberList: MemberList | undefined;
  /** Why there is no member list. */
  readonly problem?: string;
  /** The URL at which each member responded, by the key of its probe. */
  readonly clientUrls: Readonly<Record<string, string>>;
  /** Undefined without TLS. The certificate and the key are empty when none is presented. Holds a key. */
  readonly access?: { readonly caPem: string; readonly certPem: string; readonly keyPem: string };
  /** Read before the first change. */
  readonly auth?: SourceAuth;
  /** The StatefulSet that takeOver names, or why it cannot be read. */
  readonly statefulSet?: StatefulSetFact | string;
  readonly checkPod?: CheckPodFact;
  /** Read before the first change, if the source is a StatefulSet of the namespace. */
  readonly hook?: HookFact;
}

/** Whether the source's chart has a hook that removes members. `InChart`: it has one by default, and no Helm release tells more. */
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
