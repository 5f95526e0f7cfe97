// The client with which the tools and discovery talk to one member: a channel, a login, and the member's codecs.

import { hexId } from "../../lib/ids.ts";
import { services } from "../../wire/services.ts";
import { Channel, type ChannelSettings, type Headers, type MethodOf } from "./channel.ts";
import { RequestError } from "./request-error.ts";
import { type Authenticate, type Login, Session } from "./session.ts";

export { contextOf, type MemberTls } from "./channel.ts";
export { type Login, type MethodOf, RequestError };

export interface MemberAccess extends ChannelSettings {
  /** Hashes and snapshots require the root role. */
  readonly login: Login | undefined;
  /** The deadline of the login, and of requests that name none (default 10 s). */
  readonly timeoutMs?: number | undefined;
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

/** Hashes and snapshots take as long as the store is large. The caller's own deadline usually ends them first. */
export const wholeStoreTimeoutMs = 24 * 3_600_000;

export class MemberClient {
  readonly endpoint: string;
  readonly #channel: Channel;
  readonly #session: Session;
  readonly #timeoutMs: number;

  /** `endpoint` is http(s)://HOST:PORT. Throws an Error for another form, and when a certificate cannot be read. */
  constructor(endpoint: string, access: MemberAccess) {
    this.endpoint = endpoint;
    this.#channel = new Channel(endpoint, access);
    this.#session = new Session(access.login === undefined ? [] : [access.login]);
    this.#timeoutMs = access.timeoutMs ?? 10_000;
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
    await this.#session.headers(this.#authenticate());
    const pieces = this.stream(services.maintenance.snapshot, {}, AbortSignal.timeout(wholeStoreTimeoutMs));
    try {
      for await (const { blob } of pieces) yield blob;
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
   * Yields the responses of a stream until it ends. `more` has the further requests of a bidirectional stream. Rejects with a
   * RequestError, also when `stop` is aborted.
   */
  async *stream<Request, Response>(
    method: MethodOf<Request, Response>,
    request: Request,
    stop: AbortSignal,
    more: AsyncIterable<Request> | Iterable<Request> = [],
  ): AsyncGenerator<Response> {
    const headers = await this.#session.headers(this.#authenticate(stop));
    yield* this.#channel.stream(method, request, { headers, stop, more });
  }

  close(): void {
    this.#channel.close();
  }

  #authenticate(stop?: AbortSignal): Authenticate {
    return (login) =>
      this.#channel.unary(services.auth.authenticate, login, { timeoutMs: this.#timeoutMs, stop });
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
