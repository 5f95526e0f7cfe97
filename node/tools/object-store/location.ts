// Artifacts are the files of snapshots and archives, kept in object storage or on a mounted volume. This directory
// parses their locations and opens the matching back end. A new back end is one row of `backEnds`, and must pass
// contract.ts. Tested here on files and mocks, and in test/e2e/artifact on MinIO, Azurite and fake-gcs-server.

import { FileStore, isUnusedDir } from "./file-store.ts";
import type { ArtifactLocation, ArtifactStore, Servers } from "./store.ts";

interface BackEnd {
  /** What follows "SCHEME://", for messages. */
  readonly form: string;
  /** Splits what follows "SCHEME://" into the bucket and the key. */
  readonly pattern: RegExp;
  readonly endpointFlag: string;
  endpointOf(servers: Servers): string | undefined;
  open(location: ArtifactLocation, stop: AbortSignal): Promise<ArtifactStore>;
}

/** The back ends by their URI scheme. Their clients are large, so each is loaded only when it is needed. */
const backEnds = new Map<string, BackEnd>([
  [
    "s3",
    {
      form: "BUCKET/KEY",
      pattern: /^([^/]+)\/?(.*)$/s,
      endpointFlag: "--s3-endpoint",
      endpointOf: ({ s3 }) => s3.endpoint,
      open: async (location, stop) => (await import("./s3/bucket.ts")).openS3(location, stop),
    },
  ],
  [
    "gs",
    {
      form: "BUCKET/KEY",
      pattern: /^([a-z0-9][a-z0-9._-]*)(?:\/|$)(.*)$/s,
      endpointFlag: "--gcs-endpoint",
      endpointOf: ({ gcsEndpoint }) => gcsEndpoint,
      open: async (location, stop) => (await import("./gcs/bucket.ts")).openGcs(location, stop),
    },
  ],
  [
    "azure",
    {
      form: "ACCOUNT/CONTAINER/KEY",
      // The key is a part of a URL's path, in which Azure resolves dot segments and backslashes. A query would be a signature.
      pattern: /^([a-z0-9]{3,24}\/[a-z0-9][a-z0-9-]*)(?!.*\/\.\.?(?:\/|$))(?:\/|$)([^\\?]*)$/s,
      endpointFlag: "--azure-endpoint",
      endpointOf: ({ azureEndpoint }) => azureEndpoint,
      open: async (location, stop) => (await import("./azure/container.ts")).openAzure(location, stop),
    },
  ],
]);

const expected = `expected ${[...backEnds].map(([scheme, { form }]) => `${scheme}://${form}`).join(", ")} or a path`;

/** `stop` aborts a write to object storage. File stores ignore it: only complete files get their final name. */
export async function openStore(
  location: ArtifactLocation,
  stop = new AbortController().signal,
): Promise<ArtifactStore> {
  return backEnds.get(location.scheme)?.open(location, stop) ?? new FileStore(location.key, location.servers);
}

/** Parses SCHEME://BUCKET/KEY or a path. Throws an Error for an invalid location. */
export function parseLocation(text: string, servers: Servers, isDirectory = false): ArtifactLocation {
  if (text === "") throw new Error(`the location of the snapshot is empty: ${expected}`);
  const path = isDirectory && !text.endsWith("/") ? `${text}/` : text;
  const [, scheme, rest = ""] = /^([a-z][a-z0-9+.-]*):\/\/(.*)$/is.exec(path) ?? [];
  if (scheme === undefined) return { scheme: "file", bucket: "", key: path, servers };
  const backEnd = backEnds.get(scheme);
  const [, bucket, key = ""] = backEnd?.pattern.exec(rest) ?? [];
  // The query is left out of the message, because it may be a signature.
  if (backEnd === undefined || bucket === undefined || (key === "" && !isDirectory))
    throw new Error(`invalid location "${text.replace(/\?.*/s, "?...")}": ${expected}`);
  checkEndpoint(scheme, backEnd, servers);
  return { scheme, bucket, key, servers };
}

/** Rejects an endpoint that is given only for another service, because the data would go to the public cloud instead. */
function checkEndpoint(scheme: string, backEnd: BackEnd, servers: Servers): void {
  const given = [...backEnds.values()].filter((one) => one.endpointOf(servers) !== undefined);
  if (given[0] !== undefined && !given.includes(backEnd))
    throw new Error(`${given[0].endpointFlag} has no effect on ${scheme}://; use ${backEnd.endpointFlag}`);
}

/** Parses SCHEME://BUCKET[/PREFIX] or a path. A file's name can be appended to the result. Throws an Error. */
export function parseDir(text: string, servers: Servers): ArtifactLocation {
  return parseLocation(text, servers, true);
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
