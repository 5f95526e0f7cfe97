// Google's identities, against mocks of its token services and of the metadata server on loopback.

import assert from "node:assert/strict";
import { generateKeyPairSync, verify } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { inspect } from "node:util";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { timeoutsMs } from "../agents.ts";
import { openStore, parseLocation } from "../location.ts";
import { type ArtifactStore, isRejectedCredentials } from "../store.ts";
import { failureOf, type MockResponse, type Rule, startMock, startProxyTo } from "../testing/mock-server.ts";

const storageHost = "storage.googleapis.com";
const stored: MockResponse = { status: 200, body: { name: "a" } };
const token = (value: string): MockResponse => ({
  status: 200,
  body: { access_token: value, expires_in: 3600 },
});
const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
const serviceAccount = {
  type: "service_account",
  client_email: "backups@project.invalid",
  private_key: privateKey.export({ type: "pkcs8", format: "pem" }),
};

const federationWith = (file: string, token_url = "https://sts.googleapis.com/v1/token") => ({
  type: "external_account",
  audience: "pool",
  subject_token_type: "urn:ietf:params:oauth:token-type:jwt",
  token_url,
  credential_source: { file },
});

/** Serves the public cloud's names behind a proxy. `issue` responds to token requests, also as the metadata server. */
async function cloudWith(t: TestContext, issue: Rule) {
  const hosts = [storageHost, "oauth2.googleapis.com", "sts.googleapis.com", "iamcredentials.googleapis.com"];
  const mock = await startMock(
    t,
    (request) => (request.url.host === storageHost ? stored : issue(request)),
    hosts,
  );
  const metadata = await startMock(t, issue);
  const proxy = await startProxyTo(t, mock);
  const dir = scratchDir(t);
  return {
    metadata,
    dir,
    fileWith(content: string | object, name = "credentials.json"): string {
      const isRaw = typeof content === "string" || content instanceof Uint8Array;
      writeFileSync(join(dir, name), isRaw ? content : JSON.stringify(content));
      return join(dir, name);
    },
    open(variables: Readonly<Record<string, string>> = {}, gcsEndpoint?: string): Promise<ArtifactStore> {
      const GCE_METADATA_HOST = `127.0.0.1:${metadata.port}`;
      process.env = { HTTPS_PROXY: proxy, HTTP_PROXY: proxy, GCE_METADATA_HOST, ...variables };
      const s3 = { endpoint: undefined, region: "", isPathStyle: false };
      return openStore(parseLocation("gs://backups/a", { s3, gcsEndpoint }));
    },
    authorizations: () =>
      mock.requests.filter(({ url }) => url.host === storageHost).map(({ headers }) => headers.authorization),
    forms: () =>
      mock.requests
        .filter(({ url }) => url.host !== storageHost)
        .map(({ body }) => new URLSearchParams(String(body))),
  };
}

test("workload identity asks the metadata server without the proxy, waits for it to start, and keeps its token", async (t) => {
  const responses: ReturnType<Rule>[] = ["drop", { status: 503 }];
  const cloud = await cloudWith(t, () => responses.shift() ?? token("workload"));
  const store = await cloud.open();
  await store.exists();
  await store.exists();
  assert.deepEqual(cloud.authorizations(), ["Bearer workload", "Bearer workload"]);
  assert.deepEqual(
    cloud.metadata.requests.map(({ url, headers }) => `${url.pathname} ${headers["metadata-flavor"]}`),
    Array(3).fill("/computeMetadata/v1/instance/service-accounts/default/token Google"),
  );
});

test("passes on why the metadata server has rejected the Pod's identity", async (t) => {
  const cloud = await cloudWith(t, () => ({ status: 403, body: "Unable to generate access token\nmore" }));
  const error = await failureOf((await cloud.open()).exists());
  assert.match(error.message, /gave no token: Unable to generate access token \(HTTP 403\)$/);
  assert.ok(isRejectedCredentials(error));
});

