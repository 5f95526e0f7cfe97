// A low-overhead kube-apiserver client: it uses one HTTP/2 connection and does not parse responses.
import { once } from "node:events";
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import type { ControlPlane } from "../k8s/support/control-plane.ts";

const windowBytes = 16 * 1024 * 1024;
const newline = 10;

export interface CountedWatch {
  readonly eventCount: number;
}

export class ApiClient {
  readonly #session: ClientHttp2Session;
  readonly #token: string;

  constructor({ server, ca, adminToken }: ControlPlane) {
    this.#session = connect(server, { ca, settings: { initialWindowSize: windowBytes } }, (session) =>
      session.setLocalWindowSize(windowBytes),
    );
    this.#token = adminToken;
  }

  /** Resolves with the JSON text of the response. Rejects unless the status is 200 or 201. */
  async call(method: "GET" | "POST" | "PUT" | "PATCH", path: string, body?: object): Promise<Buffer> {
    const stream = this.#open(method, path, body);
    const chunks: Buffer[] = [];
    stream.on("data", (chunk: Buffer) => chunks.push(chunk));
    const [status] = await Promise.all([statusOf(stream), once(stream, "end")]);
    const response = Buffer.concat(chunks);
    if (status > 201) throw new Error(`${method} ${path} failed with status ${status}: ${response}`);
    return response;
  }

  /** Counts the events of a collection until the client is closed. Existing objects count as the first events. */
  async watch(path: string): Promise<CountedWatch> {
    const stream = this.#open("GET", `${path}?watch=true`);
    const watch = { eventCount: 0 };
    stream.on("data", (chunk: Buffer) => {
      for (let at = chunk.indexOf(newline); at >= 0; at = chunk.indexOf(newline, at + 1)) watch.eventCount++;
    });
    const status = await statusOf(stream);
    if (status !== 200) throw new Error(`a watch of ${path} failed with status ${status}`);
    return watch;
  }

  /** Returns the paths of all collections that can be watched. */
  async watchablePaths(): Promise<readonly string[]> {
    const { groups } = JSON.parse(String(await this.call("GET", "/apis"))) as {
      groups: { preferredVersion: { groupVersion: string } }[];
    };
    const paths: string[] = [];
    for (const root of [
      "/api/v1",
      ...groups.map((group) => `/apis/${group.preferredVersion.groupVersion}`),
    ]) {
      const { resources } = JSON.parse(String(await this.call("GET", root))) as {
        resources: { name: string; verbs: string[] }[];
      };
      for (const { name, verbs } of resources) if (verbs.includes("watch")) paths.push(`${root}/${name}`);
    }
    return paths;
  }

  close(): void {
    this.#session.destroy();
  }

  #open(method: string, path: string, body?: object): ClientHttp2Stream {
    const stream = this.#session.request({
      ":method": method,
      ":path": path,
      authorization: `Bearer ${this.#token}`,
      "content-type": method === "PATCH" ? "application/merge-patch+json" : "application/json",
    });
    if (body !== undefined) stream.end(JSON.stringify(body));
    return stream;
  }
}

async function statusOf(stream: ClientHttp2Stream): Promise<number> {
  const [headers] = await once(stream, "response");
  return headers[":status"];
}
