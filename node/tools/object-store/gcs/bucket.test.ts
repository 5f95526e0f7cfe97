// What Google's documentation describes and fake-gcs-server does not do. test/e2e/artifact runs against that emulator.

import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { beforeEach, type TestContext, test } from "node:test";
import { inspect } from "node:util";
import { utf8 } from "../../../lib/bytes.ts";
import { openStore, parseDir } from "../location.ts";
import { partBytes } from "../parts.ts";
import { isRejectedCredentials, MissingArtifact, type StoreError } from "../store.ts";
import {
  failureOf,
  type MockRequest,
  type MockResponse,
  namesIn,
  type Rule,
  startMock,
} from "../testing/mock-server.ts";

beforeEach(() => {
  process.env = {};
});

const rejected = (status: number, reason: string, message: string): MockResponse => ({
  status,
  body: { error: { message, errors: [{ reason }] } },
});
const noObject = rejected(404, "notFound", "No such object: backups/p/a");
const page = (fields: object): MockResponse => ({
  status: 200,
  body: { kind: "storage#objects", ...fields },
});

async function dirWith(t: TestContext, rule: Rule, stop?: AbortSignal) {
  const { url, requests } = await startMock(t, rule);
  const servers = { s3: { endpoint: undefined, region: "", isPathStyle: false }, gcsEndpoint: url };
  const dir = await openStore(parseDir("gs://backups/p", servers), stop);
  return { dir, file: dir.extendedBy("a"), requests };
}

/** A session that stores at most `keptBytes` of each request, ignores bytes that it has, and checks the final hash. */
class Session {
  content = Buffer.alloc(0);
  isCancelled = false;
  readonly #keptBytes: number;

  constructor(keptBytes = Infinity) {
    this.#keptBytes = keptBytes;
  }

