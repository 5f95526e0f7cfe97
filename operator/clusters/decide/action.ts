// Declares the actions that a decision may demand. Every action is idempotent: doing it again after a crash changes
// nothing more.

import type { AccountsRecord } from "../../api/cluster-status.ts";
import type { DefragSpec, DefragStatus } from "../../api/defrag.ts";
import type { MemberSpec } from "../../api/member.ts";
import type * as k8s from "../../lib/manifests.ts";
import type { AuthChange, PasswordRef } from "../../model/accounts.ts";
import type { BindingRef } from "../../model/bindings.ts";
import type { CaPhase } from "../../model/certificates.ts";
import { type Plane, volumeNameOf } from "../../model/names.ts";
import type { Orphan } from "../../model/observation.ts";
import type { VolumeRecord } from "../../model/volume-record.ts";
import { objectKey } from "../../render/objects.ts";

export type Action = { readonly why: string } & (
  | CertificateAction
  /** Takes the name; never touches what has it already. */
  | { readonly kind: "CreateObject"; readonly object: k8s.AppliedObject }
  /** `uid`: of the one that was seen, and no other. */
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
  /** Removes the operator's finalizers from the cluster with this name, although its migration is not aborted. */
  | { readonly kind: "ReleaseCluster"; readonly name: string }
  /** Makes the cluster the owner of what one of its name left behind. */
  | { readonly kind: "OwnObject"; readonly object: Orphan }
  /** Puts back the labels by which it is found. */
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
  /** Lets the finalizer go, and deletes the object. */
  | { readonly kind: "DeleteMember"; readonly name: string }
  | { readonly kind: "CreateVolume"; readonly member: string }
  | { readonly kind: "ResizeVolume"; readonly name: string; readonly size: string | number }
  /** Takes the label away by which others would delete it. */
  | { readonly kind: "UnlabelVolume"; readonly name: string }
  /** Makes a volume this cluster's, which goes with it only if spec says so. */
  | { readonly kind: "ClaimVolume"; readonly name: string }
  | { readonly kind: "LatchVolume"; readonly name: string; readonly clusterId: string }
  | { readonly kind: "RecordOnVolume"; readonly name: string; readonly record: VolumeRecord }
  | { readonly kind: "QuarantineVolume"; readonly name: string; readonly reason: string }
  | { readonly kind: "DeleteVolume"; readonly name: string }
  | { readonly kind: "CreatePod"; readonly member: string; readonly initialClusterState: "new" | "existing" }
  | {
      readonly kind: "UpdatePod";
      readonly name: string;
      readonly role?: "voter" | "learner";
      readonly clusterUid?: string;
      readonly initialCluster?: string;
      readonly initialClusterState?: "existing";
    }
  /** `isReplaced`: only if Kubernetes would take the Pod that spec asks for in its place. */
  | {
      readonly kind: "DeletePod";
      readonly name: string;
      readonly uid: string;
      readonly isReplaced?: true;
    }
  /** All at once: one after the other, each pass would first ask those that do not answer any more. */
  | { readonly kind: "DeletePods"; readonly pods: readonly { readonly name: string; readonly uid: string }[] }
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
      /** Members whose NOSPACE alarm goes before. */
      readonly disarm: readonly string[];
    }
  | { readonly kind: "DeleteDefrag"; readonly name: string }
  | { readonly kind: "DisarmCorrupt"; readonly id: string }
  /** Makes the Secret with a random password; never touches one that is there. */
  | { readonly kind: "MakePassword"; readonly ref: PasswordRef }
  /** Writes the copy with this name from the observation, so that no action holds a password. */
  | { readonly kind: "CopySecret"; readonly name: string }
  /** Lets the Secret outlive the cluster, as it was seen at `resourceVersion`. */
  | { readonly kind: "KeepPassword"; readonly name: string; readonly resourceVersion: string }
  /** The entries are rendered when it is done, so that no action holds a password. */
  | { readonly kind: "WriteBinding"; readonly ref: BindingRef }
  | { readonly kind: "DeleteBinding"; readonly ref: BindingRef; readonly uid: string }
  /** `record`: of the users and roles that are the operator's once all of them are made. */
  | {
      readonly kind: "ChangeAccounts";
      readonly changes: readonly AuthChange[];
      readonly record: AccountsRecord | undefined;
    }
  /** Records in the run what came of it. */
  | { readonly kind: "Defragment"; readonly run: string; readonly member: string }
);

