// Opens TLS connections to other members.

import { writeSync } from "node:fs";
import { connect as connectPlain, isIP, type Socket, type TcpNetConnectOpts } from "node:net";
import { connect as connectTls, type TLSSocket } from "node:tls";
import { AlertRecords, explainTlsError } from "./alert.ts";
import type { Credentials } from "./credentials.ts";
import { serverRefusal } from "./peer-check.ts";

/** A client in Go sends this alert to a server whose certificate it refuses, whatever the reason. */
const badCertificate = 42;

export interface ConnectOptions {
  /** The source address of connections; when it is undefined, the system chooses. */
  readonly localAddress?: string | undefined;
  /** The name that every certificate has to be valid for; when it is undefined, the host of the URL. */
  readonly serverName?: string | undefined;
}

/**
 * Returns the function that opens connections for the peer dialer. Connections are plain for http and unix URLs, and
 * use TLS for others; these fail when `credentials` is undefined.
 */
export function connectWith(
  credentials: Credentials | undefined,
  { localAddress, serverName }: ConnectOptions = {},
): (url: URL) => Socket {
  return (url) => {
    const host = url.hostname.replace(/^\[|\]$/g, "");
    const isSecure = url.protocol === "https:" || url.protocol === "unixs:";
    const place: TcpNetConnectOpts | { readonly path: string } = url.protocol.startsWith("unix")
      ? { path: socketPathOf(url) }
      : {
          host,
          port: Number(url.port) || (isSecure ? 443 : 80),
          ...(localAddress === undefined ? {} : { localAddress }),
        };
    if (!isSecure) return connectPlain({ ...place, noDelay: true }).on("error", explainAttempts);
    if (credentials === undefined) throw new Error(`cannot reach ${url.href}: TLS is not set up for peers`);
    const { settings } = credentials;
    const name = serverName ?? host;
    const { context, trusted } = credentials.current();
    // The option `socket` must not be used here. Node replaces the handle of a plain socket when it tries a host's next
    // address, and TLS on top of the old handle ends the process with SIGSEGV.
    const socket = connectTls({
      ...place,
      secureContext: context,
      ...(isIP(name) === 0 ? { servername: name } : {}),
      // The other side is verified below, by Go's rules.
      rejectUnauthorized: false,
      ALPNProtocols: ["http/1.1"],
    }).setNoDelay(true);
    let alerts: AlertRecords | undefined;
    socket.once("connect", () => {
      alerts = new AlertRecords(socket, "CLIENT");
    });
    // These listeners are the first, so that all others see the changed text.
    socket.on("error", explainTlsError).on("error", explainAttempts);
    // What is written meanwhile is held until the other side is trusted.
    socket.cork();
    socket.once("secureConnect", () => {
      const refusal = settings.isSelfSigned
        ? undefined
        : serverRefusal(socket, trusted, { settings, host: name });
      if (refusal === undefined) {
        socket.uncork();
        return;
      }
      // The end of the handshake leaves after this event, and the alert has to come behind it.
      setImmediate(() => {
        const last = socket.destroyed ? undefined : alerts?.first(badCertificate);
        if (last !== undefined) writeBelowTls(socket, last);
        socket.destroy(new Error(refusal));
      });
    });
    return socket;
  };
}

/** The error for a host with several addresses has no message of its own. */
function explainAttempts(error: Error): void {
  if (error instanceof AggregateError)
    error.message ||= error.errors.map(({ message }) => message).join("; ");
}

function writeBelowTls(socket: TLSSocket, record: Buffer): void {
  try {
    writeSync((socket as unknown as { _handle: { fd: number } })._handle.fd, record);
  } catch {
    // The other side has closed the connection, so nobody would read the record.
  }
}

/**
 * Returns the path of the socket file that a unix URL names: all that follows the scheme, with what looks like host and
 * port.
 */
function socketPathOf(url: URL): string {
  return url.host + decodeURIComponent(url.pathname);
}
