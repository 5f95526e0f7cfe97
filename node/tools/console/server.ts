// The HTTP server of the web console. It is a separate process, and a member never loads it. It serves the web UI
// (web/) and the UI's API (calls.ts), and is an ordinary etcd client. Tested in a browser, in test/e2e/console.
//
// The static files hold no data. Every API request needs a token in a header, which another site cannot send.

import { X509Certificate } from "node:crypto";
import { type AddressInfo, BlockList, isIP } from "node:net";
import {
  type FastifyError,
  type FastifyInstance,
  type FastifyReply,
  type FastifyRequest,
  fastify,
} from "fastify";
import { plainLine } from "../../lib/text/plain-text.ts";
import type { Line, Unauthorized } from "./calls.ts";
import { type DemoHandlers, type Handler, handlers } from "./handlers.ts";
import { pageFiles } from "./page-files.ts";
import { LoginSessions, type Session, type Sessions } from "./sessions.ts";

/** The request size limit. It fits a value of 10 MiB, etcd's recommended maximum, in hexadecimal with spaces. */
const bodyBytesMax = 32 << 20;
const sessionRequestsMax = 64;
const connectionsMax = 1_000;
const progressIntervalMs = 200;

const headers = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; " +
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
  "cache-control": "no-store",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "same-origin",
  "x-content-type-options": "nosniff",
};

export interface ConsoleOptions {
  readonly host: string;
  /** The port to listen on; 0 picks a free port. */
  readonly port: number;
  /** The certificate chain and its key, in PEM. */
  readonly tls: { readonly cert: Buffer; readonly key: Buffer } | undefined;
  readonly sessions: Sessions;
  readonly allowsWrites: boolean;
  readonly demo?: DemoHandlers;
}

const loopback = new BlockList();
loopback.addSubnet("127.0.0.0", 8);
loopback.addAddress("::1", "ipv6");

export function isLoopback(host: string): boolean {
  return (
    host === "localhost" || (isIP(host) !== 0 && loopback.check(host, isIP(host) === 6 ? "ipv6" : "ipv4"))
  );
}

/** Resolves with the port when the server listens. Rejects with an Error if it cannot. */
export async function startConsole(options: ConsoleOptions): Promise<number> {
  const { host, port, tls, sessions } = options;
  const server = fastify({
    https: tls ?? null,
    bodyLimit: bodyBytesMax,
    requestTimeout: 60_000,
    ajv: { customOptions: { coerceTypes: false } },
  }) as unknown as FastifyInstance;
  server.server.maxConnections = connectionsMax;
  const certificate = tls && new X509Certificate(tls.cert);
  server.addHook("onRequest", async (request, reply) => {
    reply.headers(headers);
    const error = crossSiteError(request, certificate);
    if (error !== undefined) await reply.code(403).send({ error });
  });
  server.setErrorHandler((error: FastifyError, _, reply) =>
    reply.code(error.statusCode ?? 500).send({ error: plainLine(error.message) }),
  );
  server.setNotFoundHandler((_, reply) => reply.code(404).send({ error: "There is no such page." }));
  for (const [path, { type, text }] of await pageFiles()) {
    server.get<{ Querystring: { token?: unknown } }>(path, ({ query }, reply) => {
      // The HTML is sent even with status 401: it explains the missing token, or uses a token from an earlier visit.
      const lacksToken =
        path === "/" &&
        !(sessions instanceof LoginSessions) &&
        sessions.find(String(query.token)) === undefined;
      return reply
        .code(lacksToken ? 401 : 200)
        .type(type)
        .send(text);
    });
  }
  for (const [name, handler] of Object.entries({ ...handlers, ...options.demo }))
    addRoute(server, { name, handler, options });
  if (sessions instanceof LoginSessions) addLogin(server, sessions);
  await server.listen({ host, port });
  return (server.server.address() as AddressInfo).port;
}

