// One user's connections to the members of a cluster. Requests go to one member, and reads fail over to the next.

import {
  isRejectedByLearner,
  type Login,
  MemberClient,
  type MethodOf,
  RequestError,
} from "../../../common/etcd-client/member-client.ts";
import { services } from "../../../wire/services.ts";
import type { Connection } from "../../connection.ts";

export class Cluster {
  readonly options: Connection;
  readonly clients: readonly MemberClient[];
  #current: MemberClient;

  /** Throws an Error for a malformed endpoint or an unusable certificate. */
  constructor(options: Connection) {
    this.options = options;
    const access = { ...options.access, authenticateAtVoter: (login: Login) => this.#authenticate(login) };
    this.clients = options.endpoints.map((endpoint) => new MemberClient(endpoint, access));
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

  /** Logs in at any voter. It uses connections without credentials, because the others would first log in themselves. */
  async #authenticate(login: Login): Promise<{ readonly token: string }> {
    const { access, dialTimeoutMs } = this.options;
    const anonymous = new Cluster({ ...this.options, access: { ...access, login: undefined } });
    const logins = anonymous.clients.map((client) =>
      client.call(services.auth.authenticate, login, dialTimeoutMs),
    );
    try {
      return await Promise.any(logins);
    } catch (error) {
      const { errors } = error as AggregateError;
      throw errors.find((one) => !isRejectedByLearner(one)) ?? errors[0];
    } finally {
      anonymous.close();
    }
  }
}

export function hasStatus(error: unknown, status: string): error is RequestError {
  return error instanceof RequestError && error.status === status;
}

function shouldFailOver(error: unknown): boolean {
  if (!(error instanceof RequestError)) return false;
  return ["UNAVAILABLE", "DEADLINE_EXCEEDED"].includes(error.status) || isRejectedByLearner(error);
}
