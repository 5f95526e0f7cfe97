// Creates the token provider that `--auth-token` and `--auth-token-ttl` select.

import type { Tokens } from "../../api/auth/tokens.ts";
import type { MemberConfig } from "../../config/member-config.ts";
import { parseGoDurationMs } from "../../config/values.ts";
import { SimpleTokens } from "../../core/auth/simple-tokens.ts";
import type { Logger } from "../../lib/log.ts";
import { readBytes } from "../../lib/pem-files.ts";
import { realClock } from "../../observe/real-clock.ts";
import { JwtProvider, noTokens } from "./jwt-provider.ts";
import { openSigning } from "./signing.ts";
import { SimpleTokenProvider } from "./simple-token-provider.ts";

export interface OpenTokens {
  readonly tokens: Tokens;
  /** The simple tokens, which the state machine learns from the Raft log. Undefined for other token types. */
  readonly simpleTokens: SimpleTokens | undefined;
}

const simpleTtlMsDefault = 300_000;
const jwtTtlMsDefault = 300_000;
const jwtOptions: readonly string[] = ["sign-method", "pub-key", "priv-key", "ttl"];

/** Throws if the flags are invalid. */
export function openTokens(
  { authToken, authTokenTtlMs }: Pick<MemberConfig, "authToken" | "authTokenTtlMs">,
  log: Logger,
): OpenTokens {
  const [kind, ...rest] = authToken.split(",");
  const options = optionsOf(rest);
  if (options === undefined || !["", "simple", "jwt"].includes(kind ?? "")) {
    throw new Error(`--auth-token=${authToken}: auth: invalid auth options`);
  }
  if (kind === "jwt") return { tokens: openJwt(authToken, options, log), simpleTokens: undefined };
  if (kind === "") return { tokens: noTokens, simpleTokens: undefined };
  log.warn("simple token is not cryptographically signed");
  const ttlMs = authTokenTtlMs || simpleTtlMsDefault;
  const simpleTokens = new SimpleTokens({ ttlMs, nowMs: () => realClock.nowMs() });
  return { tokens: new SimpleTokenProvider(simpleTokens), simpleTokens };
}

function openJwt(authToken: string, options: ReadonlyMap<string, string>, log: Logger): Tokens {
  const keys = [...options.keys()].filter((name) => !jwtOptions.includes(name));
  if (keys.length > 0) log.warn("unknown JWT options", { keys });
  const fileOf = (name: string): Buffer => {
    const path = options.get(name) ?? "";
    return path === "" ? Buffer.alloc(0) : readBytes(path, `the file of ${name}`);
  };
  try {
    const ttl = options.get("ttl") ?? "";
    const ttlMs = ttl === "" ? { ok: true as const, value: jwtTtlMsDefault } : parseGoDurationMs(ttl);
    if (!ttlMs.ok) throw new Error(`time: invalid duration "${ttl}"`);
    const signing = openSigning(options.get("sign-method") ?? "", {
      publicKey: fileOf("pub-key"),
      privateKey: fileOf("priv-key"),
    });
    return new JwtProvider({ signing, ttlMs: ttlMs.value, nowMs: () => Date.now() });
  } catch (error) {
    throw new Error(`--auth-token=${authToken}: ${error instanceof Error ? error.message : String(error)}`, {
      cause: error,
    });
  }
}

/** Parses NAME=VALUE pairs. Returns undefined if a pair is malformed or a name is repeated. */
function optionsOf(pairs: readonly string[]): ReadonlyMap<string, string> | undefined {
  const options = new Map<string, string>();
  for (const pair of pairs) {
    const [name, value, ...more] = pair.split("=");
    if (name === undefined || value === undefined || more.length > 0 || options.has(name)) return undefined;
    options.set(name, value);
  }
  return options;
}
