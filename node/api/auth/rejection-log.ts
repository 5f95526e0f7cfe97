// Logs, with etcd's messages, the requests that this member rejects without proposing them. Every member logs the
// rejection of a Raft entry when it applies it (core/replica/apply-loop.ts). The logger limits the rate of both.

import { createHash } from "node:crypto";
import { failureLines, loggedErrors } from "../../core/apply/failure-lines.ts";
import type { Rejection } from "../../core/apply/outcome.ts";
import { type Denial, denialLine } from "../../core/auth/auth-lines.ts";
import type { Replica } from "../../core/replica/replica.ts";
import type { Logger, LogLine } from "../../lib/log.ts";
import { logText } from "../../lib/text/log-text.ts";
import { codecs } from "../../wire/codecs.ts";
import type { Call } from "../call.ts";
import type { RequiredClaim, Tokens } from "./tokens.ts";

export interface RejectionLogOptions {
  readonly replica: Pick<Replica, "applier">;
  readonly tokens: Tokens;
  readonly log: Logger;
}

type Client = Pick<Call, "address">;

type RejectedRequest = Denial & { readonly rejection: Rejection };

export type LoginFailure = "unknownUser" | "wrongPassword" | "noPasswordUser";

const missingClaimMessages: Readonly<Record<RequiredClaim, string>> = {
  username: "failed to obtain user claims from jwt token",
  revision: "failed to obtain revision claims from jwt token",
};

export class RejectionLog {
  readonly #options: RejectionLogOptions;

  constructor(options: RejectionLogOptions) {
    this.#options = options;
  }

  login(name: string, failure: LoginFailure, { address: remote }: Client): void {
    const { log } = this.#options;
    const user = logText(name);
    if (failure === "wrongPassword") log.info("invalid password", { "user-name": user, remote });
    const error = failure === "noPasswordUser" ? loggedErrors.noPasswordUser : loggedErrors.authFailed;
    log.warn("invalid authentication was requested", { user, error, remote });
  }

  /** The token is never logged, because it may be valid on another member or in another cluster. */
  token(token: string, { address: remote }: Client): void {
    const { log, tokens } = this.#options;
    const missingClaim = tokens.missingClaimOf?.(token);
    if (missingClaim !== undefined) log.warn(missingClaimMessages[missingClaim], { remote });
    else if (tokens.jwtErrorOf !== undefined) {
      log.warn("failed to parse a JWT token", { error: () => tokens.jwtErrorOf?.(token), remote });
    }
    log.warn("invalid auth token", { "token-fingerprint": () => fingerprintOf(token), remote });
  }

  /** As in etcd, a denied read is only logged if its token is outdated or its user does not exist. */
  read(denial: Denial, client: Client): void {
    const line = denialLine(denial, this.#options.replica.applier.auth);
    if (line !== undefined) this.#log([line], denial, client);
  }

  /** Logs a request that etcd would have proposed, with the lines that etcd logs when it applies the entry. */
  unproposed(denial: RejectedRequest, client: Client): void {
    this.#log(this.#failureLines(denial), denial, client);
  }

  /** Logs a denied UserGet or RoleGet. etcd proposes them, and logs the size of their empty response. */
  lookup(denial: RejectedRequest, client: Client): void {
    const lines = this.#failureLines(denial).map((line) =>
      "response" in line.fields ? { ...line, fields: { ...line.fields, response: "size:0" } } : line,
    );
    this.#log(lines, denial, client);
  }

  #failureLines(denial: RejectedRequest): readonly LogLine[] {
    const { create, encode } = codecs.InternalRaftRequest;
    const encoded = () => encode(create({ ...denial.request, header: { ID: 0n, ...denial.who } }));
    return failureLines({ ...denial, encoded, tookMs: 0 }, this.#options.replica.applier.auth);
  }

  #log(lines: readonly LogLine[], { who }: Denial, { address: remote }: Client): void {
    const source = { "requested-by": who.username === "" ? undefined : logText(who.username), remote };
    for (const { level, message, fields } of lines)
      this.#options.log[level](message, { ...fields, ...source });
  }
}

/** Returns what etcd logs in place of a token: the first 12 hexadecimal digits of its SHA-256. */
function fingerprintOf(token: string): string {
  return createHash("sha256").update(token).digest("hex").slice(0, 12);
}
