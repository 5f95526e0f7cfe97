// Sends one HTTP request of the script, and formats the parts of the response that are compared.

import { type IncomingMessage, type RequestOptions, request } from "node:http";
import { WebSocket } from "ws";

export interface GatewayRequest {
  readonly method?: string;
  readonly path: string;
  /** Arbitrary bytes, one per character (latin1). */
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** For a stream, the number of lines to read. Other responses are read to the end. */
  readonly lines?: number;
  /** Sends the request over a WebSocket, with these messages and offered subprotocols. */
  readonly webSocket?: { readonly messages: readonly string[]; readonly protocols?: readonly string[] };
  /** The messages are one valid request of an RPC that takes no stream. Over a WebSocket, etcd never responds to it. */
  readonly isSingleRequest?: boolean;
}

/** The response headers that are compared, in this order. */
const shownFields = [
  "content-type",
  "grpc-metadata-content-type",
  "x-content-type-options",
  "www-authenticate",
  "location",
  "access-control-allow-methods",
  "access-control-allow-origin",
  "access-control-allow-headers",
];

/** In a header value, a placeholder for the last token that the member issued. */
export const lastToken = "<token>";
const tokens = new Map<string, string>();

const responseTimeoutMs = 10_000;

/** Returns the status, headers and body as masked lines of text. */
export function sendRequest(clientUrl: string, spec: GatewayRequest): Promise<string> {
  return spec.webSocket === undefined ? sendOverHttp(clientUrl, spec) : sendOverWebSocket(clientUrl, spec);
}

/** Sends the messages of a WebSocket in a POST request, and returns the response as a WebSocket would carry it. */
export async function sendAsPost(clientUrl: string, { webSocket, ...spec }: GatewayRequest): Promise<string> {
  const { messages = [], protocols = [] } = webSocket ?? {};
  const response = await sendOverHttp(clientUrl, { ...spec, body: messages.join("\n") });
  return `protocol ${protocols[0] ?? ""}\ntext ${/^\{.*/m.exec(response)?.[0]}`;
}

function sendOverHttp(clientUrl: string, spec: GatewayRequest): Promise<string> {
  const { method = "POST", path, body = "", headers = {}, lines } = spec;
  const url = new URL(clientUrl);
  const options: RequestOptions = { host: url.hostname, port: url.port, path, method };
  const bytes = Buffer.from(body, "latin1");
  const given = Object.entries(headers).map(([name, value]) => [
    name,
    value.replace(lastToken, tokens.get(clientUrl) ?? ""),
  ]);
  return new Promise((resolve, reject) => {
    const sent = request({
      ...options,
      headers: { "content-length": bytes.length, ...Object.fromEntries(given) },
    });
    const timer = setTimeout(() => sent.destroy(new Error("no response in time")), responseTimeoutMs);
    sent.on("response", (response) => {
      let text = "";
      const finish = (): void => {
        clearTimeout(timer);
        const token = /"token":"([^"]+)"/.exec(text)?.[1];
        if (token !== undefined) tokens.set(clientUrl, token);
        resolve(shown(response, text));
        sent.destroy();
      };
      response.setEncoding("utf8").on("data", (chunk: string) => {
        text += chunk;
        if (lines === undefined || text.split("\n").length <= lines) return;
        // Timing decides how much of the following lines has arrived in the same chunk.
        text = `${text.split("\n", lines).join("\n")}\n`;
        finish();
      });
      response.on("end", finish);
    });
    sent.on("error", (error) => {
      clearTimeout(timer);
      reject(error);
    });
    sent.end(bytes);
  });
}

/** Collects the member's WebSocket messages until there are `lines` of them or the member closes the socket. */
function sendOverWebSocket(clientUrl: string, { path, webSocket, lines }: GatewayRequest): Promise<string> {
  const { messages = [], protocols = [] } = webSocket ?? {};
  const socket = new WebSocket(clientUrl.replace("http:", "ws:") + path, [...protocols]);
  const received: string[] = [];
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error("no response in time")), responseTimeoutMs);
    const finish = (): void => {
      clearTimeout(timer);
      resolve([`protocol ${socket.protocol}`, ...received].join("\n"));
      socket.terminate();
    };
    socket.on("open", () => {
      for (const message of messages) socket.send(message);
    });
    socket.on("message", (data, isBinary) => {
      received.push(`${isBinary ? "binary" : "text"} ${masked(String(data))}`);
      if (received.length === lines) finish();
    });
    socket.on("unexpected-response", (_request, response) => {
      received.push(String(response.statusCode));
      finish();
    });
    socket.on("error", (error) => received.push(error.message));
    socket.on("close", finish);
  });
}

function shown({ statusCode, headers }: IncomingMessage, text: string): string {
  const fields = shownFields
    .filter((name) => headers[name] !== undefined)
    .map((name) => `${name}: ${headers[name]}`);
  return [String(statusCode), ...fields, masked(text)].join("\n");
}

/** Masks values that depend on elections or file sizes, and the spaces that Go's protojson adds randomly per build. */
function masked(text: string): string {
  return (
    text
      .replaceAll(/, "/g, `,"`)
      .replaceAll(/, \{/g, ",{")
      .replaceAll("proto:\u00a0", "proto: ")
      // In etcd, two timers race to end the stream, and each has its own message.
      .replace("stream terminated by RST_STREAM with error code: CANCEL", "context deadline exceeded")
      .replaceAll(
        /"(raft_term|raftTerm|raftIndex|raftAppliedIndex|dbSize|dbSizeInUse)":"\d+"/g,
        `"$1":"<masked>"`,
      )
      .replaceAll(/"hash":\d+/g, `"hash":<masked>`)
      .replaceAll(/"token":"[a-zA-Z]{16}\.\d+"/g, `"token":"<masked>"`)
      .replaceAll(/"blob":"[^"]+"/g, `"blob":"<masked>"`)
      .replaceAll(/"remaining_bytes":"\d+",/g, "")
      .replaceAll(/"TTL":"(99|98)\d"/g, `"TTL":"<masked>"`)
  );
}
