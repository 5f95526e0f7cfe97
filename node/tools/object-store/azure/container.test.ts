// What Azure's documentation describes and Azurite does not do. test/e2e/artifact runs against Azurite.

import assert from "node:assert/strict";
import { buffer } from "node:stream/consumers";
import { beforeEach, type TestContext, test } from "node:test";
import { utf8 } from "../../../lib/bytes.ts";
import { openStore, parseDir } from "../location.ts";
import { partBytes } from "../parts.ts";
import { ColdStorageError, isRejectedCredentials, MissingArtifact, type StoreError } from "../store.ts";
import { failureOf, type MockResponse, namesIn, type Rule, startMock } from "../testing/mock-server.ts";

beforeEach(() => {
  process.env = { AZURE_STORAGE_KEY: btoa("key") };
});

const ok = (status: number, headers = {}, body = ""): MockResponse => ({
  status,
  headers: { "x-ms-request-id": "1", ...headers },
  body,
});
const rejected = (status: number, code: string): MockResponse =>
  ok(
    status,
    { "x-ms-error-code": code },
    `\ufeff<Error><Message>It is ${code}.\nRequestId:1</Message></Error>`,
  );
const page = (blobs: string, next = "") =>
  ok(
    200,
    {},
    `<EnumerationResults><Blobs>${blobs}</Blobs><NextMarker>${next}</NextMarker></EnumerationResults>`,
  );
const blob = (name: string, more = "") => `<Blob><Name>${name}</Name>${more}</Blob>`;

async function dirWith(t: TestContext, rule: Rule) {
  const { url, requests } = await startMock(t, rule);
  const servers = { s3: { endpoint: undefined, region: "", isPathStyle: false }, azureEndpoint: url };
  const dir = await openStore(parseDir("azure://account/backups/p", servers));
  const log = () => requests.map(({ method, url }) => `${method} ${url.pathname}`);
  return { dir, file: dir.extendedBy("a"), requests, log };
}

test("a listing continues after an empty page, and keeps names that look like numbers or markup", async (t) => {
  const pages: Readonly<Record<string, MockResponse>> = {
    first: page("", "2!a+b/="),
    "2!a+b/=": page(blob("p/007") + blob("p/ a&amp;lt;b "), "3"),
    3: page('<Blob><Name Encoded="true">p%2F%EF%BF%BE</Name></Blob>'),
  };
  const { dir } = await dirWith(t, ({ url }) => pages[url.searchParams.get("marker") ?? "first"] ?? ok(400));
  assert.deepEqual(await namesIn(dir), ["007", " a&lt;b ", "\ufffe"]);
});

test("a web page, a truncated listing and a repeated page are errors, and not an empty container", async (t) => {
  const responses = [
    { status: 200, body: "<html></html>" },
    ok(200, {}, "<EnumerationResults><Blobs>"),
    page("", "same"),
    rejected(404, "ContainerNotFound"),
  ];
  for (const response of responses) {
    const { dir } = await dirWith(t, () => response);
    assert.notEqual(((await failureOf(namesIn(dir))) as StoreError).reason, "missing");
  }
});

test("a web server that responds with 200 does not seem to store a file", async (t) => {
  const { file } = await dirWith(t, () => ({ status: 200 }));
  await assert.rejects(file.write([utf8("a")]), /is not from Azure Blob Storage/);
});

test("a missing container is not reported as a missing file", async (t) => {
  const { file } = await dirWith(t, () => rejected(404, "ContainerNotFound"));
  await assert.rejects(file.exists(), /HTTP 404 ContainerNotFound/);
  assert.ok(!((await failureOf(buffer(file.read()))) instanceof MissingArtifact));
});

test("the directories of a hierarchical namespace are neither listed nor read as files", async (t) => {
  const listing = page(
    blob("p/d", "<Properties><ResourceType>directory</ResourceType></Properties>") +
      blob("p/e", "<Metadata><hdi_isfolder>true</hdi_isfolder></Metadata>") +
      blob("p/d/f", "<Properties><ResourceType>file</ResourceType></Properties><Metadata />"),
  );
  const { dir, file } = await dirWith(t, ({ url }) =>
    url.searchParams.has("comp") ? listing : ok(200, { "x-ms-meta-hdi_isfolder": "true" }),
  );
  assert.deepEqual(await namesIn(dir), ["d/f"]);
  assert.equal(await file.exists(), false);
  await assert.rejects(buffer(file.read()), MissingArtifact);
});

