// S3-compatible servers differ, so each mock responds as one provider's documentation describes. test/e2e/artifact uses
// a real server.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { utf8 } from "../../../lib/bytes.ts";
import { eventually } from "../../../lib/testing/eventually.ts";
import { listFolder } from "../../snapshot/catalog.ts";
import { type ArtifactStore, isRejectedCredentials, isUnlistable, MissingArtifact } from "../store.ts";
import { errorOf, failure, serverTimeMs, stored, storeWith } from "../testing/mock-s3.ts";
import type { MockRequest, MockResponse } from "../testing/mock-server.ts";

async function* bytes(text: string): AsyncGenerator<Uint8Array> {
  yield utf8(text);
}

test("works with only get, put and delete permissions, where a missing object returns 403", async (t) => {
  const { store, objects } = await storeWith(t, ({ method }) =>
    method !== "PUT" && objects.size === 0 ? failure(403, "AccessDenied") : undefined,
  );
  assert.equal(await store.exists(), false);
  assert.equal(await store.write(bytes("a")), true);
  assert.equal(await store.write(bytes("b")), false);
  assert.deepEqual([...objects.values()].map(String), ["a"]);
});

test("sends Content-MD5 with every body, as Object Lock requires", async (t) => {
  const { store } = await storeWith(t, ({ method, headers, body }) => {
    const sum = createHash("md5").update(body).digest("base64");
    const isSummed = method !== "PUT" || headers["content-md5"] === sum;
    return isSummed ? undefined : { status: 400, body: errorOf("InvalidRequest") };
  });
  assert.equal(await store.write(bytes("a")), true);
});

test("follows a redirect to the bucket's region", async (t) => {
  const { store, objects } = await storeWith(t, ({ method, headers }) => {
    if (headers.authorization?.includes("/eu-central-1/s3/") === true) return undefined;
    const headersOfAws = { "x-amz-bucket-region": "eu-central-1" };
    return method === "HEAD"
      ? { status: 301, headers: headersOfAws }
      : { status: 400, body: errorOf("AuthorizationHeaderMalformed", "<Region>eu-central-1</Region>") };
  });
  assert.equal(await store.write(bytes("a")), true);
  assert.equal(objects.size, 1);
});

test("includes the HTTP status in the error for a rejected request", async (t) => {
  const { store } = await storeWith(t, ({ method }) =>
    method === "PUT" ? { status: 403, body: errorOf("AccessDenied") } : undefined,
  );
  await assert.rejects(
    store.write(bytes("a")),
    /writing s3:\/\/backups\/a\.db failed: AccessDenied \(HTTP 403\)/,
  );
});

test("aborts the multipart upload when the write is stopped", async (t) => {
  const stop = new AbortController();
  const begun = "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>";
  const rule = ({ method, url }: MockRequest) =>
    method === "POST" && url.searchParams.has("uploads") ? { status: 200, body: begun } : undefined;
  const { store, requestLog } = await storeWith(t, rule, stop.signal);
  async function* endless(): AsyncGenerator<Uint8Array> {
    yield new Uint8Array(17 << 20);
    stop.abort(new Error("told to stop"));
    await new Promise(() => {});
  }
  await assert.rejects(store.write(endless()), /told to stop/);
  assert.match(requestLog.at(-1) ?? "", /^DELETE \?uploadId=u/);
});

test("a permanent deletion also removes the object's versions and unfinished multipart uploads", async (t) => {
  const versions =
    "<ListVersionsResult><Version><Key>a.db</Key><VersionId>v1</VersionId></Version>" +
    "<Version><Key>a.db2</Key><VersionId>v2</VersionId></Version>" +
    "<DeleteMarker><Key>a.db</Key><VersionId>v3</VersionId></DeleteMarker></ListVersionsResult>";
  const uploads =
    "<ListMultipartUploadsResult><Upload><Key>a.db</Key><UploadId>u</UploadId></Upload></ListMultipartUploadsResult>";
  const { store, requestLog } = await storeWith(t, ({ method, url: { searchParams } }) => {
    if (method !== "GET") return undefined;
    return { status: 200, body: searchParams.has("versions") ? versions : uploads };
  });
  await store.remove({ isPermanent: true });
  const deleted = requestLog.filter((one) => one.startsWith("DELETE"));
  assert.deepEqual(deleted, [
    "DELETE ",
    "DELETE ?versionId=v1",
    "DELETE ?versionId=v3",
    "DELETE ?uploadId=u",
  ]);
});

test("a permanent deletion succeeds without the permission to list", async (t) => {
  const { store } = await storeWith(t, ({ method }) =>
    method === "GET" ? failure(403, "AccessDenied") : undefined,
  );
  await store.remove({ isPermanent: true });
});

