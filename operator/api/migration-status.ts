// status.migration of EtcdLikeCluster: the progress of the migration that spec.bootstrap.migrateFrom requests.
import { shortString } from "./fields.ts";
import { boolean, dateTime, type Infer, integer, list, object, oneOf, optional, string } from "./schema.ts";

/** The maximum number of members in the source etcd cluster. A larger cluster fails the pre-migration checks. */
export const sourceMembersMax = 9;
export const sourceUrlMax = 300;

const sourceMember = object(
  {
    name: shortString("Name of the member."),
    peerUrls: list(string({ description: "A peer URL.", maxLength: sourceUrlMax }), {
      description: "Peer URLs of the member. The new members reject a request to add them again.",
      maxItems: 4,
    }),
    clientUrl: optional(
      string({ description: "URL at which the operator reaches the member.", maxLength: sourceUrlMax }),
    ),
    leftAt: optional(dateTime("Time when the member was seen to have left the cluster.")),
  },
  { description: "One member of the source." },
);

const check = object(
  {
    name: oneOf(
      [
        "Connection",
        "Versions",
        "Health",
        "Alarms",
        "Size",
        "FaultTolerance",
        "Authentication",
        "HandOver",
        "UpgradeHook",
        "Peers",
        "Hashes",
      ],
      { description: "Name of the check." },
    ),
    passed: boolean({ description: "Whether the check passed." }),
    message: string({ description: "What the check found.", maxLength: 1024 }),
  },
  { description: "Result of one check." },
);

export const migrationStatus = object(
  {
    phase: oneOf(
      [
        "Checking",
        "Checked",
        "Snapshotting",
        "Joining",
        "Paused",
        "Removing",
        "Securing",
        "Completed",
        "Aborting",
        "Aborted",
      ],
      {
        description:
          "Checking: not all checks have passed. Checked: the dry run passed. Snapshotting, Joining: the " +
          "snapshot is taken, then the new members join. Paused: waiting for goal Complete. Removing: " +
          "the source's members leave. Securing: peer traffic moves to spec.tls.peer. Completed. " +
          "Aborting, Aborted: the new members leave.",
      },
    ),
    since: dateTime("Time when the current phase started."),
    checks: optional(
      list(check, {
        description: "Results of the checks. All but Hashes precede the first change.",
        maxItems: 16,
        keys: ["name"],
      }),
    ),
    clusterId: optional(string({ description: "ID of the source cluster, in hexadecimal.", maxLength: 16 })),
    faultTolerance: optional(
      integer({
        description: "Number of members that the source could lose when the migration started.",
        minimum: 0,
      }),
    ),
    snapshot: optional(shortString("Name of the EtcdLikeSnapshot that precedes the first change.")),
    members: optional(
      list(sourceMember, { description: "Members of the source.", maxItems: 2 * sourceMembersMax }),
    ),
  },
  { description: "Progress of spec.bootstrap.migrateFrom." },
);

export type Migration = Infer<typeof migrationStatus>;
export type MigrationCheck = Infer<typeof check>;
export type SourceMember = Infer<typeof sourceMember>;
