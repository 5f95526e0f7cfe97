// The manifest is a small JSON file beside a snapshot. With it, a snapshot can be chosen from the bucket alone, after
// the Kubernetes objects that described it are gone. This is a stored format: docs/reference/manifests.md defines it.

import * as v from "valibot";
import { isLineage, type Lineage } from "../../common/lineage.ts";
import { utf8 } from "../../lib/bytes.ts";
import { decodeText } from "../../lib/text/text-file.ts";
import { type ArtifactStore, readSmall } from "../object-store/store.ts";
import { integer, listOf, parseRecord, partOf, recordOf, textMatching, valueText } from "./schema.ts";

export const manifestSuffix = ".manifest.json";
const format = 1;
/** The size limit for reading a manifest. A real manifest has less than 4,000 bytes. */
const manifestBytesMax = 64 << 10;

const time = v.pipe(
  v.string(),
  v.check((text) => Number.isFinite(Date.parse(text))),
);
const memberList = listOf(textMatching(/^[0-9a-f]+(:[0-9a-f]+)?$/));

export const timelineId = textMatching(/^[0-9a-f]{1,16}$/);

const endSchema = partOf({ timeline: timelineId, end: listOf(integer) });

export const descentSchema = partOf({
  /** The timeline that the cluster was restored from, with the position of its last snapshot up to the restored state. */
  parent: v.exactOptional(endSchema),
  /** The timelines whose place the cluster has taken, each with the position of its newest snapshot at that time. */
  replaces: listOf(endSchema),
});
/** How a restored cluster's timeline began. */
export type Descent = v.InferOutput<typeof descentSchema>;

/** The fields that say whose a snapshot or a restore record is. */
export const identityFields = {
  /** The name that the uploader gave to the cluster; NAMESPACE/NAME on Kubernetes. */
  cluster: v.exactOptional(v.string()),
  /** The etcd cluster ID, in hexadecimal. */
  clusterId: v.exactOptional(v.string()),
  /** The members as ID, or as ID:DIRECTORY if the ID of the data directory is known. Absent before 0.6.0. */
  members: v.exactOptional(memberList),
  /** The cluster ID if the uploader knows it to be unique, then IDs of the timelines that the cluster descends from. */
  lineage: v.exactOptional(v.custom<Lineage>(isLineage)),
  /** Only 0.6.0 writes this, for a cluster that was restored from an unknown timeline. */
  restoredFrom: v.exactOptional(v.unknown()),
  /** Absent before 0.7.0, and if the upload could not list its folder. So are `position` and `descent`. */
  timeline: v.exactOptional(timelineId),
  /** The timeline began when the log was seen not to continue, so the one before it has the same IDs. */
  isRewound: v.exactOptional(v.literal(true)),
  /** When the snapshot was requested, in RFC 3339. */
  takenAt: time,
};
export type Identity = Omit<Pick<Manifest, keyof typeof identityFields>, "takenAt">;

const manifestSchema = recordOf({
  ...identityFields,
  /** The cluster's revision just before the snapshot, and a number above those of the folder's earlier snapshots. */
  position: v.exactOptional(v.pipe(v.strictTuple([integer, integer]), v.readonly())),
  descent: v.exactOptional(descentSchema),
  /** Stands in for `descent` if the upload could not list its folder: the parent's newest revision that the restore knew. */
  parentRevision: v.exactOptional(integer),
  sizeBytes: integer,
  /** The SHA-256 of the whole file, in lower-case hexadecimal. */
  sha256: textMatching(/^[0-9a-f]{64}$/),
  /** This and the next three fields are set by a successful verification. */
  revision: v.exactOptional(integer),
  /** The last Raft index that the snapshot includes. */
  index: v.exactOptional(integer),
  totalKeys: v.exactOptional(integer),
  storageVersion: v.exactOptional(v.string()),
  /** The etcdlike release that wrote the manifest. */
  release: v.string(),
  /** Whether the last trial restore succeeded, and no command has found the file damaged since. */
  verified: v.boolean(),
  /** When the last of these checks ran, in RFC 3339; absent if there was none. */
  verifiedAt: v.exactOptional(time),
});
export type Manifest = v.InferOutput<typeof manifestSchema>;

/** A manifest file is invalid, or has a format that this release cannot read. */
export class ManifestError extends Error {
  override readonly name = "ManifestError";
}

/** Replaces the manifest of `snapshot`. Rejects with the store's error. */
export function writeManifest(snapshot: ArtifactStore, manifest: Manifest): Promise<void> {
  return writeRecord(snapshot.extendedBy(manifestSuffix), manifest);
}

/** Resolves to undefined when `snapshot` has no manifest. Rejects with ManifestError, or with the store's error. */
export async function readManifest(snapshot: ArtifactStore): Promise<Manifest | undefined> {
  return (await snapshot.extendedBy(manifestSuffix).exists()) ? readListedManifest(snapshot) : undefined;
}

/** Like `readManifest`, with one request less, for a manifest that a listing has shown. */
export function readListedManifest(snapshot: ArtifactStore): Promise<Manifest | undefined> {
  return readRecord(snapshot.extendedBy(manifestSuffix), manifestSchema, "the manifest");
}

export async function removeManifest(snapshot: ArtifactStore): Promise<void> {
  const store = snapshot.extendedBy(manifestSuffix);
  if (await store.exists()) await store.remove({ isPermanent: true });
}

export function writeRecord(store: ArtifactStore, fields: object): Promise<void> {
  return store.replace(utf8(`${JSON.stringify({ format, ...fields }, null, 2)}\n`));
}

/** Ignores unknown fields, which later releases may add. `what` names the file in an error. */
export async function readRecord<Schema extends v.GenericSchema>(
  store: ArtifactStore,
  schema: Schema,
  what: string,
): Promise<v.InferOutput<Schema> | undefined> {
  const limit = { bytesMax: manifestBytesMax, tooLarge: `${what} exceeds ${manifestBytesMax} bytes` };
  const bytes = await readSmall(store, limit, ManifestError);
  if (bytes === undefined) return undefined;
  let fields: Readonly<Record<string, unknown>>;
  try {
    fields = Object(JSON.parse(decodeText(bytes)));
  } catch (cause) {
    throw new ManifestError(`${what} is not JSON`, { cause });
  }
  if (fields["format"] !== format)
    throw new ManifestError(`${what} has format ${valueText(fields["format"])}, expected ${format}`);
  return parseRecord(schema, fields, (problem) => new ManifestError(`${what} ${problem}`));
}