test("works with Google Cloud Storage, which checks signatures strictly and ignores If-None-Match", async (t) => {
  const { store, objects, requestLog } = await storeWith(t, ({ method, url, headers, body }) => {
    // Google's servers modify Accept-Encoding before they check the signature.
    const signed = /SignedHeaders=([^,]+)/.exec(headers.authorization ?? "")?.[1]?.split(";") ?? [];
    if (signed.includes("accept-encoding")) return { status: 403, body: errorOf("SignatureDoesNotMatch") };
    if (headers["x-amz-content-sha256"] !== createHash("sha256").update(body).digest("hex"))
      return { status: 400, body: errorOf("InvalidArgument") };
    // Google reports versions as generations, which S3 clients do not parse.
    const versions = "<Version><Key>a.db</Key><Generation>17</Generation></Version>";
    if (url.searchParams.has("versions"))
      return { status: 200, body: `<ListVersionsResult>${versions}</ListVersionsResult>` };
    if (method !== "PUT") return undefined;
    objects.set(url.pathname, body);
    return stored;
  });
  assert.equal(await store.write(bytes("a")), true);
  assert.equal(await store.write(bytes("b")), false, "the existence check prevents the overwrite");
  assert.deepEqual([...objects.values()].map(String), ["a"]);
  await store.remove({ isPermanent: true });
  assert.equal(requestLog.filter((line) => line.startsWith("DELETE")).length, 1);
});

test("works with Cloudflare R2, which needs equal part sizes and supports neither new checksums nor versions", async (t) => {
  const parts: number[] = [];
  const { store, requestLog } = await storeWith(t, ({ method, url, headers, body }) => {
    const unknown = Object.keys(headers).find((name) => /^x-amz-(sdk-)?checksum|^x-amz-trailer/.test(name));
    if (unknown !== undefined || headers["content-encoding"] === "aws-chunked")
      return { status: 501, body: errorOf("NotImplemented") };
    if (url.searchParams.has("versions")) return { status: 501, body: errorOf("NotImplemented") };
    if (method === "PUT" && url.searchParams.has("partNumber")) parts.push(body.length);
    if (method === "PUT") return stored;
    if (method !== "POST") return undefined;
    return url.searchParams.has("uploads")
      ? {
          status: 200,
          body: "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>",
        }
      : {
          status: 200,
          body: "<CompleteMultipartUploadResult><ETag>e</ETag></CompleteMultipartUploadResult>",
        };
  });
  async function* large(): AsyncGenerator<Uint8Array> {
    for (let i = 0; i < 5; i++) yield new Uint8Array(7 << 20);
  }
  assert.equal(await store.write(large()), true);
  assert.equal(new Set(parts.slice(0, -1)).size, 1);
  assert.equal(
    parts.reduce((sum, part) => sum + part, 0),
    35 << 20,
  );
  await store.remove({ isPermanent: true });
  assert.equal(requestLog.filter((line) => line.includes("versions")).length, 1);
});

test("a finished write leaves no listener on the AbortSignal, since a listener would keep the written bytes in memory", async (t) => {
  const { signal } = new AbortController();
  const { store } = await storeWith(t, () => undefined, signal);
  for (const name of ["1", "2", "3"]) assert.equal(await store.extendedBy(name).write(bytes(name)), true);
  await eventually(
    "the requests are closed",
    async () => getEventListeners(signal, "abort").length === 0,
    10_000,
  );
});

async function readAll(store: ArtifactStore): Promise<void> {
  for await (const _ of store.read());
}

test("probe() detects whether the server enforces If-None-Match, and deletes its test object", async (t) => {
  const secondPuts: readonly (readonly [MockResponse, boolean])[] = [
    [failure(412, "PreconditionFailed"), true],
    [failure(403, "RetentionPolicyNotMet"), true],
    [stored, false],
  ];
  for (const [response, isExclusive] of secondPuts) {
    const { store, objects } = await storeWith(t, ({ method }) =>
      method === "PUT" && objects.size > 0 ? response : undefined,
    );
    assert.deepEqual(await store.probe(), { isExclusive, modifiedMs: serverTimeMs });
    assert.equal(objects.size, 0);
  }
});

test("probe() succeeds without the permission to delete, and fails without the permission to write", async (t) => {
  const denying = (denied: string) =>
    storeWith(t, ({ method }) => (method === denied ? failure(403, "AccessDenied") : undefined));
  assert.equal((await (await denying("DELETE")).store.probe()).isExclusive, true);
  await assert.rejects((await denying("PUT")).store.probe(), isRejectedCredentials);
});

