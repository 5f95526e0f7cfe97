// Reads the common name from a client certificate that the TLS server has already verified.

import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";

/** The common name of each socket. It is cached, because parsing a certificate costs as much CPU as many requests. */
const commonNames = new WeakMap<Socket, string | undefined>();

/**
 * Returns the common name, an empty string for a certificate that has none, or undefined when there is no certificate
 * or the socket was destroyed before the first call.
 */
export function commonNameOf(socket: Socket): string | undefined {
  if (!(socket instanceof TLSSocket)) return undefined;
  if (!commonNames.has(socket)) commonNames.set(socket, readCommonName(socket));
  return commonNames.get(socket);
}

function readCommonName(socket: TLSSocket): string | undefined {
  const subject = socket.destroyed ? undefined : socket.getPeerCertificate().subject;
  if (subject === undefined) return undefined;
  // If there are several common names, the last one counts, as in Go.
  const names: string | readonly string[] | undefined = subject.CN;
  return (typeof names === "string" ? names : names?.at(-1)) ?? "";
}
