// A reverse proxy in front of object storage that drops, delays and throttles requests. It keeps the Host header, so
// that signatures stay valid.
import { createHash } from "node:crypto";
import { createServer, type IncomingHttpHeaders, type IncomingMessage, request as send } from "node:http";
import { buffer } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { listen } from "../../node/tools/object-store/testing/mock-server.ts";

export const faults = ["dropRequest", "dropResponse", "failAfterwards", "delay", "throttle"] as const;
export type Fault = (typeof faults)[number];

export interface Exchange {
  readonly method: string;
  /** The path and the query. */
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  /** How often in a row this request has been lost or rejected before. */
  readonly failures: number;
}

export interface FaultyProxy {
  /** `target` with the proxy's address. */
  readonly endpoint: string;
  /** The faults that have occurred. */
  readonly injected: ReadonlySet<Fault>;
}

export interface ProxyOptions {
  readonly faultOf?: (exchange: Exchange) => Fault | undefined;
  readonly rewritePath?: (path: string) => string;
}

export async function startFaultyProxy(
  t: TestContext,
  target: string,
  { faultOf = () => undefined, rewritePath = (path) => path }: ProxyOptions,
): Promise<FaultyProxy> {
  const injected = new Set<Fault>();
  const failuresOf = new Map<string, number>();
  const server = createServer(async (request, response) => {
    const { method = "", url: path = "", headers } = request;
    const body = await buffer(request).catch(() => undefined);
    if (body === undefined) return;
    const id = createHash("sha256").update(`${method} ${path}`).update(body).digest("hex");
    const failures = failuresOf.get(id) ?? 0;
    const fault = faultOf({ method, path, headers, failures });
    failuresOf.set(id, fault === undefined || fault === "delay" ? 0 : failures + 1);
    if (fault !== undefined) injected.add(fault);
    if (fault === "dropRequest") return void response.destroy();
    if (fault === "throttle") return void response.writeHead(failures % 2 === 0 ? 503 : 429).end();
    if (fault === "delay") await sleep(100);
    const { expect, ...forwarded } = headers;
    const from = await new Promise<IncomingMessage>((resolve, reject) => {
      const options = { method, path: rewritePath(path), headers: forwarded, agent: false };
      send(target, options, resolve).on("error", reject).end(body);
    });
    const content = await buffer(from);
    if (fault === "dropResponse") response.destroy();
    else if (fault === "failAfterwards") response.writeHead(500).end();
    else response.writeHead(from.statusCode ?? 502, from.headers).end(content);
  });
  const url = new URL(target);
  url.port = String(await listen(t, server));
  return { endpoint: url.href.replace(/\/$/, ""), injected };
}
