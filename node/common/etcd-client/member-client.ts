// The client that the tools and discovery use for one member. It combines a channel, a session and the protobuf codecs.

import { hexId } from "../../lib/ids.ts";
import { resolvableFirst } from "../../lib/net/lookup.ts";
import { services } from "../../wire/services.ts";
import { Channel, type ChannelSettings, type Headers, type MethodOf } from "./channel.ts";
import { metricsTextOf } from "./metrics-text.ts";
import { RequestError } from "./request-error.ts";
import { type Authenticate, type Login, Session } from "./session.ts";

export { contextOf, type MemberTls } from "./channel.ts";
export { type Login, type MethodOf, RequestError };

export interface MemberAccess extends ChannelSettings {
  /** The user name and password, if any. Hashes and snapshots require a user with the root role. */
  readonly login: Login | undefined;
  /** The timeout for authentication, and for requests without an explicit timeout (default 10 s). */
  readonly timeoutMs?: number | undefined;
  /** Gets a token from another member. A learner rejects logins, but accepts the tokens of its cluster. */
  readonly authenticateAtVoter?: Authenticate;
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
  readonly revision: number;
}

export interface KvHash {
  readonly hash: number;
  /** The last compacted revision; -1 before the first compaction. */
  readonly compactRevision: number;
}

/** The timeout for hashes and snapshots, whose duration grows with the store. Callers usually give up earlier. */
export const wholeStoreTimeoutMs = 24 * 3_600_000;

export class MemberClient {
  readonly endpoint: string;
  readonly #channel: Channel;
  readonly #session: Session;
  readonly #tls: MemberAccess["tls"];
  readonly #timeoutMs: number;
  readonly #authenticateAtVoter: Authenticate | undefined;

  /** Throws if `endpoint` is not of the form http(s)://HOST:PORT, or if a certificate cannot be read. */
  constructor(endpoint: string, access: MemberAccess) {
    this.endpoint = endpoint;
    this.#channel = new Channel(endpoint, access);
    this.#session = new Session(access.login === undefined ? [] : [access.login]);
    this.#tls = access.tls;
    this.#timeoutMs = access.timeoutMs ?? 10_000;
    this.#authenticateAtVoter = access.authenticateAtVoter;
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
      revision: status.header?.revision ?? 0,
    };
  }

  metrics(): Promise<string> {
    return metricsTextOf(this.endpoint, this.#tls, this.#timeoutMs);
  }

  async hashKv(revision: number): Promise<KvHash> {
    const { hash, compactRevision } = await this.call(
      services.maintenance.hashKV,
      { revision },
      wholeStoreTimeoutMs,
    );
    return { hash, compactRevision };
  }

  /** Yields the bytes of the snapshot, followed by its checksum. Rejects with an Error if the stream ends early. */
  async *snapshot(): AsyncGenerator<Uint8Array> {
    await this.#session.headers(this.#authenticate());
    const chunks = this.stream(services.maintenance.snapshot, {}, AbortSignal.timeout(wholeStoreTimeoutMs));
    try {
      for await (const { blob } of chunks) yield blob;
    } catch (cause) {
      if (!(cause instanceof RequestError)) throw cause;
      throw new Error(`the snapshot from ${this.endpoint} ended before it was complete: ${cause.details}`, {
        cause,
      });
    }
  }

  /** Sends a unary request, and authenticates again if the token has expired. Rejects with a RequestError. */
  call<Request, Response>(
    method: MethodOf<Request, Response>,
    request: Request,
    timeoutMs = this.#timeoutMs,
    stop?: AbortSignal,
  ): Promise<Response> {
    const send = (headers: Headers) => this.#channel.unary(method, request, { headers, timeoutMs, stop });
    return this.#session.call(send, this.#authenticate(stop));
  }

  /**
   * Yields the responses of a stream until it ends. For a bidirectional stream, `more` supplies the requests after the
   * first. Rejects with a RequestError if the stream fails or `stop` is aborted.
   */
  async *stream<Request, Response>(
    method: MethodOf<Request, Response>,
    request: Request,
    stop: AbortSignal,
    more: AsyncIterable<Request> | Iterable<Request> = [],
    extraHeaders: Headers = {},
  ): AsyncGenerator<Response> {
    const headers = { ...extraHeaders, ...(await this.#session.headers(this.#authenticate(stop))) };
    yield* this.#channel.stream(method, request, { headers, stop, more });
  }

  close(): void {
    this.#channel.close();
  }

  #authenticate(stop?: AbortSignal): Authenticate {
    return async (login) => {
      try {
        return await this.#channel.unary(services.auth.authenticate, login, {
          timeoutMs: this.#timeoutMs,
          stop,
        });
      } catch (error) {
        if (this.#authenticateAtVoter === undefined || !isRejectedByLearner(error)) throw error;
        return this.#authenticateAtVoter(login);
      }
    };
  }
}

export function isRejectedByLearner(error: unknown): boolean {
  return error instanceof RequestError && error.details === "etcdserver: rpc not supported for learner";
}

/** Calls `use` with a new client, and closes the client afterwards. */
export async function withClient<T>(
  endpoint: string,
  access: MemberAccess,
  use: (client: MemberClient) => Promise<T>,
): Promise<T> {
  const client = new MemberClient(endpoint, access);
  return use(client).finally(() => client.close());
}

/** Returns the first client for which `probe` succeeds, and the result. If all fail, rejects with every error. */
export async function firstResponding<T>(
  { endpoints, access }: ClusterAccess,
  probe: (client: MemberClient) => Promise<T>,
): Promise<{ readonly client: MemberClient; readonly result: T }> {
  const reasons: string[] = [];
  for (const endpoint of await resolvableFirst(endpoints)) {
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
