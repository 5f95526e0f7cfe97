// Decides whether an HTTP request is served. It checks the host to stop DNS rebinding, adds the CORS headers that
// browsers need, and responds to preflight requests.

import type { IncomingMessage } from "node:http";
import type { Logger } from "../../lib/log.ts";
import type { TextResponse } from "./health.ts";

export interface GuardOptions {
  /** The type of listener. A metrics listener accepts every host, and adds no CORS headers. */
  readonly kind: "client" | "metrics";
  readonly log: Logger;
  /** The origins that CORS allows; "*" allows all. */
  readonly corsOrigins: readonly string[];
  readonly hostWhitelist: readonly string[];
}

export interface Verdict {
  /** The response to a rejected or preflight request; undefined lets the request pass. */
  readonly reply: TextResponse | undefined;
  /** The headers to add to the response, as alternating names and values. */
  readonly fields: readonly string[];
}

/** The parts of a request that the guard checks. */
export interface RequestInfo {
  readonly method: string;
  /** The requested host, with an optional port. */
  readonly host: string;
  readonly origin: string | undefined;
  /**
   * True over TLS, where every host is allowed: DNS rebinding fails there, because this server has no certificate for
   * the attacker's host name.
   */
  readonly isSecure: boolean;
}

export type Guard = (request: RequestInfo) => Verdict;

export function requestInfoOf(request: IncomingMessage): RequestInfo {
  const { method = "GET", url = "", headers, socket } = request;
  // If the request target is an absolute URL, its host overrides the Host header (RFC 9112, section 3.2.2).
  const named = /^[a-z][a-z0-9+.-]*:\/\/(?:[^/?#@]*@)?([^/?#]*)/i.exec(url)?.[1];
  return {
    method,
    host: named ?? headers.host ?? "",
    origin: headers.origin,
    isSecure: "encrypted" in socket,
  };
}

export function guardOf({ kind, log, corsOrigins, hostWhitelist }: GuardOptions): Guard {
  if (kind === "metrics") return () => ({ reply: undefined, fields: [] });
  const isAnyHost = hostWhitelist.length === 0 || hostWhitelist.includes("*");
  const isAnyOrigin = corsOrigins.includes("*");
  return ({ method, host, origin, isSecure }) => {
    const hostname = withoutPort(host);
    if (!isSecure && !isAnyHost && !hostWhitelist.includes(hostname)) {
      log.warn("rejected an HTTP request for a host that is not in --host-whitelist", { host: hostname });
      const body = `host ${JSON.stringify(hostname)} is not allowed\n`;
      return { reply: { status: 421, body }, fields: [] };
    }
    let fields: readonly string[] = [];
    if (isAnyOrigin) fields = corsFields("*");
    else if (origin !== undefined && corsOrigins.includes(origin)) fields = corsFields(origin);
    return { reply: method === "OPTIONS" ? { status: 200, body: "" } : undefined, fields };
  };
}

/** Removes the port, and with it the brackets of an IPv6 address: "[::1]:80" becomes "::1". */
function withoutPort(host: string): string {
  const [, address, name] = /^(?:\[([^\]]*)\]|([^:[\]]*)):[^:]*$/.exec(host) ?? [];
  return address ?? name ?? host;
}

function corsFields(origin: string): readonly string[] {
  return [
    "access-control-allow-methods",
    "POST, GET, OPTIONS, PUT, DELETE",
    "access-control-allow-origin",
    origin,
    "access-control-allow-headers",
    "accept, content-type, authorization",
  ];
}
