// The status fields with which clusters, snapshots and restores record what is known about histories and damaged files.
import { lineageMax } from "../../node/common/lineage.ts";
import { int64, shortString } from "./fields.ts";
import { dateTime, type Infer, list, object, optional, string } from "./schema.ts";

/** The limits on what one result of the backup agent reports. */
export const otherHistoriesMax = 5;
export const damagedSnapshotsMax = 8;

export const historyId = (description: string) =>
  string({ description, maxLength: 16, pattern: "^[0-9a-f]+$" });

export const lineage = (description: string) =>
  list(historyId("A cluster ID or a data directory ID, in hexadecimal."), {
    description,
    maxItems: lineageMax,
  });

export const otherHistories = list(
  object(
    {
      id: historyId("ID of the history, for latest.history of a restore."),
      cluster: optional(
        shortString("The cluster that its newest snapshot was taken from, as NAMESPACE/NAME."),
      ),
      snapshots: int64("Number of its snapshots."),
      takenAt: dateTime("Time of its newest snapshot."),
      revision: optional(int64("Revision of its newest snapshot.")),
      totalKeys: optional(int64("Number of keys in its newest snapshot.")),
    },
    { description: "The snapshots of an unrelated cluster." },
  ),
  {
    description:
      "The other histories that the destination held when this snapshot was taken. Unset if it could not be listed.",
    maxItems: otherHistoriesMax,
  },
);

export const damagedSnapshots = object(
  {
    files: list(shortString("Name of a snapshot file, without its directory."), {
      description: "The newest damaged files.",
      maxItems: damagedSnapshotsMax,
    }),
    foundAt: dateTime("Time of the check. A later verification of an EtcdLikeSnapshot takes precedence."),
  },
  {
    description:
      "Snapshot files that were found damaged. Their EtcdLikeSnapshots no longer count as verified.",
  },
);

export type DamagedSnapshots = Infer<typeof damagedSnapshots>;
