import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate as settled } from "node:timers/promises";
import { HeadObjectCommand } from "@aws-sdk/client-s3";
import { scratchDir } from "../../../lib/testing/scratch.ts";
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
