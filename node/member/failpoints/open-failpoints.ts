// Enables failpoints if gofail's variables are set: GOFAIL_HTTP is the address of the HTTP API, and GOFAIL_FAILPOINTS
// lists the failpoints that are active at startup. Without these variables, no thread is started and no port is opened.

import { isIPv4 } from "node:net";
import type { Environment } from "../../config/sources.ts";
import { activateFailpoints, FailpointMemory } from "../../lib/failpoints.ts";
import type { Logger } from "../../lib/log.ts";
import { startWorker } from "../../lib/sibling-module.ts";
import type { FailpointWorkerData, FromFailpointWorker } from "./failpoint-worker.ts";
import { isFailpoint, parseFailpoints } from "./registry.ts";

/** Resolves when failpoints can be set. Call it before other threads start, since threads inherit the failpoints. */
export async function openFailpoints(environment: Environment, log: Logger): Promise<void> {
  const { GOFAIL_HTTP: http = "", GOFAIL_FAILPOINTS: text = "" } = environment;
  if (http === "" && text === "") return;
  const address = http === "" ? undefined : parseAddress(http);
  const given = parseFailpoints(text);
  for (const [name] of given) if (!isFailpoint(name)) log.warn("there is no such failpoint", { name });
  const terms = given.filter(([name]) => isFailpoint(name));
  log.warn("failpoints are enabled: anyone who can reach their address can crash this member", {
    address: http,
    failpoints: text,
  });
  const memory = new FailpointMemory();
  await startServer({ memory: memory.buffer, address, terms });
  activateFailpoints(memory);
}

/** Only a loopback address is allowed, since the API is unauthenticated. */
export function parseAddress(text: string): { readonly host: string; readonly port: number } {
  const match = /^(?:\[(::1)\]|([^:[\]]*)):(\d{1,5})$/.exec(text);
  const host = match?.[1] ?? match?.[2] ?? "";
  const port = Number(match?.[3]);
  const isLoopback = host === "localhost" || host === "::1" || (isIPv4(host) && host.startsWith("127."));
  if (isLoopback && port <= 65_535) return { host, port };
  throw new Error(
    `GOFAIL_HTTP must be a loopback address with a port, such as 127.0.0.1:22381, got "${text}"`,
  );
}

function startServer(workerData: FailpointWorkerData): Promise<void> {
  const worker = startWorker(import.meta.url, "failpoint", workerData);
  // Only a bug can cause this. Without the worker, threads that reach a failpoint would wait forever.
  worker.on("error", (error) => {
    throw error;
  });
  return new Promise((resolve, reject) => {
    worker.once("message", (message: FromFailpointWorker) => {
      // The worker must not keep the process alive.
      worker.unref();
      if (message.kind === "ready") resolve();
      else reject(new Error(`failpoints cannot be set: ${message.text}`));
    });
  });
}
