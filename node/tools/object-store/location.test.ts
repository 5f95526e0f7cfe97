import assert from "node:assert/strict";
import { test } from "node:test";
import { runInProcess } from "../testing/run.ts";
import { parseDir, parseLocation } from "./location.ts";
import { uriOf } from "./store.ts";

const servers = { s3: { endpoint: undefined, region: "r", isPathStyle: false } };

test("a location is a path, or a key in S3, Google Cloud Storage or Azure Blob Storage", () => {
  for (const [text, scheme, bucket, key] of [
    ["/a/b.db", "file", "", "/a/b.db"],
    ["s3://b/c/d.db", "s3", "b", "c/d.db"],
    ["gs://my_bucket.example/c/d.db", "gs", "my_bucket.example", "c/d.db"],
    ["azure://account1/my-backups/c/..d.db", "azure", "account1/my-backups", "c/..d.db"],
  ] as const) {
    const location = parseLocation(text, servers);
    assert.deepEqual(location, { scheme, bucket, key, servers });
    assert.equal(uriOf(location), scheme === "file" ? `file://${text}` : text);
  }
  assert.deepEqual(
    ["gs://b", "azure://account/c", "azure://account/c/d/"].map((text) => parseDir(text, servers).key),
    ["", "", "d/"],
  );
});

test("rejects a location without a key, and one that Azure would resolve to another container", () => {
  const expected =
    /expected s3:\/\/BUCKET\/KEY, gs:\/\/BUCKET\/KEY, azure:\/\/ACCOUNT\/CONTAINER\/KEY or a path/;
  for (const wrong of [
    ...[
      "",
      "s3://bucket",
      "s3://bucket/",
      "gs://bucket/",
      "gs://a?b/k",
      "gcs://b/k",
      "azure://account/container",
    ],
    ...["azure://account.example.com/c/k", "azure://account/c/../d/k", "azure://account/c/a\\k"],
  ])
    assert.throws(() => parseLocation(wrong, servers), expected, wrong);
});

test("rejects the endpoint of another service, instead of writing to the public cloud", () => {
  const withS3 = { s3: { ...servers.s3, endpoint: "http://127.0.0.1:1" } };
  assert.throws(
    () => parseDir("gs://b", withS3),
    /--s3-endpoint has no effect on gs:\/\/; use --gcs-endpoint/,
  );
  assert.throws(
    () => parseDir("s3://b", { ...servers, azureEndpoint: "http://127.0.0.1:1" }),
    /use --s3-endpoint/,
  );
  assert.equal(parseDir("/a", withS3).scheme, "file");
});

test("the error for a signed URL as the location or the endpoint does not show the signature", async () => {
  const url = "https://127.0.0.1:1/backups?sv=2021-08-06&sig=hunter2";
  for (const args of [
    [url],
    ["azure://account/c/p?sig=hunter2"],
    ["azure://account/c", `--azure-endpoint=${url}`],
  ]) {
    const { exitCode, stderr } = await runInProcess(["snapshot", "list", ...args]);
    assert.notEqual(exitCode, 0);
    assert.match(stderr, /invalid location|must have no query/);
    assert.doesNotMatch(stderr, /hunter2/);
  }
});