/** Secrets that are there are changed only as they were seen: at `resourceVersion`. `request`: see SecretNotes. */
export type CertificateAction =
  | { readonly kind: "CreateAuthority"; readonly plane: Plane; readonly request?: string }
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
      /** It goes with this member or this EtcdLikeUser; with the cluster without either. */
      readonly member?: string;
      readonly user?: string;
      readonly request?: string;
      /** The version of the Secret whose certificate is replaced. */
      readonly resourceVersion?: string;
    }
  | {
      readonly kind: "UpdateTrust";
      readonly plane: Plane;
      readonly name: string;
      readonly resourceVersion: string;
    };

export function isAboutCertificates(action: Action): action is Action & CertificateAction {
  switch (action.kind) {
    case "CreateAuthority":
    case "RotateAuthority":
    case "IssueCertificate":
    case "UpdateTrust":
      return true;
    default:
      return false;
  }
}

/** Says whether the action runs beside all others, without a visible effect. */
export function isBackgroundAction(action: Action): boolean {
  const kinds: readonly Action["kind"][] = [
    "MakePassword",
    "CopySecret",
    "ChangeAccounts",
    "RecordOnVolume",
    "WriteBinding",
    "DeleteBinding",
  ];
  return isAboutCertificates(action) || kinds.includes(action.kind);
}

/** The same for the same thing done to the same object. */
export function actionKeyOf(action: Action): string {
  switch (action.kind) {
    case "CreateObject":
    case "ApplyObject":
      return `${action.kind} ${objectKey(action.object)}`;
    case "OwnObject":
    case "LabelObject":
      return `${action.kind} ${action.object.kind}/${action.object.name}`;
    case "CreateAuthority":
    case "RotateAuthority":
      return `${action.kind} ${action.plane}`;
    case "CreateVolume":
    case "CreatePod":
    case "AddLearner":
    case "PromoteMember":
    case "RemoveMember":
    case "UpdatePeerUrl":
    case "Defragment":
      return `${action.kind} ${action.member}`;
    case "MoveLeader":
      return `${action.kind} ${action.from}`;
    case "MakePassword":
      return `${action.kind} ${action.ref.secret}`;
    case "WriteBinding":
    case "DeleteBinding":
      return `${action.kind} ${action.ref.namespace}/${action.ref.name}`;
    case "DisarmCorrupt":
      return `${action.kind} ${action.id}`;
    case "DeletePods":
    case "ChangeAccounts":
      return action.kind;
    case "DeletePod":
      return `${action.isReplaced === true ? "ReplacePod" : action.kind} ${action.name}`;
    default:
      return `${action.kind} ${action.name}`;
  }
}

/** Returns the member that the action concerns, if there is one. */
export function memberOf(action: Action): string | undefined {
  switch (action.kind) {
    case "CreateMember":
    case "UpdateMember":
    case "DeleteMember":
    case "UpdatePod":
    case "DeletePod":
      return action.name;
    case "ResizeVolume":
    case "UnlabelVolume":
    case "ClaimVolume":
    case "LatchVolume":
    case "RecordOnVolume":
    case "QuarantineVolume":
    case "DeleteVolume":
      return action.name.slice(volumeNameOf("").length);
    case "MoveLeader":
      return action.from;
    default:
      return "member" in action ? action.member : undefined;
  }
}

/** Actions that take something away, change who votes or replace a record: decided again from a fresh reading before they are done. */
export function isDestructive(action: Action): boolean {
  switch (action.kind) {
    case "OwnObject":
    case "ReleaseCluster":
    case "DeleteAlias":
    case "TakeOverService":
    case "ScaleStatefulSet":
    case "UpdatePeerUrl":
    case "DeleteMember":
    case "QuarantineVolume":
    case "DeleteVolume":
    case "ClaimVolume":
    case "DeletePod":
    case "DeletePods":
    case "AddLearner":
    case "PromoteMember":
    case "RemoveMember":
    case "MoveLeader":
    case "CreateDefrag":
    case "WriteDefrag":
    case "DeleteDefrag":
    case "Defragment":
    case "ChangeAccounts":
    case "DisarmCorrupt":
      return true;
    case "CreatePod":
      return action.initialClusterState === "new";
    case "CreateMember":
      return action.spec.role === "Seed" || action.spec.initialCluster !== undefined;
    default:
      return false;
  }
}
