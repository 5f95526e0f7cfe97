// The manifest is a small JSON file beside a snapshot. With it, a snapshot can be chosen from the bucket alone, after
// the Kubernetes objects that described it are gone. This is a stored format: docs/operations/snapshots.md defines it.

import { isLineage, type Lineage } from "../../common/lineage.ts";
import { utf8 } from "../../lib/bytes.ts";
import { type ArtifactStore, readSmall } from "../object-store/store.ts";

export const manifestSuffix = ".manifest.json";
const format = 1;
/** The size limit for reading a manifest. A real manifest has less than 2,000 bytes. */
const manifestBytesMax = 64 << 10;

export interface Manifest {
  /** The name that the uploader gave to the cluster; NAMESPACE/NAME on Kubernetes. */
  readonly cluster?: string;
  /** The etcd cluster ID, in hexadecimal. */
  readonly clusterId?: string;
  /** The members as ID, or as ID:DIRECTORY if the ID of the data directory is known. Absent before 0.6.0. */
  readonly members?: readonly string[];
  /** IDs that only this history has: the cluster ID if the uploader knows it to be unique, then those of restored backups. */
  readonly lineage?: Lineage;
  /** The backup that the cluster was restored from, if the lineage of that backup is not known. */
  readonly restoredFrom?: RestoredBackup;
  /** When the snapshot was requested, in RFC 3339. */
  readonly takenAt: string;
  readonly sizeBytes: number;
  /** The SHA-256 of the whole file, in lower-case hexadecimal. */
  readonly sha256: string;
  /** This and the next three fields are set by a successful verification. */
  readonly revision?: number;
  /** The last Raft index that the snapshot includes. */
  readonly index?: number;
  readonly totalKeys?: number;
  readonly storageVersion?: string;
  /** The etcdlike release that wrote the manifest. */
  readonly release: string;
  /** Whether the last trial restore succeeded, and no command has found the file damaged since. */
  readonly verified: boolean;
  /** When the last of these checks ran, in RFC 3339; absent if there was none. */
  readonly verifiedAt?: string;
}

/** The state in a backup, as member/origin records it. */
export interface RestoredBackup {
  readonly members: readonly string[];
  readonly index: number;
  readonly revision: number;
}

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
  return bytes && parseManifest(new TextDecoder().decode(bytes));
}

export async function removeManifest(snapshot: ArtifactStore): Promise<void> {
  const store = snapshot.extendedBy(manifestSuffix);
  if (await store.exists()) await store.remove({ isPermanent: true });
}

const isText = (value: unknown) => typeof value === "string";
const isTime = (value: unknown) => typeof value === "string" && Number.isFinite(Date.parse(value));
const orAbsent = (isValid: (value: unknown) => boolean) => (value: unknown) =>
  value === undefined || isValid(value);

const isMemberList = (value: unknown) =>
  Array.isArray(value) &&
  value.every((one) => typeof one === "string" && /^[0-9a-f]+(:[0-9a-f]+)?$/.test(one));

function isRestoredBackup(value: unknown): boolean {
  const { members, index, revision } = Object(value);
  return isMemberList(members) && Number.isSafeInteger(index) && Number.isSafeInteger(revision);
}

const checks: Readonly<Record<keyof Manifest, (value: unknown) => boolean>> = {
  cluster: orAbsent(isText),
  clusterId: orAbsent(isText),
  members: orAbsent(isMemberList),
  lineage: orAbsent(isLineage),
  restoredFrom: orAbsent(isRestoredBackup),
  takenAt: isTime,
  sizeBytes: Number.isSafeInteger,
  sha256: (value) => typeof value === "string" && /^[0-9a-f]{64}$/.test(value),
  revision: orAbsent(Number.isSafeInteger),
  index: orAbsent(Number.isSafeInteger),
  totalKeys: orAbsent(Number.isSafeInteger),
  storageVersion: orAbsent(isText),
  release: isText,
  verified: (value) => typeof value === "boolean",
  verifiedAt: orAbsent(isTime),
};

/** Ignores unknown fields, which later releases may add. */
function parseManifest(text: string): Manifest {
  let fields: Readonly<Record<string, unknown>>;
  try {
    fields = Object(JSON.parse(text));
  } catch (cause) {
    throw new ManifestError("the manifest is not JSON", { cause });
  }
  const shown = (name: string) => String(JSON.stringify(fields[name])).slice(0, 100);
  if (fields["format"] !== format) {
    throw new ManifestError(`the manifest has format ${shown("format")}, expected ${format}`);
  }
  for (const [name, isValid] of Object.entries(checks)) {
    if (!isValid(fields[name]))
      throw new ManifestError(`the manifest has an invalid ${name}: ${shown(name)}`);
  }
  const known = Object.entries(fields).filter(([name]) => Object.hasOwn(checks, name));
  return Object.fromEntries(known) as unknown as Manifest;
}
