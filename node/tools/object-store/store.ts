// The port for the place where artifacts are kept. A snapshot is written once and never changed; only its manifest is
// replaced.

export interface StoredFile {
  /** The path below the folder that was listed. */
  readonly name: string;
  readonly sizeBytes: number;
  /** When it was written, in Unix time. */
  readonly modifiedMs: number;
}

export type Pieces = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

export class MissingArtifact extends Error {
  constructor(uri: string, options?: ErrorOptions) {
    super(`there is no artifact at ${uri}`, options);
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
  /** Returns when the artifact was written, in Unix time. Rejects when there is none. */
  modifiedMs(): Promise<number>;
  /** Returns all files below this location, which must be a folder, in no particular order. */
  list(): AsyncIterable<StoredFile>;
  /** Returns the store for this location with `suffix` appended. */
  extendedBy(suffix: string): ArtifactStore;
}

/** Says whether `list` failed because the folder is missing or may not be listed, rather than by accident. */
export function isUnlistable(error: Error): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === "ENOENT" || code === "EACCES" || [403, 404, 501].includes(statusOf(error.cause) ?? 0);
}

/** Status 403 is not enough, because servers also use it for quotas, locks, clock skew and archived objects. */
const credentialErrorCodes = [
  ...["AccessDenied", "InvalidAccessKeyId", "InvalidSecurity", "SignatureDoesNotMatch"],
  ...["ExpiredToken", "InvalidToken", "InvalidTokenId", "TokenRefreshRequired"],
];

/** Says whether `error`, or one of its causes, means that the storage rejected the credentials. */
export function isRejectedCredentials(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const status = statusOf(error);
  if (status === undefined) return isRejectedCredentials(error.cause);
  return status === 401 || credentialErrorCodes.includes(error.name) || isUnexplainedRejection(error);
}

/** The response to a HEAD has no body to name the error. An expired session token then shows only as status 400. */
export function isUnexplainedRejection(error: Error): boolean {
  return error.message === "UnknownError" && [400, 403].includes(statusOf(error) ?? 0);
}

/** Returns the HTTP status of an error of the S3 client. */
export function statusOf(error: unknown): number | undefined {
  return (Object(error) as { $metadata?: { httpStatusCode?: number } }).$metadata?.httpStatusCode;
}
