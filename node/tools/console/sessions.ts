// Authenticates the console's users. On a loopback address, the token from the printed URL grants access. On any other
// address, each user logs in with an etcd account, and the members check that user's permissions.

import { createHash, randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { type Login, RequestError } from "../../common/etcd-client/member-client.ts";
import { services } from "../../wire/services.ts";
import type { Connection } from "../connection.ts";
import { Cluster } from "./cluster/cluster.ts";
import { ClusterSource } from "./cluster/cluster-source.ts";
import type { Source } from "./source.ts";

const sessionsMax = 200;
const sessionsPerUserMax = 10;
const idleTimeoutMs = 3_600_000;
const concurrentLoginsMax = 8;
const failedLoginDelayMs = 1_000;

export interface Session {
  readonly source: Source;
  /** The number of this session's API requests that are in progress. */
  requestCount: number;
}

export interface Sessions {
  /** Returns undefined for an unknown or expired token. */
  find(token: string): Session | undefined;
}

class LoginError extends Error {
  override readonly name = "LoginError";
  readonly statusCode: number;

  constructor(statusCode: number, message: string) {
    super(message);
    this.statusCode = statusCode;
  }
}

const newToken = (): string => randomBytes(24).toString("base64url");
/** Tokens are compared by their hashes, to prevent timing attacks. */
const hashOf = (token: string): string => createHash("sha256").update(token).digest("hex");

export class TokenSession implements Sessions {
  readonly token = newToken();
  readonly #session: Session;

  constructor(source: Source) {
    this.#session = { source, requestCount: 0 };
  }

  find(token: string): Session | undefined {
    return hashOf(token) === hashOf(this.token) ? this.#session : undefined;
  }
}

export class LoginSessions implements Sessions {
  readonly #options: Connection;
  readonly #endpointsFor: (options: Connection) => Promise<Connection>;
  /** A connection without credentials, used only to check passwords. */
  readonly #cluster: Cluster;
  readonly #sessions = new Map<string, Session & { readonly user: string; usedMs: number }>();
  #loginCount = 0;

  /** `endpointsFor` discovers the endpoints with a user's credentials. Throws as the constructor of `Cluster` does. */
  constructor(options: Connection, endpointsFor: (options: Connection) => Promise<Connection>) {
    this.#options = options;
    this.#endpointsFor = endpointsFor;
    this.#cluster = new Cluster(options);
  }

  find(token: string): Session | undefined {
    this.#expireIdle();
    const session = this.#sessions.get(hashOf(token));
    if (session !== undefined) session.usedMs = performance.now();
    return session;
  }

  /** Returns the token of a new session. Rejects with a LoginError if the login fails or authentication is disabled. */
  async logIn(login: Login): Promise<string> {
    if (this.#loginCount >= concurrentLoginsMax)
      throw new LoginError(429, "Too many logins are in progress. Try again.");
    this.#loginCount++;
    try {
      await this.#cluster.read(services.auth.authenticate, login);
      const options = await this.#endpointsFor({
        ...this.#options,
        access: { ...this.#options.access, login },
      });
      this.#evictFor(login.name);
      const token = newToken();
      const source = new ClusterSource(options);
      this.#sessions.set(hashOf(token), {
        source,
        requestCount: 0,
        user: login.name,
        usedMs: performance.now(),
      });
      return token;
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      await sleep(failedLoginDelayMs);
      throw new LoginError(
        403,
        error.details.startsWith("etcdserver:") ? error.details : "The cluster does not respond.",
      );
    } finally {
      this.#loginCount--;
    }
  }

  logOut(token: string): void {
    this.#close(hashOf(token));
  }

  /** At the per-user limit, evicts the user's oldest session. Never evicts another user's active session. */
  #evictFor(user: string): void {
    this.#expireIdle();
    const own = [...this.#sessions].filter(([, session]) => session.user === user);
    if (own.length >= sessionsPerUserMax) this.#close(own[0]?.[0] ?? "");
    if (this.#sessions.size >= sessionsMax)
      throw new LoginError(429, `The console has ${sessionsMax} sessions, which is its limit.`);
  }

  #expireIdle(): void {
    for (const [hash, { usedMs }] of this.#sessions)
      if (performance.now() - usedMs > idleTimeoutMs) this.#close(hash);
  }

  #close(hash: string): void {
    this.#sessions.get(hash)?.source.close();
    this.#sessions.delete(hash);
  }
}
