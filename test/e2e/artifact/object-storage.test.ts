// The S3 store on a real MinIO: conditional writes, versions, Object Lock, multipart uploads and server-side encryption.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import {
  CreateMultipartUploadCommand,
  GetBucketLifecycleConfigurationCommand,
  HeadObjectCommand,
  ListMultipartUploadsCommand,
  PutBucketLifecycleConfigurationCommand,
} from "@aws-sdk/client-s3";
import { newIdentity } from "../../../node/lib/age.ts";
import { utf8 } from "../../../node/lib/bytes.ts";
import { silentLogger as log } from "../../../node/lib/log.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { openStore, parseDir } from "../../../node/tools/object-store/location.ts";
import type { S3Server } from "../../../node/tools/object-store/store.ts";
import {
  type ArtifactStore,
  isRejectedCredentials,
  MissingArtifact,
} from "../../../node/tools/object-store/store.ts";
import { runInProcess } from "../../../node/tools/testing/run.ts";
import { startMember } from "../../tools/member.ts";
import { type Minio, minioKmsKeyId, startMinio } from "../../tools/minio.ts";

let minio: Minio;

before(async () => {
  minio = await startMinio();
  process.env["AWS_ACCESS_KEY_ID"] = minio.accessKey;
  process.env["AWS_SECRET_ACCESS_KEY"] = minio.secretKey;
});
after(() => minio.stop());

function dirIn(bucket: string, more: Partial<S3Server> = {}): Promise<ArtifactStore> {
  const server = { endpoint: minio.endpoint, region: "us-east-1", isPathStyle: true, ...more };
  return openStore(parseDir(`s3://${bucket}/folder`, { s3: server }));
}

async function textOf(store: ArtifactStore): Promise<string> {
  const pieces: Uint8Array[] = [];
  for await (const piece of store.read()) pieces.push(piece);
  return Buffer.concat(pieces).toString();
}

async function namesIn(dir: ArtifactStore): Promise<readonly string[]> {
  const names: string[] = [];
  for await (const { name } of dir.list()) names.push(name);
  return names;
}

test("probing a bucket with Object Lock detects support for conditional writes, and returns the test object's modification time", async () => {
  const locked = await minio.createBucket("probed", { lockDays: 1 });
  const dir = await dirIn(locked.bucket);
  const probe = await dir.extendedBy("probe").probe();
  const written = (await locked.versions()).filter(({ isDeleteMarker }) => !isDeleteMarker);
  assert.deepEqual(
    [probe],
    written.map(({ modifiedMs }) => ({ isExclusive: true, modifiedMs: modifiedMs - (modifiedMs % 1000) })),
  );
  assert.deepEqual(await namesIn(dir), []);
  const writes = ["1", "2", "3"].map((text) => dir.extendedBy("a").write([utf8(text)]));
  assert.deepEqual((await Promise.all(writes)).sort(), [false, false, true]);
});

test("a deleted file does not reappear under Object Lock, and its name can be reused", async () => {
  const locked = await minio.createBucket("locked", { lockDays: 1 });
  const dir = await dirIn(locked.bucket);
  for (const isPermanent of [false, true]) {
    const file = dir.extendedBy("a");
    assert.equal(await file.write([utf8("a")]), true);
    await file.remove({ isPermanent });
    await assert.rejects(textOf(file), MissingArtifact);
    assert.deepEqual(await namesIn(dir), []);
  }
  assert.equal((await locked.versions()).filter(({ isDeleteMarker }) => !isDeleteMarker).length, 2);
});

test("a permanent deletion removes the versions and multipart uploads of that file only", async () => {
  const versioned = await minio.createBucket("versioned", { isVersioned: true });
  const dir = await dirIn(versioned.bucket);
  for (const name of ["a", "a", "ab"]) await dir.extendedBy(name).replace(utf8(name));
  const [Bucket, Key] = [versioned.bucket, "folder/a"];
  await minio.client.send(new CreateMultipartUploadCommand({ Bucket, Key }));
  const uploadCount = async () =>
    (await minio.client.send(new ListMultipartUploadsCommand({ Bucket, Prefix: Key }))).Uploads?.length ?? 0;
  await dir.removeUnfinished();
  await dir.extendedBy("a").removeUnfinished();
  assert.equal(await uploadCount(), 1, "a recent upload may still be in progress");
  await dir.extendedBy("a").remove({ isPermanent: true });
  assert.equal(await uploadCount(), 0);
  assert.deepEqual(
    (await versioned.versions()).map(({ key }) => key),
    ["folder/ab"],
  );
});

test("reading a file fails with MissingArtifact after a lifecycle rule has expired it", async () => {
  const bucket = await minio.createBucket("expiring", { lockDays: 1 });
  const dir = await dirIn(bucket.bucket);
  await dir.extendedBy("a").write([utf8("a")]);
  const [{ modifiedMs } = assert.fail("no version")] = await bucket.versions();
  assert.deepEqual(await bucket.expire(modifiedMs), []);
  assert.deepEqual(await bucket.expire(modifiedMs + 1), ["folder/a"]);
  await assert.rejects(textOf(dir.extendedBy("a")), MissingArtifact);
});

