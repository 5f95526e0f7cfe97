// Stores an artifact as an object in S3-compatible storage. A small artifact is written with one PUT, and a large
// artifact with a multipart upload, which creates the object atomically at the end. Both fail if the object already
// exists. Permissions to get, put and delete objects are enough, except for `list`. Cleanup steps that need more
// permissions are skipped if the server rejects them.

import type { Readable } from "node:stream";
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  type HeadObjectCommandOutput,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  type ObjectVersion,
  PutObjectCommand,
  S3Client,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import { emptyBytes } from "../../lib/bytes.ts";
import { createAgents, expectContinueBytesMin, timeoutsMs, withoutSecrets } from "./agents.ts";
import { md5Of, partBytes, partsOf } from "./parts.ts";
import {
  type ArtifactLocation,
  type ArtifactStore,
  abandonedAfterMs,
  type Chunks,
  ColdStorageError,
  MissingArtifact,
  type ProbeResult,
  type S3Server,
  type Servers,
  type StoredFile,
  StoreError,
  uriOf,
} from "./store.ts";
import { newWriteId, writeIdKey } from "./write-id.ts";

const attemptsMax = 5;

/** The S3 client and its state, shared by all S3Store objects that `extendedBy` derives from one another. */
interface Connection {
  readonly servers: Servers;
  readonly client: S3Client;
  /** Whether a probe has seen the server honor If-None-Match on a PUT. */
  hasConditionalPut: boolean;
}

type Condition = { readonly IfNoneMatch?: "*" };
type Metadata = Record<string, string>;

export class S3Store implements ArtifactStore {
  readonly #object: { readonly Bucket: string; readonly Key: string };
  readonly #uri: string;
  readonly #stop: AbortSignal;
  readonly #connection: Connection;
  readonly #client: S3Client;

  /** After `stop` is aborted, nothing more is written, and any multipart upload in progress is aborted. */
  constructor(location: ArtifactLocation, stop: AbortSignal, shared?: Connection) {
    const { servers, bucket: Bucket, key: Key } = location;
    this.#connection = shared ?? { servers, client: clientOf(servers.s3), hasConditionalPut: false };
    this.#client = this.#connection.client;
    this.#object = { Bucket, Key };
    this.#uri = uriOf(location);
    this.#stop = stop;
  }

