// Declares the actions that a decision can request. Every action is idempotent, so it can be repeated after a crash.

import type { AccountsRecord } from "../../api/cluster-status.ts";
import type { DefragSpec, DefragStatus } from "../../api/defrag.ts";
import type { MemberSpec } from "../../api/member.ts";
import type * as k8s from "../../lib/manifests.ts";
import type { AuthChange, PasswordRef } from "../../model/accounts.ts";
import type { BindingRef } from "../../model/bindings.ts";
import type { CaPhase, DisownedSecret } from "../../model/certificates.ts";
import type { Plane } from "../../model/names.ts";
import type { Orphan } from "../../model/observation.ts";
import type { PreviousPod, RejectedUpdate } from "../../model/previous-pod.ts";
import type { VolumeRecord } from "../../model/volume-record.ts";

export type Action = { readonly why: string } & (
  | CertificateAction
  /** Creates the object, and never changes an existing one with that name. */
  | { readonly kind: "CreateObject"; readonly object: k8s.AppliedObject }
  /** Server-side applies the object, on the condition that its UID is still `uid`. */
  | { readonly kind: "ApplyObject"; readonly object: k8s.AppliedObject; readonly uid: string }
  /** Deletes a Service of spec.services.aliases, with its EndpointSlice. */
  | { readonly kind: "DeleteAlias"; readonly name: string; readonly uid: string }
  /** Points a Service of a migration's source to the members, and makes the cluster its owner. */
  | { readonly kind: "TakeOverService"; readonly name: string; readonly uid: string }
  | {
      readonly kind: "ScaleStatefulSet";
      readonly name: string;
      readonly uid: string;
      readonly replicas: number;
    }
  | { readonly kind: "CreateCheckPod" | "CreateSnapshot"; readonly name: string }
  /** Removes the operator's finalizers from a cluster that is being deleted, without aborting its migration first. */
  | { readonly kind: "ReleaseCluster"; readonly name: string }
  /** Adopts an object that a previous cluster with this name orphaned. */
  | { readonly kind: "OwnObject"; readonly object: Orphan }
  /** Restores the labels by which the operator lists the object. */
  | {
      readonly kind: "LabelObject";
      readonly object: { readonly kind: string; readonly name: string };
      readonly labels: Readonly<Record<string, string>>;
    }
  | { readonly kind: "CreateMember"; readonly name: string; readonly spec: MemberSpec }
  | {
      readonly kind: "UpdateMember";
      readonly name: string;
      readonly initialCluster?: string;
      readonly clusterId?: string;
      readonly storageSize?: string | number;
    }
  /** Removes the finalizer and deletes the object. */
  | { readonly kind: "DeleteMember"; readonly name: string }
  | { readonly kind: "CreateVolume"; readonly member: string }
  | { readonly kind: "ResizeVolume"; readonly name: string; readonly size: string | number }
  /** Removes the PVC's app.kubernetes.io/instance label, which would make Argo CD prune the PVC. */
  | { readonly kind: "UnlabelVolume"; readonly name: string }
  /** Annotates a PVC with the cluster's UID. An owner reference is only set with reclaimPolicy Delete. */
  | { readonly kind: "ClaimVolume"; readonly name: string }
  | {
      readonly kind: "LatchVolume";
      readonly name: string;
      readonly clusterId: string;
      readonly record: VolumeRecord;
    }
  | { readonly kind: "RecordOnVolume"; readonly name: string; readonly record: VolumeRecord }
  | { readonly kind: "QuarantineVolume"; readonly name: string; readonly reason: string }
  | { readonly kind: "DeleteVolume"; readonly name: string }
  | {
      readonly kind: "CreatePod";
      readonly member: string;
      readonly initialClusterState: "new" | "existing";
    }
  | {
      readonly kind: "UpdatePod";
      readonly name: string;
      readonly role?: "voter" | "learner" | "standby";
      readonly clusterUid?: string;
      readonly initialCluster?: string;
      readonly initialClusterState?: "existing";
      /** Annotations to set, or with null to remove. */
      readonly liveSettings?: Readonly<Record<string, string | null>>;
    }
  /** Sets the Pod annotations from which the member reads its trusted CAs. */
  | {
      readonly kind: "UpdatePodTrust";
      readonly name: string;
      readonly annotationSet: Readonly<Record<string, string>>;
    }
  /** Restores the labels and the owner of a TLS or binding Secret. */
  | ({ readonly kind: "ReclaimSecret" } & DisownedSecret)
  /** Creates the Pod with which the member was last healthy. */
  | {
      readonly kind: "RestorePod";
      readonly member: string;
      readonly previous: PreviousPod;
      readonly rejectedUpdate?: RejectedUpdate;
    }
  /** Writes the annotation etcdlike.io/previous-pod of a PVC. */
  | { readonly kind: "RecordPod"; readonly name: string; readonly text: string }
  /** Deletes a member's Pod. With `isReplaced`, a dry-run creation of the replacement Pod must succeed first. */
  | {
      readonly kind: "DeletePod";
      readonly name: string;
      readonly uid: string;
      readonly isReplaced?: true;
      /** The member whose Pod replaces this one, if that is another member. */
      readonly successor?: string;
    }
  /** Stops a founder for good, unless its Pod or its unbound PVC has changed since the observation. */
  | { readonly kind: "DiscardFounder"; readonly member: string; readonly volumeFate: "Delete" | "Quarantine" }
  /** Stops old members for a restore. Unless it `keepsQuorum`, their last writes are archived first. */
  | {
      readonly kind: "DeletePods";
      readonly pods: readonly { readonly name: string; readonly uid: string }[];
      readonly keepsQuorum?: true;
    }
  | { readonly kind: "AddLearner"; readonly member: string; readonly peerUrl: string }
  | { readonly kind: "PromoteMember"; readonly member: string; readonly id: string }
  | { readonly kind: "RemoveMember"; readonly member: string; readonly id: string }
  | { readonly kind: "UpdatePeerUrl"; readonly member: string; readonly id: string; readonly peerUrl: string }
  | { readonly kind: "MoveLeader"; readonly from: string; readonly to: string; readonly toId: string }
  | { readonly kind: "CreateDefrag"; readonly name: string; readonly spec: DefragSpec }
  | {
      readonly kind: "WriteDefrag";
      readonly name: string;
      readonly status: DefragStatus;
      /** The IDs of the members whose NOSPACE alarm is disarmed first. */
      readonly disarm: readonly string[];
    }
  | { readonly kind: "DeleteDefrag"; readonly name: string }
  | { readonly kind: "DisarmCorrupt"; readonly id: string }
  /** Creates the Secret with a random password, and never changes an existing one. */
  | { readonly kind: "MakePassword"; readonly ref: PasswordRef }
  /** Writes the cluster's copy of a Secret. The data comes from the observation, so no action holds a password. */
  | { readonly kind: "CopySecret"; readonly name: string }
  /** Removes the Secret's owner so that it outlives the cluster. The write is conditional on `resourceVersion`. */
  | { readonly kind: "KeepPassword"; readonly name: string; readonly resourceVersion: string }
  /** Writes a binding Secret. Its entries are rendered when the action runs, so that no action holds a password. */
  | { readonly kind: "WriteBinding"; readonly ref: BindingRef }
  | { readonly kind: "DeleteBinding"; readonly ref: BindingRef; readonly uid: string }
  /** Applies changes to users and roles. `record` is the value of status.accounts once all of them are applied. */
  | {
      readonly kind: "ChangeAccounts";
      readonly changes: readonly AuthChange[];
      readonly record: AccountsRecord | undefined;
    }
  /** Defragments the member, and records the result in the EtcdLikeDefrag that `run` names. */
  | { readonly kind: "Defragment"; readonly run: string; readonly member: string }
);

