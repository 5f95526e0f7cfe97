// The manifest is a small JSON file beside a snapshot. With it, a snapshot can be chosen from the bucket alone, after
// the Kubernetes objects that described it are gone. This is a stored format: docs/operations/snapshots.md defines it.

import * as v from "valibot";
import { isLineage, type Lineage } from "../../common/lineage.ts";
import { utf8 } from "../../lib/bytes.ts";
import { decodeText } from "../../lib/text/text-file.ts";
import { type ArtifactStore, readSmall } from "../object-store/store.ts";
import { integer, listOf, parseRecord, partOf, recordOf, textMatching, valueText } from "./schema.ts";

export const manifestSuffix = ".manifest.json";
const format = 1;
/** The size limit for reading a manifest. A real manifest has less than 2,000 bytes. */
const manifestBytesMax = 64 << 10;

const time = v.pipe(
  v.string(),
  v.check((text) => Number.isFinite(Date.parse(text))),
);
const memberList = listOf(textMatching(/^[0-9a-f]+(:[0-9a-f]+)?$/));

const restoredBackupSchema = partOf({
  members: memberList,
  index: integer,
  revision: integer,
});
/** The state in a backup, as member/origin records it. */
export type RestoredBackup = v.InferOutput<typeof restoredBackupSchema>;

const manifestSchema = recordOf({
  /** The name that the uploader gave to the cluster; NAMESPACE/NAME on Kubernetes. */
  cluster: v.exactOptional(v.string()),
  /** The etcd cluster ID, in hexadecimal. */
  clusterId: v.exactOptional(v.string()),
  /** The members as ID, or as ID:DIRECTORY if the ID of the data directory is known. Absent before 0.6.0. */
  members: v.exactOptional(memberList),
  /** IDs that only this history has: the cluster ID if the uploader knows it to be unique, then those of restored backups. */
  lineage: v.exactOptional(v.custom<Lineage>(isLineage)),
  /** The backup that the cluster was restored from, if the lineage of that backup is not known. */
  restoredFrom: v.exactOptional(restoredBackupSchema),
  /** When the snapshot was requested, in RFC 3339. */
  takenAt: time,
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
  const text = `${JSON.stringify({ format, ...manifest }, null, 2)}\n`;
  return snapshot.extendedBy(manifestSuffix).replace(utf8(text));
}

/** Resolves to undefined when `snapshot` has no manifest. Rejects with ManifestError, or with the store's error. */
export async function readManifest(snapshot: ArtifactStore): Promise<Manifest | undefined> {
  const store = snapshot.extendedBy(manifestSuffix);
  if (!(await store.exists())) return undefined;
  const limit = { bytesMax: manifestBytesMax, tooLarge: `the manifest exceeds ${manifestBytesMax} bytes` };
  const bytes = await readSmall(store, limit, ManifestError);
  return bytes && parseManifest(bytes);
}

export async function removeManifest(snapshot: ArtifactStore): Promise<void> {
  const store = snapshot.extendedBy(manifestSuffix);
  if (await store.exists()) await store.remove({ isPermanent: true });
}

/** Ignores unknown fields, which later releases may add. */
function parseManifest(bytes: Uint8Array): Manifest {
  let fields: Readonly<Record<string, unknown>>;
  try {
    fields = Object(JSON.parse(decodeText(bytes)));
  } catch (cause) {
    throw new ManifestError("the manifest is not JSON", { cause });
  }
  if (fields["format"] !== format) {
    throw new ManifestError(`the manifest has format ${valueText(fields["format"])}, expected ${format}`);
  }
  return parseRecord(manifestSchema, fields, (problem) => new ManifestError(`the manifest ${problem}`));
}
