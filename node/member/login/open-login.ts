// Sets up how users sign in, as `--auth-token` and related flags say.

import type { Tokens } from "../../api/auth/tokens.ts";
import type { MemberConfig } from "../../config/member-config.ts";
import { parseDurationMs } from "../../config/values.ts";
import { SimpleTokens } from "../../core/auth/simple-tokens.ts";
import type { Logger } from "../../lib/log.ts";
import { readBytes } from "../../lib/pem-files.ts";
import { realClock } from "../../observe/real-clock.ts";
import { JwtLogin, noLogin } from "./jwt-login.ts";
import { openSigning } from "./signing.ts";
import { SimpleLogin } from "./simple-login.ts";

export interface OpenLogin {
  readonly tokens: Tokens;
  /** The tokens that the state machine learns of from the log. Undefined when tokens contain everything themselves. */
  readonly simpleTokens: SimpleTokens | undefined;
}

const simpleTtlMsDefault = 300_000;
const jwtTtlMsDefault = 300_000;
const jwtOptions: readonly string[] = ["sign-method", "pub-key", "priv-key", "ttl"];

/** Throws when the flags cannot be used. */
export function openLogin(
  { authToken, authTokenTtlMs }: Pick<MemberConfig, "authToken" | "authTokenTtlMs">,
  log: Logger,
): OpenLogin {
  const [kind, ...rest] = authToken.split(",");
  const options = optionsOf(rest);
  if (options === undefined || !["", "simple", "jwt"].includes(kind ?? "")) {
    throw new Error(`--auth-token=${authToken}: auth: invalid auth options`);
  }
  if (kind === "jwt") return { tokens: openJwt(authToken, options, log), simpleTokens: undefined };
  if (kind === "") return { tokens: noLogin, simpleTokens: undefined };
  log.warn("simple token is not cryptographically signed");
  const ttlMs = authTokenTtlMs || simpleTtlMsDefault;
  const simpleTokens = new SimpleTokens({ ttlMs, nowMs: () => realClock.nowMs() });
  return { tokens: new SimpleLogin(simpleTokens), simpleTokens };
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
    const ttlMs = ttl === "" ? { ok: true as const, value: jwtTtlMsDefault } : parseDurationMs(ttl);
    if (!ttlMs.ok) throw new Error(`time: invalid duration "${ttl}"`);
    const signing = openSigning(options.get("sign-method") ?? "", {
      publicKey: fileOf("pub-key"),
      privateKey: fileOf("priv-key"),
    });
    return new JwtLogin({ signing, ttlMs: ttlMs.value, nowMs: () => Date.now() });
  } catch (error) {
    throw new Error(`--auth-token=${authToken}: ${error instanceof Error ? error.message : String(error)}`, {
      cause: error,
    });
  }
}

/** Returns undefined when one of the texts is not a name with a value, or when a name occurs twice. */
function optionsOf(pairs: readonly string[]): ReadonlyMap<string, string> | undefined {
  const options = new Map<string, string>();
  for (const pair of pairs) {
    const [name, value, ...more] = pair.split("=");
    if (name === undefined || value === undefined || more.length > 0 || options.has(name)) return undefined;
    options.set(name, value);
  }
  return options;
}
