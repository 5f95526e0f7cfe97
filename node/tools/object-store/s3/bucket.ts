// A bucket in S3-compatible storage, through the AWS SDK. Permissions to get, put and delete objects are enough, except for
// `list`. Cleanup steps that need more permissions are skipped if the server rejects them. The SDK takes any response with
// status 200 for a success, so each method checks that it has what S3 would return.

import type { Readable } from "node:stream";
import {
  AbortMultipartUploadCommand,
  type CompletedPart,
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
  type S3Client,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import { md5Of } from "../parts.ts";
import {
  type Bucket,
  codeOf,
  ifAllowed,
  type ObjectFacts,
  type Page,
  ServiceError,
  textOf,
  unless,
  type Write,
} from "../rest/bucket.ts";
import { isTransient } from "../rest/http-client.ts";
import { RestStore } from "../rest/rest-store.ts";
import { type ArtifactLocation, type ArtifactStore, abandonedAfterMs, type S3Server } from "../store.ts";
import { writeIdKey } from "../write-id.ts";
import { clientOf, foreignResponseText, type HttpResponse } from "./client.ts";

type Headers = Readonly<Record<string, string>>;

const standardCondition: Headers = { "if-none-match": "*" };
/** For a server that rejects the standard. Alibaba OSS obeys it in a bucket without versioning, and others ignore it. */
const fallbackCondition: Headers = { "x-oss-forbid-overwrite": "true" };

export function openS3(location: ArtifactLocation, stop: AbortSignal): ArtifactStore {
  return new RestStore(new S3Bucket(location), location, stop);
}

class S3Bucket implements Bucket {
  readonly #name: string;
  readonly #server: S3Server;
  readonly #client: S3Client;
  /** How the server has treated If-None-Match on a PUT in the last probe. */
  #support: "unknown" | "enforced" | "rejected" = "unknown";

  constructor({ bucket, servers }: ArtifactLocation) {
    this.#name = bucket;
    this.#server = servers.s3;
    this.#client = clientOf(servers.s3);
  }

  get mayIgnoreCondition(): boolean {
    return this.#support !== "enforced";
  }

  async stat(Key: string): Promise<ObjectFacts> {
    const object = { Bucket: this.#name, Key };
    const head = await this.#client.send(new HeadObjectCommand(object)).catch(async (error: unknown) => {
      // The response to a HEAD request has no body, and so no error code.
      if (!(error instanceof ServiceError) || isTransient(error.status)) throw error;
      const response = await this.#client.send(new GetObjectCommand(object));
      (response.Body as Readable).destroy();
      return response;
    });
    checkResponse(isObject(head));
    return { modifiedMs: head.LastModified?.getTime() ?? 0, writeId: head.Metadata?.[writeIdKey] };
  }

  async get(Key: string): Promise<AsyncIterable<Uint8Array>> {
    const response = await this.#client.send(new GetObjectCommand({ Bucket: this.#name, Key }));
    const body = response.Body as Readable;
    if (!isObject(response)) body.destroy();
    checkResponse(isObject(response));
    return body;
  }

  async put(write: Write, Body: Uint8Array): Promise<void> {
    const object = { ...this.#newObjectOf(write), Body, ContentMD5: md5Of(Body) };
    const send = async (condition: Headers) => {
      const command = new PutObjectCommand(object);
      command.middlewareStack.add(addingHeaders(condition), { step: "build" });
      checkResponse((await this.#client.send(command, optionsOf(write))).ETag !== undefined);
    };
    if (write.writeId === undefined) await send({});
    else if (write.isProbe) await this.#probe(send);
    // A writer that relies on the condition must fail rather than go on without it.
    else if (this.#support === "enforced") await send(standardCondition);
    else if (this.#support === "rejected") await send(fallbackCondition);
    else await createOnly(send);
  }

  async upload(write: Write, parts: AsyncIterable<Uint8Array>): Promise<void> {
    const { UploadId } = await this.#client.send(new CreateMultipartUploadCommand(this.#newObjectOf(write)));
    if (UploadId === undefined) throw new Error("the server did not return an upload id");
    const upload = { Bucket: this.#name, Key: write.key, UploadId };
    try {
      const Parts: CompletedPart[] = [];
      for await (const Body of parts) {
        const PartNumber = Parts.length + 1;
        const part = new UploadPartCommand({ ...upload, PartNumber, Body, ContentMD5: md5Of(Body) });
        const { ETag } = await this.#client.send(part, optionsOf(write));
        Parts.push({ PartNumber, ETag });
      }
      await createOnly(async (condition) => {
        const command = new CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts } });
        command.middlewareStack.add(addingHeaders(condition), { step: "build" });
        const { ETag, Key } = await this.#client.send(command, optionsOf(write));
        checkResponse((ETag ?? Key) !== undefined);
      });
    } catch (error) {
      // Otherwise the parts would take space until a lifecycle rule removes them.
      await this.#client.send(new AbortMultipartUploadCommand(upload)).catch((abortError: unknown) => {
        if (codeOf(abortError) === "NoSuchUpload") return;
        const text = `${textOf(error)}; the parts already uploaded could not be removed: ${textOf(abortError)}`;
        throw new Error(text, { cause: error });
      });
      throw error;
    }
  }

  async delete(Key: string): Promise<void> {
    const { $metadata } = await this.#client.send(new DeleteObjectCommand({ Bucket: this.#name, Key }));
    checkResponse($metadata.httpStatusCode === 204 || $metadata.requestId !== undefined);
  }

  async deleteLeftovers(key: string): Promise<void> {
    await this.#deleteVersions(key);
    await this.#abortUploads(key, (uploadKey) => uploadKey === key);
  }

  /** S3 has no directories, but the key of an object can end with a slash. */
  async deleteDirectory(prefix: string, isPermanent: boolean): Promise<void> {
    if (!isPermanent) return;
    await unless(({ failure }) => failure === "missing", this.delete(prefix));
    await this.deleteLeftovers(prefix);
  }

  /** MinIO lists uploads only for an exact key, not a prefix, but it expires them itself after a day. */
  abortAbandonedUploads(prefix: string): Promise<void> {
    return this.#abortUploads(prefix, (key, ageMs) => key.startsWith(prefix) && ageMs > abandonedAfterMs);
  }

  async list(Prefix: string, ContinuationToken: string | undefined): Promise<Page> {
    const page = await this.#client.send(
      new ListObjectsV2Command({ Bucket: this.#name, Prefix, ContinuationToken }),
    );
    if ((page.Name ?? page.IsTruncated ?? page.Contents) === undefined)
      throw new Error("the response is not an S3 listing");
    if (page.IsTruncated && !page.NextContinuationToken)
      throw new Error(
        "the listing is truncated, and has no continuation token; the server must support ListObjectsV2",
      );
    const files = (page.Contents ?? []).flatMap(({ Key, Size = 0, LastModified }) =>
      Key === undefined ? [] : [{ name: Key, sizeBytes: Size, modifiedMs: LastModified?.getTime() ?? 0 }],
    );
    return { files, next: page.NextContinuationToken || undefined };
  }

  #newObjectOf({ key, writeId }: Write) {
    return {
      Bucket: this.#name,
      Key: key,
      ServerSideEncryption: this.#server.sse,
      SSEKMSKeyId: this.#server.sseKmsKeyId,
      Metadata: writeId === undefined ? undefined : { [writeIdKey]: writeId },
    };
  }

  /** Only the error code shows that the server has checked the condition. Object Lock rejects an overwrite too. */
  async #probe(send: (condition: Headers) => Promise<void>): Promise<void> {
    this.#support = "unknown";
    await createOnly((condition) =>
      send(condition).catch((error: unknown) => {
        if (condition === standardCondition && codeOf(error) === "PreconditionFailed")
          this.#support = "enforced";
        if (condition === standardCondition && codeOf(error) === "NotImplemented") this.#support = "rejected";
        throw error;
      }),
    );
  }

  /** In a versioned bucket, the deletion of an object has only hidden its versions. */
  async #deleteVersions(Key: string): Promise<void> {
    const Bucket = this.#name;
    const found = await ifAllowed(this.#client.send(new ListObjectVersionsCommand({ Bucket, Prefix: Key })));
    const deleteAll = async (versions: readonly ObjectVersion[] = []): Promise<boolean> => {
      let areAllDeleted = true;
      for (const { VersionId } of versions.filter((version) => version.Key === Key)) {
        const command = new DeleteObjectCommand({ Bucket, Key, VersionId });
        if (!VersionId || !(await ifAllowed(this.#client.send(command)))) areAllDeleted = false;
      }
      return areAllDeleted;
    };
    // Object Lock does not protect a delete marker, and without the marker a locked version would be current again.
    if ((await deleteAll(found?.Versions)) && !found?.IsTruncated) await deleteAll(found?.DeleteMarkers);
  }

  /** Aborts the abandoned multipart uploads under a prefix, among the first 1,000. Ages use the server's clock. */
  async #abortUploads(Prefix: string, isAbandoned: (key: string, ageMs: number) => boolean): Promise<void> {
    const Bucket = this.#name;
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
    const found = await ifAllowed(this.#client.send(listing, {}));
    for (const { Key = "", UploadId, Initiated } of found?.Uploads ?? []) {
      if (UploadId === undefined || !isAbandoned(Key, nowMs - (Initiated?.getTime() ?? nowMs))) continue;
      await ifAllowed(this.#client.send(new AbortMultipartUploadCommand({ Bucket, Key, UploadId })));
    }
  }
}

/** Sends a write that fails if the object exists. If the server supports neither condition, the store's check remains. */
async function createOnly(send: (condition: Headers) => Promise<void>): Promise<void> {
  try {
    await send(standardCondition);
  } catch (error) {
    if (codeOf(error) !== "NotImplemented") throw error;
    await send(fallbackCondition);
  }
}

/** Returns a middleware of the SDK, which has no parameter for other vendors' headers. */
function addingHeaders(headers: Headers) {
  return <Args extends { request: unknown }, Result>(next: (args: Args) => Result) =>
    (args: Args): Result => {
      Object.assign((args.request as { headers: Headers }).headers, headers);
      return next(args);
    };
}

function isObject({ ETag, LastModified }: HeadObjectCommandOutput): boolean {
  return (ETag ?? LastModified) !== undefined;
}

function checkResponse(isFromS3: boolean): void {
  if (!isFromS3) throw new Error(foreignResponseText);
}

function optionsOf({ signal }: Write): { readonly abortSignal?: AbortSignal } {
  return signal === undefined ? {} : { abortSignal: signal };
}
