// A prototype of a member whose connections run on threads of their own. Each of them has our gRPC server on the same ports,
// and hands the requests of a turn of its event loop to the main thread as one buffer. The main thread has the real replica
// and key-value service, with log and store in memory, and answers in the same way. With `--threads 0` it serves the
// connections itself. It knows Put and Range, takes no metadata along, and ends at any error. It is started like a member.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import { parseArgs } from "node:util";
import { type MessagePort, parentPort, Worker } from "node:worker_threads";
import type { Answer } from "../../node/api/call.ts";
import { FakeCall } from "../../node/api/testing/member.ts";
import { SimpleTokens } from "../../node/core/auth/simple-tokens.ts";
import { must } from "../../node/lib/assert.ts";
import { configureCollector } from "../../node/lib/memory/garbage.ts";
import { noLogin } from "../../node/member/login/jwt-login.ts";
import { callerParts } from "../../node/member/testing/caller-parts.ts";
import { startOneMember } from "../../node/member/testing/one-member.ts";
import { type DirectRoute, direct } from "../../node/network/grpc/routes.ts";
import { startGrpcServer } from "../../node/network/grpc/testing/server.ts";
import { services } from "../../node/wire/services.ts";

const text = { type: "string" } as const;
const { values: args } = parseArgs({
  strict: false,
  options: { threads: text, "listen-client-urls": text, "cert-file": text, "key-file": text },
});

/** Before each message stand its length and a tag: twice the number of the call, plus that of its route. */
const headBytes = 8;

function fail(error: unknown): never {
  throw error;
}

/** Returns a function that sends a message. Those of one turn leave together. */
function link(port: MessagePort | Worker, onMessage: (tag: number, message: Uint8Array) => void) {
  port.on("message", (batch: ArrayBuffer) => {
    const view = new DataView(batch);
    for (let at = 0; at < batch.byteLength; at += headBytes + view.getUint32(at))
      onMessage(view.getUint32(at + 4), new Uint8Array(batch, at + headBytes, view.getUint32(at)));
  });
  const room = Buffer.alloc(16 * 1024 * 1024);
  let used = 0;
  const flush = () => {
    const batch = room.buffer.slice(0, used);
    port.postMessage(batch, [batch]);
    used = 0;
  };
  return (tag: number, message: Uint8Array): void => {
    if (used === 0) setImmediate(flush);
    room.writeUInt32BE(message.length, used);
    room.writeUInt32BE(tag, used + 4);
    room.set(message, used + headBytes);
    used += headBytes + message.length;
  };
}

async function listen(routes: readonly DirectRoute[]): Promise<void> {
  const grpc = startGrpcServer({ routes, onUnexpected: fail, maxConcurrentStreams: 1000 });
  const [cert, key] = [args["cert-file"], args["key-file"]].map((path) => readFileSync(String(path)));
  for (const url of String(args["listen-client-urls"]).split(",")) {
    const { protocol, hostname, port } = new URL(url);
    const server =
      protocol === "http:"
        ? createServer({ noDelay: true }, (socket) => grpc.serve(socket))
        : createTlsServer({ noDelay: true, cert, key, ALPNProtocols: ["h2"] }, (socket) =>
            grpc.serve(socket),
          );
    await once(
      server.listen({ host: hostname, port: Number(port), reusePort: true, backlog: 4096 }),
      "listening",
    );
  }
}

async function runConnections(port: MessagePort): Promise<void> {
  const waiting = new Map<number, Answer<unknown>>();
  let callCount = 0;
  const send = link(port, (tag, message) => {
    waiting.get(tag)?.succeed(message);
    waiting.delete(tag);
  });
  const same = (bytes: unknown) => bytes as Uint8Array;
  await listen(
    [services.kv.put, services.kv.range].map(({ path, name, service }, number) => ({
      ...{ kind: "direct", path, name, service },
      ...{ decode: same, encode: same, encoding: undefined, encodePieces: () => undefined },
      handler(request, _call, answer) {
        const tag = 2 * callCount++ + number;
        waiting.set(tag, answer);
        send(tag, same(request));
      },
    })),
  );
  port.postMessage("listening");
}

async function runReplica(threadCount: number): Promise<void> {
  configureCollector();
  const simpleTokens = new SimpleTokens({ ttlMs: 0, nowMs: () => 0 });
  const { api } = await startOneMember({ tokens: noLogin, simpleTokens, usesCertificates: false });
  const { kv } = callerParts(api);
  const routes = [direct(services.kv.put, kv.put.bind(kv)), direct(services.kv.range, kv.range.bind(kv))];
  if (threadCount === 0) await listen(routes);
  const call = new FakeCall();
  for (let i = 0; i < threadCount; i++) {
    const worker = new Worker(import.meta.filename, { argv: process.argv.slice(2) });
    await once(worker, "message");
    const send = link(worker, (tag, message) => {
      const { handler, decode, encode } = must(routes[tag % 2], "a tag names a route");
      handler(decode(message), call, { succeed: (response) => send(tag, encode(response)), fail });
    });
  }
  console.log("ready to serve client requests");
}

await (parentPort === null ? runReplica(Number(args.threads)) : runConnections(parentPort));
