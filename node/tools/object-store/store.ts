// The interface to the storage for artifacts: snapshot and archive files. A snapshot is written once and never changed;
// only its manifest is replaced.

/**
 * The location of one artifact. A local file has the scheme "file", no bucket, and its path as the key. On Azure, the
 * bucket is ACCOUNT/CONTAINER.
 */
export interface ArtifactLocation {
  readonly scheme: string;
  readonly bucket: string;
  readonly key: string;
  readonly servers: Servers;
}

/** How to reach each kind of object storage. Without an endpoint, it is the vendor's public cloud. */
export interface Servers {
  readonly s3: S3Server;
  /** The URL of a storage account's Blob service. An emulator has the account in its path. */
  readonly azureEndpoint?: string | undefined;
  readonly gcsEndpoint?: string | undefined;
  /** Whether the group may read new files in a directory. */
  readonly isGroupReadable?: boolean | undefined;
}

/** An S3-compatible server. Credentials come from the AWS SDK's default chain, such as the environment. */
export interface S3Server {
  /** The URL of the server; undefined for AWS itself. */
  readonly endpoint: string | undefined;
  readonly region: string;
  /** True when the bucket is part of the URL's path, instead of the host name. */
  readonly isPathStyle: boolean;
  /** The server-side encryption that every write requests. Without it, the bucket's default applies. */
  readonly sse?: "AES256" | "aws:kms" | undefined;
  readonly sseKmsKeyId?: string | undefined;
}

export function uriOf({ scheme, bucket, key }: ArtifactLocation): string {
  return scheme === "file" ? `file://${key}` : `${scheme}://${bucket}/${key}`;
}

export interface StoredFile {
  /** The path relative to the directory that was listed. */
  readonly name: string;
  readonly sizeBytes: number;
  /** The modification time, in Unix time. */
  readonly modifiedMs: number;
}

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** Every failure of a store is a StoreError. Callers never look at its cause, which belongs to the back end. */
export class StoreError extends Error {
  /**
   * "missing": no such file or directory. "denied": the storage does not allow or implement the request. "unexplained":
   * status 404 without the service's reason, which can come from a proxy or a wrong endpoint.
   */
  readonly reason: "missing" | "denied" | "unexplained" | "failed";
  readonly isAboutCredentials: boolean;

  constructor(
    message: string,
    reason: StoreError["reason"],
    options: ErrorOptions & { isAboutCredentials?: boolean } = {},
  ) {
    super(message, options);
    this.reason = reason;
    this.isAboutCredentials = options.isAboutCredentials ?? false;
  }
}

export class MissingArtifact extends StoreError {
  constructor(uri: string, options?: ErrorOptions) {
    super(`there is no artifact at ${uri}`, "missing", options);
  }
}

export class ReplacedError extends StoreError {
  constructor(path: string) {
    super(
      `${path} has been replaced by another directory, or deleted: was a volume mounted or unmounted?`,
      "failed",
    );
  }
}

/** The object exists, but cannot be read until it is restored from a storage class such as Glacier or Azure's archive tier. */
export class ColdStorageError extends MissingArtifact {
  constructor(uri: string, options?: ErrorOptions) {
    super(uri, options);
    const storageClass = uri.startsWith("azure:") ? "the archive tier" : "a storage class such as Glacier";
    this.message = `${uri} is archived in ${storageClass}: restore the object first`;
  }
}

export interface ProbeResult {
  /** Whether the storage supports conditional (create-only) writes. If not, two writers can overwrite each other. */
  readonly isExclusive: boolean;
  /** When the probe file was written, in Unix time by the storage's clock. */
  readonly modifiedMs: number;
}

/** The age at which an unfinished write is assumed to belong to a killed process, and may be removed. */
export const abandonedAfterMs = 24 * 3_600_000;

export interface ArtifactStore {
  /** Returns whether the artifact exists. Rejects if that cannot be determined. */
  exists(): Promise<boolean>;
  /** Writes the artifact atomically. Returns false, and changes nothing, if another write has created the artifact. */
  write(chunks: Chunks): Promise<boolean>;
  /** Streams the artifact's bytes. Rejects with MissingArtifact if the artifact does not exist. */
  read(): AsyncIterable<Uint8Array>;
  /**
   * Removes the artifact if it exists. If this location is a directory, removes it only if it is empty. `isPermanent`
   * also removes old versions and unfinished writes where permitted, which takes more requests.
   */
  remove(options?: { readonly isPermanent: boolean }): Promise<void>;
  /** Removes partial writes under this directory that are older than `abandonedAfterMs`, where permitted. */
  removeUnfinished(): Promise<void>;
  /** Tests conditional writes: creates a small file at this unused location twice, then removes it if permitted. */
  probe(): Promise<ProbeResult>;
  /** Atomically creates or overwrites a small file. */
  replace(bytes: Uint8Array): Promise<void>;
  /** Returns the artifact's modification time, in Unix time. Rejects with the reason "missing" if it does not exist. */
  modifiedMs(): Promise<number>;
  /** Lists all files under this directory, in any order. A missing directory is empty, or rejects with "missing". */
  list(): AsyncIterable<StoredFile>;
  /** Returns the store for this location with `suffix` appended. */
  extendedBy(suffix: string): ArtifactStore;
  /**
   * Returns a store for this directory that, like its extensions, changes nothing once the path leads to another directory,
   * as after a mount or an unmount. Such a change calls `onReplaced`, and rejects with a ReplacedError.
   */
  pinned(onReplaced: () => void): Promise<ArtifactStore>;
  /** Makes the check that precedes each change of a pinned store. */
  checkPin(): Promise<void>;
}

/** Reads a whole file, or returns undefined if it is missing. Throws `ErrorClass` if it is in Glacier or too large. */
export async function readSmall(
  store: ArtifactStore,
  { bytesMax, tooLarge }: { readonly bytesMax: number; readonly tooLarge: string },
  ErrorClass: new (message: string) => Error,
): Promise<Uint8Array | undefined> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const chunk of store.read()) {
      bytes += chunk.length;
      if (bytes > bytesMax) throw new ErrorClass(tooLarge);
      chunks.push(chunk);
    }
  } catch (error) {
    if (error instanceof ColdStorageError) throw new ErrorClass(error.message);
    if (error instanceof MissingArtifact) return undefined;
    throw error;
  }
  return Buffer.concat(chunks);
}

/** Whether a write is known to find the artifact. After an unexplained response, the write's own response decides. */
export function isTaken(store: ArtifactStore): Promise<boolean> {
  return store.exists().catch((error: unknown) => {
    if (error instanceof StoreError && error.reason === "unexplained") return false;
    throw error;
  });
}

/** Whether `list` failed because the directory is missing or listing is denied, rather than with a transient error. */
export function isUnlistable(error: Error): boolean {
  return error instanceof StoreError && ["missing", "denied"].includes(error.reason);
}

/** Whether `error`, or one of its causes, means that the storage rejected the credentials. */
export function isRejectedCredentials(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  return (error instanceof StoreError && error.isAboutCredentials) || isRejectedCredentials(error.cause);
}