test("removes a directory only if Azure has one, and never a file with its name", async (t) => {
  const { dir, log } = await dirWith(t, ({ method, url, headers }) => {
    if (method === "HEAD")
      return ok(200, url.pathname.endsWith("file") ? {} : { "x-ms-meta-hdi_isfolder": "true" });
    if (headers["x-ms-delete-snapshots"] !== undefined)
      assert.fail("Azure rejects this header for a directory");
    return url.pathname.endsWith("full") ? rejected(409, "DirectoryIsNotEmpty") : ok(202);
  });
  for (const name of ["file/", "full/", "empty/"]) await dir.extendedBy(name).remove();
  assert.deepEqual(
    log().filter((line) => line.startsWith("DELETE")),
    ["DELETE /backups/p/full", "DELETE /backups/p/empty"],
  );
});

test("a permanent removal succeeds in an account that has no versions", async (t) => {
  const { file, log } = await dirWith(t, ({ method }) =>
    method === "DELETE" ? ok(202) : rejected(400, "FeatureNotSupportedForHierarchicalNamespaceAccounts"),
  );
  await file.remove({ isPermanent: true });
  assert.deepEqual(log(), ["DELETE /backups/p/a", "GET /backups"]);
});

test("each way in which Azure reports an existing blob makes a write return false", async (t) => {
  for (const response of [
    rejected(409, "BlobAlreadyExists"),
    rejected(412, "ConditionNotMet"),
    rejected(409, "BlobImmutableDueToPolicy"),
    rejected(403, "UnauthorizedBlobOverwrite"),
  ]) {
    const { file } = await dirWith(t, ({ method }) => (method === "PUT" ? response : ok(200)));
    assert.equal(await file.write([utf8("a")]), false);
  }
});

test("a conflict that is not about an existing blob is an error", async (t) => {
  const { file } = await dirWith(t, ({ method }) =>
    method === "PUT" ? rejected(409, "ContainerBeingDeleted") : rejected(404, "BlobNotFound"),
  );
  await assert.rejects(file.write([utf8("a")]), {
    message:
      "writing azure://account/backups/p/a failed: It is ContainerBeingDeleted. (HTTP 409 ContainerBeingDeleted)",
  });
});

test("an upload whose blocks were discarded by another writer's commit returns false", async (t) => {
  let isCommitted = false;
  const { file } = await dirWith(t, ({ method, url }) => {
    if (method === "HEAD") return isCommitted ? ok(200) : rejected(404, "BlobNotFound");
    isCommitted = true;
    return url.searchParams.get("comp") === "block" ? ok(201) : rejected(400, "InvalidBlockList");
  });
  assert.equal(await file.write([new Uint8Array(partBytes)]), false);
});

test("a retried write under an immutability policy recognises its own blob", async (t) => {
  let metadata: object | undefined;
  const { file } = await dirWith(t, ({ method, headers }) => {
    if (method === "HEAD") return ok(200, metadata);
    if (metadata !== undefined) return rejected(409, "BlobImmutableDueToPolicy");
    metadata = Object.fromEntries(Object.entries(headers).filter(([name]) => name.startsWith("x-ms-meta-")));
    return rejected(500, "OperationTimedOut");
  });
  assert.deepEqual([await file.write([utf8("a")]), await file.write([utf8("a")])], [true, false]);
});

test("only invalid credentials and missing permissions count as rejected credentials", async (t) => {
  for (const [status, code, reason, isAboutCredentials] of [
    [403, "AuthenticationFailed", "failed", true],
    [403, "AuthorizationPermissionMismatch", "denied", true],
    [401, "NoAuthenticationInformation", "failed", true],
    [403, "AuthorizationFailure", "denied", false],
    [409, "BlobImmutableDueToLegalHold", "denied", false],
  ] as const) {
    const { file } = await dirWith(t, () => rejected(status, code));
    const error = (await failureOf(file.remove())) as StoreError;
    assert.deepEqual([error.reason, isRejectedCredentials(error)], [reason, isAboutCredentials], code);
  }
});

test("a blob that is being rehydrated cannot be read yet", async (t) => {
  const { file } = await dirWith(t, () => rejected(409, "BlobBeingRehydrated"));
  await assert.rejects(buffer(file.read()), ColdStorageError);
});

test("a download that is cut off is an error", async (t) => {
  const { file } = await dirWith(t, () => ({
    ...ok(200, { "content-length": "10" }, "half"),
    isCutOff: true,
  }));
  await assert.rejects(buffer(file.read()), /reading azure:\/\/account\/backups\/p\/a failed/);
});
