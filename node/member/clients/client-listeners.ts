// Opens the client and metrics listeners. The listen flags determine which protocols each address serves.

import type { MemberConfig } from "../../config/member-config.ts";
import type { EndpointUrl } from "../../config/values.ts";
import type { Logger } from "../../lib/log.ts";
import { hostPort } from "../../lib/net/ip-address.ts";
import { ClientPort, type ClientPortOptions } from "../../network/grpc/client-port.ts";
import type { GrpcServer } from "../../network/grpc/server.ts";
import type { MemberHttpServer } from "../../network/http/server.ts";
import type { Credentials } from "../../network/tls/credentials.ts";
import { createTlsServer } from "../../network/tls/server.ts";
import { bindAddress, hasTls, isUnix, listenError, listenUrlsOf } from "../listen-address.ts";
import type { ConnectionCost, ConnectionLimit } from "./connection-limit.ts";

export interface ListenerServers {
  readonly grpc: GrpcServer;
  readonly http: MemberHttpServer;
  /** Serves --listen-metrics-urls. */
  readonly metrics: MemberHttpServer;
  /** The servers for the HTTP and metrics routes over HTTP/2, which clients can negotiate over TLS. Unused without TLS. */
  readonly overHttp2: { readonly http: GrpcServer; readonly metrics: GrpcServer };
  /** The credentials for https and unixs URLs; undefined without a certificate. */
  readonly tls: Credentials | undefined;
  /** Limits the number of open connections. If it is undefined, there is no limit. */
  readonly connections?: ConnectionLimit;
  readonly memory?: ConnectionCost["memory"];
}

export interface Listeners {
  /** Stops accepting connections. Accepted connections belong to the servers, and stay open. */
  close(): void;
}

type ListenerKind = "client" | "metrics";

/** The protocols that are served at an address, and their servers. */
interface Traffic
  extends Pick<ClientPortOptions, "http2" | "http2OverTls" | "http1" | "allowsProhibitedSuites"> {
  readonly name: string;
}

interface Binding {
  /** The URLs at this address. There is at least one. */
  readonly urls: readonly EndpointUrl[];
  readonly traffic: Traffic;
}

/** Opens the listeners of the given kinds. If an address cannot be bound, closes the others and rejects. */
export async function openListeners(
  config: MemberConfig,
  { grpc, http, metrics, overHttp2, tls, connections, memory }: ListenerServers,
  log: Logger,
  kinds: readonly ListenerKind[] = ["client", "metrics"],
): Promise<Listeners> {
  const hasHttpUrls = config.listenClientHttpUrls.length > 0;
  const serveHttp: ClientPortOptions["http1"] = (socket) => http.serve(socket);
  const client: Traffic = {
    name: hasHttpUrls ? "grpc" : "grpc+http",
    http2: (socket) => grpc.serve(socket),
    http1: hasHttpUrls ? undefined : serveHttp,
    // As in etcd, a listener that serves only gRPC accepts all cipher suites that the flags name.
    allowsProhibitedSuites: hasHttpUrls && config.clientTls.cipherSuites.length > 0,
  };
  const httpOnly: Traffic = {
    name: "http",
    http2: undefined,
    http2OverTls: (socket) => overHttp2.http.serve(socket),
    http1: serveHttp,
  };
  const metricsOnly: Traffic = {
    name: "metrics",
    http2: undefined,
    http2OverTls: (socket) => overHttp2.metrics.serve(socket),
    http1: (socket) => metrics.serve(socket),
  };
  if (kinds.includes("client")) checkClientUrls(config, tls, log);
  if (tls === undefined && config.listenMetricsUrls.some(hasTls)) {
    throw new Error("client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url");
  }
  const byKind = {
    client: [
      ...bindingsOf(config.listenClientUrls, client),
      ...bindingsOf(config.listenClientHttpUrls, httpOnly),
    ],
    metrics: bindingsOf(config.listenMetricsUrls, metricsOnly),
  };
  const bindings = kinds.flatMap((kind) => byKind[kind]);
  const all = listenUrlsOf(config);
  const open: ClientPort[] = [];
  try {
    for (const { urls, traffic } of bindings) {
      const url = urls[0] as EndpointUrl;
      const isSecure = urls.some(hasTls);
      const cost: ConnectionCost | undefined = memory && { memory, kind: isSecure ? "tls" : "plaintext" };
      const port = await bind(url, all, {
        ...traffic,
        isPortReused: config.socketReusePort,
        prepareListener: (server) =>
          connections?.watch(server, traffic === metricsOnly ? "metrics" : "client", cost),
        onAcceptError: (error) => log.warn("cannot accept a connection", { error }),
        ...(isSecure && tls !== undefined ? withTls(tls, traffic === metricsOnly && !isUnix(url), log) : {}),
        allowsPlaintext: !urls.every(hasTls),
      });
      open.push(port);
      const fields = {
        traffic: traffic.name,
        address: url.port === 0 ? url.host : hostPort(url.host, port.port),
      };
      if (!urls.every(hasTls)) {
        log.info("serving client traffic insecurely; this is strongly discouraged!", fields);
      }
      if (isSecure) log.info("serving client traffic securely", fields);
    }
  } catch (error) {
    for (const port of open) port.close();
    throw error;
  }
  return {
    close() {
      for (const port of open) port.close();
    },
  };
}

