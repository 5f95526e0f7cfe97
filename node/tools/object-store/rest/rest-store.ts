// Stores an artifact as an object in S3, Azure Blob Storage or Google Cloud Storage. A small artifact is written with one
// request, and a large one in parts. Each service creates an object atomically, and only if it does not exist.
// An object counts as existing or missing only by the service's own error code, by the object itself, or by a listing.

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
  type ObjectFacts,
  ServiceError,
  textOf,
  unless,
} from "./bucket.ts";
import { isTransient } from "./http-client.ts";

const reasons: Readonly<Record<Failure, StoreError["reason"]>> = {
  missing: "missing",
  exists: "failed",
  cold: "denied",
  credentials: "failed",
  forbidden: "denied",
  denied: "denied",
  unexplained: "unexplained",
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
      if (failureOf(cause) === "cold") throw new ColdStorageError(uriOf(this.#location), { cause });
      if ((await this.#presenceAfter(cause)) === "missing")
        throw new MissingArtifact(uriOf(this.#location), { cause });
      throw this.#storeError("reading", cause);
    }
  }

  async remove({ isPermanent } = { isPermanent: false }): Promise<void> {
    const key = this.#key;
    if (key === "") return;
    if (key.endsWith("/"))
      return this.#withContext("removing", this.#bucket.deleteDirectory(key, isPermanent));
    await this.#bucket.delete(key).catch(async (error: unknown) => {
      if ((await this.#presenceAfter(error)) !== "missing") throw this.#storeError("removing", error);
    });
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
      const deleted = unless(({ status }) => !isTransient(status), this.#bucket.delete(this.#key));
      await this.#withContext("cleaning up", deleted);
    }
  }

  replace(bytes: Uint8Array): Promise<void> {
    return this.#withContext("writing", this.#bucket.put({ key: this.#key, writeId: undefined }, bytes));
  }

  async modifiedMs(): Promise<number> {
    try {
      return (await this.#bucket.stat(this.#key)).modifiedMs;
    } catch (cause) {
      if ((await this.#presenceAfter(cause)) === "missing")
        throw new MissingArtifact(uriOf(this.#location), { cause });
      throw this.#storeError("looking for", cause);
    }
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

  async checkPin(): Promise<void> {}

  /** S3 hides a missing object from credentials that may not list. They suffice for snapshots, so it then counts as missing. */
  #stat(): Promise<ObjectFacts | undefined> {
    return this.#bucket.stat(this.#key).catch(async (error: unknown) => {
      if ((await this.#presenceAfter(error)) === "unknown") throw error;
      return undefined;
    });
  }

  /** Returns what a request's error shows about the object. A listing decides if the service's response is ambiguous. */
  async #presenceAfter(error: unknown): Promise<"missing" | "hidden" | "unknown"> {
    if (failureOf(error) === "missing") return "missing";
    if (!(error instanceof ServiceError && error.mayBeMissing)) return "unknown";
    try {
      for await (const { name } of this.list()) if (name === "") return "unknown";
      return "missing";
    } catch (listError) {
      const failures = [error, (listError as StoreError).cause].map(failureOf);
      return failures.every((failure) => failure === "forbidden") ? "hidden" : "unknown";
    }
  }

  async #writeParts(parts: AsyncGenerator<Uint8Array>, writeId: string): Promise<boolean> {
    const write = { key: this.#key, writeId, signal: this.#stop };
    const first = await parts.next();
    const firstPart = first.done === true ? emptyBytes : first.value;
    const isSmall = firstPart.length < partBytes;
    // An upload's condition is checked only at its end, so this also avoids a useless large upload.
    const looksFirst = !isSmall || this.#bucket.mayIgnoreCondition;
    if (looksFirst && (await unless(({ failure }) => failure === "unexplained", this.#stat()))) return false;
    if (isSmall) await this.#bucket.put(write, firstPart);
    else await this.#bucket.upload(write, prepend(firstPart, parts));
    return true;
  }

  /** Creates the object, which exists, once more. Only a lasting rejection shows that it cannot be overwritten. */
  async #rejectsOverwrite(body: Uint8Array): Promise<boolean> {
    const writeId = newWriteId();
    try {
      await this.#bucket.put({ key: this.#key, writeId, isProbe: true, signal: this.#stop }, body);
      return false;
    } catch (error) {
      return !(await this.#outcomeOf(error, writeId));
    }
  }

  /**
   * Returns whether a rejected write has created the object all the same, or false if another write has. A service can
   * report an existing object in many ways: as immutable or locked, as a missing block, or as an upload that has ended.
   */
  async #outcomeOf(error: unknown, writeId: string): Promise<boolean> {
    if (!(error instanceof ServiceError)) throw error;
    if (error.failure === "exists" && !error.wasRetried) return false;
    // If this request fails too, the first error says more.
    const found = isTransient(error.status) ? undefined : await this.#stat().catch(() => undefined);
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
  if (["credentials", "forbidden"].includes(failureOf(error))) return true;
  return error instanceof Error && isAboutCredentials(error.cause);
}

async function* prepend(first: Uint8Array, rest: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield first;
  yield* rest;
}
