// EtcdLikeSnapshotSchedule: when snapshots of a cluster are taken, and how long they are kept.
import { destination, packing } from "./artifact.ts";
import { timelineId } from "./backup-records.ts";
import { conditions } from "./conditions.ts";
import { observedGeneration, shortString } from "./fields.ts";
import { boolean, dateTime, type Infer, integer, list, object, oneOf, optional, string } from "./schema.ts";
import { clusterRef, deadline, deletionPolicy } from "./snapshot.ts";

/** The maximum length of a schedule's name. Its snapshots are named NAME-TIMESTAMP, which must also fit. */
export const scheduleNameMax = 41;

const template = object(
  {
    destination,
    ...packing,
    deletionPolicy: deletionPolicy("Delete"),
    activeDeadlineSeconds: deadline,
  },
  {
    description:
      "Template for the EtcdLikeSnapshots that the schedule creates. A change applies only to later snapshots.",
  },
);

const retention = object(
  {
    keepLast: optional(
      integer({
        description:
          "Number of verified snapshots to keep. Older snapshots are deleted. If unset, there is no " +
          "limit on the number.",
        minimum: 1,
        maximum: 1000,
      }),
    ),
    maxAgeSeconds: optional(
      integer({
        description:
          "Maximum age of a snapshot, in seconds. Older snapshots are deleted. If unset, there is no " +
          "limit on the age.",
        minimum: 60,
        maximum: 315_360_000,
      }),
    ),
  },
  {
    description:
      "Retention policy for the snapshots of this schedule. A snapshot is deleted when it exceeds " +
      "either limit, but the newest verified snapshot is always kept. If no limit is set, all " +
      "snapshots are kept.",
    default: {},
  },
);

export const cronFields = {
  schedule: string({
    description:
      "Schedule in cron format, with five fields: minute, hour, day of month, month and day of week. " +
      "For example, 0 3 * * * runs every day at 03:00.",
    minLength: 9,
    maxLength: 128,
    pattern: "^(\\S+\\s+){4}\\S+$",
  }),
  timeZone: string({
    description:
      "IANA time zone in which the schedule is evaluated, such as Europe/Berlin. Defaults to Etc/UTC.",
    minLength: 1,
    maxLength: 64,
    pattern: "^[A-Za-z][A-Za-z0-9_+/-]*$",
    default: "Etc/UTC",
  }),
};

export const scheduleSpec = object(
  {
    clusterRef,
    ...cronFields,
    suspend: boolean({
      description:
        "If true, the schedule starts no new snapshots. Running snapshots are not affected. Defaults to false.",
      default: false,
    }),
    concurrencyPolicy: oneOf(["Forbid", "Replace", "Allow"], {
      description:
        "What happens when a snapshot is due while the previous one is still running. Forbid (the " +
        "default) skips the new snapshot, Replace deletes the running one and starts the new one, and " +
        "Allow runs both.",
      default: "Forbid",
    }),
    startingDeadlineSeconds: optional(
      integer({
        description:
          "Deadline for starting a snapshot after its scheduled time, in seconds. A snapshot that misses " +
          "it is skipped. If unset, there is no deadline.",
        minimum: 10,
        maximum: 86_400,
      }),
    ),
    template,
    retention,
  },
  {
    description: "Schedule, template and retention policy of the snapshots. clusterRef is immutable.",
    rules: [{ rule: "self.clusterRef == oldSelf.clusterRef", message: "clusterRef cannot change" }],
  },
);

export type ScheduleSpec = Infer<typeof scheduleSpec>;

export const scheduleStatus = object(
  {
    observedGeneration,
    lastScheduleTime: optional(dateTime("Scheduled time of the last run that was started or skipped.")),
    lastSuccessfulTime: optional(
      dateTime("Time when a snapshot of this schedule was last stored successfully."),
    ),
    nextScheduleTime: optional(dateTime("Scheduled time of the next run.")),
    restoredClusterId: optional(
      timelineId("ID of the last restored cluster for which the schedule has started a snapshot."),
    ),
    active: optional(
      list(shortString("Name of an EtcdLikeSnapshot."), {
        description: "Snapshots of this schedule that are currently running.",
        maxItems: 64,
      }),
    ),
    conditions: optional(conditions),
  },
  { description: "Observed state of the schedule." },
);

export type ScheduleStatus = Infer<typeof scheduleStatus>;
