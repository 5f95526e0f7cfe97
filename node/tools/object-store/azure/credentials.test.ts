// Azure's identities, against mocks of Microsoft Entra ID and of the metadata server on loopback.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { inspect } from "node:util";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { openStore, parseLocation } from "../location.ts";
import { type ArtifactStore, isRejectedCredentials } from "../store.ts";
import { failureOf, type MockResponse, type Rule, startMock, startProxyTo } from "../testing/mock-server.ts";

const blobHost = "account.blob.core.windows.net";
const authority = "login.microsoftonline.com";
const stored: MockResponse = { status: 200, headers: { "x-ms-request-id": "1" } };
const token = (value: string, seconds = 3600): MockResponse => ({
  status: 200,
  body: { token_type: "Bearer", access_token: value, expires_in: seconds },
});

/** Serves the public cloud's names behind a proxy. `issue` responds to token requests. */
async function cloudWith(t: TestContext, issue: Rule) {
  const mock = await startMock(t, (request) => (request.url.host === blobHost ? stored : issue(request)), [
    blobHost,
    authority,
  ]);
  const HTTPS_PROXY = await startProxyTo(t, mock);
  const to = (host: string) => mock.requests.filter(({ url }) => url.host === host);
  return {
    open(variables: Readonly<Record<string, string>>, azureEndpoint?: string): Promise<ArtifactStore> {
      process.env = { HTTPS_PROXY, PATH: scratchDir(t), ...variables };
      const s3 = { endpoint: undefined, region: "", isPathStyle: false };
      return openStore(parseLocation("azure://account/backups/a", { s3, azureEndpoint }));
    },
    blobRequests: () => to(blobHost),
    authorizations: () => to(blobHost).map(({ headers }) => headers.authorization),
    tokenRequests: () =>
      to(authority).map(({ url, body }) => ({ url, form: new URLSearchParams(String(body)) })),
  };
}

const application = { AZURE_CLIENT_ID: "client", AZURE_TENANT_ID: "tenant" };

test("workload identity exchanges the current ServiceAccount token, also for a renewal", async (t) => {
  const lifetimes = [1, 3600];
  const cloud = await cloudWith(t, () => token(`access-${lifetimes.length}`, lifetimes.shift()));
  const file = join(scratchDir(t), "token");
  const store = await cloud.open({
    ...application,
    AZURE_FEDERATED_TOKEN_FILE: file,
    AZURE_AUTHORITY_HOST: `https://${authority}/`,
  });
  for (const text of ["first", "second", "third"]) {
    // PowerShell saves a token as UTF-16.
    writeFileSync(file, `\ufeff${text}\r\n`, text === "second" ? "utf16le" : "utf8");
    await Promise.all([store.exists(), store.exists()]);
  }
  assert.deepEqual(
    cloud
      .tokenRequests()
      .map(({ url, form }) => [url.pathname, form.get("client_id"), form.get("client_assertion")]),
    ["first", "second"].map((text) => ["/tenant/oauth2/v2.0/token", "client", text]),
  );
  assert.equal(cloud.tokenRequests()[0]?.form.get("scope"), "https://storage.azure.com/.default");
  assert.deepEqual(
    cloud.authorizations(),
    [2, 2, 1, 1, 1, 1].map((n) => `Bearer access-${n}`),
  );
});

test("a rejected client secret counts as rejected credentials, and is not in the error", async (t) => {
  const body = {
    error: "invalid_client",
    error_description: "AADSTS7000215: The secret is invalid. Trace ID: 1",
  };
  const cloud = await cloudWith(t, () => ({ status: 401, body }));
  const error = await failureOf(
    (await cloud.open({ ...application, AZURE_CLIENT_SECRET: "hunter2\n" })).exists(),
  );
  assert.equal(cloud.tokenRequests()[0]?.form.get("client_secret"), "hunter2");
  assert.match(error.message, /Microsoft Entra ID gave no token: .*AADSTS7000215/);
  assert.ok(isRejectedCredentials(error));
  assert.doesNotMatch(inspect(error, { depth: 10 }), /hunter2/);
});

test("a failure of the identity provider does not count as rejected credentials, and is not cached", async (t) => {
  const responses: MockResponse[] = [{ status: 501, body: "<html></html>" }];
  const cloud = await cloudWith(t, () => responses.shift() ?? token("access"));
  const store = await cloud.open({ ...application, AZURE_CLIENT_SECRET: "secret" });
  const error = await failureOf(store.exists());
  assert.match(error.message, /HTTP 501/);
  assert.ok(!isRejectedCredentials(error));
  assert.equal(await store.exists(), true);
});

