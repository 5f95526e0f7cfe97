// A test harness with a TLS server and clients on loopback, and certificates generated for each test.

import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import type { TestContext } from "node:test";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import { type Logger, silentLogger } from "../../../lib/log.ts";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { Credentials } from "../credentials.ts";
import { ciphersOf } from "../go-names.ts";
import { createTlsServer, type TlsServerOptions } from "../server.ts";
import type { TlsSettings } from "../settings.ts";
import { type IssuedPair, TestCa } from "./test-ca.ts";

export interface TlsHarness {
  readonly dir: string;
  readonly ca: TestCa;
  readonly server: IssuedPair;
  /** The warnings that were logged. */
  readonly warnings: string[];
  readonly settings: TlsSettings;
}

export async function createHarness(t: TestContext): Promise<TlsHarness> {
  const dir = scratchDir(t);
  const ca = await TestCa.create(dir);
  const server = await ca.issue({ name: "server", hosts: ["127.0.0.1"] });
  const settings: TlsSettings = {
    ...server,
    flagPrefix: "",
    clientCertFile: "",
    clientKeyFile: "",
    trustedCaFile: ca.caFile,
    requiresClientCert: true,
    crlFile: "",
    allowedCns: [],
    allowedHostnames: [],
    checksClientAddress: false,
    minVersion: "TLSv1.2",
    maxVersion: undefined,
    ciphers: ciphersOf([]),
    isSelfSigned: false,
  };
  return { dir, ca, server, warnings: [], settings };
}

/** Serves "hello" to every accepted client, unless `onConnection` is overridden. Returns the port. */
export async function serve(
  t: TestContext,
  harness: TlsHarness,
  changes: Partial<TlsSettings> = {},
  options: Pick<TlsServerOptions, "handshakesMax" | "handshakeTimeoutMs" | "hostNames"> &
    Partial<Pick<TlsServerOptions, "onConnection" | "log">> = {},
): Promise<number> {
  const log: Logger = {
    ...silentLogger,
    warn: (text, fields) => harness.warnings.push(`${text}: ${String(fields?.["error"])}`),
  };
  const credentials = await Credentials.open({ ...harness.settings, ...changes }, "server", log);
  const server = createTlsServer({
    credentials,
    protocols: ["h2", "http/1.1"],
    endpoint: "client",
    log,
    onConnection: (socket) => socket.end(`hello ${socket.alpnProtocol}`),
    checksClientAddress: credentials.settings.checksClientAddress,
    ...options,
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => server.close());
  return (server.address() as AddressInfo).port;
}

/** Connects with this key pair. Returns everything that the server sent, or "refused: " and the error's code or message. */
export function ask(
  harness: TlsHarness,
  port: number,
  pair?: IssuedPair,
  options: ConnectionOptions = {},
  onSocket: (socket: TLSSocket) => void = () => {},
): Promise<string> {
  return new Promise((resolve) => {
    const socket: TLSSocket = connect({
      port,
      host: "127.0.0.1",
      ca: readFileSync(harness.ca.caFile),
      ALPNProtocols: ["h2"],
      ...(pair === undefined ? {} : { cert: readFileSync(pair.certFile), key: readFileSync(pair.keyFile) }),
      ...options,
    });
    onSocket(socket);
    let text = "";
    socket.on("data", (bytes) => {
      text += String(bytes);
    });
    socket.on("error", (error) => {
      text ||= `refused: ${(error as NodeJS.ErrnoException).code ?? error.message}`;
    });
    socket.on("close", () => resolve(text || "refused: closed"));
  });
}