test("a service account's key signs the token request, which goes through the proxy", async (t) => {
  const cloud = await cloudWith(t, () => token("signed"));
  const store = await cloud.open({ GOOGLE_APPLICATION_CREDENTIALS: cloud.fileWith(serviceAccount) });
  await store.exists();
  await store.exists();
  const [form, ...more] = cloud.forms();
  const [header, claims = "", signature = ""] = form?.get("assertion")?.split(".") ?? [];
  assert.ok(
    verify("sha256", Buffer.from(`${header}.${claims}`), publicKey, Buffer.from(signature, "base64url")),
  );
  const { iss, scope } = JSON.parse(String(Buffer.from(claims, "base64url")));
  assert.deepEqual(
    [iss, scope],
    [serviceAccount.client_email, "https://www.googleapis.com/auth/devstorage.read_write"],
  );
  assert.deepEqual([more, cloud.authorizations()], [[], ["Bearer signed", "Bearer signed"]]);
});

test("workload identity federation exchanges the token of another cluster", async (t) => {
  const cloud = await cloudWith(t, () => token("federated"));
  const file = cloud.fileWith(federationWith(cloud.fileWith("subject", "token")));
  const store = await cloud.open({ GOOGLE_APPLICATION_CREDENTIALS: file });
  await store.exists();
  await store.exists();
  assert.deepEqual(
    cloud.forms().map((form) => form.get("subject_token")),
    ["subject"],
  );
  assert.deepEqual(cloud.authorizations(), ["Bearer federated", "Bearer federated"]);
});

const impersonationOf = (source_credentials: object) => ({
  type: "impersonated_service_account",
  source_credentials,
  service_account_impersonation_url:
    "https://iamcredentials.googleapis.com/v1/serviceAccounts/a:generateAccessToken",
});

/** A response that both the token services and an impersonation accept. */
function anyToken(): MockResponse {
  const expireTime = new Date(Date.now() + 3_600_000).toISOString();
  return { status: 200, body: { access_token: "a", expires_in: 3600, accessToken: "a", expireTime } };
}

test("the credentials and the token file that they name may be UTF-16, and nothing is printed", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const cloud = await cloudWith(t, anyToken);
  const utf16 = (text: string) => Buffer.from(`\ufeff${text}\r\n`, "utf16le");
  const plain = federationWith(cloud.fileWith(utf16("subject"), "token"));
  const credential_source = {
    file: cloud.fileWith(utf16('{"id": "subject"}').swap16(), "token.json"),
    format: { type: "json", subject_token_field_name: "id" },
  };
  for (const content of [plain, { ...plain, credential_source }, impersonationOf(plain)]) {
    const file = cloud.fileWith(utf16(JSON.stringify(content)));
    await (await cloud.open({ GOOGLE_APPLICATION_CREDENTIALS: file })).exists();
  }
  assert.deepEqual(
    cloud.forms().flatMap((form) => form.getAll("subject_token")),
    ["subject", "subject", "subject"],
  );
  assert.equal(warn.mock.callCount(), 0);
});

test("the error names a credentials file or a token file that cannot be used", async (t) => {
  const cloud = await cloudWith(t, anyToken);
  const latin1 = cloud.fileWith(Buffer.from('{"type": "café"}', "latin1"), "latin1");
  const [empty, missing] = [cloud.fileWith("", "empty"), join(cloud.dir, "missing")];
  for (const [file, reason] of [
    [latin1, `${latin1}: line 1: the bytes are not valid UTF-8`],
    [cloud.fileWith(federationWith(latin1), "1"), `${latin1}: line 1: the bytes are not valid UTF-8`],
    [cloud.fileWith(federationWith(empty), "2"), `${empty} has no token`],
    [cloud.fileWith(federationWith(missing), "3"), missing],
  ] as const) {
    const error = await failureOf((await cloud.open({ GOOGLE_APPLICATION_CREDENTIALS: file })).exists());
    assert.ok(error.message.includes(reason), error.message);
    assert.ok(isRejectedCredentials(error));
  }
  assert.deepEqual(cloud.forms(), []);
});

test("uses the login of gcloud, and does not show its refresh token once that is revoked", async (t) => {
  const cloud = await cloudWith(t, () => ({ status: 400, body: { error: "invalid_grant" } }));
  const login = {
    type: "authorized_user",
    client_id: "id",
    client_secret: "hunter2",
    refresh_token: "hunter2",
  };
  cloud.fileWith(login, "application_default_credentials.json");
  const error = await failureOf((await cloud.open({ CLOUDSDK_CONFIG: cloud.dir })).exists());
  assert.equal(cloud.forms()[0]?.get("refresh_token"), "hunter2");
  assert.match(error.message, /invalid_grant/);
  assert.ok(isRejectedCredentials(error));
  assert.doesNotMatch(inspect(error, { depth: 10 }), /hunter2/);
});

