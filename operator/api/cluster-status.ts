// The status of EtcdLikeCluster: the observed state, and the record of the operation in progress.

import { damagedSnapshots, lineage, replaces, restoredData } from "./backup-records.ts";
import { archiveStatus } from "./backup-spec.ts";
import { bindingStatus, deliveriesStatus } from "./binding.ts";
import { conditions } from "./conditions.ts";
import { migrationStatus } from "./migration-status.ts";
import { boolean, dateTime, type Infer, integer, list, object, oneOf, optional, string } from "./schema.ts";
import { certificatesStatus } from "./tls-status.ts";

/** The maximum number of managed users, and of managed roles, per cluster. */
export const accountsMax = 1_000;

/** The maximum number of completed restores that status.restored lists. */
export const restoreHistoryMax = 1_000;

export const operationReasonMax = 256;
export const causesMax = 32;
export const causeTextMax = 1_024;

const name = (description: string) => string({ description, maxLength: 253 });
const count = (description: string) => integer({ description, minimum: 0 });
const int64 = (description: string) => integer({ description, minimum: 0, format: "int64" });
/** Codes are not enumerated, so that a later release can add one. */
const code = (description: string) => string({ description, maxLength: 64 });
/** IDs are strings, because 64-bit integers lose digits as JSON numbers. */
const id = (description: string) => string({ description, maxLength: 16, pattern: "^[0-9a-f]*$" });

const memberStatus = object(
  {
    name: name("Name of the member, which is also the name of its EtcdLikeMember and its Pod."),
    id: optional(id("Member ID, in hexadecimal.")),
    nodeName: optional(
      name(
        "Name of the node that the member's Pod is scheduled on, or was scheduled on last. Unset once a fenced member has stopped.",
      ),
    ),
    role: optional(oneOf(["Leader", "Follower", "Learner"], { description: "Raft role of the member." })),
    standing: optional(
      oneOf(["Voter", "Learner", "Damaged", "Removed"], {
        description:
          "Whether the member can vote, as far as it was last known. Unlike the role, it is kept while the " +
          "cluster has no quorum, and then decides which member gets a Pod if not all Pods fit.",
      }),
    ),
    health: oneOf(
      ["Healthy", "Starting", "Unreachable", "Lagging", "Failed", "Stopped", "Fenced", "LoginRefused"],
      {
        description:
          "Health of the member. Healthy: it serves linearizable reads. Lagging: it serves only " +
          "serializable (local) reads. Failed: it exited for a reason that a restart does not fix. " +
          "LoginRefused: it responds, but rejects the operator's login.",
      },
    ),
    reason: optional(string({ description: "Why the member is not healthy.", maxLength: 256 })),
    cause: optional(code("Why the member is not healthy, as a code such as NoPod, CutOff or DISK_FULL.")),
    since: dateTime(
      "Time when the member last changed between healthy and unhealthy. For an unhealthy member, it moves " +
        "forward by the length of a hibernation, an outage or a pause.",
    ),
    version: optional(name("The etcd version that the member is compatible with.")),
    release: optional(name("The etcdlike release that the member runs, or ran last.")),
    dbSizeBytes: optional(int64("Size of the member's database, in bytes.")),
    dbInUseBytes: optional(int64("Part of the member's database that is in use, in bytes.")),
    raftIndex: optional(
      int64(
        "Raft commit index of the member. It is approximate while the cluster has quorum, and exact otherwise.",
      ),
    ),
    revision: optional(
      int64("A revision that the member has reached. It is only updated after large changes."),
    ),
    lastLogTerm: optional(
      int64("Term of the last entry in the member's Raft log. Reported while the cluster has no quorum."),
    ),
    lastLogIndex: optional(
      int64("Index of the last entry in the member's Raft log. Reported while the cluster has no quorum."),
    ),
    seenAt: optional(dateTime("Time when the member reported its database sizes and Raft index.")),
    alarms: optional(
      list(name("Name of an etcd alarm, such as NOSPACE or CORRUPT."), {
        description: "Active alarms of the member.",
        maxItems: 4,
      }),
    ),
  },
  { description: "Last observed state of one member." },
);

export type MemberStatus = Infer<typeof memberStatus>;

