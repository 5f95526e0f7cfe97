// The requests that a store sends to object storage, and their errors. S3, Azure Blob Storage and Google Cloud Storage each
// implement `Bucket`.

import { withoutSecrets } from "../agents.ts";
import type { StoredFile } from "../store.ts";
import type { Response } from "./http-client.ts";

export interface ObjectFacts {
  /** When the content was written, in Unix time. */
  readonly modifiedMs: number;
  /** See write-id.ts. */
  readonly writeId: string | undefined;
}

export interface Page {
  /** Their names are whole keys. A page may be empty although more follow. */
  readonly files: readonly StoredFile[];
  /** The token for the next page, or undefined on the last page. */
  readonly next: string | undefined;
}

export interface Write {
  readonly key: string;
  /** If set, the object is created with this ID, and only if it does not exist. Otherwise it is overwritten. */
  readonly writeId: string | undefined;
  /** Whether the object exists, and this write only tests that the service rejects it. */
  readonly isProbe?: boolean;
  readonly signal?: AbortSignal;
}

/** The methods reject with a ServiceError if the service has responded, and with another Error if it has not. */
export interface Bucket {
  /** Whether a create-only `put` may overwrite an object, so that the store must look for the object first. */
  readonly mayIgnoreCondition?: boolean;
  stat(key: string): Promise<ObjectFacts>;
  get(key: string): Promise<AsyncIterable<Uint8Array>>;
  /** Writes an object with one request. */
  put(write: Write, body: Uint8Array): Promise<void>;
  /** Writes an object in parts, all but the last of `partBytes`. The object appears atomically at the end. */
  upload(write: Write & { readonly writeId: string }, parts: AsyncIterable<Uint8Array>): Promise<void>;
  delete(key: string): Promise<void>;
  /** Deletes a deleted object's old versions, among the first 1,000, and its unfinished uploads if the service lists them. */
  deleteLeftovers(key: string): Promise<void>;
  /** Deletes the directory of a prefix that ends with a slash, if the service has one, and only if it is empty. */
  deleteDirectory(prefix: string, isPermanent: boolean): Promise<void>;
  /**
   * Aborts the uploads under a prefix that are older than `abandonedAfterMs`. Azure and Google discard an unfinished upload
   * after a week, and neither can remove just those of other processes.
   */
  abortAbandonedUploads?(prefix: string): Promise<void>;
  list(prefix: string, token: string | undefined): Promise<Page>;
}

/**
 * "missing": the bucket exists, and the object does not. "exists": a conditional write has found the object. "cold": the
 * object must be restored before it can be read. "credentials": they are invalid. "forbidden": they lack a permission.
 * "denied": the service rejects the request for another lasting reason, such as a retention policy or a missing bucket.
 * "unexplained": status 404 without an error code.
 */
export type Failure =
  "missing" | "exists" | "cold" | "credentials" | "forbidden" | "denied" | "unexplained" | "failed";

export interface ErrorDetails {
  /** The service's own error code. A proxy's response has none. */
  readonly code?: string | undefined;
  readonly text?: string | undefined;
  /** What the service's code or text means, if the bucket knows it. */
  readonly failure?: Failure | undefined;
  /** Whether the service responds in this way both to a missing object and for other reasons. */
  readonly mayBeMissing?: boolean;
}

/** A status says nothing about the object, because proxies, policies and missing buckets use the same ones. */
export class ServiceError extends Error {
  readonly failure: Failure;
  readonly status: number;
  readonly code: string | undefined;
  readonly mayBeMissing: boolean;
  readonly wasRetried: boolean;

  constructor(
    { status, wasRetried }: Pick<Response, "status" | "wasRetried">,
    { code, text, failure, mayBeMissing = false }: ErrorDetails,
  ) {
    const details = code === undefined || code === text ? `HTTP ${status}` : `HTTP ${status} ${code}`;
    super(text ? `${withoutSecrets(text).slice(0, 500)} (${details})` : details);
    this.failure = failure ?? defaultFailureOf(status, code);
    this.status = status;
    this.code = code;
    this.mayBeMissing = mayBeMissing;
    this.wasRetried = wasRetried;
  }

  /** Whether the service does not allow or does not implement the request. */
  get isNotAllowed(): boolean {
    if ([405, 501].includes(this.status)) return true;
    const isOwn = this.code !== undefined && this.failure !== "credentials";
    return isOwn && [400, 403, 404, 409, 412].includes(this.status);
  }
}

function defaultFailureOf(status: number, code: string | undefined): Failure {
  if (status === 401) return "credentials";
  if (code === undefined) return status === 404 ? "unexplained" : "failed";
  return [403, 404, 501].includes(status) ? "denied" : "failed";
}

/** The credentials are missing or malformed, or the identity provider has rejected them. A retry does not help. */
export class CredentialsError extends Error {}

/** Returns the service's error code in a request's error, if it has one. */
export function codeOf(error: unknown): string | undefined {
  return error instanceof ServiceError ? error.code : undefined;
}

/** Returns the message of a request's error. The error for a host with several addresses has only a code. */
export function textOf(error: unknown): string {
  const { message, code } = Object(error) as NodeJS.ErrnoException;
  return message || code || String(error);
}

/** Resolves to undefined if the service rejects the request in an expected way. */
export function unless<T>(
  isExpected: (error: ServiceError) => boolean,
  request: Promise<T>,
): Promise<T | undefined> {
  return request.catch((error: unknown) => {
    if (error instanceof ServiceError && isExpected(error)) return undefined;
    throw error;
  });
}

/** For optional cleanup: resolves to undefined if the service does not allow or does not implement the request. */
export function ifAllowed<T>(request: Promise<T>): Promise<T | undefined> {
  return unless((error) => error.isNotAllowed, request);
}