/** Returns an error for an unexpected Host (as in DNS rebinding) or Origin. Any port is allowed, for port forwarding. */
function crossSiteError(
  { headers, protocol }: FastifyRequest,
  certificate: X509Certificate | undefined,
): string | undefined {
  const { host = "", origin } = headers;
  const name =
    /^(?:\[([\da-f:.]+)\]|([\w-][\w.-]*))(?::\d+)?$/i.exec(host)?.slice(1).join("").toLowerCase() ?? "";
  const isCertified =
    name !== "" &&
    (isIP(name) === 0 ? certificate?.checkHost(name) : certificate?.checkIP(name)) !== undefined;
  if (!isLoopback(name) && !isCertified)
    return `The host "${plainLine(host)}" is neither a loopback address nor a name in the console's certificate.`;
  if (origin !== undefined && origin !== `${protocol}://${host}`)
    return `The origin "${plainLine(origin)}" is not the console's own.`;
  return undefined;
}

function tokenOf({ headers }: FastifyRequest): string {
  return /^Bearer (.*)$/.exec(headers.authorization ?? "")?.[1] ?? "";
}

function bodySchema(fields: Readonly<Record<string, object>>) {
  return { body: { type: "object", properties: fields, required: Object.keys(fields) } };
}

function addLogin(server: FastifyInstance, sessions: LoginSessions): void {
  const schema = bodySchema({ name: { type: "string", minLength: 1 }, password: { type: "string" } });
  server.post<{ Body: { name: string; password: string } }>(
    "/api/login",
    { schema, bodyLimit: 16_384 },
    async ({ body: { name, password } }) => ({
      result: await sessions.logIn({ name, password }),
    }),
  );
  server.post("/api/logout", { bodyLimit: 16 }, (request) => {
    sessions.logOut(tokenOf(request));
    return { result: "" };
  });
}

function addRoute(
  server: FastifyInstance,
  { name, handler, options }: { name: string; handler: Handler<never, unknown>; options: ConsoleOptions },
): void {
  const { sessions, allowsWrites } = options;
  const hasLogin = sessions instanceof LoginSessions;
  const unauthorized: Unauthorized = hasLogin
    ? { needs: "login", error: "Log in with your etcd user." }
    : { needs: "token", error: "The token is missing or wrong. Open the URL that the console has printed." };
  // Authorize the request before its body is read.
  const onRequest = async (request: FastifyRequest, reply: FastifyReply) => {
    const session = sessions.find(tokenOf(request));
    if (session === undefined) return reply.code(401).send(unauthorized);
    if (handler.isWrite && !allowsWrites)
      return reply
        .code(403)
        .send({ error: "The console is read-only. Start it with --allow-writes to change keys." });
    if (session.requestCount >= sessionRequestsMax)
      return reply
        .code(429)
        .send({ error: `${sessionRequestsMax} requests are in progress, which is the limit.` });
    session.requestCount++;
    reply.raw.once("close", () => session.requestCount--);
    authorized.set(request, session);
    return undefined;
  };
  const authorized = new WeakMap<FastifyRequest, Session>();
  server.post(`/api/${name}`, { onRequest, schema: bodySchema(handler.fields) }, async (request, reply) => {
    const { source } = authorized.get(request) as Session;
    const response = reply.hijack().raw;
    const closed = new AbortController();
    response.once("close", () => closed.abort());
    response.writeHead(200, { ...headers, "content-type": "application/x-ndjson" });
    const send = (line: Line<unknown>) => response.write(`${JSON.stringify(line)}\n`);
    let reportedMs = 0;
    const report = (progress: string, partial?: unknown) => {
      if (
        response.writableNeedDrain ||
        (partial === undefined && performance.now() - reportedMs < progressIntervalMs)
      )
        return;
      reportedMs = performance.now();
      send({ progress, partial });
    };
    try {
      send({
        result: await handler.run(request.body as never, {
          source,
          stop: closed.signal,
          report,
          allowsWrites,
          hasLogin,
        }),
      });
    } catch (error) {
      send({ error: plainLine((error as Error).message) });
    }
    response.end();
  });
}
