// Identifies the client of a connection by its address, and by a certificate that the TLS server has already verified.

import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { hostPort, remoteAddressOf } from "./ip-address.ts";

/** The other end of a connection, as the audit log names it. No header of a request can change it. */
export interface RemoteClient {
  /** The host and port; `@` on a unix socket, where clients have no address; or `unknown` after a reset. */
  readonly remote: string;
  readonly commonName: string | undefined;
}

const clients = new WeakMap<Socket, RemoteClient>();

/** Returns the same object for every call with a socket. A closed socket tells nothing, so call it early. */
export function remoteClientOf(socket: Socket): RemoteClient {
  return clients.getOrInsertComputed(socket, readClient);
}

function readClient(socket: Socket): RemoteClient {
  return { remote: remoteOf(socket), commonName: commonNameOf(socket) };
}

function remoteOf(socket: Socket): string {
  const address = remoteAddressOf(socket);
  if (address !== undefined) return hostPort(address, socket.remotePort ?? 0);
  // The kernel does not name the peer of a TCP connection that was reset, although its request can still be read.
  return socket.destroyed || socket.localAddress !== undefined ? "unknown" : "@";
}

/** The common name of each socket. It is cached, because parsing a certificate costs as much CPU as many requests. */
const commonNames = new WeakMap<TLSSocket, string | undefined>();

/**
 * Returns the common name, an empty string for a certificate that has none, or undefined when there is no certificate
 * or the socket was destroyed before the first call.
 */
export function commonNameOf(socket: Socket): string | undefined {
  if (!(socket instanceof TLSSocket)) return undefined;
  return commonNames.getOrInsertComputed(socket, readCommonName);
}

function readCommonName(socket: TLSSocket): string | undefined {
  const subject = socket.destroyed ? undefined : socket.getPeerCertificate().subject;
  if (subject === undefined) return undefined;
  // If there are several common names, the last one counts, as in Go.
  const names: string | readonly string[] | undefined = subject.CN;
  return (typeof names === "string" ? names : names?.at(-1)) ?? "";
}
