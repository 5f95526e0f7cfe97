// How an S3 bucket protects a file from being overwritten, and learns whether it exists.

import assert from "node:assert/strict";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { utf8 } from "../../../lib/bytes.ts";
import { partBytes } from "../parts.ts";
import { isRejectedCredentials, MissingArtifact } from "../store.ts";
import { failure, stored, storeWith } from "../testing/mock-s3.ts";
import { type MockResponse, namesIn } from "../testing/mock-server.ts";

const content = [utf8("a")];

/** Alibaba OSS ignores its own header in a bucket with versioning, as other services always do. */
async function withoutIfNoneMatch(t: TestContext, status: number, { forbidsOverwrites = false } = {}) {
  const mock = await storeWith(t, ({ method, url, headers }) => {
    if (headers["if-none-match"] !== undefined) return failure(status, "NotImplemented");
    const isForbidden = forbidsOverwrites && headers["x-oss-forbid-overwrite"] === "true";
    if (isForbidden && mock.objects.has(url.pathname)) return failure(409, "FileAlreadyExists");
    if (url.searchParams.has("partNumber")) return stored;
    if (method !== "POST") return undefined;
    if (url.searchParams.has("uploadId")) mock.objects.set(url.pathname, utf8("large"));
    return { status: 200, body: "<Result><UploadId>u</UploadId><ETag>e</ETag></Result>" };
  });
  return mock;
}

test("only one of two concurrent writers creates a small or a large file in Alibaba OSS", async (t) => {
  const { store } = await withoutIfNoneMatch(t, 400, { forbidsOverwrites: true });
  const race = async (name: string, bytes: number) => {
    const file = store.extendedBy(name);
    return (await Promise.all([1, 2].map(() => file.write([new Uint8Array(bytes)])))).sort();
  };
  assert.deepEqual(await race("small", 1), [false, true]);
  assert.deepEqual(await race("large", partBytes), [false, true]);
  assert.equal((await store.extendedBy("probe").probe()).isExclusive, true);
  assert.deepEqual(await race("probed", 1), [false, true]);
});

for (const status of [400, 501]) {
  test(`a server that has no condition and says so with ${status} stores each file once, and is not exclusive`, async (t) => {
    const { store, requestLog } = await withoutIfNoneMatch(t, status);
    assert.deepEqual([await store.write(content), await store.write(content)], [true, false]);
    assert.equal((await store.extendedBy("probe").probe()).isExclusive, false);
    requestLog.length = 0;
    assert.equal(await store.extendedBy("2").write(content), true);
    assert.deepEqual(requestLog, ["HEAD ", "GET ", "PUT "]);
  });
}

test("the condition is not dropped for a status without a code, nor after a probe has relied on it", async (t) => {
  let rejection: MockResponse | undefined = { status: 501 };
  const { store, objects } = await storeWith(t, ({ headers }) =>
    headers["if-none-match"] === undefined ? undefined : rejection,
  );
  await assert.rejects(store.write(content), /HTTP 501/);
  rejection = undefined;
  await store.probe();
  rejection = failure(501, "NotImplemented");
  await assert.rejects(store.write(content), /NotImplemented/);
  assert.equal(objects.size, 0);
});

test("throttling does not pass for a conditional write in a probe", async (t) => {
  const { store, objects } = await storeWith(t, ({ method }) =>
    method === "PUT" && objects.size > 0 ? failure(429, "TooManyRequests") : undefined,
  );
  t.mock.method(Math, "random", () => 0);
  await assert.rejects(store.probe(), /HTTP 429/);
});

const listingOf = (xml: string): MockResponse => ({
  status: 200,
  body: `<ListBucketResult><Name>backups</Name>${xml}</ListBucketResult>`,
});

test("a listing tells a missing file from one that may not be read", async (t) => {
  const { store } = await storeWith(t, ({ url }) =>
    url.searchParams.has("list-type")
      ? listingOf(url.searchParams.get("prefix") === "a.db" ? "<Contents><Key>a.db</Key></Contents>" : "")
      : failure(403, "AccessDenied"),
  );
  await assert.rejects(store.exists(), isRejectedCredentials);
  await assert.rejects(buffer(store.read()), isRejectedCredentials);
  assert.equal(await store.extendedBy("2").exists(), false);
  await assert.rejects(buffer(store.extendedBy("2").read()), MissingArtifact);
});

test("a wrong key does not make a file count as missing", async (t) => {
  const { store } = await storeWith(t, () => failure(403, "SignatureDoesNotMatch"));
  await assert.rejects(store.exists(), isRejectedCredentials);
});

test("a listing that cannot be continued is an error, and not a short one", async (t) => {
  const { store } = await storeWith(t, () => listingOf("<IsTruncated>true</IsTruncated>"));
  await assert.rejects(namesIn(store), /the listing is truncated/);
});
