// The port for the place where artifacts are kept. A snapshot is written once and never changed; only its manifest is
// replaced.

/** The place where one artifact is kept. A local file has the scheme "file", no bucket, and its path as the key. */
export interface ArtifactLocation {
  readonly scheme: string;
  readonly bucket: string;
  readonly key: string;
  readonly server: S3Server;
}

/** A server that speaks S3. Credentials come from the places in which AWS' libraries look, such as the environment. */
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
  /** The path below the folder that was listed. */
  readonly name: string;
  readonly sizeBytes: number;
  /** When it was written, in Unix time. */
  readonly modifiedMs: number;
}

export type Pieces = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** Every failure of a store is a StoreError. Callers never look at its cause, which belongs to the back end. */
export class StoreError extends Error {
  /** "missing": there is no such file or folder. "denied": the storage does not allow or implement the request. */
  readonly reason: "missing" | "denied" | "failed";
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

/** The object exists, but cannot be read until somebody restores it from a storage class such as Glacier. */
export class ArchivedArtifact extends MissingArtifact {
  constructor(uri: string, options?: ErrorOptions) {
    super(uri, options);
    this.message = `${uri} is archived in a storage class such as Glacier: restore the object first`;
  }
}

export interface Probe {
  /** Whether the storage rejected a second create of the same file. If not, two writers can overwrite each other. */
  readonly isExclusive: boolean;
  /** When the file was written, in Unix time by the storage's clock. */
  readonly modifiedMs: number;
}

/** A write that has not finished after this long belongs to a process that was killed. */
export const unfinishedMsMax = 24 * 3_600_000;

export interface ArtifactStore {
  /** Says whether there is an artifact. Rejects when that cannot be found out. */
  exists(): Promise<boolean>;
  /** Writes the artifact as a whole or not at all. Returns false, and changes nothing, when there is one already. */
  write(pieces: Pieces): Promise<boolean>;
  /** Returns the bytes in order. Rejects with MissingArtifact when there is none. */
  read(): AsyncIterable<Uint8Array>;
  /**
   * Removes the artifact, if there is one. If this location is a folder, removes it if it is empty. `isPermanent` also
   * removes the artifact's old versions and unfinished writes as far as that is allowed, which takes more requests.
   */
  remove(options?: { readonly isPermanent: boolean }): Promise<void>;
  /** Removes writes below this folder that have been unfinished for `unfinishedMsMax`, as far as that is allowed. */
  removeUnfinished(): Promise<void>;
  /** Creates a small file at this location, which must be unused, tries that again, and removes the file if allowed. */
  probe(): Promise<Probe>;
  /** Writes a small file as a whole, in place of any that is there. */
  replace(bytes: Uint8Array): Promise<void>;
  /** Returns when the artifact was written, in Unix time. Rejects with the reason "missing" when there is none. */
  modifiedMs(): Promise<number>;
  /** Returns all files below this location, which must be a folder, in any order. A missing folder is empty or "missing". */
  list(): AsyncIterable<StoredFile>;
  /** Returns the store for this location with `suffix` appended. */
  extendedBy(suffix: string): ArtifactStore;
}

/** Says whether `list` failed because the folder is missing or may not be listed, rather than by accident. */
export function isUnlistable(error: Error): boolean {
  return error instanceof StoreError && error.reason !== "failed";
}

/** Says whether `error`, or one of its causes, means that the storage rejected the credentials. */
export function isRejectedCredentials(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  return (error instanceof StoreError && error.isAboutCredentials) || isRejectedCredentials(error.cause);
}
