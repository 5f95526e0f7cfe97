// Opens TLS connections to other members.

import { writeSync } from "node:fs";
import { connect as connectPlain, isIP, type Socket, type TcpNetConnectOpts } from "node:net";
import { connect as connectTls, type TLSSocket } from "node:tls";
import { AlertRecords, explainTlsError } from "./alert.ts";
import type { Credentials } from "./credentials.ts";
import { serverCertificateError } from "./peer-check.ts";

/** A Go client sends this alert whenever it rejects a server's certificate, regardless of the reason. */
const badCertificate = 42;

export interface ConnectOptions {
  /** The source address for outgoing connections. If undefined, the OS chooses it. */
  readonly localAddress?: string | undefined;
  /** The name that server certificates are verified against. Defaults to the host of the URL. */
  readonly serverName?: string | undefined;
}

/**
 * Returns the function that opens connections for the peer dialer. http and unix URLs use plaintext. Other URLs use
 * TLS, and fail when `credentials` is undefined.
 */
export function connectWith(
  credentials: Credentials | undefined,
  { localAddress, serverName }: ConnectOptions = {},
): (url: URL) => Socket {
  return (url) => {
    const host = url.hostname.replace(/^\[|\]$/g, "");
    const isSecure = url.protocol === "https:" || url.protocol === "unixs:";
    const target: TcpNetConnectOpts | { readonly path: string } = url.protocol.startsWith("unix")
      ? { path: socketPathOf(url) }
      : {
          host,
          port: Number(url.port) || (isSecure ? 443 : 80),
          ...(localAddress === undefined ? {} : { localAddress, family: isIP(localAddress) }),
        };
    if (!isSecure) return connectPlain({ ...target, noDelay: true }).on("error", fillAggregateMessage);
    if (credentials === undefined) throw new Error(`cannot reach ${url.href}: TLS is not set up for peers`);
    const { settings } = credentials;
    const name = serverName ?? host;
    const { context, trusted } = credentials.current();
    // The option `socket` must not be used here. Node replaces the handle of a plain socket when it tries a host's next
    // address, and TLS on top of the old handle crashes the process with SIGSEGV.
    const socket = connectTls({
      ...target,
      secureContext: context,
      ...(isIP(name) === 0 ? { servername: name } : {}),
      // The server's certificate is verified below, by the rules of Go's crypto/x509.
      rejectUnauthorized: false,
      ALPNProtocols: ["http/1.1"],
    }).setNoDelay(true);
    let alerts: AlertRecords | undefined;
    socket.once("connect", () => {
      alerts = new AlertRecords(socket, "CLIENT");
    });
    // These listeners rewrite error messages. They are registered first, so that all others see the new message.
    socket.on("error", explainTlsError).on("error", fillAggregateMessage);
    // Buffer all writes until the server's certificate is verified.
    socket.cork();
    socket.once("secureConnect", () => {
      const rejection = settings.isSelfSigned
        ? undefined
        : serverCertificateError(socket, trusted, { settings, host: name });
      if (rejection === undefined) {
        socket.uncork();
        return;
      }
      // The last handshake message is sent after this event, and the alert must follow it.
      setImmediate(() => {
        const last = socket.destroyed ? undefined : alerts?.first(badCertificate);
        if (last !== undefined) writeRawRecord(socket, last);
        socket.destroy(new Error(rejection));
      });
    });
    return socket;
  };
}

/** Fills in the message of the AggregateError for a host with several addresses, which Node leaves empty. */
function fillAggregateMessage(error: Error): void {
  if (error instanceof AggregateError)
    error.message ||= error.errors.map(({ message }) => message).join("; ");
}

function writeRawRecord(socket: TLSSocket, record: Buffer): void {
  try {
    writeSync((socket as unknown as { _handle: { fd: number } })._handle.fd, record);
  } catch {
    // The other side has closed the connection, so the alert is no longer needed.
  }
}

/** Returns the socket path of a unix URL: everything after the scheme, including the part that parses as host and port. */
function socketPathOf(url: URL): string {
  return url.host + decodeURIComponent(url.pathname);
}
