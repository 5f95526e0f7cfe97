// The client with which commands talk to one member, of etcdlike or of etcd, with TLS and authentication. A member never
// loads it. Tested here against a small gRPC server, and through the commands against real members.

import { isIP } from "node:net";
import { Readable, type Writable } from "node:stream";
import { checkServerIdentity, type SecureContext } from "node:tls";
import {
  type ChannelCredentials,
  Client,
  credentials,
  Metadata,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { hexId } from "../../lib/ids.ts";
import { readCertificates, secureContextOf } from "../../lib/pem-files.ts";
import type { Codec } from "../../wire/codec.ts";
import { type Method, services } from "../../wire/services.ts";

export interface MemberTls {
  /** Undefined trusts the system's CAs. */
  readonly caFile: string | undefined;
  /** The files of a client certificate and its key. Set both or neither. */
  readonly certFile: string | undefined;
  readonly keyFile: string | undefined;
  /** Accepts any server certificate. */
  readonly skipsVerification?: boolean;
}

/** The user and password to sign in with, for clusters with authentication. Hashes and snapshots are for the role root. */
export interface Login {
  readonly name: string;
  readonly password: string;
}

export interface MemberAccess {
  readonly tls: MemberTls | undefined;
  readonly login: Login | undefined;
  /** The time between pings (default 30 s), and how long a ping may stay unanswered (default 20 s). */
  readonly keepalive?: { readonly timeMs: number; readonly timeoutMs: number };
}

export interface ClusterAccess {
  readonly endpoints: readonly string[];
  readonly access: MemberAccess;
}

export interface MemberStatus {
  readonly endpoint: string;
  readonly memberId: string;
  readonly clusterId: string;
  readonly isLeader: boolean;
  readonly hasLeader: boolean;
  readonly isLearner: boolean;
  readonly raftIndex: number;
}

export interface HashAnswer {
  readonly hash: number;
  /** The last compacted revision; -1 before the first compaction. */
  readonly compactRevision: number;
}

/** A method whose request is encoded from `Request`, and whose response decodes to `Response`. */
export type MethodOf<Request, Response> = Method<Codec<unknown, Request>, Codec<Response, never>>;

const askTimeoutMs = 10_000;
/** Hashes and snapshots take as long as the store is large. The caller's own deadline usually ends them first. */
export const wholeStoreTimeoutMs = 24 * 3_600_000;
const notEnabled = "etcdserver: authentication is not enabled";
/** The member rejects a request with these errors before it has any effect. */
const staleToken = ["etcdserver: invalid auth token", "etcdserver: revision of auth store is old"];

export class MemberClient {
  readonly endpoint: string;
  readonly #client: Client;
  readonly #login: Login | undefined;
  /** The token, once the member has given one. It is empty while authentication is not enabled. */
  #signedIn: Metadata | undefined;

  /** `endpoint` is http(s)://HOST:PORT. Throws an Error for another form, and when a certificate cannot be read. */
  constructor(endpoint: string, { tls, login, keepalive }: MemberAccess) {
    const match = /^(https?):\/\/([^/]+:\d+)$/.exec(endpoint);
    if (match === null)
      throw new Error(`invalid endpoint "${endpoint}": expected http://HOST:PORT or https://HOST:PORT`);
    const [, scheme, address] = match as unknown as [string, string, string];
    this.endpoint = endpoint;
    this.#login = login;
    const host = address.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
    this.#client = new Client(
      address,
      scheme === "http" ? credentials.createInsecure() : credentialsOf(host, tls),
      {
        // The library sends the host as the TLS server name, and Node rejects an IP address there.
        ...(scheme === "https" && isIP(host) !== 0
          ? { "grpc.ssl_target_name_override": "address.invalid" }
          : {}),
        "grpc.keepalive_time_ms": keepalive?.timeMs ?? 30_000,
        "grpc.keepalive_timeout_ms": keepalive?.timeoutMs ?? 20_000,
        // A member that is back is noticed soon, however long it was away.
        "grpc.max_reconnect_backoff_ms": 3_000,
        // A message can hold a request of any size that the member accepts.
        "grpc.max_receive_message_length": -1,
        // Behind a Service, a new client must get a new connection to have a chance of reaching another member.
        "grpc.use_local_subchannel_pool": 1,
      },
    );
  }

  async status(): Promise<MemberStatus> {
    const status = await this.call(services.maintenance.status, {});
    const memberId = status.header?.memberId ?? 0n;
    return {
      endpoint: this.endpoint,
      memberId: hexId(memberId),
      clusterId: hexId(status.header?.clusterId ?? 0n),
      isLeader: status.leader === memberId && memberId !== 0n,
      hasLeader: status.leader !== 0n,
      isLearner: status.isLearner,
      raftIndex: status.raftIndex,
    };
  }

  async hashKv(revision: number): Promise<HashAnswer> {
    const { hash, compactRevision } = await this.call(
      services.maintenance.hashKV,
      { revision },
      wholeStoreTimeoutMs,
    );
    return { hash, compactRevision };
  }

  /** Returns the bytes of the file, followed by its checksum. Rejects with an Error when the stream breaks off. */
  async *snapshot(): AsyncGenerator<Uint8Array> {
    await this.#signIn();
    const pieces = this.stream(services.maintenance.snapshot, {}, AbortSignal.timeout(wholeStoreTimeoutMs));
    try {
      for await (const { blob } of pieces) yield blob;
    } catch (error) {
      const { cause } = error as Error;
      throw new Error(`the snapshot from ${this.endpoint} ended before it was complete: ${textOf(cause)}`, {
        cause,
      });
    }
  }

  /** Sends a unary request, and authenticates again if the token has expired. Rejects with a RequestError. */
  async call<Request, Response>(
    method: MethodOf<Request, Response>,
    request: Request,
    timeoutMs = askTimeoutMs,
    stop?: AbortSignal,
  ): Promise<Response> {
    try {
      return await this.#unary(method, request, { metadata: await this.#signIn(stop), timeoutMs, stop });
    } catch (error) {
      if (this.#login === undefined || !staleToken.includes(textOf((error as Error).cause))) throw error;
      this.#signedIn = undefined;
      return this.#unary(method, request, { metadata: await this.#signIn(stop), timeoutMs, stop });
    }
  }

  /**
   * Yields the responses of a stream until it ends. `more` has the further requests of a bidirectional stream. Rejects with a
   * RequestError, also when `stop` is aborted.
   */
  async *stream<Request, Response>(
    method: MethodOf<Request, Response>,
    request: Request,
    stop: AbortSignal,
    more: AsyncIterable<Request> | Iterable<Request> = [],
  ): AsyncGenerator<Response> {
    const metadata = await this.#signIn(stop);
    const stream = this.#client.makeBidiStreamRequest(
      method.path,
      (one: Request) => Buffer.from(method.request.encode(one)),
      (bytes: Buffer) => method.response.decode(bytes),
      metadata,
    );
    stream.write(request);
    const requests = Readable.from(more);
    requests.pipe(stream as Writable);
    // The cancellation is an error event, which may come after the last read.
    stream.on("error", () => {});
    const release = cancelOn(stop, stream);
    try {
      for await (const response of stream) yield response as Response;
    } catch (error) {
      throw new RequestError(method.name, this.endpoint, stop.aborted ? stop.reason : error);
    } finally {
      release();
      requests.destroy();
      stream.cancel();
    }
  }

  close(): void {
    this.#client.close();
  }

  /** Authenticates once. A member whose cluster has no authentication says so, and needs no token. */
  async #signIn(stop?: AbortSignal): Promise<Metadata> {
    if (this.#signedIn !== undefined) return this.#signedIn;
    const metadata = new Metadata();
    if (this.#login !== undefined) {
      try {
        const options = { metadata: new Metadata(), timeoutMs: askTimeoutMs, stop };
        const { token } = await this.#unary(services.auth.authenticate, this.#login, options);
        metadata.set("token", token);
      } catch (error) {
        if (textOf((error as Error).cause) !== notEnabled) throw error;
      }
    }
    this.#signedIn = metadata;
    return metadata;
  }

  #unary<Request, Response>(
    method: MethodOf<Request, Response>,
    request: Request,
    options: {
      readonly metadata: Metadata;
      readonly timeoutMs: number;
      readonly stop?: AbortSignal | undefined;
    },
  ): Promise<Response> {
    const { metadata, timeoutMs, stop } = options;
    return new Promise((resolve, reject) => {
      const call = this.#client.makeUnaryRequest(
        method.path,
        (bytes: Uint8Array) => Buffer.from(bytes),
        (bytes: Buffer) => method.response.decode(bytes),
        method.request.encode(request),
        metadata,
        { deadline: Date.now() + timeoutMs },
        (error: ServiceError | null, response?: Response) => {
          release();
          if (error === null && response !== undefined) resolve(response);
          else reject(new RequestError(method.name, this.endpoint, stop?.aborted ? stop.reason : error));
        },
      );
      const release = cancelOn(stop, call);
    });
  }
}