test("a small write takes a single request once probe() has confirmed that the server supports conditional writes", async (t) => {
  const { store, requestLog } = await storeWith(t, () => undefined);
  await store.extendedBy("probe").probe();
  requestLog.length = 0;
  assert.equal(await store.extendedBy("1").write(bytes("a")), true);
  assert.equal(await store.extendedBy("1").write(bytes("b")), false);
  assert.equal(await store.extendedBy("1").write([new Uint8Array(17 << 20)]), false);
  assert.deepEqual(requestLog, ["PUT ", "PUT ", "HEAD "]);
});

test("a write does not overwrite an existing object, even if probe() found that the server ignores If-None-Match", async (t) => {
  const { store, objects } = await storeWith(t, ({ method, url, body }) => {
    if (method !== "PUT") return undefined;
    objects.set(url.pathname, body);
    return stored;
  });
  await store.extendedBy("probe").probe();
  assert.equal(await store.write(bytes("a")), true);
  assert.equal(await store.write(bytes("b")), false);
});

test("a write that gets 403 because another writer created the object first reports that the object exists", async (t) => {
  const { store, objects } = await storeWith(t, ({ method, url }) => {
    if (method !== "PUT") return undefined;
    objects.set(url.pathname, utf8("of the other writer"));
    return failure(403, "AccessDenied");
  });
  assert.equal(await store.write(bytes("a")), false);
});

test("a write closes its input stream when the object already exists", async (t) => {
  const { store } = await storeWith(t, () => undefined);
  await store.write(bytes("a"));
  let isOpen = false;
  function* source(): Generator<Uint8Array> {
    isOpen = true;
    try {
      for (;;) yield new Uint8Array(1 << 20);
    } finally {
      isOpen = false;
    }
  }
  assert.equal(await store.write(source()), false);
  await eventually("the source is closed", async () => !isOpen, 10_000);
});

test("deleting a file takes one request, and deleting a directory takes none", async (t) => {
  const { store, requestLog } = await storeWith(t, () => undefined);
  await store.remove();
  await store.extendedBy("/").remove();
  assert.deepEqual(requestLog, ["DELETE "]);
});

test("a permanent deletion keeps the delete marker while any version remains", async (t) => {
  const version = (id: string) => `<Version><Key>a.db</Key><VersionId>${id}</VersionId></Version>`;
  const marker = "<DeleteMarker><Key>a.db</Key><VersionId>marker</VersionId></DeleteMarker>";
  const cases: readonly (readonly [string, readonly string[]])[] = [
    [version("locked") + version("v1"), ["locked", "v1"]],
    [`${version("v1")}<IsTruncated>true</IsTruncated>`, ["v1"]],
    // An object from before versioning was enabled has the version "null".
    [version("null"), ["null", "marker"]],
  ];
  for (const [listed, deleted] of cases) {
    const { store, requestLog } = await storeWith(t, ({ url: { searchParams } }) => {
      if (searchParams.get("versionId") === "locked") return failure(403, "AccessDenied");
      const body = `<ListVersionsResult>${marker}${listed}</ListVersionsResult>`;
      return searchParams.has("versions") ? { status: 200, body } : undefined;
    });
    await store.remove({ isPermanent: true });
    assert.deepEqual(
      requestLog.flatMap((line) => /versionId=(\w+)/.exec(line)?.[1] ?? []),
      deleted,
    );
  }
});

test("multipart uploads under the prefix are aborted after a day, measured by the server's clock", async (t) => {
  const upload = (key: string, id: string, ageHours: number) =>
    `<Upload><Key>${key}</Key><UploadId>${id}</UploadId>` +
    `<Initiated>${new Date(serverTimeMs - ageHours * 3_600_000).toISOString()}</Initiated></Upload>`;
  const uploads = [upload("a.db/x/1", "old", 25), upload("a.db/2", "new", 23), upload("b/1", "other", 25)];
  const body = `<ListMultipartUploadsResult>${uploads.join("")}</ListMultipartUploadsResult>`;
  const aborted: string[] = [];
  const { store } = await storeWith(t, ({ method, url }) => {
    if (method === "GET")
      return { status: 200, body, headers: { date: new Date(serverTimeMs).toUTCString() } };
    aborted.push(`${method} ${url.pathname} ${url.searchParams.get("uploadId")}`);
    return undefined;
  });
  await store.extendedBy("/").removeUnfinished();
  assert.deepEqual(aborted, ["DELETE /backups/a.db/x/1 old"]);
  const denied = await storeWith(t, () => failure(403, "AccessDenied"));
  await denied.store.extendedBy("/").removeUnfinished();
});

