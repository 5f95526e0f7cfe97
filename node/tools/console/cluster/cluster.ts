// One user's connections to the members of a cluster. Requests go to one member, and reads fail over to the next.

import { MemberClient, type MethodOf, RequestError } from "../../../common/etcd-client/member-client.ts";
import type { Connection } from "../../connection.ts";

export class Cluster {
  readonly options: Connection;
  readonly clients: readonly MemberClient[];
  #current: MemberClient;

  /** Throws an Error for a malformed endpoint or an unusable certificate. */
  constructor(options: Connection) {
    this.options = options;
    this.clients = options.endpoints.map((endpoint) => new MemberClient(endpoint, options.access));
    this.#current = this.clients[0] as MemberClient;
  }

  /** Writes and streams use this client, so that later reads see what was written. */
  get current(): MemberClient {
    return this.#current;
  }

  /** Switches to the first healthy member, unless the current member is healthy. */
  prefer(healthy: readonly MemberClient[]): void {
    if (!healthy.includes(this.#current)) this.#current = healthy[0] ?? this.#current;
  }

  /** Switches to the first member on which this request succeeds. Resolves with false if it fails on all members. */
  async switchIfSupported<Request, Response>(
    method: MethodOf<Request, Response>,
    request: Request,
    stop: AbortSignal,
  ): Promise<boolean> {
    const requests = this.clients.map(async (client) => {
      await client.call(method, request, this.options.dialTimeoutMs, stop);
      return client;
    });
    const found = await Promise.any(requests).catch(() => undefined);
    this.#current = found ?? this.#current;
    return found !== undefined;
  }

  /** Sends a request that is safe to repeat, to each member at most once. Rejects with the last RequestError. */
  async read<Request, Response>(
    method: MethodOf<Request, Response>,
    request: Request,
    {
      stop,
      timeoutMs = this.options.commandTimeoutMs,
    }: { stop?: AbortSignal | undefined; timeoutMs?: number } = {},
  ): Promise<Response> {
    const first = this.clients.indexOf(this.#current);
    for (let attempt = 1; ; attempt++) {
      const client = this.clients[(first + attempt - 1) % this.clients.length] as MemberClient;
      try {
        const response = await client.call(method, request, timeoutMs, stop);
        if (attempt > 1) this.#current = client;
        return response;
      } catch (error) {
        if (attempt === this.clients.length || !shouldFailOver(error)) throw error;
      }
    }
  }

  close(): void {
    for (const client of this.clients) client.close();
  }
}

export function hasStatus(error: unknown, status: string): error is RequestError {
  return error instanceof RequestError && error.status === status;
}

function shouldFailOver(error: unknown): boolean {
  if (!(error instanceof RequestError)) return false;
  return ["UNAVAILABLE", "DEADLINE_EXCEEDED"].includes(error.status) || error.details.includes("learner");
}
