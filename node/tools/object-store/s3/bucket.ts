// A bucket in S3-compatible storage, through the AWS SDK. The header If-None-Match makes a write create-only. Permissions
// to get, put and delete objects are enough, except for `list`. Cleanup steps that need more permissions are skipped if
// the server rejects them.

import type { Readable } from "node:stream";
import {
  AbortMultipartUploadCommand,
  type CompletedPart,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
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
  ifAllowed,
  type ObjectFacts,
  type Page,
  statusOf,
  textOf,
  type Write,
} from "../rest/bucket.ts";
import { RestStore } from "../rest/rest-store.ts";
import { type ArtifactLocation, type ArtifactStore, abandonedAfterMs, type S3Server } from "../store.ts";
import { writeIdKey } from "../write-id.ts";
import { clientOf, type HttpResponse } from "./client.ts";

type Condition = { readonly IfNoneMatch?: "*" };

export function openS3(location: ArtifactLocation, stop: AbortSignal): ArtifactStore {
  return new RestStore(new S3Bucket(location), location, stop);
}

class S3Bucket implements Bucket {
  readonly #name: string;
  readonly #server: S3Server;
  readonly #client: S3Client;
  #mayIgnoreCondition = true;

  constructor({ bucket, servers }: ArtifactLocation) {
    this.#name = bucket;
    this.#server = servers.s3;
    this.#client = clientOf(servers.s3);
  }

  /** True until a probe has seen the server honor If-None-Match on a PUT. */
  get mayIgnoreCondition(): boolean {
    return this.#mayIgnoreCondition;
  }

  async stat(Key: string): Promise<ObjectFacts> {
    const head = await this.#client.send(new HeadObjectCommand({ Bucket: this.#name, Key }));
    return { modifiedMs: head.LastModified?.getTime() ?? 0, writeId: head.Metadata?.[writeIdKey] };
  }

  async get(Key: string): Promise<AsyncIterable<Uint8Array>> {
    const { Body, ETag, ContentType } = await this.#client.send(
      new GetObjectCommand({ Bucket: this.#name, Key }),
    );
    if (ETag !== undefined || ContentType?.includes("html") !== true) return Body as Readable;
    // The page of a gateway or a filter would pass for a damaged file.
    (Body as Readable).destroy();
    throw new Error("the response is a web page, and not an S3 object");
  }

  async put(write: Write, Body: Uint8Array): Promise<void> {
    const object = { ...this.#newObjectOf(write), Body, ContentMD5: md5Of(Body) };
    const send = (condition: Condition) =>
      this.#client.send(new PutObjectCommand({ ...object, ...condition }), optionsOf(write));
    if (write.writeId === undefined) await send({});
    else if (write.isProbe) await this.#probe(send);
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
      await createOnly((condition) => {
        const complete = new CompleteMultipartUploadCommand({
          ...upload,
          MultipartUpload: { Parts },
          ...condition,
        });
        return this.#client.send(complete, optionsOf(write));
      });
    } catch (error) {
      // Otherwise the parts would take space until a lifecycle rule removes them.
      await this.#client.send(new AbortMultipartUploadCommand(upload)).catch((abortError: unknown) => {
        if (statusOf(abortError) === 404) return;
        const text = `${textOf(error)}; the parts already uploaded could not be removed: ${textOf(abortError)}`;
        throw new Error(text, { cause: error });
      });
      throw error;
    }
  }

  async delete(Key: string): Promise<void> {
    await this.#client.send(new DeleteObjectCommand({ Bucket: this.#name, Key })).catch((error: unknown) => {
      // A bucket that does not exist holds no object either.
      if (statusOf(error) !== 404) throw error;
    });
  }

  async deleteLeftovers(key: string): Promise<void> {
    await this.#deleteVersions(key);
    await this.#abortUploads(key, (uploadKey) => uploadKey === key);
  }

  /** S3 has no directories, but the key of an object can end with a slash. */
  async deleteDirectory(prefix: string, isPermanent: boolean): Promise<void> {
    if (!isPermanent) return;
    await this.delete(prefix);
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
    // The SDK takes any response with status 200 for an empty listing, such as the page of a web console.
    if ((page.Name ?? page.IsTruncated ?? page.Contents) === undefined)
      throw new Error("the response is not an S3 listing");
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

  /** Only status 412 shows that the server has checked the condition. Object Lock rejects an overwrite with 403. */
  async #probe(send: (condition: Condition) => Promise<unknown>): Promise<void> {
    this.#mayIgnoreCondition = true;
    await send({ IfNoneMatch: "*" }).catch((error: unknown) => {
      this.#mayIgnoreCondition = statusOf(error) !== 412;
      throw error;
    });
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
    const found = await ifAllowed(this.#client.send(listing));
    for (const { Key = "", UploadId, Initiated } of found?.Uploads ?? []) {
      if (UploadId === undefined || !isAbandoned(Key, nowMs - (Initiated?.getTime() ?? nowMs))) continue;
      await ifAllowed(this.#client.send(new AbortMultipartUploadCommand({ Bucket, Key, UploadId })));
    }
  }
}

/**
 * Sends a write with If-None-Match, so that it fails if the object exists. A server that does not implement the header
 * responds with 501. The write is then repeated without it, because the store has already checked for the object.
 */
async function createOnly(send: (condition: Condition) => Promise<unknown>): Promise<void> {
  try {
    await send({ IfNoneMatch: "*" });
  } catch (error) {
    if (statusOf(error) !== 501) throw error;
    await send({});
  }
}

function optionsOf({ signal }: Write): { readonly abortSignal?: AbortSignal } {
  return signal === undefined ? {} : { abortSignal: signal };
}
