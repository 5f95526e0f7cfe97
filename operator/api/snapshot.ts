// EtcdLikeSnapshot: a one-time snapshot of a cluster. Its status records where the file is stored and whether it is verified.
import { destination, packing } from "./artifact.ts";
import { damagedSnapshots, lineage, otherHistories, replaces, timelineId } from "./backup-records.ts";
import { conditions } from "./conditions.ts";
import { int64, nonEmptyName, shortString } from "./fields.ts";
import { dateTime, type Infer, integer, object, oneOf, optional, string } from "./schema.ts";

/** The maximum length of an EtcdLikeSnapshot's name. It leaves space for the suffixes of Job and Pod names. */
export const snapshotNameMax = 52;

export const clusterRef = object(
  {
    name: string({
      description: "Name of the EtcdLikeCluster.",
      minLength: 1,
      maxLength: 43,
    }),
  },
  {
    description:
      "The EtcdLikeCluster that this object applies to. It must be in the same namespace. Immutable.",
  },
);

export const snapshotRef = object(
  {
    name: nonEmptyName("Name of an EtcdLikeSnapshot in the same namespace."),
  },
  {
    description:
      "Restores an EtcdLikeSnapshot. The snapshot must have completed and must not have failed verification.",
  },
);

export const deletionPolicy = (fallback: "Retain" | "Delete") =>
  oneOf(["Retain", "Delete"], {
    description:
      "Whether the snapshot file is kept (Retain) or deleted (Delete) when its EtcdLikeSnapshot is " +
      `deleted. Defaults to ${fallback}.`,
    default: fallback,
  });

export const deadline = integer({
  description:
    "Time that the Job which takes or verifies the snapshot may run, including retries, in " +
    "seconds. Defaults to 3600 (1 hour). The limit grows in proportion for a database above 8 GiB.",
  minimum: 30,
  maximum: 86_400,
  default: 3_600,
});

export const snapshotSpec = object(
  {
    clusterRef,
    destination,
    ...packing,
    deletionPolicy: deletionPolicy("Retain"),
    activeDeadlineSeconds: deadline,
  },
  {
    description: "The cluster to back up and the destination of the snapshot. Immutable.",
    rules: [{ rule: "self == oldSelf", message: "the spec of a snapshot cannot change" }],
  },
);

export type SnapshotSpec = Infer<typeof snapshotSpec>;

export const snapshotStatus = object(
  {
    phase: optional(
      oneOf(["Pending", "Running", "Succeeded", "Failed"], { description: "Phase of the snapshot." }),
    ),
    artifact: optional(
      object(
        {
          uri: string({ description: "URI of the snapshot file.", maxLength: 2048 }),
          sizeBytes: int64("Size of the snapshot file, in bytes."),
          sha256: string({ description: "SHA-256 of the file, in hexadecimal.", maxLength: 64 }),
        },
        { description: "The stored snapshot file." },
      ),
    ),
    revision: optional(int64("Revision of the snapshot.")),
    hash: optional(int64("KV hash (HashKV) at the revision of the snapshot.")),
    totalKeys: optional(int64("Number of keys that exist at the revision of the snapshot.")),
    storageVersion: optional(string({ description: "Storage version of the snapshot.", maxLength: 32 })),
    clusterId: optional(
      string({
        description: "ID of the cluster that the snapshot was taken from, in hexadecimal.",
        maxLength: 16,
      }),
    ),
    lineage: optional(
      lineage("ID of that cluster, followed by the IDs of the clusters that its data was restored from."),
    ),
    replaces: optional(replaces),
    timeline: optional(
      timelineId(
        "The timeline that the snapshot belongs to. It equals clusterId, unless the cluster's revision has " +
          "fallen. Members of 0.6.0 do not report it.",
      ),
    ),
    otherHistories: optional(otherHistories),
    filesWithoutManifest: optional(
      int64("Number of older files in the destination that had no manifest, and may be of another timeline."),
    ),
    damagedSnapshots: optional(damagedSnapshots),
    member: optional(shortString("Name of the member that the snapshot was taken from.")),
    startedAt: optional(dateTime("Time when the snapshot Job was created.")),
    completedAt: optional(dateTime("Time when the file was stored or the snapshot failed.")),
    verifiedAt: optional(dateTime("Time of the last verification, whether it succeeded or failed.")),
    verifyRequest: optional(
      shortString(
        "The last value of the annotation etcdlike.io/verify that the operator has handled. Set the " +
          "annotation to a new value to verify the snapshot again.",
      ),
    ),
    conditions: optional(conditions),
  },
  { description: "Observed state of the snapshot." },
);

export type SnapshotStatus = Infer<typeof snapshotStatus>;
