// An S3 bucket on loopback, whose responses a test can override.

import type { TestContext } from "node:test";
import { openS3 } from "../s3/bucket.ts";
import { type MockRequest, type MockResponse, startMock } from "./mock-server.ts";

/** The clock of the mock is years behind the clock of this machine. */
export const serverTimeMs = Date.UTC(2020, 0, 10);

export const errorOf = (code: string, more = "") =>
  `<Error><Code>${code}</Code><Message>${code}</Message>${more}</Error>`;

export const failure = (status: number, code: string): MockResponse => ({ status, body: errorOf(code) });
export const stored: MockResponse = { status: 200, headers: { etag: '"e"' } };

/** Serves one mock bucket. If `rule` returns a response, it overrides the default behavior. */
export async function storeWith(
  t: TestContext,
  rule: (request: MockRequest) => MockResponse | undefined,
  stop?: AbortSignal,
) {
  Object.assign(process.env, { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" });
  const objects = new Map<string, Uint8Array>();
  const requestLog: string[] = [];
  const respond = (request: MockRequest): MockResponse => {
    const { method, url, headers, body } = request;
    requestLog.push(`${method} ${url.search.replace(/[?&]x-id=\w+/, "")}`);
    const override = rule(request);
    if (override !== undefined) return override;
    const found = objects.get(url.pathname);
    if (method === "PUT") {
      if (found !== undefined && headers["if-none-match"] === "*") return failure(412, "PreconditionFailed");
      objects.set(url.pathname, body);
      return stored;
    }
    if (method === "DELETE") {
      objects.delete(url.pathname);
      return { status: 204 };
    }
    if (found === undefined) return { status: 404, body: errorOf("NoSuchKey") };
    return { status: 200, headers: { "last-modified": new Date(serverTimeMs).toUTCString() } };
  };
  const { url: endpoint } = await startMock(t, respond);
  const at = { scheme: "s3", bucket: "backups", key: "a.db" } as const;
  const location = { ...at, servers: { s3: { endpoint, region: "us-east-1", isPathStyle: true } } };
  return { store: openS3(location, stop ?? new AbortController().signal), objects, requestLog };
}
