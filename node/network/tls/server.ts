// Accepts TLS connections, and hands them on once the client is verified. The handshake has a deadline, so silent
// connections are closed.

import { createServer, type Server, type Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { Logger } from "../../lib/log.ts";
import { remoteAddressOf } from "../../lib/net/ip-address.ts";
import { AlertRecords, explainTlsError } from "./alert.ts";
import type { Credentials } from "./credentials.ts";
import { HandshakeGate } from "./handshake-gate.ts";
import { HostNames } from "./host-names.ts";
import { clientRefusal, type Refusal } from "./peer-check.ts";

const handshakeTimeoutMsDefault = 10_000;
/** A client that was turned away has this long to close its side. */
const lingerMs = 1_000;
/** Each handshake takes some tens of kilobytes. Clients that are turned away come again. */
const handshakesMaxDefault = 1_000;

export interface TlsServerOptions {
  readonly credentials: Credentials;
  readonly protocols: readonly string[];
  /** The name of this endpoint in the log. */
  readonly endpoint: "client" | "peer";
  readonly log: Logger;
  /**
   * Receives verified connections. `socket.alpnProtocol` is the protocol that was agreed on, or false when there is
   * none.
   */
  readonly onConnection: (socket: TLSSocket) => void;
  /** True when the client's address must be one of those in its certificate, if the certificate names any. */
  readonly checksClientAddress: boolean;
  /** How many connections may be unverified at a time. One more is closed at once. */
  readonly handshakesMax?: number;
  readonly handshakeTimeoutMs?: number;
  readonly hostNames?: HostNames;
}

/** Returns a server that does not listen yet. */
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
  /** Call this once the connection is verified, so that it does not count as unverified any more. */
  readonly leave: () => void;
}

/**
 * Does the handshake of one connection. The socket is made here and not by Node's TLS server, because that server
 * removes the first authority from what the client sent before it hands the connection on.
 */
function accept(raw: Socket, options: AcceptOptions): void {
  const { credentials, protocols, endpoint, log, onConnection, leave } = options;
  const { handshakeTimeoutMs = handshakeTimeoutMsDefault } = options;
  const { context, trusted } = credentials.current();
  const socket = new TLSSocket(raw, {
    isServer: true,
    secureContext: context,
    requestCert: credentials.asksForCertificate,
    // The client is verified below, by Go's rules.
    rejectUnauthorized: false,
    ALPNProtocols: [...protocols],
  });
  const alerts = credentials.asksForCertificate ? new AlertRecords(socket, "SERVER") : undefined;
  let isDecided = false;
  const tell = (error: string): void => {
    // TCP probes of load balancers and kubelets connect and close. As in etcd, that is no warning.
    const level = error === "EOF" ? "debug" : "warn";
    log[level](`rejected connection on ${endpoint} endpoint`, { "remote-addr": remoteAddressOf(raw), error });
  };
  const decide = (refusal: Refusal | undefined): void => {
    if (isDecided) return;
    isDecided = true;
    clearTimeout(deadline);
    if (refusal === undefined) {
      leave();
      onConnection(socket);
      return;
    }
    tell(refusal.text);
    const last = refusal.alert === undefined ? undefined : alerts?.first(refusal.alert);
    if (last === undefined) socket.destroy();
    else endWith(last, raw, socket);
  };
  const deadline = setTimeout(decide, handshakeTimeoutMs, { text: "TLS handshake timeout" });
  // Whatever a certificate makes the checks throw, it costs only this connection.
  const failed = (error: unknown): Refusal => ({
    text: `tls: failed to verify certificate: ${String(error)}`,
  });
  // A socket that was destroyed during verification has no TLS state left to read.
  const verified = (refusal: Refusal | undefined) => decide(socket.destroyed ? { text: "EOF" } : refusal);
  socket.once("secure", () => void clientRefusal(socket, trusted, options).catch(failed).then(verified));
  socket.once("close", () => decide({ text: "EOF" }));
  // Node reports errors of TLS itself with this event, both before and after the connection is handed on.
  socket.on("_tlsError", (error: Error) => {
    explainTlsError(error);
    if (!isDecided) {
      decide({ text: error.message });
      return;
    }
    // A member of our kind looks at this one's certificate after the handshake, so its refusal comes when this side has decided.
    if (error.message.startsWith("remote error: ")) tell(error.message);
    socket.destroy(error);
  });
}

/**
 * Sends an alert and closes the connection. What the client has sent meanwhile is read, because unread bytes would make
 * the system drop the alert on its way.
 */
function endWith(alert: Buffer, raw: Socket, socket: TLSSocket): void {
  const timer = setTimeout(() => socket.destroy(), lingerMs);
  socket.once("close", () => clearTimeout(timer));
  socket.resume();
  raw.end(alert);
}
