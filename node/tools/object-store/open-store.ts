// Opens the store for a location.

import { FileStore } from "./file-store.ts";
import type { ArtifactLocation } from "./location.ts";
import type { ArtifactStore } from "./store.ts";

/** Aborting `stop` ends a write to an object store. File stores ignore it: only complete files get their final name. */
export async function openStore(
  location: ArtifactLocation,
  stop = new AbortController().signal,
): Promise<ArtifactStore> {
  if (location.kind === "file") return new FileStore(location.path);
  // The S3 client is large, so it is loaded only when it is needed.
  const { S3Store } = await import("./s3-store.ts");
  return new S3Store(location, stop);
}