const operation = object(
  {
    type: oneOf(
      ["Bootstrap", "Add", "Replace", "Remove", "Update", "Defragment", "Adopt", "Restore", "Fence"],
      {
        description: "Type of the operation.",
      },
    ),
    phase: optional(
      code("Phase of a Bootstrap, Replace or Restore. The operator derives it anew for every step."),
    ),
    member: name("Name of the member that the operation acts on."),
    replacement: optional(name("Name of the new member, if the operation replaces one.")),
    runUid: optional(name("UID of the EtcdLikeRestore that the operation belongs to.")),
    run: optional(name("Name of the EtcdLikeDefrag or EtcdLikeRestore that the operation belongs to.")),
    runCreatedAt: optional(dateTime("Creation time of the EtcdLikeRestore that the operation belongs to.")),
    isPreparing: optional(
      boolean({
        description: "True until a restore stops the existing members, or a bootstrap creates its first Pod.",
      }),
    ),
    clusterId: optional(id("ID of the deleted cluster whose PVCs are being adopted.")),
    survivor: optional(name("Name of the surviving member whose data is being restored.")),
    isLossless: optional(
      boolean({
        description:
          "True if the survivor served with a quorum when it was chosen. The restore then keeps every acknowledged write, or is rejected.",
      }),
    ),
    isSecured: optional(
      boolean({
        description:
          "True once the survivor has every acknowledged write, and no write can commit without it.",
      }),
    ),
    startedAt: dateTime(
      "Time when the operation was recorded, before its first step. It moves forward by the length of a " +
        "hibernation, an outage or a pause that interrupts a change of members.",
    ),
    holder: name("Identity of the operator instance that recorded the operation."),
    order: optional(
      oneOf(["LearnerFirst", "RemoveFirst"], {
        description:
          "Order of a replacement. LearnerFirst: the new member joins before the old one is removed, if it " +
          "fits. RemoveFirst: the members reject a learner until the failed member is removed.",
      }),
    ),
    makesRoom: optional(
      boolean({
        description: "True while the old member's Pod is stopped, so that its successor's Pod fits.",
      }),
    ),
    isAbandoned: optional(
      boolean({
        description: "True if the operation was abandoned and the joining member is being removed again.",
      }),
    ),
    reason: string({ description: "Why the operation was started.", maxLength: operationReasonMax }),
    message: optional(string({ description: "What the operation is waiting for.", maxLength: 1024 })),
  },
  {
    description:
      "The operation in progress. The operator runs one operation at a time, and records it here " +
      "before its first step.",
  },
);

/** Decisions use the union in model/operation.ts instead. */
export type OperationRecord = Infer<typeof operation>;

const causeStatus = object(
  {
    condition: code("Type of the condition that reports the cause."),
    code: code("The cause, such as QuotaExceeded or MemberNotHealthy."),
    member: optional(name("Name of the member that the cause concerns.")),
    message: string({ description: "What has happened.", maxLength: causeTextMax }),
    advice: optional(string({ description: "What to do about it.", maxLength: causeTextMax })),
  },
  { description: "One cause behind a condition." },
);

export type CauseStatus = Infer<typeof causeStatus>;

const aliasStatus = object(
  {
    name: name("Name of the Service."),
    type: name("Type of the Service."),
    clusterIPs: list(name("An IP address, or None."), { description: "Its cluster IPs.", maxItems: 2 }),
    portName: optional(name("Name of its port.")),
    nodePort: optional(count("Its node port.")),
  },
  { description: "A Service as it was last seen." },
);

export type AliasStatus = Infer<typeof aliasStatus>;

/** The schema of status.accounts: the only users and roles that the operator may change or delete. */
const accountsRecord = object(
  {
    clusterId: id("ID of the cluster that holds these users and roles, in hexadecimal."),
    users: list(
      object(
        {
          name: name("Name of the user."),
          object: optional(
            string({ description: "UID of the EtcdLikeUser that declares the user.", maxLength: 64 }),
          ),
          password: optional(
            string({
              description: "UID and version of the Secret that the user's current password came from.",
              maxLength: 128,
            }),
          ),
          secret: optional(
            name("Name of the user's password Secret. Unset if the operator created the Secret."),
          ),
        },
        { description: "A user that the operator manages." },
      ),
      { description: "Users that the operator created.", maxItems: accountsMax, keys: ["name"] },
    ),
    roles: list(name("Name of a role."), {
      description: "Roles that the operator created.",
      maxItems: accountsMax,
    }),
  },
  {
    description:
      "Users and roles that the operator created in the cluster. It does not change or delete any others.",
  },
);

