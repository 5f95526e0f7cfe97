// Authenticates users with JSON Web Tokens. A token contains the user name, the auth revision at which it was issued,
// and its expiry. Members do not store tokens, so tokens survive restarts, and third parties may issue them with the
// same key.

import type { Login, RequiredClaim, Tokens } from "../../api/auth/tokens.ts";
import { ApiError, apiError } from "../../api/errors.ts";
import type { Requester } from "../../core/auth/requester.ts";
import type { Signing } from "./signing.ts";

export interface JwtProviderOptions {
  readonly signing: Signing;
  readonly ttlMs: number;
  /** Returns the time of the wall clock in milliseconds. */
  readonly nowMs: () => number;
}

interface VerifiedToken {
  /** The user, or the first claim that the token lacks. */
  readonly who: Requester | RequiredClaim;
  readonly notBeforeMs: number;
  readonly expiresMs: number;
}

/** The size of the cache of verified tokens. Verifying a signature again would cost more than most requests. */
const cacheSizeMax = 10_000;
/** The maximum length of a token. A token with all supported claims is far shorter. */
const tokenBytesMax = 16 * 1024;
const invalidClaims = "token has invalid claims";

export class JwtProvider implements Tokens {
  readonly #options: JwtProviderOptions;
  readonly #cache = new Map<string, VerifiedToken>();

  constructor(options: JwtProviderOptions) {
    this.#options = options;
  }

  newPrefix(): string {
    return "";
  }

  issue({ username, authRevision }: Login): string {
    const { signing, ttlMs, nowMs } = this.#options;
    if (!signing.canSign) {
      throw new ApiError("Unknown", "auth: token signing attempted with verify-only key");
    }
    const exp = Math.floor((nowMs() + ttlMs) / 1000);
    const head = encodePart({ alg: signing.method, typ: "JWT" });
    const text = `${head}.${encodePart({ exp, revision: authRevision, username })}`;
    return `${text}.${signing.sign(text).toString("base64url")}`;
  }

  read(token: string): Requester | undefined {
    let verified = this.#cache.get(token);
    if (verified === undefined) {
      const result = this.#verify(token);
      if (typeof result === "string") return undefined;
      verified = result;
      if (this.#cache.size >= cacheSizeMax) this.#cache.clear();
      this.#cache.set(token, verified);
    }
    return this.#isCurrent(verified) && typeof verified.who !== "string" ? verified.who : undefined;
  }

  /** It only consults the cache, so that a flood of forged tokens is not verified twice. */
  missingClaimOf(token: string): RequiredClaim | undefined {
    const verified = this.#cache.get(token);
    if (verified === undefined || !this.#isCurrent(verified)) return undefined;
    return typeof verified.who === "string" ? verified.who : undefined;
  }

  jwtErrorOf(token: string): string {
    const verified = this.#cache.get(token) ?? this.#verify(token);
    if (typeof verified === "string") return verified;
    const isExpired = this.#options.nowMs() >= verified.expiresMs;
    return `${invalidClaims}: token is ${isExpired ? "expired" : "not valid yet"}`;
  }

  indexOf(): number {
    return 0;
  }

  #isCurrent({ notBeforeMs, expiresMs }: VerifiedToken): boolean {
    const now = this.#options.nowMs();
    return notBeforeMs <= now && now < expiresMs;
  }

  /** Returns the error, in the words of etcd's JWT library, if that library rejects the token at any time. */
  #verify(token: string): VerifiedToken | string {
    const { signing } = this.#options;
    const [head, body, signature, ...more] = token.split(".");
    if (head === undefined || body === undefined || signature === undefined || more.length > 0)
      return "token is malformed: token contains an invalid number of segments";
    if (token.length > tokenBytesMax) return "token is malformed: token is too long";
    if (decodePart(head)?.["alg"] !== signing.method) return "token is unverifiable: invalid signing method";
    if (!signing.verify(`${head}.${body}`, Buffer.from(signature, "base64url")))
      return "token signature is invalid";
    const claims = decodePart(body) ?? {};
    const { username, revision, exp = Number.POSITIVE_INFINITY, nbf = 0 } = claims;
    if (typeof exp !== "number" || typeof nbf !== "number") return invalidClaims;
    return { who: requesterOf({ username, revision }), notBeforeMs: nbf * 1000, expiresMs: exp * 1000 };
  }
}

function requesterOf({ username, revision }: Record<RequiredClaim, unknown>): Requester | RequiredClaim {
  if (typeof username !== "string") return "username";
  if (typeof revision !== "number" || revision < 0) return "revision";
  return { username, authRevision: Math.min(Math.floor(revision), Number.MAX_SAFE_INTEGER) };
}

/** The token provider for an empty `--auth-token=`. With it, password authentication always fails. */
export const noTokens: Tokens = {
  newPrefix: () => "",
  issue() {
    throw apiError("authFailed");
  },
  read: () => undefined,
  indexOf: () => 0,
};

function encodePart(part: object): string {
  return Buffer.from(JSON.stringify(part)).toString("base64url");
}

/** Returns undefined when the text is not a JSON object. */
function decodePart(part: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(Buffer.from(part, "base64url").toString("utf8"));
    return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : undefined;
  } catch {
    return undefined;
  }
}