/** A request failed, at the member or on the way. */
export class RequestError extends Error {
  override readonly name = "RequestError";
  /** The name of the gRPC status, such as "OUT_OF_RANGE"; "UNKNOWN" if the request was given up. */
  readonly status: string;
  /** The member's own error text. */
  readonly details: string;

  constructor(method: string, endpoint: string, cause: unknown) {
    super(`${method} at ${endpoint} failed: ${textOf(cause)}`, { cause });
    this.status = status[(cause as Partial<ServiceError>).code ?? status.UNKNOWN] ?? "UNKNOWN";
    this.details = textOf(cause);
  }
}

/** Returns a client of the first endpoint whose member responds to `probe`, with the result. Rejects with all reasons. */
export async function firstResponding<T>(
  { endpoints, access }: ClusterAccess,
  probe: (client: MemberClient) => Promise<T>,
): Promise<{ readonly client: MemberClient; readonly result: T }> {
  const reasons: string[] = [];
  for (const endpoint of endpoints) {
    const client = new MemberClient(endpoint, access);
    try {
      return { client, result: await probe(client) };
    } catch (error) {
      client.close();
      if (!(error instanceof RequestError)) throw error;
      reasons.push(error.message);
    }
  }
  throw new Error(reasons.join("; "));
}

/** Returns the function that removes the listener. */
function cancelOn(stop: AbortSignal | undefined, call: { cancel(): void }): () => void {
  const cancel = () => call.cancel();
  if (stop?.aborted === true) queueMicrotask(cancel);
  stop?.addEventListener("abort", cancel);
  return () => stop?.removeEventListener("abort", cancel);
}

