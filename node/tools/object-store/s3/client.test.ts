import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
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
