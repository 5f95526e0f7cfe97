// EtcdLikeRestore: replaces the data of an existing cluster with that of a snapshot, an archive or a surviving member. The old
// members are removed and their PVCs are kept. The new members form a cluster with a new ID under the same name.
import {
  archivePosition,
  artifactSource,
  bumpRevision,
  latestSource,
  oneTargetRule,
  pointInTime,
} from "./artifact.ts";
import { damagedSnapshots, restoredData } from "./backup-records.ts";
import { conditions } from "./conditions.ts";
import { int64, shortString } from "./fields.ts";
import { boolean, dateTime, type Infer, list, object, oneOf, optional, string } from "./schema.ts";
import { clusterRef, deadline, snapshotRef } from "./snapshot.ts";

/** The maximum length of an EtcdLikeRestore's name, from which the name of its Job is derived. */
export const restoreNameMax = 52;

export const restoreSpec = object(
  {
    clusterRef,
    consent: string({
      description:
        "Must equal clusterRef.name. It confirms that all members will be stopped and that everything " +
        "written since the snapshot will be lost.",
      minLength: 1,
      maxLength: 43,
    }),
    snapshotRef: optional(snapshotRef),
    source: optional(artifactSource),
    latest: optional(latestSource),
    ...pointInTime,
    survivor: optional(
      object(
        {
          member: optional(
            string({
              description:
                "Name of the member to restore from. Defaults to the member with the most up-to-date Raft log. " +
                "A member that is behind another is rejected unless acceptBehind is set.",
              minLength: 1,
              maxLength: 63,
            }),
          ),
          acceptBehind: optional(
            string({
              description:
                "Set this to the same name as member to restore from that member even if others are ahead of " +
                "it. Writes that only the others have are lost.",
              minLength: 1,
              maxLength: 63,
            }),
          ),
          acceptLoss: optional(
            boolean({
              description:
                "Continues if the member's volume is damaged and data is lost. The log of the new member's " +
                "init container lists the losses.",
            }),
          ),
        },
        {
          description:
            "Restores from the volume of a surviving member instead of a snapshot, for example after " +
            "quorum is permanently lost. All entries in that member's Raft log are kept.",
          rules: [
            {
              rule: "!has(self.acceptBehind) || (has(self.member) && self.acceptBehind == self.member)",
              message: "acceptBehind must equal member",
            },
          ],
        },
      ),
    ),
    bumpRevision,
    activeDeadlineSeconds: deadline,
  },
  {
    description:
      "The cluster to restore and the source of its data. Set exactly one of snapshotRef, source, " +
      "latest, archive and survivor, or only toTime or toRevision for the cluster's own archive. Immutable.",
    rules: [
      { rule: "self == oldSelf", message: "the spec of a restore cannot change" },
      {
        rule: "self.consent == self.clusterRef.name",
        message: "consent must equal clusterRef.name, the cluster whose data is replaced",
        fieldPath: ".consent",
      },
      {
        rule:
          "[has(self.snapshotRef), has(self.source), has(self.latest), has(self.survivor), " +
          "has(self.archive) || has(self.toTime) || has(self.toRevision) || has(self.timeline)].filter(given, given).size() == 1",
        message:
          "exactly one of snapshotRef, source, latest and survivor must be set, or else archive, toTime or toRevision",
      },
      oneTargetRule,
    ],
  },
);

export type RestoreSpec = Infer<typeof restoreSpec>;

export const restoreStatus = object(
  {
    phase: optional(
      oneOf(["Pending", "Verifying", "Restoring", "Succeeded", "Failed"], {
        description: "Phase of the restore.",
      }),
    ),
    ...restoredData,
    highestRevision: optional(int64("The highest revision on any timeline of the archive that is restored.")),
    chosen: optional(
      object(
        {
          name: string({
            description: "Path of the snapshot file, relative to the cluster's directory in the destination.",
            maxLength: 1024,
          }),
          sha256: string({ description: "SHA-256 of the file, in hexadecimal.", maxLength: 64 }),
        },
        { description: "The snapshot that was selected and verified, if spec.latest is set." },
      ),
    ),
    point: optional(
      object(
        { source: artifactSource, position: archivePosition },
        { description: "The point of the archive that was verified. Exactly this point is restored." },
      ),
    ),
    members: optional(
      list(
        object(
          {
            name: shortString("Name of the member."),
            raftIndex: int64("Raft commit index of the member."),
            lastLogTerm: optional(int64("Term of the last entry in the member's Raft log.")),
            lastLogIndex: optional(int64("Index of the last entry in the member's Raft log.")),
            seenAt: optional(dateTime("Time when this position was reported.")),
          },
          { description: "Raft log position of one member before the restore." },
        ),
        {
          description:
            "Raft log position of each member, if spec.survivor is set. For members that did not respond, " +
            "it is read from their volumes.",
          maxItems: 20,
          keys: ["name"],
        },
      ),
    ),
    damagedSnapshots: optional(damagedSnapshots),
    completedAt: optional(dateTime("Time when the restore finished.")),
    conditions: optional(conditions),
  },
  { description: "Observed state of the restore." },
);

export type RestoreStatus = Infer<typeof restoreStatus>;
