// The project's only etcd client: the tools, discovery and the operator all use this gRPC channel. It sends requests to
// one etcdlike or etcd member, and is independent of message types. session.ts adds authentication, and
// member-client.ts adds the protobuf codecs. Tested here against a stub server, and in test/e2e against real members.

import { isIP } from "node:net";
import { Readable, type Writable } from "node:stream";
import { checkServerIdentity, type SecureContext, type SecureContextOptions } from "node:tls";
import { type ChannelOptions, Client, connectivityState, credentials, Metadata } from "@grpc/grpc-js";
import { readCertificates, secureContextOf } from "../../lib/pem-files.ts";
import { RequestError } from "./request-error.ts";

export interface MemberTls {
  /** The CA bundle's file. If neither this nor `pem.ca` is set, Node's default CAs are trusted. */
  readonly caFile?: string | undefined;
  /** The files of a client certificate and its key. Set both or neither. */
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
  /** The names of the flags for the three files, for use in error messages. */
  readonly flags?: readonly [ca: string, cert: string, key: string];
  /** Certificates that are already in memory. The files take precedence. */
  readonly pem?: Pick<SecureContextOptions, "ca" | "cert" | "key">;
  /** The name that the server's certificate must have, if it is not the endpoint's host. */
  readonly serverName?: string;
  /** Accepts any server certificate. */
  readonly skipsVerification?: boolean;
}

export interface ChannelSettings {
  /** The TLS settings, which apply only to https endpoints. */
  readonly tls: MemberTls | undefined;
  /** The time between pings (default 30 s), and how long a ping may wait for its response (default 20 s). */
  readonly keepalive?: { readonly timeMs: number; readonly timeoutMs: number };
  readonly options?: ChannelOptions;
}

export interface MethodOf<Request, Response> {
  readonly path: string;
  readonly request: { encode(request: Request): Uint8Array };
  readonly response: { decode(bytes: Uint8Array): Response };
}

export type Headers = Readonly<Record<string, string>>;

/** Whether no proxy can reach the host: a loopback address, or from inside a Pod the name of a Service. */
export function isDirect(host: string, environment: NodeJS.ProcessEnv): boolean {
  const isInPod = environment["KUBERNETES_SERVICE_HOST"] !== undefined;
  return /^(localhost|127(\.\d+){3}|\[::1\])$/i.test(host) || (isInPod && /\.svc(\.|$)/.test(host));
}

/** `target` is the address in the form of grpc-js, and `host` the name that a certificate must have. */
function addressOf(endpoint: string): { target: string; host: string; usesTls: boolean } {
  const usesTls = /^(https|unixs):/.test(endpoint);
  const [, path] = /^unixs?:\/\/(.+)$/.exec(endpoint) ?? [];
  if (path !== undefined) return { target: `unix:${path}`, host: "localhost", usesTls };
  const [, host, port] = /^https?:\/\/([^/]+):(\d+)$/.exec(endpoint) ?? [];
  if (host === undefined)
    throw new Error(`invalid endpoint "${endpoint}": expected http://HOST:PORT or https://HOST:PORT`);
  return { target: `${host}:${port}`, host, usesTls };
}

/** As in gRPC for Go. grpc-js waits for ever for a server that has accepted a connection and then sends nothing. */
export const connectTimeoutMs = 20_000;

export class Channel {
  readonly #endpoint: string;
  readonly #createClient: () => Client;
  #client: Client;
  /** The time of the last request that did not find the client trying to connect. */
  #connectingSinceMs = 0;
  /** This doubles until a connection succeeds, because grpc-js cannot close the socket of an abandoned attempt. */
  #patienceMs = connectTimeoutMs;

  /** Throws if `endpoint` is invalid, or if a certificate cannot be read. */
  constructor(endpoint: string, { tls, keepalive, options }: ChannelSettings) {
    const { target, host, usesTls } = addressOf(endpoint);
    const serverName = tls?.serverName ?? host.replace(/^\[(.*)\]$/, "$1");
    // grpc-js always sends a TLS server name (SNI). RFC 6066 forbids an IP address there, so a placeholder is sent.
    const sniName = isIP(serverName) === 0 ? tls?.serverName : "address.invalid";
    const security = !usesTls
      ? credentials.createInsecure()
      : credentials.createFromSecureContext(contextOf(tls), {
          rejectUnauthorized: tls?.skipsVerification !== true,
          checkServerIdentity: (_, certificate) => checkServerIdentity(serverName, certificate),
        });
    this.#endpoint = endpoint;
    this.#createClient = () =>
      new Client(target, security, {
        ...(usesTls && sniName !== undefined && { "grpc.ssl_target_name_override": sniName }),
        "grpc.keepalive_time_ms": keepalive?.timeMs ?? 30_000,
        "grpc.keepalive_timeout_ms": keepalive?.timeoutMs ?? 20_000,
        // Reconnect soon after a member recovers, however long it was down.
        "grpc.max_reconnect_backoff_ms": 3_000,
        // Responses have no size limit, because they can contain values of any size that the member accepts.
        "grpc.max_receive_message_length": -1,
        // Clients do not share connections, so that a new client can reach another member behind a Kubernetes Service.
        "grpc.use_local_subchannel_pool": 1,
        // grpc-js sends every connection to the proxy in https_proxy, unless no_proxy lists the host.
        ...(isDirect(host, process.env) && { "grpc.enable_http_proxy": 0 }),
        ...options,
      });
    this.#client = this.#createClient();
  }

