// Accepts TLS connections, and passes them on once the client is verified. The handshake has a deadline, so silent
// connections are closed.

import { createServer, type Server, type Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { Logger } from "../../lib/log.ts";
import { remoteClientOf } from "../../lib/net/remote-client.ts";
import { logText } from "../../lib/text/log-text.ts";
import { AlertRecords, explainTlsError } from "./alert.ts";
import type { Credentials } from "./credentials.ts";
import { HandshakeGate } from "./handshake-gate.ts";
import { HostNames } from "./host-names.ts";
import { clientRejection, type Rejection } from "./peer-check.ts";

const handshakeTimeoutMsDefault = 10_000;
/** How long a rejected client has to close the connection before its socket is destroyed. */
const lingerMs = 1_000;
/** The default limit on concurrent handshakes. Each takes tens of kilobytes of memory, and rejected clients retry. */
const handshakesMaxDefault = 1_000;
/** An error may quote the names in the client's certificate. */
const errorCharactersMax = 2048;

export interface TlsServerOptions {
  readonly credentials: Credentials;
  readonly protocols: readonly string[];
  /** The name of this endpoint in the log. */
  readonly endpoint: "client" | "peer";
  readonly log: Logger;
  /** Receives verified connections. `socket.alpnProtocol` is the negotiated protocol, or false when there is none. */
  readonly onConnection: (socket: TLSSocket) => void;
  /** True when the client's IP address must match a SAN of its certificate, if the certificate has any. */
  readonly checksClientAddress: boolean;
  /** How many connections may be unverified at a time. Further connections are closed immediately. */
  readonly handshakesMax?: number;
  readonly handshakeTimeoutMs?: number;
  readonly hostNames?: HostNames;
}

/** Creates a TLS server. The caller makes it listen, or passes connections to it. */
export function createTlsServer(options: TlsServerOptions): Server {
  const { log, hostNames = new HostNames() } = options;
  const gate = new HandshakeGate(options.handshakesMax ?? handshakesMaxDefault, log);
  return createServer({ noDelay: true }, (raw) => {
    const leave = gate.enter(raw);
    if (leave !== undefined) accept(raw, { ...options, hostNames, leave });
  });
}

interface AcceptOptions extends TlsServerOptions {
  readonly hostNames: HostNames;
  /** Releases the connection's slot in the handshake limit. Call it once the connection is verified. */
  readonly leave: () => void;
}

/**
 * Runs the handshake of one connection. The socket is created here and not by Node's TLS server, because that server
 * removes the first CA from the client's chain before it passes the connection on.
 */
function accept(raw: Socket, options: AcceptOptions): void {
  const { credentials, protocols, endpoint, log, onConnection, leave } = options;
  const { handshakeTimeoutMs = handshakeTimeoutMsDefault } = options;
  const { context, trusted } = credentials.current();
  const socket = new TLSSocket(raw, {
    isServer: true,
    secureContext: context,
    requestCert: credentials.needsClientCert,
    // The client's certificate is verified below, by the rules of Go's crypto/x509.
    rejectUnauthorized: false,
    ALPNProtocols: [...protocols],
  });
  const alerts = credentials.needsClientCert ? new AlertRecords(socket, "SERVER") : undefined;
  // A closed socket no longer has its address.
  const { remote } = remoteClientOf(raw);
  let isDecided = false;
  const logRejection = (error: string): void => {
    // TCP probes of load balancers and kubelets connect and close. As in etcd, these are not logged as warnings.
    const level = error === "EOF" ? "debug" : "warn";
    log[level](`rejected connection on ${endpoint} endpoint`, {
      "remote-addr": remote,
      "server-name": logText(socket.servername || ""),
      error: logText(error, errorCharactersMax),
    });
  };
  const decide = (rejection: Rejection | undefined): void => {
    if (isDecided) return;
    isDecided = true;
    clearTimeout(deadline);
    if (rejection === undefined) {
      leave();
      onConnection(socket);
      return;
    }
    logRejection(rejection.text);
    const last = rejection.alert === undefined ? undefined : alerts?.first(rejection.alert);
    if (last === undefined) socket.destroy();
    else closeWithAlert(last, raw, socket);
  };
  const deadline = setTimeout(decide, handshakeTimeoutMs, { text: "TLS handshake timeout" });
  // If a certificate makes the checks throw, only this connection fails.
  const failed = (error: unknown): Rejection => ({
    text: `tls: failed to verify certificate: ${String(error)}`,
  });
  // A socket that was destroyed during verification has no TLS state left to read.
  const verified = (rejection: Rejection | undefined) =>
    decide(socket.destroyed ? { text: "EOF" } : rejection);
  socket.once("secure", () => void clientRejection(socket, trusted, options).catch(failed).then(verified));
  socket.once("close", () => decide({ text: "EOF" }));
  // Node reports TLS-level errors with this event, both before and after the connection is passed on.
  socket.on("_tlsError", (error: Error) => {
    explainTlsError(error);
    if (!isDecided) {
      decide({ text: error.message });
      return;
    }
    // An etcdlike peer verifies our certificate after the handshake, so its alert arrives after we have accepted it.
    if (error.message.startsWith("remote error: ")) logRejection(error.message);
    socket.destroy(error);
  });
}

/**
 * Sends an alert and closes the connection. Pending client data is drained, because closing with unread bytes would
 * make the kernel drop the alert.
 */
function closeWithAlert(alert: Buffer, raw: Socket, socket: TLSSocket): void {
  const timer = setTimeout(() => socket.destroy(), lingerMs);
  socket.once("close", () => clearTimeout(timer));
  socket.resume();
  raw.end(alert);
}
