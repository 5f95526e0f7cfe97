// Runs a MinIO server with one S3 bucket in a temporary directory.
import { randomBytes } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectVersionsCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  PutObjectLockConfigurationCommand,
  S3Client,
} from "@aws-sdk/client-s3";
import { freePort } from "../../node/lib/testing/scratch.ts";
import { startInBackground } from "./background.ts";
import { toolPath } from "./toolchain.ts";

export interface ObjectVersion {
  readonly key: string;
  readonly versionId: string;
  /** When the version was written, in Unix time. */
  readonly modifiedMs: number;
  readonly isLatest: boolean;
  readonly isDeleteMarker: boolean;
}

export interface Bucket {
  readonly bucket: string;
  get(key: string): Promise<Uint8Array>;
  /** Replaces any object with that key. */
  put(key: string, bytes: Uint8Array): Promise<void>;
  /** Returns all versions and delete markers below the prefix. */
  versions(prefix?: string): Promise<readonly ObjectVersion[]>;
  /**
   * Deletes the current objects that were written before the time, as the `Expiration` of a lifecycle rule does: a
   * versioned bucket gets delete markers. Returns their keys.
   */
  expire(beforeMs: number, prefix?: string): Promise<readonly string[]>;
}

export interface BucketOptions {
  readonly isVersioned?: boolean;
  /** Enables Object Lock in compliance mode with this default retention, and with it versioning. */
  readonly lockDays?: number;
}

/** The server, and its unversioned bucket "snapshots". */
export interface Minio extends Bucket {
  readonly endpoint: string;
  readonly accessKey: string;
  readonly secretKey: string;
  /** A client with the credentials of the administrator. */
  readonly client: S3Client;
  createBucket(name: string, options?: BucketOptions): Promise<Bucket>;
  /** Requests hang from now until `resume`. */
  pause(): void;
  resume(): void;
  stop(): Promise<void>;
}

/** The only key that the server has for server-side encryption. */
export const minioKmsKeyId = "test-key";

const readyTimeoutMs = 120_000;

/** Listens on `host`, by default loopback. An IPv6 address must be in brackets. */
export async function startMinio(host = "127.0.0.1"): Promise<Minio> {
  const directory = await mkdtemp(join(tmpdir(), "minio-test-"));
  const [accessKey, secretKey] = ["etcdlike", randomBytes(16).toString("hex")];
  const address = `${host}:${await freePort()}`;
  const server = startInBackground(
    await toolPath("minio"),
    ["server", join(directory, "data"), "--address", address, "--quiet"],
    {
      logFile: join(directory, "log"),
      env: {
        ...{
          MINIO_ROOT_USER: accessKey,
          MINIO_ROOT_PASSWORD: secretKey,
          MINIO_BROWSER: "off",
          HOME: directory,
        },
        MINIO_KMS_SECRET_KEY: `${minioKmsKeyId}:${randomBytes(32).toString("base64")}`,
      },
    },
  );
  const endpoint = `http://${address}`;
  const bucket = "snapshots";
  const client = new S3Client({
    endpoint,
    region: "us-east-1",
    forcePathStyle: true,
    credentials: { accessKeyId: accessKey, secretAccessKey: secretKey },
  });
  const stop = async (): Promise<void> => {
    client.destroy();
    await server.stop();
    await rm(directory, { recursive: true, force: true });
  };
  try {
    await untilReady(endpoint, () => {
      if (!server.isRunning()) throw new Error(`MinIO exited:\n${server.tail()}`);
    });
    await client.send(new CreateBucketCommand({ Bucket: bucket }));
  } catch (error) {
    await stop();
    throw error;
  }
  return {
    ...{ ...bucketOf(client, bucket), endpoint, accessKey, secretKey, client, stop },
    createBucket: (name, options = {}) => createBucket(client, name, options),
    pause: () => void process.kill(server.pid, "SIGSTOP"),
    resume: () => void process.kill(server.pid, "SIGCONT"),
  };
}

async function createBucket(
  client: S3Client,
  Bucket: string,
  { isVersioned, lockDays }: BucketOptions,
): Promise<Bucket> {
  await client.send(new CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: lockDays !== undefined }));
  if (lockDays !== undefined) {
    const Rule = { DefaultRetention: { Mode: "COMPLIANCE", Days: lockDays } } as const;
    const ObjectLockConfiguration = { ObjectLockEnabled: "Enabled", Rule } as const;
    await client.send(new PutObjectLockConfigurationCommand({ Bucket, ObjectLockConfiguration }));
  } else if (isVersioned === true) {
    await client.send(
      new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: "Enabled" } }),
    );
  }
  return bucketOf(client, Bucket);
}

function bucketOf(client: S3Client, Bucket: string): Bucket {
  return {
    bucket: Bucket,
    async get(Key) {
      const { Body } = await client.send(new GetObjectCommand({ Bucket, Key }));
      return Body?.transformToByteArray() ?? new Uint8Array(0);
    },
    async put(Key, Body) {
      await client.send(new PutObjectCommand({ Bucket, Key, Body }));
    },
    versions: (prefix = "") => versionsIn(client, { Bucket, Prefix: prefix }),
    async expire(beforeMs, prefix = "") {
      const keys = (await versionsIn(client, { Bucket, Prefix: prefix }))
        .filter(
          ({ isLatest, isDeleteMarker, modifiedMs }) => isLatest && !isDeleteMarker && modifiedMs < beforeMs,
        )
        .map(({ key }) => key);
      for (const Key of keys) await client.send(new DeleteObjectCommand({ Bucket, Key }));
      return keys;
    },
  };
}

async function versionsIn(
  client: S3Client,
  below: { readonly Bucket: string; readonly Prefix: string },
): Promise<readonly ObjectVersion[]> {
  const found: ObjectVersion[] = [];
  for (let markers = {}; ;) {
    const page = await client.send(new ListObjectVersionsCommand({ ...below, ...markers }));
    const { Versions = [], DeleteMarkers = [] } = page;
    for (const entry of [...Versions, ...DeleteMarkers]) {
      found.push({
        key: entry.Key ?? "",
        versionId: entry.VersionId ?? "null",
        modifiedMs: entry.LastModified?.getTime() ?? 0,
        isLatest: entry.IsLatest === true,
        isDeleteMarker: DeleteMarkers.includes(entry),
      });
    }
    if (page.IsTruncated !== true) return found;
    markers = { KeyMarker: page.NextKeyMarker, VersionIdMarker: page.NextVersionIdMarker };
  }
}

async function untilReady(endpoint: string, check: () => void): Promise<void> {
  const deadline = performance.now() + readyTimeoutMs;
  for (;;) {
    check();
    const response = await fetch(`${endpoint}/minio/health/ready`).catch(() => undefined);
    if (response?.status === 200) return;
    if (performance.now() > deadline) throw new Error(`MinIO was not ready within ${readyTimeoutMs} ms`);
    await sleep(100);
  }
}
