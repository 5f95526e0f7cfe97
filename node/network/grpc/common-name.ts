// Reads the common name from a client certificate that the TLS server has already verified.

import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";

/** The common names are cached, because reading a certificate costs as much as many requests. */
const known = new WeakMap<Socket, string | undefined>();

/**
 * Returns the common name, an empty string for a certificate that has none, or undefined when there is no certificate
 * or the socket was destroyed before the first call.
 */
export function commonNameOf(socket: Socket): string | undefined {
  if (!(socket instanceof TLSSocket)) return undefined;
  if (!known.has(socket)) known.set(socket, read(socket));
  return known.get(socket);
}

function read(socket: TLSSocket): string | undefined {
  const subject = socket.destroyed ? undefined : socket.getPeerCertificate().subject;
  if (subject === undefined) return undefined;
  // If there are several common names, the last one counts, as in Go.
  const names: string | readonly string[] | undefined = subject.CN;
  return (typeof names === "string" ? names : names?.at(-1)) ?? "";
}