test("distinguishes wrong and expired credentials from other errors", async (t) => {
  const cases: readonly (readonly [number, string, boolean])[] = [
    [400, "ExpiredToken", true],
    [400, "InvalidToken", true],
    [401, "Unauthorized", true],
    [403, "AccessDenied", true],
    [403, "InvalidAccessKeyId", true],
    [403, "SignatureDoesNotMatch", true],
    [403, "InvalidObjectState", false],
    [403, "QuotaExceeded", false],
    [400, "InvalidArgument", false],
    [404, "NoSuchBucket", false],
  ];
  for (const [status, code, isRejected] of cases) {
    const { store } = await storeWith(t, ({ method }) =>
      method === "HEAD" ? undefined : failure(status, code),
    );
    const requests = [
      () => readAll(store),
      () => store.write(bytes("a")),
      () => Array.fromAsync(store.list()),
    ];
    for (const request of requests)
      await assert.rejects(request, (error: Error) => isRejectedCredentials(error) === isRejected, code);
  }
});

test("an expired session token is recognized in the response to a HEAD, which has no body", async (t) => {
  const { store } = await storeWith(t, () => failure(400, "ExpiredToken"));
  for (const request of [() => store.exists(), () => store.write(bytes("a")), () => store.modifiedMs()]) {
    const error = (await request().catch((thrown: unknown) => thrown)) as Error;
    assert.match(error.message, /ExpiredToken/);
    assert.equal(isRejectedCredentials(error), true);
    assert.equal(isRejectedCredentials(new Error("wrapped", { cause: error })), true);
  }
});

test("an object in Glacier is reported as a missing file, but a missing bucket is reported as a different error", async (t) => {
  const archived = await storeWith(t, () => failure(403, "InvalidObjectState"));
  await assert.rejects(
    readAll(archived.store),
    (error) => error instanceof MissingArtifact && /a\.db is archived/.test(error.message),
  );
  const { store } = await storeWith(t, () => failure(404, "NoSuchBucket"));
  await assert.rejects(
    readAll(store),
    (error: Error) => !(error instanceof MissingArtifact) && /NoSuchBucket/.test(error.message),
  );
});

test("the bucket's region is cached for all files, even after concurrent redirects", async (t) => {
  let redirectCount = 0;
  const { store } = await storeWith(t, ({ headers }) => {
    if (headers.authorization?.includes("/eu-central-1/s3/") === true) return undefined;
    redirectCount++;
    return { status: 301, headers: { "x-amz-bucket-region": "eu-central-1" } };
  });
  await Promise.all(["1", "2"].map((name) => store.extendedBy(name).write(bytes(name))));
  redirectCount = 0;
  assert.equal(await store.extendedBy("3").write(bytes("3")), true);
  assert.equal(redirectCount, 0);
});

test("a snapshot whose manifest is in Glacier is listed with that problem, and the listing succeeds", async (t) => {
  const files = ["a.db/1.db", "a.db/1.db.manifest.json"].map(
    (key) => `<Contents><Key>${key}</Key></Contents>`,
  );
  const { store } = await storeWith(t, ({ method, url }) => {
    if (url.searchParams.has("list-type"))
      return { status: 200, body: `<ListBucketResult>${files.join("")}</ListBucketResult>` };
    return method === "HEAD" ? stored : failure(403, "InvalidObjectState");
  });
  const [listed] = (await listFolder(store.extendedBy("/"))).snapshots;
  assert.match(listed?.problem ?? "", /1\.db\.manifest\.json is archived/);
});

test("a write whose response is lost recognizes its own object", async (t) => {
  let writeId: string | undefined;
  const { store } = await storeWith(t, ({ method, headers }) => {
    if (writeId === undefined && method === "PUT") {
      writeId = String(headers["x-amz-meta-etcdlikewrite"]);
      return failure(503, "SlowDown");
    }
    if (writeId === undefined) return undefined;
    return method === "PUT"
      ? failure(412, "PreconditionFailed")
      : { status: 200, headers: { etag: '"e"', "x-amz-meta-etcdlikewrite": writeId } };
  });
  assert.equal(await store.write(bytes("a")), true);
});

test("a listing that fails with an expired token is not taken for a denied one", async (t) => {
  for (const [response, isDenied] of [
    [failure(400, "ExpiredToken"), false],
    [failure(403, "AccessDenied"), true],
  ] as const) {
    const { store } = await storeWith(t, () => response);
    await assert.rejects(Array.fromAsync(store.list()), (error: Error) => isUnlistable(error) === isDenied);
  }
});

test("a failed upload that cannot be aborted reports both errors, and that the credentials were rejected", async (t) => {
  const begun = "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>";
  const { store } = await storeWith(t, ({ method }) => {
    if (method === "HEAD" || method === "GET") return undefined;
    return method === "POST" ? { status: 200, body: begun } : failure(400, "ExpiredToken");
  });
  const written = store.write([new Uint8Array(17 << 20)]);
  await assert.rejects(
    written,
    /ExpiredToken \(HTTP 400\); the parts already uploaded could not be removed: ExpiredToken/,
  );
  await assert.rejects(written, isRejectedCredentials);
});