  async exists(): Promise<boolean> {
    return (await this.#head()) !== undefined;
  }

  async write(chunks: Chunks): Promise<boolean> {
    const parts = partsOf(chunks, this.#stop);
    const writeId = newWriteId();
    try {
      return await this.#writeParts(parts, { [writeIdKey]: writeId });
    } catch (error) {
      const status = statusOf(error) ?? 0;
      if (status === 412 && !wasRetried(error)) return false;
      // With Object Lock, an overwrite fails with 403, even on a server that ignores If-None-Match. An upload that
      // is already complete is unknown, which gives 404.
      const found = [403, 404, 409, 412].includes(status) ? await this.#head() : undefined;
      if (found !== undefined) return found.Metadata?.[writeIdKey] === writeId;
      if (status === 412) return false;
      throw this.#storeError("writing", error);
    } finally {
      await parts.return(undefined);
    }
  }

  async *read(): AsyncGenerator<Uint8Array> {
    const body = await this.#get();
    try {
      for await (const chunk of body) yield chunk as Uint8Array;
    } catch (error) {
      throw this.#storeError("reading", error);
    }
  }

  async remove({ isPermanent } = { isPermanent: false }): Promise<void> {
    // Object storage has no directories.
    if (this.#object.Key === "" || (this.#object.Key.endsWith("/") && !isPermanent)) return;
    try {
      await this.#client.send(new DeleteObjectCommand(this.#object));
    } catch (error) {
      if (statusOf(error) !== 404) throw this.#storeError("removing", error);
    }
    if (!isPermanent) return;
    await this.#removeVersions();
    await this.#abortUploads((key) => key === this.#object.Key);
  }

  removeUnfinished(): Promise<void> {
    // MinIO lists uploads only for an exact key, not a prefix, but it expires them itself after a day.
    return this.#abortUploads((key, ageMs) => key.startsWith(this.#object.Key) && ageMs > abandonedAfterMs);
  }

  async probe(): Promise<ProbeResult> {
    const body = Uint8Array.of(0);
    await this.write([body]);
    try {
      const status = await this.#put(body, { IfNoneMatch: "*" }).then(
        () => 200,
        (error: unknown) => {
          if ([403, 409, 412, 501].includes(statusOf(error) ?? 0)) return statusOf(error);
          throw this.#storeError("writing", error);
        },
      );
      this.#connection.hasConditionalPut = status === 412;
      return { isExclusive: status !== 200 && status !== 501, modifiedMs: await this.modifiedMs() };
    } finally {
      await this.#ifAllowed(this.#client.send(new DeleteObjectCommand(this.#object)));
    }
  }

  async replace(Body: Uint8Array): Promise<void> {
    const put = { ...this.#putParams, Body, ContentMD5: md5Of(Body) };
    await this.#withContext("writing", this.#client.send(new PutObjectCommand(put)));
  }

  async modifiedMs(): Promise<number> {
    const head = await this.#withContext(
      "looking for",
      this.#client.send(new HeadObjectCommand(this.#object)),
    );
    return head.LastModified?.getTime() ?? 0;
  }

  async *list(): AsyncGenerator<StoredFile> {
    const { Bucket, Key: Prefix } = this.#object;
    let ContinuationToken: string | undefined;
    do {
      const request = { Bucket, Prefix, ContinuationToken };
      const page = await this.#withContext("listing", this.#client.send(new ListObjectsV2Command(request)));
      // The SDK takes any response with status 200 for an empty listing, such as the page of a web console.
      if ((page.Name ?? page.IsTruncated ?? page.Contents) === undefined)
        throw new StoreError(`listing ${this.#uri} failed: the response is not an S3 listing`, "failed");
      for (const { Key = "/", Size = 0, LastModified } of page.Contents ?? []) {
        // Web consoles represent a directory by an empty object whose key ends with a slash.
        if (Key.endsWith("/")) continue;
        yield { name: Key.slice(Prefix.length), sizeBytes: Size, modifiedMs: LastModified?.getTime() ?? 0 };
      }
      ContinuationToken = page.NextContinuationToken || undefined;
    } while (ContinuationToken !== undefined);
  }

  extendedBy(suffix: string): S3Store {
    const { Bucket: bucket, Key } = this.#object;
    const { servers } = this.#connection;
    return new S3Store({ scheme: "s3", bucket, key: Key + suffix, servers }, this.#stop, this.#connection);
  }

  /** A prefix always leads to the same objects. */
  async pinned(): Promise<S3Store> {
    return this;
  }

  get #putParams() {
    const { sse, sseKmsKeyId } = this.#connection.servers.s3;
    return { ...this.#object, ServerSideEncryption: sse, SSEKMSKeyId: sseKmsKeyId };
  }

  #head(): Promise<HeadObjectCommandOutput | undefined> {
    return this.#client.send(new HeadObjectCommand(this.#object)).catch((error: unknown) => {
      // Without the list permission, a missing object returns 403. The conditional write then detects a conflict.
      if (statusOf(error) === 404 || statusOf(error) === 403) return undefined;
      throw this.#storeError("looking for", error);
    });
  }

