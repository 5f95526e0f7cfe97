// The worker thread that holds the failpoint settings. It serves gofail's HTTP API and responds to the threads that
// reach a failpoint, even while the main thread sleeps at one.

import { writeSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { parentPort, workerData } from "node:worker_threads";
import { must } from "../../lib/assert.ts";
import { FailpointMemory, type FailpointName } from "../../lib/failpoints.ts";
import { createServer } from "../../lib/net/node-http.ts";
import { FailpointRegistry } from "./registry.ts";

export interface FailpointWorkerData {
  readonly memory: SharedArrayBuffer;
  /** The address of the API; undefined when it is not served. */
  readonly address: { readonly host: string; readonly port: number } | undefined;
  /** The failpoints that are enabled at startup. */
  readonly terms: readonly (readonly [name: string, terms: string])[];
}

export type FromFailpointWorker =
  { readonly kind: "ready" } | { readonly kind: "failed"; readonly text: string };

/** The limit of a request body. gofail terms are short. */
const bodyBytesMax = 64 * 1024;

const port = must(parentPort ?? undefined, "this file must run as a worker thread");
const { memory: buffer, address, terms } = workerData as FailpointWorkerData;
const memory = new FailpointMemory(buffer);
const registry = new FailpointRegistry(memory);
/** The number of unfinished HTTP responses. A panic failpoint waits for them before it kills the process. */
let openResponses = 0;
let onAllWritten: (() => void) | undefined;

// Waiting on shared memory does not keep a thread alive, but a message listener does.
port.on("message", () => {});
try {
  for (const [name, text] of terms) registry.enable(name, text);
  void serveThreads();
  if (address === undefined) notify({ kind: "ready" });
  else serve(address);
} catch (error) {
  fail(error);
}

async function serveThreads(): Promise<never> {
  for (;;) {
    const name = await memory.nextRequest();
    const action = registry.next(name);
    switch (action.kind) {
      case "panic":
        panic(name, action.value);
        // The calling thread gets no response, so it stays blocked.
        break;
      case "print":
        writeSync(1, `failpoint print: ${name}\n`);
        memory.respond({ sleepMs: 0 });
        break;
      case "sleep":
        memory.respond({ sleepMs: action.ms });
        break;
      case "return":
        memory.respond({ sleepMs: 0, value: action.value });
        break;
      case "none":
        memory.respond({ sleepMs: 0 });
    }
  }
}

/** Kills the process like a crash: nothing is flushed or closed. */
function panic(name: FailpointName, value: unknown): void {
  const end = (): void => {
    writeSync(2, `panic: failpoint panic: ${value === undefined ? name : String(value)}\n`);
    process.kill(process.pid, "SIGKILL");
  };
  if (openResponses === 0) end();
  else onAllWritten = end;
}

function serve({ host, port: httpPort }: { readonly host: string; readonly port: number }): void {
  const server = createServer((request, response) => void respond(request, response));
  server.on("error", fail);
  server.listen(httpPort, host, () => notify({ kind: "ready" }));
}

async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const chunk of request) {
      bytes += chunk.length;
      if (bytes > bodyBytesMax) break;
      chunks.push(chunk);
    }
  } catch {
    // The client has disconnected, and no failpoint was changed.
    return;
  }
  openResponses++;
  response.on("close", () => {
    openResponses--;
    if (openResponses === 0) onAllWritten?.();
  });
  const { status, body } =
    bytes > bodyBytesMax
      ? { status: 413, body: `terms may have ${bodyBytesMax} bytes\n` }
      : registry.handle(request.method ?? "", request.url ?? "", Buffer.concat(chunks).toString());
  if (status === 405) response.setHeader("Allow", "PUT, GET, DELETE");
  response.writeHead(status, { "Content-Type": "text/plain; charset=utf-8" });
  response.end(body);
}

function fail(error: unknown): void {
  notify({ kind: "failed", text: error instanceof Error ? error.message : String(error) });
}

function notify(message: FromFailpointWorker): void {
  port.postMessage(message);
}