export type AccountsRecord = Infer<typeof accountsRecord>;

export const clusterStatus = object(
  {
    observedGeneration: optional(int64("The metadata.generation that this status is based on.")),
    replicas: optional(count("Current number of members.")),
    readyReplicas: optional(count("Number of healthy members.")),
    updatedReplicas: optional(count("Number of members whose Pod matches the current spec.")),
    votingMembers: optional(count("Number of voting members in the cluster's member list.")),
    learners: optional(count("Number of learners in the cluster's member list.")),
    quorum: optional(
      string({
        description:
          "Quorum summary in the form H/N (+T): H voters are healthy, N are needed for quorum, and T more may fail.",
        maxLength: 32,
      }),
    ),
    selector: optional(
      string({
        description: "Label selector of the member Pods, for the scale subresource.",
        maxLength: 512,
      }),
    ),
    clusterId: optional(
      id("Cluster ID, in hexadecimal. Once it is set, the operator never starts a member as a new cluster."),
    ),
    stage: optional(
      oneOf(["Forming", "Running", "Hibernated", "Restarting"], {
        description:
          "Whether the members are expected to serve. Restarting: the operator has stopped the members " +
          "that the quorum needs, and not all have served since.",
      }),
    ),
    lineage: optional(
      lineage(
        "The cluster ID, which identifies its timeline, followed by the IDs of the clusters that its data was restored from.",
      ),
    ),
    replaces: optional(replaces),
    clusterToken: optional(name("The initial cluster token (--initial-cluster-token).")),
    operator: optional(
      name(
        "The operator that manages this cluster, as NAMESPACE/NAME of its leader election Lease. Other " +
          "operators ignore the cluster as long as lastProbeTime keeps advancing.",
      ),
    ),
    quotaBackendBytes: optional(
      int64(
        "Storage quota of each member, in bytes, derived from the volume size. It applies if " +
          "spec.options.quotaBackendBytes is unset.",
      ),
    ),
    storageSize: optional(
      string({
        description:
          "Size of the largest provisioned volume, in bytes. spec.storage.size cannot be set below it.",
        maxLength: 20,
        pattern: "^[0-9]+$",
      }),
    ),
    accessFrom: optional(
      oneOf(["OwnNamespace"], {
        description:
          "Which clients may connect if spec.access is unset. It is missing on clusters that were open " +
          "to all clients before spec.access existed.",
      }),
    ),
    createdByRelease: optional(
      name(
        "The operator release whose defaults the cluster got when it was created, such as that of " +
          "spec.options.compactNearQuota. It is missing on clusters that were created before 0.3.0.",
      ),
    ),
    membershipProtection: optional(
      boolean({
        description:
          "The default of spec.membershipProtection. It is true, except on clusters that were created " +
          "before that field existed.",
      }),
    ),
    aliases: optional(
      list(aliasStatus, {
        description: "Addresses of the Services of spec.services.aliases. A deleted one gets them again.",
        maxItems: 8,
        keys: ["name"],
      }),
    ),
    leader: optional(name("Name of the member that is the Raft leader.")),
    currentVersion: optional(name("The lowest etcd version that a member is compatible with.")),
    currentRelease: optional(name("The lowest etcdlike release that a member runs.")),
    settledVersion: optional(
      name(
        "The last spec.version that all members ran. If a later upgrade fails, spec.version can be set " +
          "back to it.",
      ),
    ),
    lastProbeTime: optional(dateTime("Time when the operator last probed the members.")),
    incarnations: optional(int64("Number of member names that the operator has assigned so far.")),
    members: optional(
      list(memberStatus, { description: "Status of each member.", maxItems: 20, keys: ["name"] }),
    ),
    certificates: optional(certificatesStatus),
    accounts: optional(accountsRecord),
    operation: optional(operation),
    migration: optional(migrationStatus),
    secretCopies: optional(
      list(
        object(
          {
            name: name("Name of the copy."),
            missingOriginal: optional(name("Name of the original, if it no longer exists.")),
          },
          { description: "A Secret that the operator has copied." },
        ),
        {
          description:
            "Copies of the password and the JWT key of a migration's source. The operator and the members " +
            "use them instead of the Secrets that the spec names.",
          maxItems: 2,
          keys: ["name"],
        },
      ),
    ),
    lastRestore: optional(
      object(
        {
          name: name("Name of the EtcdLikeRestore."),
          uid: name("UID of the EtcdLikeRestore."),
          completedAt: dateTime("Time when the restore finished."),
          createdAt: optional(
            dateTime(
              "Creation time of the last EtcdLikeRestore that was performed. Restores created before it no longer run.",
            ),
          ),
          refusal: optional(
            string({ description: "Why the restore was rejected, if it was.", maxLength: 4096 }),
          ),
          warning: optional(
            string({ description: "Which writes a restore from a survivor may have lost.", maxLength: 1024 }),
          ),
        },
        { description: "The last in-place restore, whether it completed or was rejected." },
      ),
    ),
    rolledBackAt: optional(dateTime("Time when the last abandoned restore was rolled back.")),
    restored: optional(
      list(string({ description: "Hash of the name and source of an EtcdLikeRestore.", maxLength: 16 }), {
        description: "Restores that have been performed. The operator never runs one of them again.",
        maxItems: restoreHistoryMax,
      }),
    ),
    revisionCeiling: optional(
      int64(
        "A revision above all that the cluster is known to have had, on any timeline. It never decreases, " +
          "and an in-place restore never starts below it.",
      ),
    ),
    restoredFrom: optional(
      string({
        description: "The snapshot file that spec.bootstrap.restoreFrom.latest selected.",
        maxLength: 2048,
      }),
    ),
    restoredData: optional(
      object(
        {
          ...restoredData,
          missingRecord: optional(
            object(
              {
                uri: string({ description: "URI of the restore's source.", maxLength: 2048 }),
                message: string({ description: "Why the record could not be written.", maxLength: 1024 }),
              },
              { description: "Set while the storage has no record of the restore." },
            ),
          ),
        },
        { description: "The data that the cluster was last restored to, at its bootstrap or in place." },
      ),
    ),
    lastBackup: optional(
      object(
        {
          name: name("Name of the EtcdLikeSnapshot."),
          takenAt: dateTime("Time when the snapshot was started."),
          uri: string({ description: "URI of the snapshot file.", maxLength: 2048 }),
          revision: int64("Revision of the snapshot."),
        },
        {
          description:
            "The newest verified snapshot of this cluster's timeline, or else of one that it descends from.",
        },
      ),
    ),
    damagedSnapshots: optional(damagedSnapshots),
    archive: optional(archiveStatus),
    binding: optional(bindingStatus),
    deliveries: optional(deliveriesStatus),
    plaintextMembers: optional(
      list(name("Name of a member."), {
        description: "Members that do not serve client TLS yet, although spec.tls.client enables it.",
        maxItems: 20,
      }),
    ),
    compaction: optional(
      object(
        {
          revision: int64("The compacted revision, or 0 if the history has never been compacted."),
          since: dateTime("Time when the operator first observed this compacted revision."),
        },
        {
          description:
            "The last observed compaction. It is only tracked if spec.options.autoCompaction is unset.",
        },
      ),
    ),
    retryAfter: optional(
      dateTime("The operator adds no member before this time. It is set when a new member fails to join."),
    ),
    interruptedAt: optional(
      dateTime(
        "Time since which the cluster has been hibernated, paused or without a quorum that the operator sees.",
      ),
    ),
    failedJoins: optional(
      count("Number of new members in a row that failed to join. A change of the spec resets it."),
    ),
    replacedAt: optional(
      list(dateTime("Start time of a member replacement."), {
        description:
          "Start times of the automatic member replacements in the last hour, for spec.healing.maxReplacementsPerHour.",
        maxItems: 20,
      }),
    ),
    defragmentedAt: optional(dateTime("Time when the last defragmentation of a member started.")),
    conditions: optional(conditions),
    causes: optional(
      list(causeStatus, {
        description:
          "The causes behind the conditions, for programs. A condition's message has the same text.",
        maxItems: causesMax,
      }),
    ),
  },
  { description: "Observed state of the cluster." },
);

export type ClusterStatus = Infer<typeof clusterStatus>;