test("a managed identity is used only on request, without the proxy, and after the retries that its server asks for", async (t) => {
  const { setTimeout: later } = globalThis;
  // MSAL pauses for up to 10 s.
  t.mock.method(globalThis, "setTimeout", (run: () => void, delayMs: number, ...args: []) =>
    later(run, delayMs <= 10_000 ? 0 : delayMs, ...args),
  );
  const failures = [410, 410, 410, 410, 404, 503].map((status) => ({ status }));
  const expires_on = Math.floor(Date.now() / 1000) + 86_400;
  const body = { access_token: "managed", expires_on, token_type: "Bearer" };
  const metadata = await startMock(t, () => failures.shift() ?? { status: 200, body });
  const cloud = await cloudWith(t, () => ({ status: 400 }));
  const variables = {
    AZURE_POD_IDENTITY_AUTHORITY_HOST: metadata.url,
    AZURE_CLIENT_ID: "client",
    HTTP_PROXY: await startProxyTo(t, metadata),
  };
  await assert.rejects((await cloud.open(variables)).exists(), /found no credentials for Azure/);
  assert.equal(metadata.requests.length, 0);
  await (await cloud.open({ ...variables, AZURE_TOKEN_CREDENTIALS: "ManagedIdentityCredential" })).exists();
  assert.deepEqual(
    metadata.requests.map(({ url, headers }) => [url.searchParams.get("client_id"), headers["metadata"]]),
    Array(7).fill(["client", "true"]),
  );
  assert.deepEqual(cloud.authorizations(), ["Bearer managed"]);
});

test("uses the login of the Azure CLI, and passes on why it has none", async (t) => {
  const cloud = await cloudWith(t, () => ({ status: 400 }));
  const PATH = scratchDir(t);
  const script = `[ "$USER" ] || { echo "ERROR: Please run 'az login'" >&2; exit 1; }; echo '{"accessToken": "cli"}'`;
  writeFileSync(join(PATH, "az"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  await assert.rejects((await cloud.open({ PATH })).exists(), /Please run 'az login'/);
  await (await cloud.open({ PATH, USER: "me" })).exists();
  assert.deepEqual(cloud.authorizations(), ["Bearer cli"]);
});

test("accepts a shared access signature as the portal and the CLI print it", async (t) => {
  const cloud = await cloudWith(t, () => ({ status: 400 }));
  const query = "sv=2021-08-06&sig=a%2Bb%3D";
  for (const sas of [query, `?${query}\n`, `https://${blobHost}/backups?${query}`])
    await (await cloud.open({ AZURE_STORAGE_SAS_TOKEN: sas })).exists();
  assert.deepEqual(new Set(cloud.blobRequests().map(({ url }) => url.search)), new Set([`?${query}`]));
});

test("malformed credentials are rejected without their value, and no token goes to an http:// endpoint", async (t) => {
  const cloud = await cloudWith(t, () => token("access"));
  const plain = await startMock(t, () => stored);
  for (const [variables, expected] of [
    [{ AZURE_STORAGE_KEY: "AccountName=a;AccountKey=hunter2" }, /is not an account key/],
    [{ AZURE_STORAGE_SAS_TOKEN: "hunter2" }, /is not a shared access signature/],
    [{ ...application, AZURE_CLIENT_SECRET: "hunter2" }, /an http:\/\/ endpoint needs AZURE_STORAGE_KEY/],
  ] as const) {
    const error = await failureOf((await cloud.open(variables, plain.url)).exists());
    assert.match(error.message, expected);
    assert.doesNotMatch(inspect(error), /hunter2/);
  }
  assert.equal(plain.requests.length, 0);
});

test("an error does not show the signature, even if the server repeats it", async (t) => {
  const cloud = await cloudWith(t, () => ({ status: 400 }));
  const echo = await startMock(t, ({ url }) => ({
    status: 403,
    body: `<Error><Message>Rejected ${url.href.replaceAll("&", "&amp;")}</Message></Error>`,
  }));
  const store = await cloud.open({ AZURE_STORAGE_SAS_TOKEN: "sv=1&sig=hunter2" }, echo.url);
  const error = await failureOf(store.remove());
  assert.match(error.message, /Rejected .*sig=REDACTED/);
  assert.doesNotMatch(inspect(error), /hunter2/);
});

test("a token in place of its file's path is not printed", async (t) => {
  const cloud = await cloudWith(t, () => token("access"));
  const error = await failureOf(
    (await cloud.open({ ...application, AZURE_FEDERATED_TOKEN_FILE: "hunter2" })).exists(),
  );
  assert.match(error.message, /AZURE_FEDERATED_TOKEN_FILE.*ENOENT/);
  assert.doesNotMatch(inspect(error), /hunter2/);
});
