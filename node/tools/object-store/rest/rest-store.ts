// Stores an artifact as an object in S3, Azure Blob Storage or Google Cloud Storage. A small artifact is written with one
// request, and a large one in parts. Each service creates an object atomically, and only if it does not exist.

import { emptyBytes } from "../../../lib/bytes.ts";
import { withoutSecrets } from "../agents.ts";
import { partBytes, partsOf } from "../parts.ts";
import {
  type ArtifactLocation,
  type ArtifactStore,
  type Chunks,
  ColdStorageError,
  MissingArtifact,
  type ProbeResult,
  type StoredFile,
  StoreError,
  uriOf,
} from "../store.ts";
import { newWriteId } from "../write-id.ts";
import {
  type Bucket,
  CredentialsError,
  type Failure,
  ifAllowed,
  type ObjectFacts,
  ServiceError,
  statusOf,
  textOf,
  unless,
} from "./bucket.ts";

const reasons: Readonly<Record<Failure, StoreError["reason"]>> = {
  missing: "missing",
  exists: "failed",
  cold: "denied",
  credentials: "denied",
  denied: "denied",
  failed: "failed",
};

export class RestStore implements ArtifactStore {
  readonly #bucket: Bucket;
  readonly #location: ArtifactLocation;
  readonly #key: string;
  readonly #stop: AbortSignal;

  /** After `stop` is aborted, no artifact is created. */
  constructor(bucket: Bucket, location: ArtifactLocation, stop: AbortSignal) {
    this.#bucket = bucket;
    this.#location = location;
    this.#key = location.key;
    this.#stop = stop;
  }

