// Artifacts are the files of snapshots and archives, kept in object storage or on a mounted volume. This directory
// parses their locations and opens the matching back end. A new back end is one file and one row of `backEnds`, and
// must pass testing/store-contract.ts. Tested here on files and mocks, and in test/e2e/artifact on a real S3 server.

import { FileStore, isUnusedDir } from "./file-store.ts";
import type { ArtifactLocation, ArtifactStore, S3Server } from "./store.ts";

/** The back ends by their URI scheme. Their clients are large, so each is loaded only when it is needed. */
const backEnds = new Map<string, (location: ArtifactLocation, stop: AbortSignal) => Promise<ArtifactStore>>([
  ["s3", async (location, stop) => new (await import("./s3-store.ts")).S3Store(location, stop)],
]);

const expected = `expected ${[...backEnds.keys()].map((scheme) => `${scheme}://BUCKET/KEY`).join(", ")} or a path`;

/** `stop` aborts a write to object storage. File stores ignore it: only complete files get their final name. */
export async function openStore(
  location: ArtifactLocation,
  stop = new AbortController().signal,
): Promise<ArtifactStore> {
  return backEnds.get(location.scheme)?.(location, stop) ?? new FileStore(location.key);
}

/** Parses SCHEME://BUCKET/KEY or a path. Throws an Error for an invalid location. */
export function parseLocation(text: string, server: S3Server, isDirectory = false): ArtifactLocation {
  if (text === "") throw new Error(`the location of the snapshot is empty: ${expected}`);
  const path = isDirectory && !text.endsWith("/") ? `${text}/` : text;
  const [, scheme, bucket = "", key = ""] = /^([a-z][a-z0-9+.-]*):\/\/([^/]*)\/?(.*)$/is.exec(path) ?? [];
  if (scheme === undefined) return { scheme: "file", bucket, key: path, server };
  if (!backEnds.has(scheme) || bucket === "" || (key === "" && !isDirectory))
    throw new Error(`invalid location "${text}": ${expected}`);
  return { scheme, bucket, key, server };
}

/** Parses SCHEME://BUCKET[/PREFIX] or a path. A file's name can be appended to the result. Throws an Error. */
export function parseDir(text: string, server: S3Server): ArtifactLocation {
  return parseLocation(text, server, true);
}

/** Splits the location of a file into its directory, in the form of `parseDir`, and its name. */
export function splitLocation(location: ArtifactLocation): readonly [dir: ArtifactLocation, name: string] {
  const { scheme, key } = location;
  const at = key.lastIndexOf("/") + 1;
  return [{ ...location, key: key.slice(0, at) || (scheme === "file" ? "./" : "") }, key.slice(at)];
}

/** Returns the location of a file in a directory that `parseDir` returned. */
export function locationIn(dir: ArtifactLocation, name: string): ArtifactLocation {
  return { ...dir, key: dir.key + name };
}

/**
 * Whether a directory from `parseDir` has no file. Rejects with a StoreError unless that is certain. A local directory is
 * created with its first file, so a missing one is empty. Object storage lists an unused prefix without an error.
 */
export async function isEmptyDir(dir: ArtifactLocation): Promise<boolean> {
  if (dir.scheme === "file") return isUnusedDir(dir.key);
  for await (const _ of (await openStore(dir)).list()) return false;
  return true;
}
