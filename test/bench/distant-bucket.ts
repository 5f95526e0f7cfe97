// A read-only mock of S3 on loopback, with TLS, which serves files from memory after a fixed latency.

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { TestCa } from "../../node/network/tls/testing/test-ca.ts";

const bucket = "backups";
const filesPerPage = 1_000;

export interface DistantBucket extends Disposable {
  readonly uri: string;
  /** The flag and the variables that lead a command to this server. */
  readonly flag: string;
  readonly env: Readonly<Record<string, string>>;
  readonly requestCount: () => number;
}

export async function startDistantBucket(
  files: ReadonlyMap<string, Uint8Array>,
  { directory, latencyMs }: { readonly directory: string; readonly latencyMs: number },
): Promise<DistantBucket> {
  const ca = await TestCa.create(directory);
  const { certFile, keyFile } = await ca.issue({ name: "server", hosts: ["127.0.0.1"] });
  const names = [...files.keys()].sort();
  let requestCount = 0;
  const server = createServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) });
  server.on("request", ({ url = "" }, response) => {
    requestCount++;
    const { pathname, searchParams } = new URL(url, "https://127.0.0.1");
    const found = searchParams.has("list-type")
      ? pageOf(files, names, searchParams)
      : files.get(pathname.slice(bucket.length + 2));
    const body = found ?? "<Error><Code>NoSuchKey</Code></Error>";
    const headers = { etag: '"e"', "x-amz-request-id": requestCount, "content-length": body.length };
    setTimeout(() => response.writeHead(found === undefined ? 404 : 200, headers).end(body), latencyMs);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const env = {
    AWS_ACCESS_KEY_ID: "id",
    AWS_SECRET_ACCESS_KEY: "secret",
    NODE_EXTRA_CA_CERTS: ca.caFile,
    NO_PROXY: "127.0.0.1",
  };
  return {
    uri: `s3://${bucket}/`,
    flag: `--s3-endpoint=https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    env,
    requestCount: () => requestCount,
    [Symbol.dispose]: () => void server.close(),
  };
}

function pageOf(
  files: ReadonlyMap<string, Uint8Array>,
  names: readonly string[],
  query: URLSearchParams,
): string {
  const prefix = query.get("prefix") ?? "";
  const matching = names.filter((name) => name.startsWith(prefix));
  const start = Number(query.get("continuation-token"));
  const end = start + filesPerPage;
  const contents = matching.slice(start, end).map((name) => {
    const facts = `<LastModified>2026-01-01T00:00:00.000Z</LastModified><ETag>"e"</ETag>`;
    return `<Contents><Key>${name}</Key>${facts}<Size>${files.get(name)?.length}</Size></Contents>`;
  });
  const next = end < matching.length ? `<NextContinuationToken>${end}</NextContinuationToken>` : "";
  return `<ListBucketResult><IsTruncated>${next !== ""}</IsTruncated>${next}${contents.join("")}</ListBucketResult>`;
}
