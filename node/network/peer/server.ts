// The HTTP/1.1 server of the peer port. It listens on an address, or serves connections that another listener has
// accepted, which is how TLS is added.

import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import type { ListenAddress } from "../../lib/net/ip-address.ts";
import { createServer } from "../../lib/net/node-http.ts";
import { serveMemberRequest } from "./member-routes.ts";
import { nativePath } from "./native-protocol.ts";
import { NativeReceiver } from "./native-receiver.ts";
import type { MemberPort } from "./port.ts";
import { serveMessage, serveProbe, serveStream } from "./raft-routes.ts";
import { serveSnapshot } from "./snapshot-receiver.ts";
import type { Transport } from "./transport.ts";

export interface PeerServerOptions {
  readonly transport: Transport;
  readonly member: MemberPort;
  /** Called for a bug in a handler or in code that it called. It makes the process exit. */
  readonly onUnexpected: (error: unknown) => void;
  /** Called with each server before it listens. */
  readonly prepareListener?: (server: Server) => void;
}

/** The headers of a request must arrive within this time. */
const headersTimeoutMs = 10_000;
/** The size limit for request headers. No member sends larger ones. */
const headerBytesMax = 16 * 1024;
const streamPrefix = "/raft/stream/";

export class PeerServer {
  readonly #options: PeerServerOptions;
  readonly #native: NativeReceiver;
  readonly #servers: Server[] = [];
  /** Serves the connections that other listeners accepted. It does not listen itself. */
  #handoffServer: Server | undefined;

  constructor(options: PeerServerOptions) {
    this.#options = options;
    this.#native = new NativeReceiver(options.transport);
  }

  /** Resolves with the TCP port, or with zero for a unix socket. Rejects when the address cannot be bound. */
  listen(address: ListenAddress): Promise<number> {
    const server = this.#create();
    this.#options.prepareListener?.(server);
    return new Promise((resolve, reject) => {
      server.on("error", reject);
      server.listen(address, () => {
        server.off("error", reject);
        this.#servers.push(server);
        const bound = server.address() as AddressInfo | string;
        resolve(typeof bound === "string" ? 0 : bound.port);
      });
    });
  }

  /** Serves a connection that was accepted, and decrypted, elsewhere. */
  serve(socket: Socket): void {
    if (this.#handoffServer === undefined) {
      this.#handoffServer = this.#create();
      // Node's server starts its header timeouts on this event, but this server never listens.
      this.#handoffServer.emit("listening");
      this.#servers.push(this.#handoffServer);
    }
    this.#handoffServer.emit("connection", socket);
  }

  /**
   * Stops accepting connections, and closes all that are open. Stop the transport first, because its streams are
   * connections of this server.
   */
  async stop(): Promise<void> {
    const closed = this.#servers.map(
      (server) =>
        new Promise<void>((resolve) => {
          server.close(() => resolve());
          server.closeAllConnections();
        }),
    );
    this.#native.stop();
    await Promise.all(closed);
  }

  #create(): Server {
    const { limits } = this.#options.transport.settings;
    const server = createServer({
      headersTimeout: headersTimeoutMs,
      // Whole requests have no time limit, because sending a store may take long. Bodies are bounded by a size limit
      // and an idle timeout.
      requestTimeout: 0,
      connectionsCheckingInterval: headersTimeoutMs / 4,
      maxHeaderSize: headerBytesMax,
      keepAliveTimeout: limits.readTimeoutMs,
      noDelay: true,
    });
    server.timeout = limits.readTimeoutMs;
    server.on("request", (request, response) => {
      // These errors can be ignored, because the code that reads or writes the body also sees the broken connection.
      request.on("error", () => {});
      response.on("error", () => {});
      response.once("finish", () => this.#limitUnreadRequest(request));
      void this.#serve(request, response);
    });
    return server;
  }

  /**
   * Closes the connection unless the rest of the request arrives within the read timeout. This is for responses that
   * were sent before the whole request was read.
   */
  #limitUnreadRequest(request: IncomingMessage): void {
    if (request.complete) return;
    const { readTimeoutMs } = this.#options.transport.settings.limits;
    const timer = setTimeout(() => request.socket.destroy(), readTimeoutMs).unref();
    request.once("close", () => clearTimeout(timer));
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      await this.#route(request, response);
    } catch (error) {
      // An aborted request needs no response.
      if (request.destroyed && !request.complete) return;
      this.#options.onUnexpected(error);
    }
  }

  #route(request: IncomingMessage, response: ServerResponse): Promise<void> | void {
    const { transport, member } = this.#options;
    const path = (request.url ?? "").split("?", 1)[0] as string;
    if (path === "/raft") return serveMessage(transport, request, response);
    if (path.startsWith(streamPrefix)) return serveStream(transport, request, response, path);
    if (path === "/raft/snapshot")
      return serveSnapshot(transport, request, response, (message) => this.#native.abortFor(message));
    if (path === nativePath) return this.#native.serve(request, response);
    if (path === "/raft/probing") return serveProbe(response);
    return serveMemberRequest({ settings: transport.settings, member, path, request, response });
  }
}