  /** Removes old versions of the object. In a versioned bucket the deletion has only hidden them. */
  async #removeVersions(): Promise<void> {
    const { Bucket, Key } = this.#object;
    const found = await this.#ifAllowed(
      this.#client.send(new ListObjectVersionsCommand({ Bucket, Prefix: Key })),
    );
    const removeAll = async (versions: readonly ObjectVersion[] = []): Promise<boolean> => {
      let areAllRemoved = true;
      for (const { VersionId } of versions.filter((version) => version.Key === Key)) {
        const command = new DeleteObjectCommand({ Bucket, Key, VersionId });
        if (!VersionId || !(await this.#ifAllowed(this.#client.send(command)))) areAllRemoved = false;
      }
      return areAllRemoved;
    };
    // Object Lock does not protect a delete marker, and without the marker a locked version would be current again.
    if ((await removeAll(found?.Versions)) && !found?.IsTruncated) await removeAll(found?.DeleteMarkers);
  }

  /** Aborts the abandoned multipart uploads under this location, among the first 1,000. Ages use the server's clock. */
  async #abortUploads(isAbandoned: (key: string, ageMs: number) => boolean): Promise<void> {
    const { Bucket, Key: Prefix } = this.#object;
    const listing = new ListMultipartUploadsCommand({ Bucket, Prefix });
    let nowMs = Date.now();
    listing.middlewareStack.add(
      (next) => async (request) => {
        const result = await next(request);
        nowMs = Date.parse((result.response as HttpResponse).headers?.["date"] ?? "") || nowMs;
        return result;
      },
      { step: "deserialize" },
    );
    const found = await this.#ifAllowed(this.#client.send(listing));
    for (const { Key = "", UploadId, Initiated } of found?.Uploads ?? []) {
      if (UploadId === undefined || !isAbandoned(Key, nowMs - (Initiated?.getTime() ?? nowMs))) continue;
      await this.#ifAllowed(this.#client.send(new AbortMultipartUploadCommand({ Bucket, Key, UploadId })));
    }
  }

  async #get(): Promise<Readable> {
    try {
      const { Body, ETag, ContentType } = await this.#client.send(new GetObjectCommand(this.#object));
      if (ETag !== undefined || ContentType?.includes("html") !== true) return Body as Readable;
      // The page of a gateway or a filter would pass for a damaged file.
      (Body as Readable).destroy();
      throw new Error("the response is a web page, and not an S3 object");
    } catch (error) {
      const { name } = error as Error;
      if (name === "InvalidObjectState") throw new ColdStorageError(this.#uri, { cause: error });
      if (statusOf(error) === 404 && name !== "NoSuchBucket")
        throw new MissingArtifact(this.#uri, { cause: error });
      throw this.#storeError("reading", error);
    }
  }

  async #writeParts(parts: AsyncGenerator<Uint8Array>, Metadata: Metadata): Promise<boolean> {
    const first = await parts.next();
    const firstPart = first.done === true ? emptyBytes : first.value;
    const abortSignal = this.#stop;
    const isSmall = firstPart.length < partBytes;
    // This check prevents an overwrite on a server that ignores If-None-Match, and avoids a useless large upload.
    if (!(isSmall && this.#connection.hasConditionalPut) && (await this.exists())) return false;
    if (isSmall) {
      await this.#createOnly((condition) => this.#put(firstPart, { ...condition, Metadata }));
      return true;
    }
    const { UploadId } = await this.#client.send(
      new CreateMultipartUploadCommand({ ...this.#putParams, Metadata }),
    );
    if (UploadId === undefined) throw new Error("the server did not return an upload id");
    try {
      const done = [await this.#uploadPart(UploadId, 1, firstPart)];
      for await (const part of parts) done.push(await this.#uploadPart(UploadId, done.length + 1, part));
      const upload = { ...this.#object, UploadId, MultipartUpload: { Parts: done } };
      await this.#createOnly((condition) =>
        this.#client.send(new CompleteMultipartUploadCommand({ ...upload, ...condition }), {
          abortSignal,
        }),
      );
      return true;
    } catch (error) {
      await this.#abort(UploadId, error);
      throw error;
    }
  }

  #put(Body: Uint8Array, more: Condition & { readonly Metadata?: Metadata }): Promise<unknown> {
    const put = { ...this.#putParams, ...more, Body, ContentMD5: md5Of(Body) };
    return this.#client.send(new PutObjectCommand(put), { abortSignal: this.#stop });
  }

  async #uploadPart(UploadId: string, PartNumber: number, Body: Uint8Array) {
    const part = { ...this.#object, UploadId, PartNumber, Body, ContentMD5: md5Of(Body) };
    const abortSignal = this.#stop;
    const { ETag } = await this.#client.send(new UploadPartCommand(part), { abortSignal });
    return { PartNumber, ETag };
  }

  /** Aborts a multipart upload. Otherwise its parts would take space until a lifecycle rule removes them. */
  async #abort(UploadId: string, reason: unknown): Promise<void> {
    try {
      await this.#client.send(new AbortMultipartUploadCommand({ ...this.#object, UploadId }));
    } catch (cause) {
      if (statusOf(cause) === 404) return;
      const text = `${messageOf(reason)}; the parts already uploaded could not be removed: ${messageOf(cause)}`;
      throw new Error(text, { cause: reason });
    }
  }

  /** Rethrows a request's error as a StoreError that names the action and the object. */
  #withContext<T>(action: string, request: Promise<T>): Promise<T> {
    return request.catch((error: unknown) => {
      throw this.#storeError(action, error);
    });
  }

  /**
   * Sends a write with If-None-Match, so that it fails if the object exists. A server that does not implement the
   * header responds with 501; the write is then repeated without it, since `write` has already checked for the object.
   */
  async #createOnly<T>(call: (condition: Condition) => Promise<T>): Promise<T> {
    try {
      return await call({ IfNoneMatch: "*" });
    } catch (error) {
      if (statusOf(error) !== 501) throw error;
      return call({});
    }
  }

  /** Returns undefined if the server does not implement or does not allow the request. */
  #ifAllowed<T>(request: Promise<T>): Promise<T | undefined> {
    return request.catch((error: unknown) => {
      const status = statusOf(error) ?? 0;
      if (status >= 400 && (status < 500 || status === 501)) return undefined;
      throw this.#storeError("cleaning up", error);
    });
  }

  #storeError(action: string, cause: unknown): StoreError {
    const [status, { name }] = [statusOf(cause) ?? 0, Object(cause)];
    const isMissing = status === 404 && name !== "NoSuchBucket";
    const reason = isMissing ? "missing" : [403, 404, 501].includes(status) ? "denied" : "failed";
    const options = { cause, isAboutCredentials: isAboutCredentials(cause) };
    return new StoreError(
      `${action} ${this.#uri} failed: ${withoutSecrets(messageOf(cause))}`,
      reason,
      options,
    );
  }
}

