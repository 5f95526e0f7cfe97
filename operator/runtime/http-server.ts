// Serves /livez, /readyz and /metrics.
import type { AddressInfo } from "node:net";
import Fastify, { type FastifyReply } from "fastify";
import type { Registry } from "prom-client";

export interface Check {
  readonly name: string;
  /** Returns the problem, or undefined if the check passes. */
  readonly problem: () => string | undefined;
}

export interface HttpServerOptions {
  readonly port: number;
  readonly host: string;
  readonly registry: Registry;
  readonly live: Check;
  readonly ready: Check;
}

export interface HttpServer {
  /** The port that the server is bound to. */
  readonly port: number;
  /** Also closes open connections. */
  close(): Promise<void>;
}

/** Starts to listen. Rejects when the address cannot be bound. */
export async function startHttpServer({
  port,
  host,
  registry,
  live,
  ready,
}: HttpServerOptions): Promise<HttpServer> {
  const app = Fastify({ requestTimeout: 10_000, forceCloseConnections: true });
  // This hook runs before the request body is read.
  app.addHook("onRequest", async ({ method }, reply) => {
    if (method !== "GET") return reply.code(405).header("allow", "GET").send();
    return undefined;
  });
  app.get("/metrics", async (_request, reply) =>
    reply.type(registry.contentType).send(await registry.metrics()),
  );
  app.get("/livez", (_request, reply) => report(reply, live));
  app.get("/readyz", (_request, reply) => report(reply, ready));
  app.setNotFoundHandler((_request, reply) => reply.code(404).send());
  await app.listen({ port, host });
  return { port: (app.server.address() as AddressInfo).port, close: () => app.close() };
}

function report(reply: FastifyReply, check: Check): FastifyReply {
  const problem = check.problem();
  reply.type("text/plain");
  if (problem === undefined) return reply.code(200).send(`[+]${check.name} ok\n`);
  return reply.code(503).send(`[-]${check.name} ${problem}\n`);
}