/** The actions on TLS Secrets. Updates are conditional on `resourceVersion`; `request` is a rotation request's hash. */
export type CertificateAction =
  | {
      readonly kind: "CreateAuthority";
      readonly plane: Plane;
      readonly request?: string;
      /** It is Steady unless the CA replaces one that is still trusted. */
      readonly phase: CaPhase;
      /** Whether the CA in the Secret is used, instead of a new one. */
      readonly keepsKey: boolean;
      /** The resourceVersion of the CA Secret, if it exists but cannot be used. */
      readonly resourceVersion?: string;
    }
  | {
      readonly kind: "RotateAuthority";
      readonly plane: Plane;
      readonly to: CaPhase;
      readonly resourceVersion: string;
      readonly request?: string;
    }
  | {
      readonly kind: "IssueCertificate";
      readonly plane: Plane;
      readonly name: string;
      readonly commonName: string;
      readonly hosts: readonly string[];
      /** The member or EtcdLikeUser that owns the Secret. Without either, the cluster owns it. */
      readonly member?: string;
      readonly user?: string;
      readonly request?: string;
      /** The resourceVersion of the existing Secret, if its certificate is being replaced. */
      readonly resourceVersion?: string;
    }
  | {
      readonly kind: "UpdateTrust";
      readonly plane: Plane;
      readonly name: string;
      readonly resourceVersion: string;
    };
