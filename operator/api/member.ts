// EtcdLikeMember: one member with its Pod and volume. The operator writes it. A user reads it, or deletes it to have
// the member replaced.
import { restoreOrigin } from "./artifact.ts";
import { deliveriesStatus } from "./binding.ts";
import { shortString } from "./fields.ts";
import { type Infer, integer, object, oneOf, optional, quantity, string } from "./schema.ts";

export const memberSpec = object(
  {
    clusterName: shortString("Name of the EtcdLikeCluster that the member belongs to. Immutable."),
    clusterToken: shortString("The initial cluster token (--initial-cluster-token). Immutable."),
    clusterId: optional(
      string({
        description:
          "ID of the cluster, in hexadecimal. It is set once the cluster is formed, and prevents this " +
          "member from bootstrapping another cluster. Immutable once set.",
        maxLength: 16,
        pattern: "^[0-9a-f]+$",
      }),
    ),
    slot: integer({
      description:
        "Ordinal of the member in the cluster. A replacement reuses the slot of the member that it " +
        "replaces. Immutable.",
      minimum: 0,
      maximum: 19,
    }),
    role: oneOf(["Seed", "Joiner"], {
      description:
        "How the member entered the cluster. Seed: it bootstrapped the cluster. Joiner: it was added " +
        "later. Immutable.",
    }),
    initialCluster: optional(
      string({
        description:
          "The members that this member starts with (--initial-cluster), as NAME=URL pairs. The operator " +
          "creates the Pod only after this is set.",
        maxLength: 8192,
      }),
    ),
    restoreFrom: optional(restoreOrigin),
    volumeName: shortString("Name of the member's PersistentVolumeClaim. Immutable."),
    storage: object(
      {
        size: quantity({ description: "Requested size of the member's PVC." }),
        storageClassName: optional(
          shortString("StorageClass of the member's PVC. If unset, the default StorageClass is used."),
        ),
      },
      { description: "Storage settings of the member's PVC." },
    ),
  },
  {
    description: "Identity and storage of the member. The operator sets these fields.",
    rules: [
      {
        rule:
          "self.clusterName == oldSelf.clusterName && self.slot == oldSelf.slot && self.role == oldSelf.role && " +
          "self.volumeName == oldSelf.volumeName && self.clusterToken == oldSelf.clusterToken",
        message: "a member's identity cannot change",
      },
      {
        rule:
          "has(self.restoreFrom) == has(oldSelf.restoreFrom) && " +
          "(!has(self.restoreFrom) || self.restoreFrom == oldSelf.restoreFrom)",
        message: "the source of a member's initial data cannot change",
      },
      {
        rule: "!has(oldSelf.clusterId) || (has(self.clusterId) && self.clusterId == oldSelf.clusterId)",
        message: "clusterId cannot change once it is set",
      },
    ],
  },
);

export type MemberSpec = Infer<typeof memberSpec>;

export const memberStatus = object(
  {
    memberId: optional(string({ description: "Member ID, in hexadecimal.", maxLength: 16 })),
    phase: optional(
      oneOf(["Pending", "Learner", "Ready", "Failed", "Stopped", "Terminating"], {
        description: "Lifecycle phase of the member.",
      }),
    ),
    version: optional(shortString("The etcd version that the member is compatible with.")),
    release: optional(shortString("The etcdlike release that the member runs, or ran last.")),
    deliveries: optional(deliveriesStatus),
  },
  { description: "Last observed state of the member." },
);

export type MemberObjectStatus = Infer<typeof memberStatus>;