function credentialsOf(host: string, tls: MemberTls | undefined): ChannelCredentials {
  return credentials.createFromSecureContext(contextOf(tls), {
    rejectUnauthorized: tls?.skipsVerification !== true,
    checkServerIdentity: (_, certificate) => checkServerIdentity(host, certificate),
  });
}

/** Creates the TLS context of a client. Throws an Error that names the flag of a file that cannot be used. */
export function contextOf(tls: MemberTls | undefined): SecureContext {
  if ((tls?.certFile === undefined) !== (tls?.keyFile === undefined)) {
    throw new Error("--cert-file and --key-file must be set together");
  }
  const pair =
    tls?.certFile === undefined || tls.keyFile === undefined
      ? undefined
      : {
          certificate: { flag: "cert-file", path: tls.certFile },
          key: { flag: "key-file", path: tls.keyFile },
        };
  const ca =
    tls?.caFile === undefined ? undefined : readCertificates({ flag: "trusted-ca-file", path: tls.caFile });
  // As in Go, every certificate in the CA file is a trust anchor, also an intermediate without its root.
  return secureContextOf(pair, { ca, allowPartialTrustChain: true });
}

function textOf(error: unknown): string {
  const { details, message } = (error ?? {}) as Partial<ServiceError>;
  return details || message || String(error);
}