  /** Rejects with a RequestError if the request fails or `stop` is aborted. */
  unary<Request, Response>(
    method: MethodOf<Request, Response>,
    request: Request,
    {
      headers = {},
      timeoutMs,
      stop,
    }: { headers?: Headers; timeoutMs: number; stop?: AbortSignal | undefined },
  ): Promise<Response> {
    return new Promise((resolve, reject) => {
      const call = this.#currentClient().makeUnaryRequest(
        method.path,
        (bytes: Uint8Array) => Buffer.from(bytes),
        (bytes: Buffer) => method.response.decode(bytes),
        method.request.encode(request),
        Metadata.fromHttp2Headers(headers),
        { deadline: Date.now() + timeoutMs },
        (error, response) => {
          release();
          if (error === null && response !== undefined) resolve(response);
          else
            reject(
              new RequestError(method.path, this.#endpoint, stop?.aborted ? stop.reason : error, timeoutMs),
            );
        },
      );
      const release = cancelOn(stop, call);
    });
  }

  /** Yields responses until the stream ends. `more` supplies the requests after the first. Rejects as `unary` does. */
  async *stream<Request, Response>(
    method: MethodOf<Request, Response>,
    request: Request,
    {
      headers,
      stop,
      more,
    }: { headers: Headers; stop: AbortSignal; more: AsyncIterable<Request> | Iterable<Request> },
  ): AsyncGenerator<Response> {
    const stream = this.#currentClient().makeBidiStreamRequest(
      method.path,
      (one: Request) => Buffer.from(method.request.encode(one)),
      (bytes: Buffer) => method.response.decode(bytes),
      Metadata.fromHttp2Headers(headers),
    );
    stream.write(request);
    const requests = Readable.from(more);
    requests.pipe(stream as Writable);
    // Canceling the stream emits an error event, which may come after the last read.
    stream.on("error", () => {});
    const release = cancelOn(stop, stream);
    try {
      for await (const response of stream) yield response as Response;
    } catch (error) {
      throw new RequestError(method.path, this.#endpoint, stop.aborted ? stop.reason : error);
    } finally {
      release();
      requests.destroy();
      stream.cancel();
    }
  }

  close(): void {
    this.#client.close();
  }

  /** All requests share one attempt to connect. After its deadline, those that wait fail, and another attempt starts. */
  #currentClient(): Client {
    const state = this.#client.getChannel().getConnectivityState(false);
    if (state === connectivityState.CONNECTING || state === connectivityState.TRANSIENT_FAILURE) {
      if (Date.now() - this.#connectingSinceMs < this.#patienceMs) return this.#client;
      this.#patienceMs *= 2;
      this.#client.close();
      this.#client = this.#createClient();
    } else this.#patienceMs = connectTimeoutMs;
    this.#connectingSinceMs = Date.now();
    return this.#client;
  }
}

/** Creates the TLS context of a client. Throws an Error that names the flag of a file that cannot be used. */
export function contextOf(tls: MemberTls = {}): SecureContext {
  const { caFile, certFile, keyFile, pem, flags: [ca, cert, key] = ["cacert", "cert", "key"] } = tls;
  if ((certFile === undefined) !== (keyFile === undefined))
    throw new Error(`--${cert} and --${key} must be set together`);
  const pair =
    certFile === undefined || keyFile === undefined
      ? undefined
      : { certificate: { flag: cert, path: certFile }, key: { flag: key, path: keyFile } };
  const trusted = caFile === undefined ? pem?.ca : readCertificates({ flag: ca, path: caFile });
  // As in Go, every CA certificate is a trust anchor, even an intermediate CA whose root is not in the bundle.
  return secureContextOf(pair, { ...pem, ca: trusted, allowPartialTrustChain: true });
}

/** Cancels the gRPC call when `stop` is aborted. Returns a function that removes the listener. */
function cancelOn(stop: AbortSignal | undefined, call: { cancel(): void }): () => void {
  const cancel = () => call.cancel();
  if (stop?.aborted === true) queueMicrotask(cancel);
  stop?.addEventListener("abort", cancel);
  return () => stop?.removeEventListener("abort", cancel);
}
