import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setImmediate as settled } from "node:timers/promises";
import { HeadObjectCommand } from "@aws-sdk/client-s3";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { openStore, parseLocation } from "../location.ts";
import { isRejectedCredentials } from "../store.ts";
import { failureOf, type Rule, startMock } from "../testing/mock-server.ts";
import { clientOf } from "./client.ts";

test("names a file of AWS credentials that is not UTF-8, and passes over a directory", async (t) => {
  const dir = scratchDir(t);
  const path = join(dir, "credentials");
  writeFileSync(path, "\ufeff[default]\naws_access_key_id = id\naws_secret_access_key = secret\n", "utf16le");
  for (const name of Object.keys(process.env)) if (name.startsWith("AWS_")) delete process.env[name];
  Object.assign(process.env, {
    AWS_SHARED_CREDENTIALS_FILE: path,
    AWS_CONFIG_FILE: join(dir, "config"),
    AWS_EC2_METADATA_DISABLED: "true",
  });
  const client = clientOf({ endpoint: "http://127.0.0.1:1", region: "us-east-1", isPathStyle: true });
  await assert.rejects(client.send(new HeadObjectCommand({ Bucket: "bucket", Key: "key" })), {
    message: `${path} is not UTF-8, which the AWS SDK needs`,
  });
  // Docker creates a directory if the source of a bind mount is missing.
  process.env["AWS_SHARED_CREDENTIALS_FILE"] = dir;
  await assert.rejects(client.send(new HeadObjectCommand({ Bucket: "bucket", Key: "key" })), {
    name: "CredentialsProviderError",
  });
});

test("a lookup of the credentials that never ends fails its requests, and the next request starts another", async (t) => {
  Object.assign(process.env, {
    AWS_ACCESS_KEY_ID: "id",
    AWS_SECRET_ACCESS_KEY: "secret",
    NO_PROXY: "127.0.0.1",
  });
  const server = createServer((_, response) => response.setHeader("etag", "found").end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = clientOf({ endpoint, region: "us-east-1", isPathStyle: true });
  const head = () => client.send(new HeadObjectCommand({ Bucket: "bucket", Key: "key" }));
  client.config.credentials = () => new Promise(() => {});
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const first = assert.rejects(head(), /got no AWS credentials within/);
  await settled();
  t.mock.timers.runAll();
  await first;
  assert.equal((await head()).ETag, "found");
});

/** Returns a bucket that has every object, with credentials only from a mock of AWS's identity services. */
async function bucketWithIdentity(t: TestContext, identity: Rule, variables: object = {}) {
  const { url } = await startMock(t, identity);
  const bucket = await startMock(t, () => ({ status: 200, headers: { etag: "e" } }));
  process.env = {
    HOME: scratchDir(t),
    AWS_EC2_METADATA_SERVICE_ENDPOINT: url,
    AWS_ENDPOINT_URL_STS: url,
    ...variables,
  };
  const s3 = { endpoint: bucket.url, region: "us-east-1", isPathStyle: true };
  return openStore(parseLocation("s3://backups/a", { s3 }));
}

test("a throttled metadata service is asked again, and its credentials are used while their renewal fails", async (t) => {
  t.mock.method(console, "warn", () => {});
  let [throttledCount, isDown] = [0, false];
  const Expiration = new Date(Date.now() + 30_000).toISOString();
  const store = await bucketWithIdentity(t, ({ url }) => {
    if (isDown || throttledCount++ < 2) return { status: 429 };
    if (!url.pathname.endsWith("/role")) return { status: 200, body: "role" };
    return { status: 200, body: { AccessKeyId: "id", SecretAccessKey: "key", Token: "token", Expiration } };
  });
  assert.equal(await store.exists(), true);
  isDown = true;
  assert.equal(await store.exists(), true);
});

test("a role that may not be assumed does not make an object count as missing", async (t) => {
  const file = join(scratchDir(t), "token");
  writeFileSync(file, "subject");
  const body =
    "<ErrorResponse><Error><Code>AccessDenied</Code><Message>No role.</Message></Error></ErrorResponse>";
  const store = await bucketWithIdentity(t, () => ({ status: 403, body }), {
    AWS_WEB_IDENTITY_TOKEN_FILE: file,
    AWS_ROLE_ARN: "arn:aws:iam::1:role/backups",
  });
  const error = await failureOf(store.exists());
  assert.match(error.message, /AWS gave no credentials: No role/);
  assert.ok(isRejectedCredentials(error));
});
