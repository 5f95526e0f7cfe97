// The connections to object storage. Every back end uses the same proxy, CAs and timeouts.

import { Agent } from "../../lib/net/node-http.ts";
import { withExpectContinue } from "./expect-continue.ts";

const https = process.getBuiltinModule("node:https");

/** Without these timeouts, a connection whose packets are dropped hangs for 15 minutes. */
export const timeoutsMs = { connectionTimeout: 20_000, socketTimeout: 120_000 };

/** A server written in Go reads at most 256 KiB of a request that it rejects, and then resets the connection. */
export const expectContinueBytesMin = 256 << 10;

export interface AgentOptions {
  /** Bypasses the proxy, as a metadata server requires. */
  readonly isDirect?: boolean;
  /** Closes each connection after its response, for an agent that is then dropped. */
  readonly isOneShot?: boolean;
}

/** Creates the HTTP agents, which use the proxy in the environment. Throws if its URL is invalid. */
export function createAgents({ isDirect, isOneShot }: AgentOptions = {}) {
  // As in Go, the upper-case variables take precedence, and a domain in NO_PROXY covers its subdomains.
  const [http_proxy, https_proxy, exceptions] = ["HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"].map(
    (name) => process.env[name] || process.env[name.toLowerCase()],
  );
  const proxyEnv = { http_proxy, https_proxy, no_proxy: exceptions?.replace(/[^\s,]+/g, "$&,.$&") };
  // NODE_EXTRA_CA_CERTS may hold an intermediate CA without its root.
  const options = {
    keepAlive: !isOneShot,
    maxSockets: 50,
    allowPartialTrustChain: true,
    ...(!isDirect && { proxyEnv }),
  };
  try {
    return {
      httpAgent: withExpectContinue(new Agent(options)),
      httpsAgent: withExpectContinue(new https.Agent(options)),
    };
  } catch {
    // Do not pass on Node's error, because its message contains the proxy's password.
    throw new Error("HTTPS_PROXY or HTTP_PROXY is not a valid URL");
  }
}

/** Removes a proxy's password, a URL's signature and an upload's session ID from a text that another program wrote. */
export function withoutSecrets(text: string): string {
  return text.replace(/\/\/[^/\s]*@/g, "//").replace(/\b(sig|upload_id)=[^&\s"']*/g, "$1=REDACTED");
}
