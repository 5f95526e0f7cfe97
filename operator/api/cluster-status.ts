// The status of EtcdLikeCluster: the state that was observed, and the record of the one operation that is under way.
import { bindingStatus } from "./binding.ts";
import { conditions } from "./conditions.ts";
import { boolean, dateTime, type Infer, integer, list, object, oneOf, optional, string } from "./schema.ts";
import { certificatesStatus } from "./tls-status.ts";

/** More users or more roles of one cluster are not made. */
export const accountsMax = 1_000;

/** So many restores of one cluster are remembered. */
export const restoredMax = 1_000;

export const operationReasonMax = 256;

const name = (description: string) => string({ description, maxLength: 253 });
const count = (description: string) => integer({ description, minimum: 0 });
const large = (description: string) => integer({ description, minimum: 0, format: "int64" });
/** Ids are strings, because they have 64 bits and would lose digits as JSON numbers. */
const id = (description: string) => string({ description, maxLength: 16, pattern: "^[0-9a-f]*$" });

const memberStatus = object(
  {
    name: name("Name of the member, its EtcdLikeMember and its Pod."),
    id: optional(id("Member id in hexadecimal.")),
    nodeName: optional(name("Node its Pod is on.")),
    role: optional(oneOf(["Leader", "Follower", "Learner"], { description: "Its part in the cluster." })),
    health: oneOf(["Healthy", "Starting", "Unreachable", "Lagging", "Failed", "Stopped", "Fenced"], {
      description:
        "Healthy answers linearizable reads; Lagging only local ones; Failed ended with a reason that a restart does not cure.",
    }),
    reason: optional(string({ description: "Why it is not healthy.", maxLength: 256 })),
    since: dateTime("Since when it is healthy, or is not."),
    version: optional(name("The etcd version that the member is compatible with.")),
    release: optional(name("The etcdlike release that the member runs, or ran last.")),
    dbSizeBytes: optional(large("Size of its store.")),
    dbInUseBytes: optional(large("Used part of its store.")),
    raftIndex: optional(
      large("Up to where it knows entries as committed: roughly with a quorum, exactly without one."),
    ),
    lastLogTerm: optional(large("Term of the last entry of its log; told without a quorum.")),
    lastLogIndex: optional(large("Index of the last entry of its log; told without a quorum.")),
    seenAt: optional(dateTime("When it said its sizes and its index.")),
    alarms: optional(
      list(name("Alarm, as etcd calls it."), { description: "Alarms raised for it.", maxItems: 4 }),
    ),
  },
  { description: "One member as it was last seen." },
);

export type MemberStatus = Infer<typeof memberStatus>;

const operation = object(
  {
    type: oneOf(
      ["Bootstrap", "Add", "Replace", "Remove", "Update", "Defragment", "Adopt", "Restore", "Fence"],
      {
        description: "What is being done.",
      },
    ),
    member: name("The member it is done to."),
    replacement: optional(name("The new member, when one takes another's place.")),
    runUid: optional(name("The uid of the EtcdLikeRestore.")),
    run: optional(name("The EtcdLikeDefrag or EtcdLikeRestore it is part of.")),
    runCreatedAt: optional(dateTime("When the EtcdLikeRestore was made.")),
    isPreparing: optional(
      boolean({
        description: "No member was stopped for the restore yet; those that are there go on serving.",
      }),
    ),
    clusterId: optional(id("The former cluster whose volumes are taken over.")),
    survivor: optional(name("The member whose data the cluster goes on with.")),
    startedAt: dateTime("When it was recorded, before its first step."),
    holder: name("Identity of the operator that recorded it."),
    order: optional(
      oneOf(["LearnerFirst", "RemoveFirst"], {
        description: "Whether the old member leaves after or before the new one has caught up.",
      }),
    ),
    isAbandoned: optional(boolean({ description: "The joining member is being taken back." })),
    reason: string({ description: "Why it is done.", maxLength: operationReasonMax }),
    message: optional(string({ description: "What it waits for.", maxLength: 1024 })),
  },
  { description: "The one change in flight. It is recorded before anything is done." },
);

export type Operation = Infer<typeof operation>;

/** The operator changes and deletes no user or role that is not here. */
const accountsRecord = object(
  {
    clusterId: id("Id of the cluster that has them."),
    users: list(
      object(
        {
          name: name("Name of the user."),
          object: optional(string({ description: "Uid of its EtcdLikeUser.", maxLength: 64 })),
          password: optional(
            string({ description: "Uid and version of the Secret whose password it has.", maxLength: 128 }),
          ),
          secret: optional(name("Name of that Secret, unless the operator made it.")),
        },
        { description: "One user." },
      ),
      { description: "Users that the operator made.", maxItems: accountsMax, keys: ["name"] },
    ),
    roles: list(name("Name of a role."), {
      description: "Roles that the operator made.",
      maxItems: accountsMax,
    }),
  },
  { description: "Users and roles that the operator made inside the cluster." },
);