/**
 * Throws for URLs that cannot be served as they are configured. Logs a warning for URLs that do not use the
 * certificate.
 */
function checkClientUrls(config: MemberConfig, tls: Credentials | undefined, log: Logger): void {
  for (const url of [...config.listenClientUrls, ...config.listenClientHttpUrls]) {
    if (!hasTls(url) && tls !== undefined) {
      log.warn("scheme is http or unix while key and cert files are present; ignoring key and cert files", {
        "client-url": url.text,
      });
    }
    if (!hasTls(url) && config.clientTls.requiresClientCert) {
      log.warn(
        "scheme is http or unix while --client-cert-auth is enabled; ignoring client cert auth for this URL",
        {
          "client-url": url.text,
        },
      );
    }
    if (hasTls(url) && tls === undefined) {
      throw new Error(
        `TLS key/cert (--cert-file, --key-file) must be provided for client url ${url.text} with HTTPS scheme`,
      );
    }
  }
  const client = new Set(config.listenClientUrls.map(addressOf));
  for (const url of config.listenClientHttpUrls) {
    if (!client.has(addressOf(url))) continue;
    throw new Error(
      `cannot bind both --listen-client-urls and --listen-client-http-urls on the same url ${url.text}`,
    );
  }
}

/** Groups the URLs by bind address, because one address may be listed both with and without TLS. */
function bindingsOf(urls: readonly EndpointUrl[], traffic: Traffic): readonly Binding[] {
  return [...Map.groupBy(urls, addressOf).values()].map((same) => ({ urls: same, traffic }));
}

function addressOf({ host, port }: EndpointUrl): string {
  return `${host}:${port}`;
}

/**
 * Returns the TLS options of a listener. As in etcd, a client's IP address is checked against its certificate only on
 * metrics listeners, and not on unix sockets.
 */
function withTls(
  credentials: Credentials,
  servesMetrics: boolean,
  log: Logger,
): Pick<ClientPortOptions, "createTlsServer"> {
  return {
    createTlsServer: (protocols, onConnection) =>
      createTlsServer({
        credentials,
        protocols,
        endpoint: "client",
        log,
        onConnection,
        checksClientAddress: servesMetrics && credentials.settings.checksClientAddress,
      }),
  };
}

async function bind(
  url: EndpointUrl,
  all: readonly EndpointUrl[],
  options: ClientPortOptions,
): Promise<ClientPort> {
  try {
    return await ClientPort.open(bindAddress(url, all, options.isPortReused), options);
  } catch (error) {
    throw listenError(url, error);
  }
}
