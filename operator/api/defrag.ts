// EtcdLikeDefrag: one defragmentation run over the members of a cluster. A user creates it, or the operator does according to the
// cluster's spec.maintenance.defrag.
import { conditions } from "./conditions.ts";
import { clusterRefWith, int64, shortString } from "./fields.ts";
import {
  boolean,
  dateTime,
  type Infer,
  integer,
  list,
  object,
  oneOf,
  optional,
  quantity,
  string,
} from "./schema.ts";

const sizeField = (description: string, fallback?: string) =>
  quantity({
    description,
    ...(fallback === undefined ? {} : { default: fallback }),
    rules: [
      {
        rule: "!quantity(string(self)).isLessThan(quantity('0'))",
        message: "the quantity must not be negative",
      },
    ],
  });

/** The thresholds that select members for defragmentation. EtcdLikeDefrag and spec.maintenance.defrag share them. */
export const thresholds = {
  freeSpaceAbove: optional(
    sizeField(
      "Selects members whose database has at least this much free space (its size minus the size in " +
        "use), such as 200Mi.",
    ),
  ),
  quotaUsageAbove: optional(
    string({
      description:
        "Selects members whose database size is at least this percentage of the storage quota, such as 80%.",
      maxLength: 4,
      pattern: "^([1-9][0-9]?|100)%$",
    }),
  ),
  minReclaim: sizeField(
    "Skips members where less than this much space would be reclaimed, even if freeSpaceAbove or " +
      "quotaUsageAbove selects them. Defaults to 32Mi.",
    "32Mi",
  ),
} as const;

const rule = object(
  {
    all: boolean({
      description:
        "If true, selects every member, regardless of how much space would be reclaimed. Defaults to false.",
      default: false,
    }),
    ...thresholds,
  },
  {
    description:
      "Selects the members to defragment. Set either all, or at least one of freeSpaceAbove and " +
      "quotaUsageAbove.",
    rules: [
      {
        rule: "self.all != (has(self.freeSpaceAbove) || has(self.quotaUsageAbove))",
        message: "set either all, or at least one of freeSpaceAbove and quotaUsageAbove",
      },
    ],
  },
);

export type DefragRule = Infer<typeof rule>;

export const defragSpec = object(
  {
    clusterRef: clusterRefWith("The EtcdLikeCluster to defragment. It must be in the same namespace."),
    rule,
    memberTimeoutSeconds: integer({
      description:
        "Time that the defragmentation of one member may take before it counts as failed, in seconds. " +
        "Defaults to 3600 (1 hour). The limit grows in proportion for a database above 8 GiB.",
      minimum: 10,
      maximum: 86_400,
      default: 3_600,
    }),
    ttlSecondsAfterFinished: optional(
      integer({
        description:
          "Time after the run has finished until the operator deletes this object, in seconds. If unset, " +
          "the object is kept.",
        minimum: 0,
        maximum: 31_536_000,
      }),
    ),
  },
  {
    description: "Parameters of the defragmentation run. Immutable.",
    rules: [{ rule: "self == oldSelf", message: "spec is immutable; create another EtcdLikeDefrag" }],
  },
);

export type DefragSpec = Infer<typeof defragSpec>;

const memberOutcome = object(
  {
    name: shortString("Name of the member."),
    role: oneOf(["Leader", "Follower", "Learner"], {
      description: "Raft role of the member when the run started.",
    }),
    outcome: oneOf(["Pending", "Running", "Defragmented", "Skipped", "Failed"], {
      description: "Result of the run for this member.",
    }),
    reason: optional(
      string({
        description: "Why the member was skipped, or why its defragmentation failed.",
        maxLength: 512,
      }),
    ),
    dbSizeBytesBefore: int64("Size of the member's database before defragmentation, in bytes."),
    dbSizeBytesAfter: optional(int64("Size of the member's database after defragmentation, in bytes.")),
  },
  { description: "Progress and result for one member." },
);

export type DefragOutcome = Infer<typeof memberOutcome>;

export const defragStatus = object(
  {
    phase: optional(
      oneOf(["Pending", "Running", "Succeeded", "PartiallySucceeded", "Failed"], {
        description:
          "Phase of the run. PartiallySucceeded means that some members failed and others did not.",
      }),
    ),
    message: optional(
      string({ description: "What the run is waiting for, or why it failed.", maxLength: 1_024 }),
    ),
    startedAt: optional(dateTime("Time when the run selected its members.")),
    completedAt: optional(dateTime("Time when the run finished.")),
    members: optional(
      list(memberOutcome, {
        description: "Progress and result for each member.",
        maxItems: 20,
        keys: ["name"],
      }),
    ),
    reclaimedBytes: optional(int64("Total space reclaimed on all members, in bytes.")),
    conditions: optional(conditions),
  },
  { description: "Observed state of the defragmentation run." },
);

export type DefragStatus = Infer<typeof defragStatus>;
