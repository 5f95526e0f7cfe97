// EtcdLikeRestore: replaces the content of an existing cluster by that of a snapshot, or by what one of its members has
// left. The old members are removed and their volumes are kept. New members begin as another cluster under the same
// name.
import { artifactSource, bumpRevision, latestSource } from "./artifact.ts";
import { conditions } from "./conditions.ts";
import { dateTime, type Infer, integer, list, object, oneOf, optional, string } from "./schema.ts";
import { clusterRef, deadline, snapshotRef } from "./snapshot.ts";

/** The length is limited, because the name of the restore's Job is made from it. */
export const restoreNameMax = 52;

export const restoreSpec = object(
  {
    clusterRef,
    consent: string({
      description:
        "The cluster's name again: whatever was written to it since the snapshot is lost, and all of its members stop.",
      minLength: 1,
      maxLength: 43,
    }),
    snapshotRef: optional(snapshotRef),
    source: optional(artifactSource),
    latest: optional(latestSource),
    survivor: optional(
      object(
        {
          member: optional(
            string({
              description:
                "Name of a member; without it the one that is furthest. One that is behind another is refused.",
              minLength: 1,
              maxLength: 63,
            }),
          ),
          acceptBehind: optional(
            string({
              description:
                "The member's name again: it is taken although others are further, whose writes are lost.",
              minLength: 1,
              maxLength: 63,
            }),
          ),
        },
        {
          description:
            "A member of the cluster whose disk is left, in place of a snapshot: what its log holds is kept.",
          rules: [
            {
              rule: "!has(self.acceptBehind) || (has(self.member) && self.acceptBehind == self.member)",
              message: "acceptBehind is the name that member has",
            },
          ],
        },
      ),
    ),
    bumpRevision,
    activeDeadlineSeconds: deadline,
  },
  {
    description: "What is restored, and from where. It cannot change.",
    rules: [
      { rule: "self == oldSelf", message: "the spec of a restore cannot change" },
      {
        rule: "self.consent == self.clusterRef.name",
        message: "consent is the name of the cluster whose content is replaced",
        fieldPath: ".consent",
      },
      {
        rule: "[has(self.snapshotRef), has(self.source), has(self.latest), has(self.survivor)].filter(given, given).size() == 1",
        message: "exactly one of snapshotRef, source, latest and survivor is given",
      },
    ],
  },
);

export type RestoreSpec = Infer<typeof restoreSpec>;

export const restoreStatus = object(
  {
    phase: optional(
      oneOf(["Pending", "Verifying", "Restoring", "Succeeded", "Failed"], {
        description: "Where it stands.",
      }),
    ),
    revision: optional(
      integer({ description: "Revision that the snapshot holds.", minimum: 0, format: "int64" }),
    ),
    chosen: optional(
      object(
        {
          name: string({ description: "Path of the file below the cluster's folder.", maxLength: 1024 }),
          sha256: string({ description: "SHA-256 of the file, in hexadecimal.", maxLength: 64 }),
        },
        { description: "With latest: the snapshot that was chosen and verified." },
      ),
    ),
    members: optional(
      list(
        object(
          {
            name: string({ description: "Name of the member.", maxLength: 253 }),
            raftIndex: integer({
              description: "Up to where it knew entries as committed.",
              minimum: 0,
              format: "int64",
            }),
            lastLogTerm: optional(
              integer({ description: "Term of the last entry of its log.", minimum: 0, format: "int64" }),
            ),
            lastLogIndex: optional(
              integer({ description: "Index of the last entry of its log.", minimum: 0, format: "int64" }),
            ),
            seenAt: optional(dateTime("When it said so.")),
          },
          { description: "A member before the restore." },
        ),
        {
          description:
            "With survivor: how far the members were that answered, and the volumes of the others.",
          maxItems: 20,
          keys: ["name"],
        },
      ),
    ),
    completedAt: optional(dateTime("When it ended.")),
    conditions: optional(conditions),
  },
  { description: "What has become of it." },
);

export type RestoreStatus = Infer<typeof restoreStatus>;