/** Creates an S3 client. If the bucket is in another region, the client retries there and keeps using that region. */
function clientOf({ endpoint, region, isPathStyle }: S3Server): S3Client {
  const client = new S3Client({
    region: async () => region,
    forcePathStyle: isPathStyle,
    maxAttempts: attemptsMax,
    // Some servers lack AWS's default checksums. All support Content-MD5, which Object Lock requires.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    expectContinueHeader: expectContinueBytesMin,
    // Given only agent options, the SDK would ignore them for large bodies, and bypass the proxy.
    requestHandler: { ...createAgents(), ...timeoutsMs },
    ...(endpoint === undefined ? {} : { endpoint }),
  });
  client.middlewareStack.add(
    (next) => (request) => {
      const tried = region;
      return next(request).catch((error: unknown) => {
        const actual = regionOf(error) ?? tried;
        // A gateway that does not support the Expect header responds with 417.
        if (statusOf(error) === 417) client.config.expectContinueHeader = false;
        else if (actual === tried) throw error;
        region = actual;
        return next(request);
      });
    },
    { step: "initialize" },
  );
  return client;
}

interface HttpResponse {
  readonly headers?: Readonly<Record<string, string>>;
}

interface ServiceError {
  readonly $response?: HttpResponse;
  /** The bucket's region, from the response body. */
  readonly Region?: string;
}

/** Returns the bucket's region from a wrong-region error response, or undefined. */
function regionOf(error: unknown): string | undefined {
  const { $response, Region } = error as ServiceError;
  const isElsewhere = [301, 307, 400].includes(statusOf(error) ?? 0);
  return isElsewhere ? ($response?.headers?.["x-amz-bucket-region"] ?? Region) : undefined;
}

/** The S3 error codes for bad credentials. Status 403 alone may also mean a quota, a lock, clock skew or Glacier. */
const credentialErrorCodes = [
  ...["AccessDenied", "InvalidAccessKeyId", "InvalidSecurity", "SignatureDoesNotMatch"],
  ...["ExpiredToken", "InvalidToken", "InvalidTokenId", "TokenRefreshRequired"],
];

function isAboutCredentials(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const status = statusOf(error);
  if (status === undefined) return isAboutCredentials(error.cause);
  return status === 401 || credentialErrorCodes.includes(error.name) || isUnexplainedRejection(error);
}

/** Whether this is a 400 or 403 without an error code, as for a HEAD request with an expired session token. */
function isUnexplainedRejection(error: Error): boolean {
  return error.message === "UnknownError" && [400, 403].includes(statusOf(error) ?? 0);
}

/** Returns the HTTP status of an error of the S3 client. */
function statusOf(error: unknown): number | undefined {
  return (Object(error) as { $metadata?: { httpStatusCode?: number } }).$metadata?.httpStatusCode;
}

/** Whether the client had sent the request before, so that it may have succeeded without a response. */
function wasRetried(error: unknown): boolean {
  return ((Object(error) as { $metadata?: { attempts?: number } }).$metadata?.attempts ?? 1) > 1;
}

/** Returns a message for an error. Some SDK errors have only a name and no message. */
function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { name, message } = error;
  if (isUnexplainedRejection(error))
    return `HTTP ${statusOf(error)} without a reason; the credentials may be wrong, or the session token may have expired`;
  const text = message === "" || message === "UnknownError" ? name : message;
  const status = statusOf(error);
  return status === undefined ? text : `${text} (HTTP ${status}${text === name ? "" : ` ${name}`})`;
}
