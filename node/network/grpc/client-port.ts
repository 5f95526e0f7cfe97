// The client listener. gRPC and HTTP/1.1 share the port, in plaintext, over TLS or both. The protocol of a connection
// is detected from its first bytes.

import { once } from "node:events";
import { createServer, type ListenOptions, type Server, type Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { ListenAddress } from "../../lib/net/ip-address.ts";

/** The bytes that every HTTP/2 client sends first (RFC 9113, section 3.4). */
const preface = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "latin1");

/** The first byte that every TLS client sends: the type of a handshake record (RFC 8446, section 5.1). */
const tlsHandshakeRecordType = 22;

/** A connection is closed if the client has not sent enough bytes to detect the protocol within this time. */
const firstBytesTimeoutMs = 10_000;

/** The kernel lowers this to net.core.somaxconn, which Go asks for. Node's default is 511. */
const backlog = 65_535;

/** Takes over a connection. The bytes read for protocol detection were pushed back, so they can be read again. */
export type ServeSocket = (socket: Socket) => void;

export interface ClientPortOptions {
  /** Serves HTTP/2 connections. Connections of a protocol without a handler are closed. */
  readonly http2: ServeSocket | undefined;
  /** Serves HTTP/2 connections over TLS. Defaults to `http2`. */
  readonly http2OverTls?: ServeSocket | undefined;
  readonly http1: ServeSocket | undefined;
  /** If true, HTTP/2 is also served on TLS 1.2 connections whose cipher suite RFC 9113 prohibits. */
  readonly allowsProhibitedSuites?: boolean;
  readonly isPortReused: boolean;
  /** Called with the server before it listens. */
  readonly prepareListener?: (server: Server) => void;
  /** Creates the server that terminates TLS and passes on the decrypted sockets. If unset, TLS is not served. */
  readonly createTlsServer?: (
    protocols: readonly string[],
    onConnection: (socket: TLSSocket) => void,
  ) => Server;
  /** True to serve plaintext in addition to TLS. */
  readonly allowsPlaintext?: boolean;
  /** Called when accept fails, for example because file descriptors ran out. Later connections may succeed. */
  readonly onAcceptError: (error: Error) => void;
}

export class ClientPort {
  readonly #options: ClientPortOptions;
  readonly #server: Server;
  /** Connections whose protocol is not known yet. */
  readonly #sniffing = new Set<Socket>();

  private constructor(options: ClientPortOptions) {
    this.#options = options;
    const { http2, http2OverTls = http2, http1 } = options;
    const protocols = [
      ...(http2OverTls === undefined ? [] : ["h2"]),
      ...(http1 === undefined ? [] : ["http/1.1"]),
    ];
    const tlsServer = options.createTlsServer?.(protocols, (socket) => this.#route(socket));
    if (tlsServer === undefined || options.allowsPlaintext === true) {
      this.#server = createServer({ noDelay: true }, (socket) => this.#sniff(socket, tlsServer));
    } else this.#server = tlsServer;
  }

  /** Resolves when the port accepts connections; rejects with the system's error. */
  static async open(address: ListenAddress, options: ClientPortOptions): Promise<ClientPort> {
    const port = new ClientPort(options);
    options.prepareListener?.(port.#server);
    const listen: ListenOptions =
      "path" in address ? address : { ...address, reusePort: options.isPortReused };
    await once(port.#server.listen({ ...listen, backlog }), "listening");
    port.#server.on("error", options.onAcceptError);
    return port;
  }

  /** The bound TCP port, or zero for a unix socket. */
  get port(): number {
    const address = this.#server.address();
    return typeof address === "object" && address !== null ? address.port : 0;
  }

  /** Stops accepting connections. The gRPC and HTTP servers close the connections that they already serve. */
  close(): void {
    this.#server.close();
    for (const socket of this.#sniffing) socket.destroy();
  }

  /** Chooses the server by the protocol negotiated with ALPN. A client without ALPN gets HTTP/1.1, as with Go. */
  #route(socket: TLSSocket): void {
    const { http1, http2, http2OverTls = http2, allowsProhibitedSuites = false } = this.#options;
    if (socket.alpnProtocol !== "h2") this.#handOver(socket, undefined, http1);
    else {
      const isServed = allowsProhibitedSuites || hasHttp2CipherSuite(socket);
      this.#handOver(socket, undefined, isServed ? http2OverTls : undefined);
    }
  }

  /**
   * Reads the first bytes of a connection to choose its server. `tlsServer` gets connections that begin with a TLS
   * handshake.
   */
  #sniff(socket: Socket, tlsServer?: Server): void {
    this.#sniffing.add(socket);
    let first: Buffer = Buffer.alloc(0);
    const timer = setTimeout(() => socket.destroy(), firstBytesTimeoutMs);
    const onError = (): void => {
      socket.destroy();
    };
    const forget = (): void => {
      clearTimeout(timer);
      this.#sniffing.delete(socket);
    };
    const onReadable = (): void => {
      const chunk: Buffer | null = socket.read();
      if (chunk === null) return;
      first = first.length === 0 ? chunk : Buffer.concat([first, chunk]);
      const isTls = tlsServer !== undefined && first[0] === tlsHandshakeRecordType;
      const length = Math.min(first.length, preface.length);
      const isHttp2 = first.subarray(0, length).equals(preface.subarray(0, length));
      if (isHttp2 && length < preface.length) return;
      forget();
      socket.off("readable", onReadable);
      socket.off("error", onError);
      socket.off("close", forget);
      if (isTls) this.#handOver(socket, first, (one) => tlsServer.emit("connection", one));
      else this.#handOver(socket, first, isHttp2 ? this.#options.http2 : this.#options.http1);
    };
    socket.on("readable", onReadable);
    socket.on("error", onError);
    socket.on("close", forget);
  }

  #handOver(socket: Socket, first: Buffer | undefined, serve: ServeSocket | undefined): void {
    if (serve === undefined) {
      socket.on("error", () => socket.destroy());
      socket.destroy();
      return;
    }
    if (first !== undefined) socket.unshift(first);
    serve(socket);
  }
}

/**
 * Returns true if HTTP/2 allows the connection's cipher suite. Below TLS 1.3 it prohibits suites without ephemeral keys
 * or without authenticated encryption (RFC 9113, appendix A).
 */
function hasHttp2CipherSuite(socket: TLSSocket): boolean {
  const { standardName } = socket.getCipher();
  return socket.getProtocol() === "TLSv1.3" || /^TLS_(EC)?DHE_.*(GCM|CCM|POLY1305)/.test(standardName);
}
