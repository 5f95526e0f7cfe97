// spec.backup of EtcdLikeCluster, and what its status says about the continuous archive.
import { destination, packing } from "./artifact.ts";
import { int64 } from "./fields.ts";
import { boolean, dateTime, type Infer, list, object, oneOf, optional, string } from "./schema.ts";
import { cronFields } from "./snapshot-schedule.ts";

const duration = (description: string, fallback: string) =>
  string({
    description: `${description} It is a number of minutes, hours or days, such as 90m, 12h or 7d. Defaults to ${fallback}.`,
    maxLength: 5,
    pattern: "^[1-9][0-9]{0,3}[mhd]$",
    default: fallback,
  });

const continuous = object(
  {
    destination,
    window: duration("Recovery window. Data that no restore inside the window needs is deleted.", "7d"),
    baseInterval: duration("Time between two base snapshots.", "24h"),
    ...packing,
    rehearsal: optional(
      object(cronFields, {
        description:
          "Restores the archive in a Job on a schedule, and compares the KV hash with that of the running " +
          "cluster. The result is in status.archive.rehearsal.",
      }),
    ),
  },
  {
    description:
      "Archives every committed write, for point-in-time recovery. Changing it restarts no member.",
    rules: [
      {
        rule: "!has(self.rehearsal) || !has(self.encryption) || has(self.encryption.identitySecretRef)",
        message: "the rehearsal of an encrypted archive needs encryption.identitySecretRef",
      },
    ],
  },
);

export type ContinuousSpec = Infer<typeof continuous>;

export const backupSpec = object(
  { continuous: optional(continuous) },
  { description: "Backups that belong to the cluster. For snapshots, see EtcdLikeSnapshotSchedule." },
);

const message = (description: string) => string({ description, maxLength: 1024 });

const clusterId = (description: string) => string({ description, maxLength: 16, pattern: "^[0-9a-f]+$" });
const recoveryPoint = (description: string) =>
  object({ time: dateTime("Its time."), revision: int64("Its revision.") }, { description });

export const rangesMax = 32;
export const damagedFilesMax = 8;

const range = object(
  {
    timeline: int64("The timeline that the range belongs to."),
    clusterId: clusterId("ID of the cluster that was archived, in hexadecimal."),
    parentTimeline: optional(int64("The timeline that this one was restored from.")),
    isReplaced: optional(
      boolean({
        description: "False if the timeline may hold the newest data. Archivers of 0.6.0 do not report it.",
      }),
    ),
    isAbandoned: optional(
      boolean({
        description: "True if a later restore has replaced it, without descending from it.",
      }),
    ),
    first: recoveryPoint("The earliest state that can be restored."),
    last: recoveryPoint("The latest state that can be restored."),
  },
  { description: "A part of a timeline without gaps." },
);

export type ArchiveRange = Infer<typeof range>;

export const archiveStatus = object(
  {
    uri: string({ description: "URI of the archive.", maxLength: 2048 }),
    enabledAt: dateTime("Time when the operator began to archive to this URI."),
    timeline: optional(int64("The timeline that is being written. Each restore starts a new one.")),
    firstRecoverableTime: optional(dateTime("The earliest time that can be restored.")),
    firstRecoverableRevision: optional(int64("The revision at firstRecoverableTime.")),
    lastRecoverableTime: optional(dateTime("The latest time that can be restored.")),
    lastRecoverableRevision: optional(int64("The latest revision that can be restored.")),
    archivedUntil: optional(dateTime("Every write that was committed before this time is in the archive.")),
    lastGapAt: optional(dateTime("Time when the archiver last found that entries were missing.")),
    isRestorable: optional(
      boolean({
        description: "Whether the latest archived state can be restored. Unset while no archiver reports.",
      }),
    ),
    damage: optional(
      list(message("A file."), {
        description: "Some of the files inside the window that are missing or damaged.",
        maxItems: damagedFilesMax,
      }),
    ),
    lastDamageAt: optional(dateTime("Time when the archiver last found a missing or damaged file.")),
    keyProblem: optional(message("Why the key in encryption.identitySecretRef cannot decrypt the archive.")),
    ranges: optional(
      list(range, {
        description: "The newest ranges, oldest first. Two ranges of one timeline have a gap between them.",
        maxItems: rangesMax,
      }),
    ),
    clusterId: optional(clusterId("The cluster's ID when it last wrote to this URI, in hexadecimal.")),
    otherCluster: optional(
      object(
        {
          lastWriteAt: optional(dateTime("Time when the other cluster last wrote to the location.")),
          isLive: boolean({
            description: "True once the operator has seen it write. The location is then never taken over.",
          }),
          unchangedSince: optional(dateTime("Time since which the operator has seen no write.")),
        },
        { description: "Set while the location belongs to another cluster." },
      ),
    ),
    message: optional(message("Why the archiver is not running, or the failure that it is retrying.")),
    cause: optional(
      string({
        description:
          "The message as a code. It is ArchiverFailing if the archiver itself reports the failure.",
        maxLength: 64,
      }),
    ),
    rehearsal: optional(
      object(
        {
          scheduledAt: dateTime("Time when the rehearsal was due."),
          completedAt: dateTime("Time when it finished."),
          result: oneOf(["Succeeded", "Failed"], {
            description: "Whether the restored hash equaled the cluster's.",
          }),
          message: message("The revision and hash that were compared, or the reason for the failure."),
        },
        { description: "The last rehearsal that finished." },
      ),
    ),
  },
  { description: "State of the continuous archive, if spec.backup.continuous is set." },
);

export type ArchiveStatus = Infer<typeof archiveStatus>;