test("a wrong key and an invalid session token count as rejected credentials, and a missing bucket does not", async (t) => {
  const missing = (await dirIn("missing")).extendedBy("a");
  await assert.rejects(
    textOf(missing),
    (error) => !(error instanceof MissingArtifact || isRejectedCredentials(error)),
  );
  const { env } = process;
  t.after(() => {
    process.env = env;
  });
  for (const name of ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"]) {
    process.env = { ...env, [name]: "wrong" };
    const dir = await dirIn(minio.bucket);
    for (const bytes of [1, 255 << 10, 1 << 20, 15 << 20, 17 << 20]) {
      const written = dir.extendedBy("a").write([new Uint8Array(bytes)]);
      await assert.rejects(written, isRejectedCredentials, `${name}, ${bytes} bytes`);
    }
    await assert.rejects(textOf(dir.extendedBy("a")), isRejectedCredentials, name);
    await assert.rejects(namesIn(dir), isRejectedCredentials, name);
  }
});

async function encryptionOf(Key: string): Promise<string> {
  const head = await minio.client.send(new HeadObjectCommand({ Bucket: minio.bucket, Key }));
  return `${head.ServerSideEncryption ?? "none"} ${head.SSEKMSKeyId ?? ""}`.trim();
}

test("small, multipart and replaced objects are encrypted by the server", async () => {
  const dir = await dirIn(minio.bucket, { sse: "AES256" });
  await dir.extendedBy("probe").probe();
  await dir.extendedBy("small").write([utf8("a")]);
  await dir.extendedBy("large").write([new Uint8Array(17 << 20)]);
  await dir.extendedBy("replaced").replace(utf8("a"));
  for (const name of ["small", "large", "replaced"])
    assert.equal(await encryptionOf(`folder/${name}`), "AES256");
  assert.equal(await textOf(dir.extendedBy("small")), "a");
});

test("snapshot upload reads its server-side encryption settings from flags or environment variables", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const upload = (key: string, flags: readonly string[], environment: Record<string, string>) => {
    const s3 = ["--s3-endpoint", minio.endpoint, "--s3-path-style", ...flags];
    const argv = ["upload", `s3://${minio.bucket}/${key}`, "--endpoints", member.clientUrl, ...s3];
    return runInProcess(["snapshot", ...argv], { log, environment });
  };
  const kms = `aws:kms arn:aws:kms:${minioKmsKeyId}`;
  const variables = { ETCDLIKE_S3_SSE: "aws:kms", ETCDLIKE_S3_SSE_KMS_KEY_ID: minioKmsKeyId };
  for (const [key, flags, environment, expected] of [
    ["plain.db", [], {}, "none"],
    ["flags.db", ["--s3-sse", "aws:kms", "--s3-sse-kms-key-id", minioKmsKeyId], {}, kms],
    ["variables.db", [], variables, kms],
  ] as const) {
    const { exitCode, stdout } = await upload(key, flags, environment);
    assert.equal(exitCode, 0, stdout);
    assert.deepEqual(
      [await encryptionOf(key), await encryptionOf(`${key}.manifest.json`)],
      [expected, expected],
    );
  }
  const unknownKey = await upload("other.db", [], { ...variables, ETCDLIKE_S3_SSE_KMS_KEY_ID: "unknown" });
  assert.equal(unknownKey.exitCode, 1);
});

test("MinIO accepts the documented lifecycle rule for a locked bucket, and schedules the expiry", async () => {
  const page = readFileSync(new URL("../../../docs/operations/object-storage.md", import.meta.url), "utf8");
  const LifecycleConfiguration = JSON.parse(/```json\n([^`]+)```/.exec(page)?.[1] ?? "");
  const { bucket: Bucket, put } = await minio.createBucket("lifecycle", { lockDays: 1 });
  await minio.client.send(new PutBucketLifecycleConfigurationCommand({ Bucket, LifecycleConfiguration }));
  const { Rules = [] } = await minio.client.send(new GetBucketLifecycleConfigurationCommand({ Bucket }));
  assert.deepEqual(
    Rules.flatMap((rule) => rule.NoncurrentVersionExpiration?.NoncurrentDays ?? []),
    [7],
  );
  const expiryOf = async (Key: string) => {
    await put(Key, utf8("a"));
    return (await minio.client.send(new HeadObjectCommand({ Bucket, Key }))).Expiration;
  };
  assert.match((await expiryOf("archive/a")) ?? "", /rule-id="etcdlike-archive-expiry"/);
  assert.equal(await expiryOf("snapshots/a"), undefined);
});

test("a snapshot that is encrypted for a post-quantum age recipient is verified without adding an X25519 recipient", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const { identity, recipient } = await newIdentity(["age1pq1"]);
  const s3 = ["--s3-endpoint", minio.endpoint, "--s3-path-style"];
  const file = [`s3://${minio.bucket}/pq.db`, ...s3, "--scratch-dir", scratchDir(t)];
  const upload = ["upload", ...file, "--endpoints", member.clientUrl, "--age-recipient", recipient];
  assert.match(
    (await runInProcess(["snapshot", ...upload], { log, environment: {} })).stdout,
    /"isSound":true/,
  );
  assert.doesNotMatch(Buffer.from(await minio.get("pq.db")).toString("latin1"), /^-> X25519/m);
  const environment = { ETCDLIKE_AGE_IDENTITY: identity };
  const { exitCode, stdout } = await runInProcess(["snapshot", "verify", ...file, "--check"], {
    log,
    environment,
  });
  assert.equal(exitCode, 0, stdout);
});
