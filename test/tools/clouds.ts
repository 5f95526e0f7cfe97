// Imitates Azure and Google Cloud under their public host names, behind a forward proxy and with a private CA. The storage
// is Azurite and fake-gcs-server, and accepts only tokens from the mocks of the identity providers here. The proxy leads
// every tunnel to these local servers.
import { generateKeyPairSync, randomUUID, verify } from "node:crypto";
import { readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import {
  createServer,
  type IncomingMessage,
  type Server,
  type ServerResponse,
  request as send,
} from "node:http";
import { createServer as createTlsServer } from "node:https";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { text } from "node:stream/consumers";
import { TestCa } from "../../node/network/tls/testing/test-ca.ts";
import { type Azurite, startAzurite } from "./azurite.ts";
import { type FakeGcs, startFakeGcs } from "./fake-gcs-server.ts";

export interface Clouds {
  readonly azurite: Azurite;
  readonly gcs: FakeGcs;
  readonly proxyUrl: string;
  readonly ca: TestCa;
  /** The JSON key of a Google service account. */
  readonly serviceAccountKey: string;
  /** HOST:PORT of a mock of Google's metadata server. */
  readonly metadataHost: string;
  /** Every token that was issued. None may appear in a log. */
  readonly tokens: readonly string[];
  stop(): Promise<void>;
}

export interface CloudOptions {
  /** The IPv4 address on which the proxy, the metadata server and the emulators listen. */
  readonly host?: string;
  /** The ServiceAccount whose tokens Microsoft Entra ID trusts, as system:serviceaccount:NAMESPACE:NAME. */
  readonly subject: string;
}

type Cloud = "azure" | "google";

export async function startClouds({ host = "127.0.0.1", subject }: CloudOptions): Promise<Clouds> {
  const dir = await mkdtemp(join(tmpdir(), "clouds-test-"));
  const [azurite, gcs] = await Promise.all([startAzurite({ host }), startFakeGcs(host)]);
  const sas = (await azurite.sas("rwdl")).slice(1);
  const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const tokens: string[] = [];

  function issue(cloud: Cloud, isTrusted: boolean, response: ServerResponse): void {
    const token = `${cloud}-${randomUUID()}`;
    if (isTrusted) tokens.push(token);
    const body = isTrusted
      ? { token_type: "Bearer", access_token: token, expires_in: 3600 }
      : { error: "invalid_grant", error_description: "The assertion is not trusted." };
    response
      .writeHead(isTrusted ? 200 : 400, { "content-type": "application/json" })
      .end(JSON.stringify(body));
  }

  function serve(cloud: Cloud, url: string, request: IncomingMessage, response: ServerResponse): void {
    const { authorization = "", host: _, expect, ...headers } = request.headers;
    const token = authorization.replace("Bearer ", "");
    if (!token.startsWith(cloud) || !tokens.includes(token)) return void response.writeHead(401).end();
    const forwarded = send(url, { method: request.method, headers, agent: false }, (from) =>
      pipeline(from, response.writeHead(from.statusCode ?? 502, from.headers), () => {}),
    );
    forwarded.on("error", () => response.destroy());
    pipeline(request, forwarded, () => {});
  }

  const hosts: Readonly<Record<string, (request: IncomingMessage, response: ServerResponse) => unknown>> = {
    async "login.microsoftonline.com"(request, response) {
      const { sub, aud } = claimsOf(new URLSearchParams(await text(request)).get("client_assertion") ?? "");
      issue("azure", sub === subject && String(aud) === "api://AzureADTokenExchange", response);
    },
    async "oauth2.googleapis.com"(request, response) {
      const [, signed = "", signature = ""] =
        /^(.*)\.(.*)$/.exec(new URLSearchParams(await text(request)).get("assertion") ?? "") ?? [];
      issue(
        "google",
        verify("sha256", Buffer.from(signed), publicKey, Buffer.from(signature, "base64url")),
        response,
      );
    },
    [`${azurite.account}.blob.core.windows.net`]: (request, response) =>
      serve(
        "azure",
        `${azurite.endpoint}${request.url}${request.url?.includes("?") ? "&" : "?"}${sas}`,
        request,
        response,
      ),
    "storage.googleapis.com": (request, response) =>
      serve("google", gcs.endpoint + request.url, request, response),
  };
  const ca = await TestCa.create(dir);
  const { certFile, keyFile } = await ca.issue({ name: "clouds", hosts: Object.keys(hosts) });
  const front = createTlsServer(
    { cert: readFileSync(certFile), key: readFileSync(keyFile) },
    async (request, response) => {
      const handle = hosts[request.headers.host ?? ""] ?? (() => response.writeHead(421).end());
      await Promise.resolve(handle(request, response)).catch(() => response.destroy());
    },
  );
  const frontPort = await listen(front, "127.0.0.1");
  const proxy = createServer((_request, response) => response.writeHead(403).end());
  proxy.on("connect", (_request, client) => {
    const tunnel = connect(frontPort, "127.0.0.1");
    client.write("HTTP/1.1 200 OK\r\n\r\n");
    pipeline(client, tunnel, client, () => {});
  });
  const metadata = createServer((request, response) =>
    issue("google", request.headers["metadata-flavor"] === "Google", response),
  );
  return {
    azurite,
    gcs,
    ca,
    tokens,
    proxyUrl: `http://${host}:${await listen(proxy, host)}`,
    metadataHost: `${host}:${await listen(metadata, host)}`,
    serviceAccountKey: JSON.stringify({
      type: "service_account",
      client_email: "backups@project.invalid",
      private_key: privateKey.export({ type: "pkcs8", format: "pem" }),
    }),
    async stop() {
      for (const server of [front, proxy, metadata]) server.close().closeAllConnections();
      await Promise.all([azurite.stop(), gcs.stop(), rm(dir, { recursive: true, force: true })]);
    },
  };
}

function claimsOf(jwt: string): Readonly<Record<string, unknown>> {
  return JSON.parse(String(Buffer.from(jwt.split(".")[1] ?? "", "base64url")) || "{}");
}

async function listen(server: Server, host: string): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, host, resolve));
  return (server.address() as AddressInfo).port;
}