  async exists(): Promise<boolean> {
    return (await this.#withContext("looking for", this.#stat())) !== undefined;
  }

  async write(chunks: Chunks): Promise<boolean> {
    const parts = partsOf(chunks, this.#stop);
    const writeId = newWriteId();
    try {
      return await this.#writeParts(parts, writeId).catch((error: unknown) =>
        this.#outcomeOf(error, writeId),
      );
    } catch (error) {
      throw this.#storeError("writing", error);
    } finally {
      await parts.return(undefined);
    }
  }

  async *read(): AsyncGenerator<Uint8Array> {
    try {
      yield* await this.#bucket.get(this.#key);
    } catch (cause) {
      const failure = failureOf(cause);
      if (failure === "cold") throw new ColdStorageError(uriOf(this.#location), { cause });
      if (failure === "missing") throw new MissingArtifact(uriOf(this.#location), { cause });
      throw this.#storeError("reading", cause);
    }
  }

  async remove({ isPermanent } = { isPermanent: false }): Promise<void> {
    const key = this.#key;
    if (key === "") return;
    if (key.endsWith("/"))
      return this.#withContext("removing", this.#bucket.deleteDirectory(key, isPermanent));
    const deleted = unless(({ failure }) => failure === "missing", this.#bucket.delete(key));
    await this.#withContext("removing", deleted);
    if (isPermanent) await this.#withContext("cleaning up", this.#bucket.deleteLeftovers(key));
  }

  async removeUnfinished(): Promise<void> {
    const aborted = this.#bucket.abortAbandonedUploads?.(this.#key);
    if (aborted !== undefined) await this.#withContext("cleaning up", aborted);
  }

  async probe(): Promise<ProbeResult> {
    const body = Uint8Array.of(0);
    await this.write([body]);
    try {
      const isExclusive = await this.#withContext("writing", this.#rejectsOverwrite(body));
      return { isExclusive, modifiedMs: await this.modifiedMs() };
    } finally {
      await this.#withContext("cleaning up", ifAllowed(this.#bucket.delete(this.#key)));
    }
  }

  replace(bytes: Uint8Array): Promise<void> {
    return this.#withContext("writing", this.#bucket.put({ key: this.#key, writeId: undefined }, bytes));
  }

  async modifiedMs(): Promise<number> {
    return (await this.#withContext("looking for", this.#bucket.stat(this.#key))).modifiedMs;
  }

  async *list(): AsyncGenerator<StoredFile> {
    const prefix = this.#key;
    let token: string | undefined;
    do {
      const { files, next } = await this.#withContext("listing", this.#bucket.list(prefix, token));
      if (next !== undefined && next === token)
        throw this.#storeError("listing", new Error("the server returns the same page again"));
      // Web consoles represent a directory by an empty object whose key ends with a slash.
      for (const file of files)
        if (!file.name.endsWith("/")) yield { ...file, name: file.name.slice(prefix.length) };
      token = next;
    } while (token !== undefined);
  }

  extendedBy(suffix: string): RestStore {
    return new RestStore(this.#bucket, { ...this.#location, key: this.#key + suffix }, this.#stop);
  }

  /** A prefix always leads to the same objects. */
  async pinned(): Promise<RestStore> {
    return this;
  }

  #stat(): Promise<ObjectFacts | undefined> {
    return unless((error) => error.mayBeMissing, this.#bucket.stat(this.#key));
  }

  async #writeParts(parts: AsyncGenerator<Uint8Array>, writeId: string): Promise<boolean> {
    const write = { key: this.#key, writeId, signal: this.#stop };
    const first = await parts.next();
    const firstPart = first.done === true ? emptyBytes : first.value;
    const isSmall = firstPart.length < partBytes;
    // An upload's condition is checked only at its end, so this also avoids a useless large upload.
    const looksFirst = !isSmall || this.#bucket.mayIgnoreCondition;
    if (looksFirst && (await this.#stat()) !== undefined) return false;
    if (isSmall) await this.#bucket.put(write, firstPart);
    else await this.#bucket.upload(write, prepend(firstPart, parts));
    return true;
  }

  /** Creates the object, which exists, once more. Status 501 means that the service does not implement the condition. */
  async #rejectsOverwrite(body: Uint8Array): Promise<boolean> {
    const writeId = newWriteId();
    try {
      await this.#bucket.put({ key: this.#key, writeId, isProbe: true, signal: this.#stop }, body);
      return false;
    } catch (error) {
      return statusOf(error) !== 501 && !(await this.#outcomeOf(error, writeId));
    }
  }

  /**
   * Returns whether a rejected write has created the object all the same, or false if another write has. A service can
   * report an existing object in many ways: as immutable or locked, as a missing block, or as an upload that has ended.
   */
  async #outcomeOf(error: unknown, writeId: string): Promise<boolean> {
    if (!(error instanceof ServiceError)) throw error;
    if (error.failure === "exists" && !error.wasRetried) return false;
    if (error.failure === "exists") return (await this.#stat())?.writeId === writeId;
    // If this request fails too, the first error says more.
    const found = error.status < 500 ? await this.#stat().catch(() => undefined) : undefined;
    if (found === undefined) throw error;
    return found.writeId === writeId;
  }

  /** Rethrows a request's error as a StoreError that names the action and the object. */
  #withContext<T>(action: string, request: Promise<T>): Promise<T> {
    return request.catch((error: unknown) => {
      throw this.#storeError(action, error);
    });
  }

  #storeError(action: string, cause: unknown): StoreError {
    const failure = failureOf(cause);
    const text = withoutSecrets(textOf(cause));
    const options = { cause, isAboutCredentials: isAboutCredentials(cause) };
    return new StoreError(`${action} ${uriOf(this.#location)} failed: ${text}`, reasons[failure], options);
  }
}

function failureOf(error: unknown): Failure {
  if (error instanceof CredentialsError) return "credentials";
  return error instanceof ServiceError ? error.failure : "failed";
}

function isAboutCredentials(error: unknown): boolean {
  if (error instanceof ServiceError) return error.isAboutCredentials;
  return error instanceof CredentialsError || (error instanceof Error && isAboutCredentials(error.cause));
}

async function* prepend(first: Uint8Array, rest: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield first;
  yield* rest;
}
