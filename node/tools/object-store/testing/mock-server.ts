// A scripted HTTP server on loopback, for the behavior of a cloud that its emulator lacks.

import { readFileSync } from "node:fs";
import { createServer, type IncomingHttpHeaders, type RequestListener, type Server } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { type AddressInfo, connect } from "node:net";
import { pipeline } from "node:stream";
import { buffer } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { setDefaultCACertificates } from "node:tls";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { TestCa } from "../../../network/tls/testing/test-ca.ts";
import type { ArtifactStore } from "../store.ts";

export interface MockRequest {
  readonly method: string;
  readonly url: URL;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export interface MockResponse {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  /** An object is sent as JSON. */
  readonly body?: string | object;
  /** If true, the connection ends before the announced end of the body. */
  readonly isCutOff?: boolean;
}

/** "drop" closes the connection without a response, and "hang" leaves it open. */
export type Rule = (request: MockRequest) => MockResponse | "drop" | "hang";

export interface Mock {
  readonly url: string;
  readonly port: number;
  readonly requests: readonly MockRequest[];
}

/** With `tlsHosts`, it serves HTTPS for these names, and this process trusts only its CA. */
export async function startMock(t: TestContext, rule: Rule, tlsHosts?: readonly string[]): Promise<Mock> {
  const requests: MockRequest[] = [];
  const scheme = tlsHosts === undefined ? "http" : "https";
  const listener: RequestListener = async (incoming, outgoing) => {
    const { method = "", url = "", headers } = incoming;
    const request = {
      method,
      url: new URL(url, `${scheme}://${headers.host}`),
      headers,
      body: await buffer(incoming),
    };
    requests.push(request);
    const response = rule(request);
    if (response === "hang") return;
    if (response === "drop") return void outgoing.destroy();
    const { status, body = "", isCutOff } = response;
    const text = typeof body === "string" ? body : JSON.stringify(body);
    const type = typeof body === "string" ? {} : { "content-type": "application/json" };
    outgoing.writeHead(status, { ...type, ...response.headers });
    if (isCutOff) outgoing.write(text, () => outgoing.destroy());
    else outgoing.end(text);
  };
  const server =
    tlsHosts === undefined ? createServer(listener) : createTlsServer(await trust(t, tlsHosts), listener);
  const port = await listen(t, server);
  return { url: `${scheme}://127.0.0.1:${port}`, port, requests };
}

/** Returns the URL of a forward proxy that leads every tunnel to `mock`, whatever host the client asks for. */
export async function startProxyTo(t: TestContext, mock: Mock): Promise<string> {
  const proxy = createServer((_request, response) => response.writeHead(403).end());
  proxy.on("connect", (_request, client) => {
    const tunnel = connect(mock.port, "127.0.0.1", () => {
      client.write("HTTP/1.1 200 OK\r\n\r\n");
      pipeline(client, tunnel, client, () => {});
    });
  });
  return `http://127.0.0.1:${await listen(t, proxy)}`;
}

export async function listen(t: TestContext, server: Server): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  return (server.address() as AddressInfo).port;
}

async function trust(t: TestContext, hosts: readonly string[]) {
  const ca = await TestCa.create(scratchDir(t));
  setDefaultCACertificates([readFileSync(ca.caFile, "utf8")]);
  const { certFile, keyFile } = await ca.issue({ name: "server", hosts: ["127.0.0.1", ...hosts] });
  return { cert: readFileSync(certFile), key: readFileSync(keyFile) };
}

export async function namesIn(dir: ArtifactStore): Promise<readonly string[]> {
  const names: string[] = [];
  for await (const { name } of dir.list()) names.push(name);
  return names;
}

/** Resolves with the error of a request that must fail. */
export function failureOf(request: Promise<unknown>): Promise<Error> {
  return request.then(
    () => Promise.reject(new Error("the request has succeeded")),
    (error: Error) => error,
  );
}
