// Chooses the proxy for the API server as kubectl does.

import type { Agent } from "node:https";
import { BlockList, isIP } from "node:net";

/** `configured` is the kubeconfig's proxy-url. Returns the proxy URL for client-node. Throws for an invalid URL. */
export function proxyOf(server: URL, configured: string | undefined, environment: NodeJS.ProcessEnv) {
  const variable = (name: string) => environment[name.toUpperCase()] || environment[name] || "";
  const isTls = server.protocol === "https:";
  const exceptions = ["127.0.0.0/8", "::1", "localhost", ...variable("no_proxy").toLowerCase().split(",")];
  const port = server.port || (isTls ? "443" : "80");
  const isDirect = exceptions.some((entry) => matches(entry.trim(), hostOf(server), port));
  const proxy = configured ?? (isDirect ? "" : variable(isTls ? "https_proxy" : "http_proxy"));
  if (proxy === "") return undefined;
  // With socks5h, the proxy resolves the server's name.
  const url = proxy.replace(/^(?!\w+:\/\/)/, "http://").replace(/^socks5:/, "socks5h:");
  if (/^(https?|socks5h):/.test(url) && URL.canParse(url)) return url;
  throw new Error("the proxy must be an http, https or socks5 URL: check proxy-url and HTTPS_PROXY");
}

/**
 * Node rejects a socket with unread bytes, which on an idle connection are a stale response. On a new tunnel they are
 * the server's TLS handshake. The agent must not reuse connections.
 */
export function allowPendingHandshake(agent: Agent): void {
  type Done = (error: unknown, socket?: { readonly _handle?: object }) => void;
  const inherited = Object.getPrototypeOf(agent).createSocket;
  const createSocket = (request: unknown, options: unknown, done: Done) =>
    inherited.call(agent, request, options, (...[error, socket]: Parameters<Done>) => {
      Object.assign(socket?._handle ?? {}, { hasPendingRead: () => false });
      done(error, socket);
    });
  Object.assign(agent, { createSocket });
}

export function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$/g, "");
}

/** An entry of NO_PROXY is `*`, a CIDR range, or an address or domain with an optional port. `.a.b` excludes `a.b` itself. */
function matches(entry: string, host: string, port: string): boolean {
  const [, name = entry, wanted = port] = /^\[?([^:]*|.*(?=\]))\]?:(\d+)$/.exec(entry) ?? [];
  const [address = "", bits = isIP(address) === 4 ? "32" : "128"] = name.split("/");
  if (name === "*") return true;
  if (wanted !== port || isIP(address) !== isIP(host)) return false;
  if (isIP(host) === 0)
    return name !== "" && (host === name || host.endsWith(name.replace(/^(\*?\.)?/, ".")));
  const [range, family] = [new BlockList(), isIP(host) === 4 ? "ipv4" : "ipv6"] as const;
  if (/^\d+$/.test(bits) && Number(bits) <= (family === "ipv4" ? 32 : 128))
    range.addSubnet(address, Number(bits), family);
  return range.check(host, family);
}
