// The same responses, with which no service has explained anything, for all three kinds of bucket.

import assert from "node:assert/strict";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { utf8 } from "../../../lib/bytes.ts";
import { openStore, parseLocation } from "../location.ts";
import { isRejectedCredentials, isUnlistable, StoreError } from "../store.ts";
import { failureOf, type MockResponse, namesIn, type Rule, startMock } from "../testing/mock-server.ts";

process.env = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret", AZURE_STORAGE_KEY: btoa("key") };

/** Returns each service's response with an error code. */
const services: Readonly<Record<string, (status: number, code: string, text?: string) => MockResponse>> = {
  "s3://backups/a": (status, code) => ({ status, body: `<Error><Code>${code}</Code></Error>` }),
  "azure://account/backups/a": (status, code) => ({ status, headers: { "x-ms-error-code": code } }),
  "gs://backups/a": (status, reason, message = reason) => ({
    status,
    body: { error: { message, errors: [{ reason }] } },
  }),
};

async function fileWith(t: TestContext, uri: string, rule: Rule) {
  const { url } = await startMock(t, rule);
  const s3 = { endpoint: url, region: "us-east-1", isPathStyle: true };
  return openStore(parseLocation(uri, { s3, azureEndpoint: url, gcsEndpoint: url }));
}

const page = { headers: { "content-type": "text/html", etag: '"page"' }, body: "<html><p>Hello</p></html>" };
const foreignResponses: readonly MockResponse[] = [
  { status: 200 },
  { status: 200, body: "OK" },
  { status: 200, ...page },
  { status: 302, headers: { location: "/login" } },
  { status: 403, ...page },
  { status: 404 },
  { status: 404, body: "Not Found" },
  { status: 404, body: { error: { message: "Not Found" } } },
  { status: 409 },
  { status: 412 },
  { status: 501 },
];

for (const [uri, rejected] of Object.entries(services)) {
  test(`${uri}: a response that is not the service's fails every request, and shows nothing about the file`, async (t) => {
    let response: MockResponse = { status: 200 };
    const file = await fileWith(t, uri, () => response);
    const requests = {
      exists: () => file.exists(),
      read: () => buffer(file.read()),
      write: () => file.write([utf8("a")]),
      replace: () => file.replace(utf8("a")),
      remove: () => file.remove(),
      modifiedMs: () => file.modifiedMs(),
      list: () => namesIn(file),
    };
    for (response of foreignResponses) {
      for (const [name, request] of Object.entries(requests)) {
        const label = `${name} after ${JSON.stringify(response)}`;
        const error = await request().catch((thrown: unknown) => thrown);
        assert.ok(error instanceof StoreError, label);
        assert.deepEqual([isUnlistable(error), isRejectedCredentials(error)], [false, false], label);
      }
    }
  });

  test(`${uri}: a missing bucket is not a missing file`, async (t) => {
    const code = uri.startsWith("s3") ? "NoSuchBucket" : "ContainerNotFound";
    const file = await fileWith(t, uri, () => rejected(404, code));
    for (const request of [() => file.exists(), () => buffer(file.read()), () => file.remove()])
      await assert.rejects(request, { reason: "denied", message: new RegExp(code) });
  });

  test(`${uri}: a policy that rejects a write with 409 or 412 is an error with its reason`, async (t) => {
    const missing = rejected(404, uri.startsWith("s3") ? "NoSuchKey" : "BlobNotFound", "No such object: a");
    for (const status of [409, 412]) {
      const file = await fileWith(t, uri, ({ method }) =>
        method === "PUT" || method === "POST" ? rejected(status, "PolicyFailed") : missing,
      );
      assert.match((await failureOf(file.write([utf8("a")]))).message, /PolicyFailed/);
    }
  });
}