export type AccountsRecord = Infer<typeof accountsRecord>;

export const clusterStatus = object(
  {
    observedGeneration: optional(large("metadata.generation this status was made from.")),
    replicas: optional(count("Number of members there are.")),
    readyReplicas: optional(count("Number of members that are healthy.")),
    updatedReplicas: optional(count("Number of members that run what spec says.")),
    votingMembers: optional(count("Number of voters in the live member list.")),
    learners: optional(count("Number of learners in the live member list.")),
    quorum: optional(
      string({
        description: "Healthy voters, how many are needed, and how many more may fail, as H/N (+T).",
        maxLength: 32,
      }),
    ),
    selector: optional(string({ description: "Label selector of the Pods, for scale.", maxLength: 512 })),
    clusterId: optional(
      id("Cluster id in hexadecimal. Once set, no member is ever started as a new cluster."),
    ),
    clusterToken: optional(name("The initial cluster token.")),
    operator: optional(
      name(
        "The operator that looks after the cluster, as NAMESPACE/NAME of its Lease. Another one leaves it alone while lastProbeTime moves on.",
      ),
    ),
    quotaBackendBytes: optional(
      large("Quota of the members' stores where spec.options has none, made from the size of the volumes."),
    ),
    storageSize: optional(
      string({
        description: "Bytes that the largest volume was given: spec.storage.size cannot be less.",
        maxLength: 20,
        pattern: "^[0-9]+$",
      }),
    ),
    accessFrom: optional(
      oneOf(["OwnNamespace"], {
        description:
          "Who may connect where spec.access is absent; missing on clusters that were open before.",
      }),
    ),
    leader: optional(name("Name of the leader.")),
    currentVersion: optional(name("The lowest etcd version that a member is compatible with.")),
    currentRelease: optional(name("The lowest etcdlike release that a member runs.")),
    settledVersion: optional(
      name("The spec.version that all members ran last: one that failed since can be taken back."),
    ),
    lastProbeTime: optional(dateTime("When the members were last asked.")),
    incarnations: optional(large("How many member names were ever given out.")),
    members: optional(list(memberStatus, { description: "Every member.", maxItems: 20, keys: ["name"] })),
    certificates: optional(certificatesStatus),
    accounts: optional(accountsRecord),
    operation: optional(operation),
    lastRestore: optional(
      object(
        {
          name: name("Name of the EtcdLikeRestore."),
          uid: name("Its uid."),
          completedAt: dateTime("When it ended."),
          createdAt: optional(
            dateTime(
              "When the EtcdLikeRestore was made that was carried out last: older ones are not any more.",
            ),
          ),
          refusal: optional(string({ description: "Why nothing was restored.", maxLength: 4096 })),
        },
        { description: "The last restore in place, done or refused." },
      ),
    ),
    restored: optional(
      list(string({ description: "Hash of the name and source of an EtcdLikeRestore.", maxLength: 16 }), {
        description: "The restores that were carried out. None of them runs again.",
        maxItems: restoredMax,
      }),
    ),
    restoredFrom: optional(
      string({ description: "The file that spec.bootstrap.restoreFrom.latest chose.", maxLength: 2048 }),
    ),
    lastBackup: optional(
      object(
        {
          name: name("Name of the EtcdLikeSnapshot."),
          takenAt: dateTime("When it was started."),
          uri: string({ description: "Where the file is.", maxLength: 2048 }),
          revision: large("The revision that it holds."),
        },
        { description: "The newest verified snapshot of this cluster." },
      ),
    ),
    binding: optional(bindingStatus),
    plaintextMembers: optional(
      list(name("Name of a member."), {
        description: "Members that do not serve TLS yet, although spec.tls.client asks for it.",
        maxItems: 20,
      }),
    ),
    compaction: optional(
      object(
        {
          revision: large("The compacted revision; 0 if there is none."),
          since: dateTime("When it was first seen."),
        },
        { description: "The last compaction, on clusters without spec.options.autoCompaction." },
      ),
    ),
    retryAfter: optional(dateTime("No further member is added before; set when one did not join in time.")),
    replacedAt: optional(
      list(dateTime("When a replacement began."), {
        description: "Replacements of the last hour.",
        maxItems: 20,
      }),
    ),
    defragmentedAt: optional(dateTime("When the last defragmentation of a member began.")),
    conditions: optional(conditions),
  },
  { description: "The cluster as it is." },
);

export type ClusterStatus = Infer<typeof clusterStatus>;
