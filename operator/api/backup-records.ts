// The status fields with which clusters, snapshots and restores record what is known about timelines, restored data and damaged files.
import { lineageMax } from "../../node/common/lineage.ts";
import { int64, shortString } from "./fields.ts";
import { dateTime, type Infer, type InferFields, list, object, optional, string } from "./schema.ts";

/** The limits on what one result of the backup agent reports. */
export const otherTimelinesMax = 5;
export const damagedSnapshotsMax = 8;

export const timelineId = (description: string) =>
  string({ description, maxLength: 16, pattern: "^[0-9a-f]+$" });

export const lineage = (description: string) =>
  list(timelineId("A cluster ID or a data directory ID, in hexadecimal."), {
    description,
    maxItems: lineageMax,
  });

export const replaces = lineage(
  "IDs of the clusters that restores in place have stopped, unless the data descends from them. Their snapshots may expire.",
);

/** Each field is unset if it is not known. */
export const restoredData = {
  takenAt: optional(dateTime("Time of the restored data.")),
  revision: optional(int64("Revision of the restored data, before bumpRevision.")),
  totalKeys: optional(int64("Number of keys in the restored data.")),
};

export type RestoredData = InferFields<typeof restoredData>;

export const otherHistories = list(
  object(
    {
      id: timelineId("ID of the timeline, for latest.timeline of a restore."),
      cluster: optional(
        shortString("The cluster that its newest snapshot was taken from, as NAMESPACE/NAME."),
      ),
      snapshots: int64("Number of its snapshots."),
      takenAt: dateTime("Time of its newest snapshot."),
      revision: optional(int64("Revision of its newest snapshot.")),
      totalKeys: optional(int64("Number of keys in its newest snapshot.")),
    },
    { description: "A timeline that no other has replaced." },
  ),
  {
    description:
      "The other timelines that the destination held when this snapshot was taken. Unset if it could not be listed.",
    maxItems: otherTimelinesMax,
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
