// Creates or updates a snapshot's manifest with the results of an upload, a verification or a failed restore.

import { isVersionTooNew } from "../../core/membership/cluster-version.ts";
import type { Logger } from "../../lib/log.ts";
import { buildVersion } from "../../lib/version.ts";
import type { ArtifactStore } from "../object-store/store.ts";
import type { Digest } from "./digest.ts";
import { type Manifest, readManifest, writeManifest } from "./manifest.ts";
import type { Placement } from "./placement.ts";
import type { Provenance } from "./provenance.ts";
import type { Verdict } from "./verify.ts";

export interface ManifestInput {
  /** The file's size and SHA-256; undefined if a verification failed and nothing else is known about the file. */
  readonly digest: Digest | undefined;
  readonly cluster: string | undefined;
  /** Undefined if it is not known which cluster the file was taken from. */
  readonly provenance: (Provenance & Placement) | undefined;
  /** The Unix time at which the snapshot was taken; undefined if the file already existed. */
  readonly takenMs: number | undefined;
  /** The result of the verification; undefined if the file was not verified. */
  readonly verdict: Verdict | undefined;
}

/**
 * Creates or updates the manifest. That of an existing file keeps its cluster, timeline, time and checksum. A manifest beside a
 * new file is left from a deleted one, and is replaced. Rejects with an Error.
 */
export async function updateManifest(store: ArtifactStore, findings: ManifestInput): Promise<void> {
  const { verdict, takenMs } = findings;
  const stored = takenMs === undefined ? await readManifest(store) : undefined;
  const known = stored ?? (await newManifest(store, findings));
  if (known === undefined) return;
  if (verdict === undefined) return writeManifest(store, known);
  // A wrong --sha256 says nothing about the file.
  if (!verdict.isSound && verdict.reason === "DigestDiffers" && verdict.digest.sha256 === known.sha256)
    return writeManifest(store, known);
  if (!verdict.isSound || verdict.digest.sha256 !== known.sha256)
    return writeManifest(store, checked(known, false));
  const { revision, totalKeys, storageVersion } = verdict.content;
  const { index } = verdict.source;
  await writeManifest(store, checked({ ...known, revision, index, totalKeys, storageVersion }, true));
}

function checked(manifest: Manifest, verified: boolean): Manifest {
  return { ...manifest, verified, verifiedAt: new Date().toISOString() };
}

async function newManifest(
  store: ArtifactStore,
  { digest, cluster, provenance, takenMs, verdict }: ManifestInput,
): Promise<Manifest | undefined> {
  if (digest === undefined) return undefined;
  return {
    ...(cluster === undefined ? {} : { cluster }),
    members: verdict?.isSound === true ? verdict.source.members : [],
    ...provenance,
    takenAt: new Date(takenMs ?? (await store.modifiedMs())).toISOString(),
    sizeBytes: digest.sizeBytes,
    sha256: digest.sha256,
    release: buildVersion,
    verified: false,
  };
}

/** Reads the manifest for a command that also works without one, such as with credentials for the file alone. */
export function manifestIfReadable(store: ArtifactStore, log: Logger): Promise<Manifest | undefined> {
  return readManifest(store).catch((error: Error) => {
    log.warn("cannot read the snapshot's manifest", { error: error.message });
    return undefined;
  });
}

export interface FailedCheck {
  /** The checksum of the bytes that were read. */
  readonly digest: Digest;
  /** Whether the file had the expected checksum and still could not be restored. */
  readonly isUnrestorable?: boolean;
}

/**
 * Marks the snapshot as not verified if a failed check proves that the file is damaged, and returns whether it does. A wrong
 * --sha256 or a missing key proves nothing. A manifest that cannot be written only causes a warning in the log.
 */
export async function recordDamage(store: ArtifactStore, check: FailedCheck, log: Logger): Promise<boolean> {
  const manifest = await manifestIfReadable(store, log);
  if (manifest === undefined) return false;
  const isUnrestorable = check.isUnrestorable === true && !isVersionTooNew(manifest.storageVersion);
  if (check.digest.sha256 === manifest.sha256 && !isUnrestorable) return false;
  await writeManifest(store, checked(manifest, false)).catch((error: Error) =>
    log.warn("cannot mark the snapshot as damaged in its manifest", { error: error.message }),
  );
  return true;
}
