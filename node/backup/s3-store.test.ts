// Stores that speak S3 differ: each mock answers as the documentation of one of them says. A real server is in
// test/e2e/artifact.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { getEventListeners } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { concatBytes, utf8 } from "../lib/bytes.ts";
import { eventually } from "../lib/testing/eventually.ts";
import { S3Store } from "./s3-store.ts";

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
    if (method === "DELETE") return { status: 204 };
    return found === undefined ? { status: 404, body: errorOf("NoSuchKey") } : { status: 200 };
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
  const at = { kind: "s3", bucket: "backups", key: "a.db" } as const;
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
  await store.remove();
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
  await store.remove();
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
  await store.remove();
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
  await store.remove();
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