  respond({ method, headers, body }: MockRequest): MockResponse {
    if (method === "GET") return noObject;
    if (method === "POST")
      return { status: 200, headers: { location: "https://elsewhere.invalid/o?upload_id=hunter2" } };
    if (method === "DELETE") {
      this.isCancelled = true;
      return { status: 499 };
    }
    const [, start = "0", total] =
      /^bytes (?:\*|(\d+)-\d+)\/(.+)$/.exec(headers["content-range"] ?? "") ?? [];
    if (Number(start) > this.content.length) return rejected(400, "invalid", "The upload has a gap.");
    const fresh = body.subarray(this.content.length - Number(start)).subarray(0, this.#keptBytes);
    this.content = Buffer.concat([this.content, fresh]);
    const size = this.content.length;
    if (String(size) !== total)
      return { status: 308, headers: size === 0 ? {} : { range: `bytes=0-${size - 1}` } };
    const isIntact =
      headers["x-goog-hash"] === `md5=${createHash("md5").update(this.content).digest("base64")}`;
    return isIntact
      ? { status: 200, body: { name: "p/a", size: total } }
      : rejected(400, "invalid", "Wrong hash.");
  }
}

const large = randomBytes(partBytes + (7 << 20));

test("an upload continues where the service has stopped storing, also after lost responses", async (t) => {
  const session = new Session(6 << 20);
  let puts = 0;
  const { file } = await dirWith(t, (request) => {
    const response = session.respond(request);
    return request.method === "PUT" && ++puts % 3 === 1 ? "drop" : response;
  });
  assert.equal(await file.write([large]), true);
  assert.ok(session.content.equals(large));
});

test("an upload that makes no progress fails, and is cancelled", async (t) => {
  const session = new Session(0);
  const { file } = await dirWith(t, (request) => session.respond(request));
  await assert.rejects(file.write([large]), /the server stores no more than 0 bytes/);
  assert.ok(session.isCancelled);
});

test("a stop cancels the upload before it creates the object", async (t) => {
  const session = new Session();
  const stop = new AbortController();
  const rule: Rule = (request) => {
    if (request.method === "PUT") stop.abort(new Error("stopped"));
    return session.respond(request);
  };
  const { file, requests } = await dirWith(t, rule, stop.signal);
  await assert.rejects(file.write([large]), /writing gs:\/\/backups\/p\/a failed/);
  assert.deepEqual(
    requests.map(({ method }) => method),
    ["GET", "POST", "PUT", "DELETE"],
  );
});

test("the error for an expired session does not show the session's ID", async (t) => {
  const session = new Session();
  const { file } = await dirWith(t, (request) =>
    request.method === "PUT"
      ? rejected(410, "gone", `${request.url.search} is gone`)
      : session.respond(request),
  );
  const error = await failureOf(file.write([large]));
  assert.match(error.message, /is gone \(HTTP 410 gone\)/);
  assert.doesNotMatch(inspect(error), /hunter2/);
});

test("a listing continues after an empty page, and leaves out the placeholders of folders", async (t) => {
  const pages: Readonly<Record<string, MockResponse>> = {
    first: page({ nextPageToken: "a+b=" }),
    "a+b=": page({ items: [{ name: "p/d/" }, { name: "p/d/f" }] }),
  };
  const { dir } = await dirWith(
    t,
    ({ url }) => pages[url.searchParams.get("pageToken") ?? "first"] ?? noObject,
  );
  assert.deepEqual(await namesIn(dir), ["d/f"]);
});

test("a web page is neither an empty bucket nor a stored file", async (t) => {
  const { dir, file } = await dirWith(t, () => ({ status: 200, body: "<html></html>" }));
  await assert.rejects(namesIn(dir), /is not from Google Cloud Storage/);
  await assert.rejects(file.write([utf8("a")]), /is not from Google Cloud Storage/);
  await assert.rejects(file.exists(), /is not from Google Cloud Storage/);
  await assert.rejects(buffer(file.read()), /is not from Google Cloud Storage/);
  await assert.rejects(file.remove(), /is not from Google Cloud Storage/);
});

test("a removal fails on a server that does not know the path", async (t) => {
  const { file } = await dirWith(t, () => ({ status: 404, body: "Not Found" }));
  await assert.rejects(file.remove(), /HTTP 404/);
});

test("tells a missing object from a missing bucket, also in the plain text of a download", async (t) => {
  const readWith = async (body: string) => {
    const { file } = await dirWith(t, () => ({ status: 404, body }));
    return failureOf(buffer(file.read()));
  };
  assert.ok((await readWith("No such object: backups/p/a")) instanceof MissingArtifact);
  assert.match((await readWith("The specified bucket does not exist.")).message, /bucket does not exist/);
  const { dir } = await dirWith(t, () => rejected(404, "notFound", "Not Found"));
  await assert.rejects(namesIn(dir), { reason: "denied" });
});

test("a retention policy denies a removal, but does not count as rejected credentials", async (t) => {
  for (const [reason, isAboutCredentials] of [
    ["retentionPolicyNotMet", false],
    ["objectUnderActiveHold", false],
    ["forbidden", true],
  ] as const) {
    const { file } = await dirWith(t, () => rejected(403, reason, "No."));
    const error = (await failureOf(file.remove())) as StoreError;
    assert.deepEqual([error.reason, isRejectedCredentials(error)], ["denied", isAboutCredentials], reason);
  }
});

test("a write returns false if a policy rejects it because the object exists", async (t) => {
  const { file } = await dirWith(t, ({ method }) =>
    method === "POST"
      ? rejected(403, "retentionPolicyNotMet", "No.")
      : { status: 200, body: { name: "p/a" } },
  );
  assert.equal(await file.write([utf8("a")]), false);
});

test("a file's time is that of its content, and not of a later change of its storage class", async (t) => {
  const body = { name: "p/a", timeCreated: "2020-01-10T00:00:00Z", updated: "2020-03-01T00:00:00Z" };
  const { file } = await dirWith(t, () => ({ status: 200, body }));
  assert.equal(await file.modifiedMs(), Date.UTC(2020, 0, 10));
});
