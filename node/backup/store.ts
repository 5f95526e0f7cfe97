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

export interface ArtifactStore {
  /** Says whether there is an artifact. Rejects when that cannot be found out. */
  exists(): Promise<boolean>;
  /** Writes the artifact as a whole or not at all. Returns false, and changes nothing, when there is one already. */
  write(pieces: Pieces): Promise<boolean>;
  /** Returns the bytes in order. Rejects with MissingArtifact when there is none. */
  read(): AsyncIterable<Uint8Array>;
  /** Removes the artifact, if there is one. If this location is a folder, removes it if it is empty. */
  remove(): Promise<void>;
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
  const answer = (error.cause ?? {}) as { readonly $metadata?: { readonly httpStatusCode?: number } };
  return (
    code === "ENOENT" || code === "EACCES" || [403, 404, 501].includes(answer.$metadata?.httpStatusCode ?? 0)
  );
}
