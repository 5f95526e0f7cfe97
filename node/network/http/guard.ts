// Decides whether an HTTP request is served. It checks the host to stop DNS rebinding, adds the CORS fields that
// browsers need, and answers preflight requests.

import type { IncomingMessage } from "node:http";
import type { Logger } from "../../lib/log.ts";
import type { TextResponse } from "./health.ts";

export interface GuardOptions {
  /** A metrics listener serves everybody, and adds no CORS fields. */
  readonly kind: "client" | "metrics";
  readonly log: Logger;
  /** The origins whose pages may read answers; "*" allows all. */
  readonly corsOrigins: readonly string[];
  readonly hostWhitelist: readonly string[];
}

export interface Verdict {
  /** The whole answer to a request that is not served; undefined lets the request pass. */
  readonly refusal: TextResponse | undefined;
  /** The fields that every answer carries, names and values in turn. */
  readonly fields: readonly string[];
}

/** The parts of a request that the guard checks. */
export interface Asked {
  readonly method: string;
  /** The host may have a port. */
  readonly host: string;
  readonly origin: string | undefined;
  /**
   * True over TLS, where every host is allowed: a page that binds its own name to this address fails there, because
   * this server has no certificate for that name.
   */
  readonly isSecure: boolean;
}

export type Guard = (asked: Asked) => Verdict;

export function askedOver1(request: IncomingMessage): Asked {
  const { method = "GET", url = "", headers, socket } = request;
  // If the request line has a whole URL, its host counts, not the Host field (RFC 9112, section 3.2.2).
  const named = /^[a-z][a-z0-9+.-]*:\/\/(?:[^/?#@]*@)?([^/?#]*)/i.exec(url)?.[1];
  return {
    method,
    host: named ?? headers.host ?? "",
    origin: headers.origin,
    isSecure: "encrypted" in socket,
  };
}

export function guardOf({ kind, log, corsOrigins, hostWhitelist }: GuardOptions): Guard {
  if (kind === "metrics") return () => ({ refusal: undefined, fields: [] });
  const isAnyHost = hostWhitelist.length === 0 || hostWhitelist.includes("*");
  const isAnyOrigin = corsOrigins.includes("*");
  return ({ method, host, origin, isSecure }) => {
    const hostname = withoutPort(host);
    if (!isSecure && !isAnyHost && !hostWhitelist.includes(hostname)) {
      log.warn("refused an HTTP request for a host that is not in --host-whitelist", { host: hostname });
      const body = `host ${JSON.stringify(hostname)} is not allowed\n`;
      return { refusal: { status: 421, body }, fields: [] };
    }
    let fields: readonly string[] = [];
    if (isAnyOrigin) fields = corsFields("*");
    else if (origin !== undefined && corsOrigins.includes(origin)) fields = corsFields(origin);
    return { refusal: method === "OPTIONS" ? { status: 200, body: "" } : undefined, fields };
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
