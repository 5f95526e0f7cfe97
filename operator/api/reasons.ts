// The reasons of all conditions. docs/kubernetes/troubleshooting.md explains each one, which reasons.test.ts checks.

/** The reasons why a Pod does not run, as Kubernetes names them. */
const problems = [
  "Unschedulable",
  "SchedulingGated",
  "VolumeNotBound",
  "ImagePullBackOff",
  "OOMKilled",
  "CreateContainerConfigError",
  "CreateContainerError",
  "RunContainerError",
  "InitContainerFailed",
] as const;
export type ProblemReason = (typeof problems)[number];

/** The reasons why the API server or an admission policy rejects a request. They match those in kube/rejection.ts. */
export const rejectionReasons = [
  "NameTaken",
  "NamespaceTerminating",
  "QuotaExceeded",
  "LimitRange",
  "SecurityPolicy",
  "PriorityClassNotFound",
  "WebhookRefused",
  "PolicyRefused",
  "NotAllowed",
  "Refused",
] as const;

/** The reasons why the operator leaves a cluster alone. Available, Progressing and Ready then have the same reason. */
export const tooOldReasons = ["CrdsTooOld", "MemberTooOld", "StatusTooOld"] as const;
export type TooOldReason = (typeof tooOldReasons)[number];

const alarms = ["AlarmNoSpace", "AlarmCorrupt"] as const;

/** The reasons of a cluster's conditions, by the type of the condition. */
export const clusterReasons = {
  Available: [
    "QuorumHealthy",
    "QuorumDegraded",
    "Bootstrapping",
    "Hibernated",
    "Restarting",
    "QuorumLost",
    "MembersUnreachable",
    "LoginRefused",
    ...alarms,
  ],
  Progressing: [
    "Bootstrapping",
    "ScalingOut",
    "ScalingIn",
    "ReplacingMember",
    "Updating",
    "Defragmenting",
    "Adopting",
    "Restoring",
    "Fencing",
    "Migrating",
    "MigrationPaused",
    "Waiting",
    "Acting",
    "Idle",
    "Blocked",
    "DeadlineExceeded",
    "UpdateRejected",
    ...problems,
    ...rejectionReasons,
  ],
  Degraded: [
    "AllHealthy",
    "MemberUnhealthy",
    "MemberMissing",
    "VolumeDeleted",
    "CertificateProblem",
    "SecretMissing",
    ...alarms,
    "Alarm",
  ],
  AllMembersUpdated: ["Updated", "Outdated"],
  VersionsCompatible: ["Compatible", "OperatorTooOld", ...tooOldReasons],
  SpecPlausible: ["Plausible", "TinyQuantity", "ZoneWithoutMembers", "BackupsElsewhere"],
  AuthReady: ["Enabled", "Disabled", "Changing", "SecretMissing", "SecretUnfit", "LoginRefused", "Unknown"],
  CertificatesReady: ["Valid", "Issuing", "Problem", "Overwritten", "TrustUnknown"],
  StorageReady: [
    "Sized",
    "Resizing",
    "ResizeRefused",
    "ResizeFailed",
    "NotBound",
    "Incomplete",
    "ChangingClass",
  ],
  QuotaFits: ["Fits", "NoRoomForCopy", "QuotaTooLarge"],
  AccessLimited: ["OwnNamespace", "Listed", "Anywhere", "Unmanaged"],
  SurvivesDrain: ["SeveralMembers", "OneMember", "QuorumOnOneNode"],
  SurvivesZoneLoss: ["SeveralZones", "QuorumInOneZone"],
  ObjectsReady: ["InPlace", "Missing", "Changed", "NameTaken", "Refused"],
  BindingsReady: ["Current", "Pending", "NotWritten", "Overwritten", "UserNotFound"],
  HistoryCompacted: ["Automatic", "Small", "Compacted", "NotCompacted"],
  ArchiveReady: ["Restorable", "Healed", "NotRestorable", "Lagging", "LocationInUse", "KeyUnfit", "NoReport"],
  SingleHistory: ["OwnHistory", "OtherHistory"],
  RestoreRecorded: ["RecordMissing"],
  Paused: ["Paused", "Active"],
} as const;

type Reasons = typeof clusterReasons;

/** A cluster condition without its generation and transition time. `Ready` takes its reason from the other conditions. */
export type ClusterCondition =
  | { readonly [T in keyof Reasons]: ConditionOf<T, Reasons[T][number]> }[keyof Reasons]
  | ConditionOf<"Ready", "Ready" | "Incomplete" | Reasons[keyof Reasons][number]>;

interface ConditionOf<T extends string, R extends string> {
  readonly type: T;
  /** Undefined means that the condition's status is Unknown. */
  readonly isTrue: T extends "Available" | "ArchiveReady" ? boolean | undefined : boolean;
  readonly reason: R;
  readonly message: string;
}

export type ClusterConditionOf<T extends ClusterCondition["type"]> = ClusterCondition & { readonly type: T };

/** The reasons of snapshots, schedules and restores. */
export const snapshotReasons = [
  ...problems,
  ...rejectionReasons,
  "Stored",
  "Running",
  "Restored",
  "RestoredOlder",
  "Restoring",
  "Verifying",
  "NotVerified",
  "ClusterNotFound",
  "ClusterNotReady",
  "ClusterIsNewer",
  "Overtaken",
  "AlreadyRestored",
  "CameBack",
  "NameInUse",
  "SecretMissing",
  "SecretUnfit",
  "ClaimMissing",
  "ClaimInUse",
  "ImageNotAllowed",
  "ServiceAccountNotAllowed",
  "JobFailed",
  "NotSound",
  "DigestDiffers",
  "ContentDiffers",
  "NotRestorable",
  "DeletionFailed",
  "SnapshotInUse",
  "SnapshotNotUsable",
  "SnapshotDamaged",
  "SeveralHistories",
  "MemberNotFound",
  "Survivor",
  "SurvivorRefused",
  "LoginRefused",
  "Scheduled",
  "Suspended",
  "InvalidSchedule",
  "TooLate",
  "StillActive",
  ...tooOldReasons,
] as const;
export type SnapshotReason = (typeof snapshotReasons)[number];

/** The reasons of users and roles. */
export const accountReasons = [
  "Applied",
  "Pending",
  "ClusterNotFound",
  "SecretMissing",
  "SecretUnfit",
  "NameTaken",
  "RoleNotFound",
  "TooMany",
] as const;
export type AccountReason = (typeof accountReasons)[number];
