// Creates or updates a snapshot's manifest with the results of an upload or a verification.

import { buildVersion } from "../../lib/version.ts";
import type { ArtifactStore } from "../object-store/store.ts";
import type { Digest } from "./digest.ts";
import { type Manifest, readManifest, writeManifest } from "./manifest.ts";
import type { Verdict } from "./verify.ts";

export interface ManifestInput {
  /** The file's size and SHA-256; undefined if a verification failed and nothing else is known about the file. */
  readonly digest: Digest | undefined;
  readonly cluster: string | undefined;
  readonly clusterId: string | undefined;
  /** The Unix time at which the snapshot was taken; undefined if the file already existed. */
  readonly takenMs: number | undefined;
  /** The result of the verification; undefined if the file was not verified. */
  readonly verdict: Verdict | undefined;
}

/** Creates or updates the manifest. An existing manifest keeps its cluster, time and checksum. Rejects with an Error. */
export async function updateManifest(store: ArtifactStore, findings: ManifestInput): Promise<void> {
  const { verdict } = findings;
  const known = (await readManifest(store)) ?? (await newManifest(store, findings));
  if (known === undefined) return;
  if (verdict === undefined) return writeManifest(store, known);
  const isSound = verdict.isSound && verdict.digest.sha256 === known.sha256;
  const content = isSound ? verdict.content : undefined;
  await writeManifest(store, {
    ...known,
    ...(content && { revision: content.revision, storageVersion: content.storageVersion }),
    verified: isSound,
    verifiedAt: new Date().toISOString(),
  });
}

async function newManifest(
  store: ArtifactStore,
  { digest, cluster, clusterId, takenMs }: ManifestInput,
): Promise<Manifest | undefined> {
  if (digest === undefined) return undefined;
  return {
    ...(cluster === undefined ? {} : { cluster }),
    ...(clusterId === undefined ? {} : { clusterId }),
    takenAt: new Date(takenMs ?? (await store.modifiedMs())).toISOString(),
    sizeBytes: digest.sizeBytes,
    sha256: digest.sha256,
    release: buildVersion,
    verified: false,
  };
}
