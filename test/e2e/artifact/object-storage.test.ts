// The S3 store on a real MinIO: conditional writes, versions, Object Lock and multipart uploads.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { CreateMultipartUploadCommand, ListMultipartUploadsCommand } from "@aws-sdk/client-s3";
import { parseFolder, type S3Server } from "../../../node/backup/location.ts";
import { openStore } from "../../../node/backup/open-store.ts";
import { type ArtifactStore, isRejectedCredentials, MissingArtifact } from "../../../node/backup/store.ts";
import { utf8 } from "../../../node/lib/bytes.ts";
import { type Minio, startMinio } from "../../tools/minio.ts";

let minio: Minio;

before(async () => {
  minio = await startMinio();
  process.env["AWS_ACCESS_KEY_ID"] = minio.accessKey;
  process.env["AWS_SECRET_ACCESS_KEY"] = minio.secretKey;
});
after(() => minio.stop());

function folderIn(bucket: string, more: Partial<S3Server> = {}): Promise<ArtifactStore> {
  const server = { endpoint: minio.endpoint, region: "us-east-1", isPathStyle: true, ...more };
  return openStore(parseFolder(`s3://${bucket}/folder`, server));
}

async function textOf(store: ArtifactStore): Promise<string> {
  const pieces: Uint8Array[] = [];
  for await (const piece of store.read()) pieces.push(piece);
  return Buffer.concat(pieces).toString();
}

async function namesIn(folder: ArtifactStore): Promise<readonly string[]> {
  const names: string[] = [];
  for await (const { name } of folder.list()) names.push(name);
  return names;
}

test("the probe finds conditional writes and the time of its object, also under Object Lock", async () => {
  const locked = await minio.createBucket("probed", { lockDays: 1 });
  const folder = await folderIn(locked.bucket);
  const probe = await folder.extendedBy("probe").probe();
  const written = (await locked.versions()).filter(({ isDeleteMarker }) => !isDeleteMarker);
  assert.deepEqual(
    [probe],
    written.map(({ modifiedMs }) => ({ isExclusive: true, modifiedMs: modifiedMs - (modifiedMs % 1000) })),
  );
  assert.deepEqual(await namesIn(folder), []);
  const writes = ["1", "2", "3"].map((text) => folder.extendedBy("a").write([utf8(text)]));
  assert.deepEqual((await Promise.all(writes)).sort(), [false, false, true]);
});

test("a deleted file does not come back under Object Lock, and its name can be used again", async () => {
  const locked = await minio.createBucket("locked", { lockDays: 1 });
  const folder = await folderIn(locked.bucket);
  for (const isPermanent of [false, true]) {
    const file = folder.extendedBy("a");
    assert.equal(await file.write([utf8("a")]), true);
    await file.remove({ isPermanent });
    await assert.rejects(textOf(file), MissingArtifact);
    assert.deepEqual(await namesIn(folder), []);
  }
  assert.equal((await locked.versions()).filter(({ isDeleteMarker }) => !isDeleteMarker).length, 2);
});

test("a permanent deletion removes the versions and multipart uploads of that file only", async () => {
  const versioned = await minio.createBucket("versioned", { isVersioned: true });
  const folder = await folderIn(versioned.bucket);
  for (const name of ["a", "a", "ab"]) await folder.extendedBy(name).replace(utf8(name));
  const [Bucket, Key] = [versioned.bucket, "folder/a"];
  await minio.client.send(new CreateMultipartUploadCommand({ Bucket, Key }));
  const uploadCount = async () =>
    (await minio.client.send(new ListMultipartUploadsCommand({ Bucket, Prefix: Key }))).Uploads?.length ?? 0;
  await folder.removeUnfinished();
  await folder.extendedBy("a").removeUnfinished();
  assert.equal(await uploadCount(), 1, "a recent upload may still be in progress");
  await folder.extendedBy("a").remove({ isPermanent: true });
  assert.equal(await uploadCount(), 0);
  assert.deepEqual(
    (await versioned.versions()).map(({ key }) => key),
    ["folder/ab"],
  );
});

test("a file that a lifecycle rule has expired is missing", async () => {
  const bucket = await minio.createBucket("expiring", { lockDays: 1 });
  const folder = await folderIn(bucket.bucket);
  await folder.extendedBy("a").write([utf8("a")]);
  const [{ modifiedMs } = assert.fail("no version")] = await bucket.versions();
  assert.deepEqual(await bucket.expire(modifiedMs), []);
  assert.deepEqual(await bucket.expire(modifiedMs + 1), ["folder/a"]);
  await assert.rejects(textOf(folder.extendedBy("a")), MissingArtifact);
});

test("a wrong key and an invalid session token count as rejected credentials, and a missing bucket does not", async (t) => {
  const missing = (await folderIn("missing")).extendedBy("a");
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
    const folder = await folderIn(minio.bucket);
    await assert.rejects(folder.extendedBy("a").write([utf8("a")]), isRejectedCredentials, name);
    await assert.rejects(textOf(folder.extendedBy("a")), isRejectedCredentials, name);
    await assert.rejects(namesIn(folder), isRejectedCredentials, name);
  }
});
