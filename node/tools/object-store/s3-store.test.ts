// Stores that speak S3 differ: each mock answers as the documentation of one of them says. A real server is in
// test/e2e/artifact.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { getEventListeners } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { concatBytes, utf8 } from "../../lib/bytes.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import { listSnapshots } from "../snapshot/catalog.ts";
import { S3Store } from "./s3-store.ts";
import { type ArtifactStore, isRejectedCredentials, MissingArtifact } from "./store.ts";

process.env["AWS_ACCESS_KEY_ID"] = "id";
process.env["AWS_SECRET_ACCESS_KEY"] = "secret";

interface Asked {
  readonly method: string;
  readonly url: URL;
  readonly headers: IncomingMessage["headers"];
  readonly body: Uint8Array;
}
interface Answer {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

/** The clock of the mock is years behind the clock of this machine. */
const serverTimeMs = Date.UTC(2020, 0, 10);

const errorOf = (code: string, more = "") =>
  `<Error><Code>${code}</Code><Message>${code}</Message>${more}</Error>`;

/** One bucket; `rule` answers in its place where it has something to say. */
async function storeWith(t: TestContext, rule: (asked: Asked) => Answer | undefined, stop?: AbortSignal) {
  const objects = new Map<string, Uint8Array>();
  const asked: string[] = [];
  const answer = (request: Asked): Answer => {
    const { method, url, headers, body } = request;
    asked.push(`${method} ${url.search.replace(/[?&]x-id=\w+/, "")}`);
    const ruled = rule(request);
    if (ruled !== undefined) return ruled;
    const found = objects.get(url.pathname);
    if (method === "PUT") {
      if (found !== undefined && headers["if-none-match"] === "*") return { status: 412 };
      objects.set(url.pathname, body);
      return { status: 200, headers: { etag: '"e"' } };
    }
    if (method === "DELETE") {
      objects.delete(url.pathname);
      return { status: 204 };
    }
    if (found === undefined) return { status: 404, body: errorOf("NoSuchKey") };
    return { status: 200, headers: { "last-modified": new Date(serverTimeMs).toUTCString() } };
  };
  const server = createServer(async (request: IncomingMessage, response: ServerResponse) => {
    const pieces: Uint8Array[] = [];
    for await (const piece of request) pieces.push(piece as Uint8Array);
    const { method = "", url = "", headers } = request;
    const {
      status,
      headers: more,
      body,
    } = answer({
      ...{ method, headers, body: concatBytes(pieces) },
      url: new URL(url, "http://localhost"),
    });
    response.writeHead(status, { "content-type": "application/xml", ...more });
    response.end(method === "HEAD" ? undefined : body);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const at = { scheme: "s3", bucket: "backups", key: "a.db" } as const;
  const location = { ...at, server: { endpoint, region: "us-east-1", isPathStyle: true } };
  return { store: new S3Store(location, stop ?? new AbortController().signal), objects, asked };
}

async function* bytes(text: string): AsyncGenerator<Uint8Array> {
  yield utf8(text);
}

test("the rights to get, put and delete are enough: a missing object is 403 then", async (t) => {
  const { store, objects } = await storeWith(t, ({ method }) =>
    method === "HEAD" && objects.size === 0 ? { status: 403 } : undefined,
  );
  assert.equal(await store.exists(), false);
  assert.equal(await store.write(bytes("a")), true);
  assert.equal(await store.write(bytes("b")), false);
  assert.deepEqual([...objects.values()].map(String), [String(utf8("a"))]);
});

test("a server that knows no conditions is asked again without one", async (t) => {
  const { store, objects } = await storeWith(t, ({ headers }) =>
    headers["if-none-match"] === undefined
      ? undefined
      : { status: 501, body: errorOf("NotImplemented", "<Header>If-None-Match</Header>") },
  );
  assert.equal(await store.write(bytes("a")), true);
  assert.equal(objects.size, 1);
});

test("a bucket with locked objects gets the sum of every body", async (t) => {
  const { store } = await storeWith(t, ({ method, headers, body }) => {
    const sum = createHash("md5").update(body).digest("base64");
    const isSummed = method !== "PUT" || headers["content-md5"] === sum;
    return isSummed ? undefined : { status: 400, body: errorOf("InvalidRequest") };
  });
  assert.equal(await store.write(bytes("a")), true);
});

test("a bucket in another region is found there", async (t) => {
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

test("what a server refuses is told with the status", async (t) => {
  const { store } = await storeWith(t, ({ method }) =>
    method === "PUT" ? { status: 403, body: errorOf("AccessDenied") } : undefined,
  );
  await assert.rejects(
    store.write(bytes("a")),
    /writing s3:\/\/backups\/a\.db failed: AccessDenied \(HTTP 403\)/,
  );
});

test("an upload that is stopped is taken back", async (t) => {
  const stop = new AbortController();
  const begun = "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>";
  const rule = ({ method, url }: Asked) =>
    method === "POST" && url.searchParams.has("uploads") ? { status: 200, body: begun } : undefined;
  const { store, asked } = await storeWith(t, rule, stop.signal);
  async function* endless(): AsyncGenerator<Uint8Array> {
    yield new Uint8Array(17 << 20);
    stop.abort(new Error("told to stop"));
    await new Promise(() => {});
  }
  await assert.rejects(store.write(endless()), /told to stop/);
  assert.match(asked.at(-1) ?? "", /^DELETE \?uploadId=u/);
});

test("with the object go its versions and the parts of attempts that were killed", async (t) => {
  const versions =
    "<ListVersionsResult><Version><Key>a.db</Key><VersionId>v1</VersionId></Version>" +
    "<Version><Key>a.db2</Key><VersionId>v2</VersionId></Version>" +
    "<DeleteMarker><Key>a.db</Key><VersionId>v3</VersionId></DeleteMarker></ListVersionsResult>";
  const uploads =
    "<ListMultipartUploadsResult><Upload><Key>a.db</Key><UploadId>u</UploadId></Upload></ListMultipartUploadsResult>";
  const { store, asked } = await storeWith(t, ({ method, url: { searchParams } }) => {
    if (method !== "GET") return undefined;
    return { status: 200, body: searchParams.has("versions") ? versions : uploads };
  });
  await store.remove({ isPermanent: true });
  const deleted = asked.filter((one) => one.startsWith("DELETE"));
  assert.deepEqual(deleted, [
    "DELETE ",
    "DELETE ?versionId=v1",
    "DELETE ?versionId=v3",
    "DELETE ?uploadId=u",
  ]);
});

test("who may not list removes the object all the same", async (t) => {
  const { store } = await storeWith(t, ({ method }) => (method === "GET" ? { status: 403 } : undefined));
  await store.remove({ isPermanent: true });
});

test("Google's servers accept what is signed, and ignore the condition that they do not know", async (t) => {
  const { store, objects, asked } = await storeWith(t, ({ method, url, headers, body }) => {
    // They add to this field before they check the signature.
    const signed = /SignedHeaders=([^,]+)/.exec(headers.authorization ?? "")?.[1]?.split(";") ?? [];
    if (signed.includes("accept-encoding")) return { status: 403, body: errorOf("SignatureDoesNotMatch") };
    if (headers["x-amz-content-sha256"] !== createHash("sha256").update(body).digest("hex"))
      return { status: 400, body: errorOf("InvalidArgument") };
    // Versions are told as generations, which S3's clients do not see.
    const versions = "<Version><Key>a.db</Key><Generation>17</Generation></Version>";
    if (url.searchParams.has("versions"))
      return { status: 200, body: `<ListVersionsResult>${versions}</ListVersionsResult>` };
    if (method !== "PUT") return undefined;
    objects.set(url.pathname, body);
    return { status: 200, headers: { etag: '"e"' } };
  });
  assert.equal(await store.write(bytes("a")), true);
  assert.equal(await store.write(bytes("b")), false, "the look before it keeps what is there");
  assert.deepEqual([...objects.values()].map(String), [String(utf8("a"))]);
  await store.remove({ isPermanent: true });
  assert.equal(asked.filter((line) => line.startsWith("DELETE")).length, 1);
});

test("Cloudflare's servers get parts of one size, no sums of newer kinds, and are not asked for versions twice", async (t) => {
  const parts: number[] = [];
  const { store, asked } = await storeWith(t, ({ method, url, headers, body }) => {
    const unknown = Object.keys(headers).find((name) => /^x-amz-(sdk-)?checksum|^x-amz-trailer/.test(name));
    if (unknown !== undefined || headers["content-encoding"] === "aws-chunked")
      return { status: 501, body: errorOf("NotImplemented") };
    if (url.searchParams.has("versions")) return { status: 501, body: errorOf("NotImplemented") };
    if (method === "PUT" && url.searchParams.has("partNumber")) parts.push(body.length);
    if (method === "PUT") return { status: 200, headers: { etag: '"e"' } };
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
  assert.equal(asked.filter((line) => line.includes("versions")).length, 1);
});

test("a write leaves no listener on the signal, which would keep its bytes in memory", async (t) => {
  const { signal } = new AbortController();
  const { store } = await storeWith(t, () => undefined, signal);
  for (const name of ["1", "2", "3"]) assert.equal(await store.extendedBy(name).write(bytes(name)), true);
  await eventually(
    "the requests are closed",
    async () => getEventListeners(signal, "abort").length === 0,
    10_000,
  );
});

const failure = (status: number, code: string): Answer => ({ status, body: errorOf(code) });

async function readAll(store: ArtifactStore): Promise<void> {
  for await (const _ of store.read());
}

test("the probe detects whether the server rejects a second create, and deletes its file", async (t) => {
  const secondPuts: readonly (readonly [Answer, boolean])[] = [
    [failure(412, "PreconditionFailed"), true],
    [failure(403, "RetentionPolicyNotMet"), true],
    [{ status: 200 }, false],
    [failure(501, "NotImplemented"), false],
  ];
  for (const [response, isExclusive] of secondPuts) {
    const { store, objects } = await storeWith(t, ({ method }) =>
      method === "PUT" && objects.size > 0 ? response : undefined,
    );
    assert.deepEqual(await store.probe(), { isExclusive, modifiedMs: serverTimeMs });
    assert.equal(objects.size, 0);
  }
});

test("the probe succeeds without the permission to delete, and fails without the permission to write", async (t) => {
  const denying = (denied: string) =>
    storeWith(t, ({ method }) => (method === denied ? failure(403, "AccessDenied") : undefined));
  assert.equal((await (await denying("DELETE")).store.probe()).isExclusive, true);
  await assert.rejects((await denying("PUT")).store.probe(), isRejectedCredentials);
});

test("after the probe has seen a conditional write work, a small write is one request", async (t) => {
  const { store, asked } = await storeWith(t, () => undefined);
  await store.extendedBy("probe").probe();
  asked.length = 0;
  assert.equal(await store.extendedBy("1").write(bytes("a")), true);
  assert.equal(await store.extendedBy("1").write(bytes("b")), false);
  assert.equal(await store.extendedBy("1").write([new Uint8Array(17 << 20)]), false);
  assert.deepEqual(asked, ["PUT ", "PUT ", "HEAD "]);
});

test("after the probe, a server that ignores conditions still does not overwrite a file", async (t) => {
  const { store, objects } = await storeWith(t, ({ method, url, body }) => {
    if (method !== "PUT") return undefined;
    objects.set(url.pathname, body);
    return { status: 200 };
  });
  await store.extendedBy("probe").probe();
  assert.equal(await store.write(bytes("a")), true);
  assert.equal(await store.write(bytes("b")), false);
});

test("a write that loses a race in a locked bucket reports that the file exists", async (t) => {
  const { store, objects } = await storeWith(t, ({ method, url }) => {
    if (method !== "PUT") return undefined;
    objects.set(url.pathname, utf8("of the other writer"));
    return failure(403, "AccessDenied");
  });
  assert.equal(await store.write(bytes("a")), false);
});

test("a write that finds the file closes its source", async (t) => {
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

test("deleting a file is one request, and deleting a folder is none", async (t) => {
  const { store, asked } = await storeWith(t, () => undefined);
  await store.remove();
  await store.extendedBy("/").remove();
  assert.deepEqual(asked, ["DELETE "]);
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
    const { store, asked } = await storeWith(t, ({ url: { searchParams } }) => {
      if (searchParams.get("versionId") === "locked") return failure(403, "AccessDenied");
      const body = `<ListVersionsResult>${marker}${listed}</ListVersionsResult>`;
      return searchParams.has("versions") ? { status: 200, body } : undefined;
    });
    await store.remove({ isPermanent: true });
    assert.deepEqual(
      asked.flatMap((line) => /versionId=(\w+)/.exec(line)?.[1] ?? []),
      deleted,
    );
  }
});

test("multipart uploads below the folder are aborted after a day by the server's clock", async (t) => {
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

test("wrong and expired credentials are told apart from other errors", async (t) => {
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
    const requests = [() => readAll(store), () => store.write(bytes("a")), () => store.list().next()];
    for (const request of requests)
      await assert.rejects(request, (error: Error) => isRejectedCredentials(error) === isRejected, code);
  }
});

test("an expired session token is recognized in the response to a HEAD, which has no body", async (t) => {
  const { store } = await storeWith(t, () => failure(400, "ExpiredToken"));
  for (const request of [() => store.exists(), () => store.write(bytes("a")), () => store.modifiedMs()]) {
    const error = (await request().catch((thrown: unknown) => thrown)) as Error;
    assert.match(error.message, /session token may have expired/);
    assert.equal(isRejectedCredentials(error), true);
    assert.equal(isRejectedCredentials(new Error("wrapped", { cause: error })), true);
  }
});

test("an object in Glacier counts as missing, and a missing bucket does not", async (t) => {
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

test("the region is learned once for all files, also by concurrent requests", async (t) => {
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

test("a manifest in Glacier is a problem of that snapshot, and does not fail the listing", async (t) => {
  const files = ["a.db/1.db", "a.db/1.db.manifest.json"].map(
    (key) => `<Contents><Key>${key}</Key></Contents>`,
  );
  const { store } = await storeWith(t, ({ method, url }) => {
    if (url.searchParams.has("list-type"))
      return { status: 200, body: `<ListBucketResult>${files.join("")}</ListBucketResult>` };
    return method === "HEAD" ? { status: 200 } : failure(403, "InvalidObjectState");
  });
  const [listed] = await listSnapshots(store.extendedBy("/"));
  assert.match(listed?.problem ?? "", /1\.db\.manifest\.json is archived/);
});