test("a malformed file is rejected without its content, and the metadata server is not asked instead", async (t) => {
  const cloud = await cloudWith(t, () => token("node"));
  for (const file of [
    cloud.fileWith('{"private_key": hunter2}', "broken"),
    cloud.fileWith({ ...serviceAccount, private_key: "hunter2" }, "no-key"),
    cloud.fileWith({ type: "service_account", private_key: "hunter2" }, "no-email"),
    join(cloud.dir, "missing"),
    JSON.stringify({ ...serviceAccount, private_key: "hunter2" }),
    `hunter2${btoa(JSON.stringify(serviceAccount))}`,
  ]) {
    const error = await failureOf((await cloud.open({ GOOGLE_APPLICATION_CREDENTIALS: file })).exists());
    assert.ok(isRejectedCredentials(error), error.message);
    assert.doesNotMatch(inspect(error, { depth: 10 }), /hunter2/);
  }
  assert.equal(cloud.metadata.requests.length, 0);
});

test("an outage of the token service does not count as rejected credentials", async (t) => {
  const cloud = await cloudWith(t, () => "drop");
  const store = await cloud.open({ GOOGLE_APPLICATION_CREDENTIALS: cloud.fileWith(serviceAccount) });
  assert.ok(!isRejectedCredentials(await failureOf(store.exists())));
});

test("a token request is repeated if the service is busy, for every kind of file", async (t) => {
  const busy: MockResponse[] = [];
  const cloud = await cloudWith(t, () => busy.shift() ?? anyToken());
  const federation = federationWith(cloud.fileWith("subject", "token"));
  for (const [content, status] of [
    [serviceAccount, 503],
    [federation, 429],
    [impersonationOf(federation), 408],
  ] as const) {
    busy.push({ status });
    const store = await cloud.open({ GOOGLE_APPLICATION_CREDENTIALS: cloud.fileWith(content) });
    assert.equal(await store.exists(), true, content.type);
  }
});

test("no token goes to an http:// endpoint", async (t) => {
  const cloud = await cloudWith(t, () => token("workload"));
  const plain = await startMock(t, () => ({ status: 401 }));
  const store = await cloud.open({ NO_PROXY: "127.0.0.1" }, plain.url);
  await assert.rejects(store.exists(), /an http:\/\/ endpoint gets no credentials/);
  assert.deepEqual(
    [cloud.metadata.requests.length, plain.requests[0]?.headers.authorization],
    [0, undefined],
  );
});

test("a token request without a response times out for every kind of file, and the next one succeeds", async (t) => {
  t.mock.property(timeoutsMs, "connectionTimeout", 200);
  let isHanging = true;
  const cloud = await cloudWith(t, () => (isHanging ? "hang" : anyToken()));
  const stores: ArtifactStore[] = [];
  for (const [i, content] of [
    serviceAccount,
    federationWith(cloud.fileWith("subject", "token")),
    impersonationOf(serviceAccount),
  ].entries())
    stores.push(await cloud.open({ GOOGLE_APPLICATION_CREDENTIALS: cloud.fileWith(content, String(i)) }));
  for (const error of await Promise.all(stores.map((store) => failureOf(store.exists()))))
    assert.ok(!isRejectedCredentials(error), error.message);
  isHanging = false;
  t.mock.reset();
  for (const store of stores) assert.equal(await store.exists(), true);
});

test("a token exchange follows the same rules for the proxy as the storage", async (t) => {
  const cloud = await cloudWith(t, () => ({ status: 400 }));
  const direct = await startMock(t, () => token("direct"));
  const file = cloud.fileWith(federationWith(cloud.fileWith("subject", "token"), direct.url));
  await (await cloud.open({ GOOGLE_APPLICATION_CREDENTIALS: file, HTTP_PROXY: "" })).exists();
  assert.deepEqual(cloud.authorizations(), ["Bearer direct"]);
});
