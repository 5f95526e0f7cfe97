// Port forwarding and commands in Pods, through the API server. client-node's PortForward is not used, because it has no backpressure and drops
// the reason for a rejection.

import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import type { AddressInfo, Server, Socket } from "node:net";
import { Duplex, pipeline } from "node:stream";
import { type ClientOptions, WebSocket } from "ws";
import { apiErrorOf } from "../../kube/client.ts";
import { kinds, resourcePath } from "../../kube/objects.ts";
import { metricsPort } from "../../model/names.ts";
import { type Api, explain } from "../api.ts";
import { note } from "../terminal.ts";
import { fieldsOf } from "../text.ts";

const channels = { data: 0, error: 1 } as const;
const execChannels = { stdout: 1, status: 3 } as const;
const connectionsMax = 256;
/** The maximum response size, many times that of a member's metrics page. */
const bodyBytesMax = 4 << 20;

/** Opens one connection to a port of a Pod. Rejects with ApiError if the API server rejects the request. */
export function openTunnel(api: Api, pod: string, port: number): Promise<Duplex> {
  const path = resourcePath(kinds.pod, { namespace: api.namespace, name: pod, subresource: "portforward" });
  const request = { method: "GET", path, query: { ports: String(port) } } as const;
  return api.server.send(async (to) => upgrade(await to.prepared(request), api.timeoutMs, streamOf));
}

/** Runs a short command in a container, and resolves with its standard output. Rejects if it fails. */
export function outputOf(
  api: Api,
  {
    pod,
    container,
    command,
  }: { readonly pod: string; readonly container: string; readonly command: readonly string[] },
): Promise<string> {
  const path = resourcePath(kinds.pod, { namespace: api.namespace, name: pod, subresource: "exec" });
  return api.server.send(async (to) => {
    const request = await to.prepared({ method: "GET", path, query: { container, stdout: "true" } });
    for (const word of command) request.url.searchParams.append("command", word);
    return upgrade(request, api.timeoutMs, (socket) => resultOf(socket, api.timeoutMs));
  });
}

async function resultOf(socket: WebSocket, timeoutMs: number): Promise<string> {
  const texts = new Map<number | undefined, string>();
  socket.on("message", (message: Buffer) => {
    const text = (texts.get(message[0]) ?? "") + message.subarray(1).toString();
    if (texts.set(message[0], text).size > 4 || text.length > bodyBytesMax) socket.terminate();
  });
  await once(socket, "close", { signal: AbortSignal.timeout(timeoutMs) }).finally(() => socket.terminate());
  const { status, message = "the connection was closed" } =
    fieldsOf(texts.get(execChannels.status) ?? "") ?? {};
  if (status !== "Success") throw new Error(`cannot run a command in the Pod: ${message}`);
  return texts.get(execChannels.stdout) ?? "";
}

function upgrade<T>(
  { url, options }: { url: URL; options: object },
  timeoutMs: number,
  use: (socket: WebSocket) => T | Promise<T>,
): Promise<T> {
  const socket = new WebSocket(url, ["v4.channel.k8s.io"], {
    ...(options as ClientOptions),
    // The API server forwards the request to the kubelet, which rejects "Accept: application/json".
    headers: { ...(options as ClientOptions).headers, accept: "*/*" },
    handshakeTimeout: timeoutMs,
    perMessageDeflate: false,
  });
  return new Promise((resolve, reject) => {
    socket.on("error", reject);
    socket.on("open", () => resolve(use(socket)));
    socket.on("unexpected-response", (_, response) => {
      bodyOf(response)
        .then(
          (body) => reject(apiErrorOf(fieldsOf(body) ?? { message: body }, response.statusCode ?? 0)),
          reject,
        )
        .finally(() => socket.terminate());
    });
  });
}

/** Each message begins with its channel number. A channel's first message also has the 2-byte port number. */
function streamOf(socket: WebSocket): Duplex {
  const stream = new Duplex({
    read: () => socket.resume(),
    write: (bytes: Buffer, _, done) => socket.send(Buffer.concat([Buffer.of(channels.data), bytes]), done),
    final(done) {
      socket.close();
      done();
    },
    destroy(error, done) {
      socket.terminate();
      done(error);
    },
  });
  const openChannels = new Set<number | undefined>();
  socket.on("message", (message: Buffer) => {
    const bytes = message.subarray(openChannels.has(message[0]) ? 1 : 3);
    openChannels.add(message[0]);
    if (bytes.length === 0) return;
    if (message[0] === channels.error) stream.destroy(new Error(bytes.toString()));
    else if (!stream.push(bytes)) socket.pause();
  });
  socket.on("close", () => stream.push(null));
  socket.on("error", (error) => stream.destroy(error));
  // An error may occur before the caller has attached its error handler.
  return stream.on("error", () => {});
}

/**
 * Listens with `server` on a free port of 127.0.0.1 until the process exits, and connects each client to a stream from
 * `open`. Resolves with the port. Of consecutive connection failures, only the first is reported.
 */
export async function forward<S extends Socket>(
  pod: string,
  { server, event }: { readonly server: Server; readonly event: "connection" | "secureConnection" },
  open: (client: S) => Promise<Duplex>,
): Promise<number> {
  let isFailing = false;
  server.maxConnections = connectionsMax;
  server.on(event, (client: S) => {
    // The client reports and retries a broken connection itself.
    client.setNoDelay().on("error", () => {});
    open(client).then(
      (upstream) => {
        isFailing = false;
        if (client.destroyed) upstream.destroy();
        else pipeline(client, upstream, client, () => upstream.destroy());
      },
      (error) => {
        if (!isFailing) note(`Warning: cannot connect to ${pod}: ${explain(error)}`);
        isFailing = true;
        client.destroy();
      },
    );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

/** Resolves with a member's metrics in Prometheus' text format. The endpoint needs no etcd credentials. */
export async function metricsOf(api: Api, pod: string): Promise<string> {
  const tunnel = await openTunnel(api, pod, metricsPort);
  try {
    const signal = AbortSignal.timeout(api.timeoutMs);
    const request = get({ host: "localhost", path: "/metrics", createConnection: () => tunnel, signal });
    // A later request error can be ignored, because the response stream reports it too.
    const [response] = (await once(
      request.on("error", () => {}),
      "response",
    )) as [IncomingMessage];
    if (response.statusCode !== 200)
      throw new Error(`/metrics of ${pod} returned status ${response.statusCode}`);
    return await bodyOf(response);
  } finally {
    tunnel.destroy();
  }
}

async function bodyOf(response: IncomingMessage): Promise<string> {
  let body = "";
  for await (const text of response.setEncoding("utf8")) {
    body += text;
    if (body.length > bodyBytesMax) throw new Error(`a response is longer than ${bodyBytesMax} bytes`);
  }
  return body;
}
