// Sends one generated request to a server over gRPC or JSON, and returns its response in a form that is equal for two
// correct servers.
import { Agent, request as httpRequest } from "node:http";
import { Client, credentials, Metadata } from "@grpc/grpc-js";
import { methodByGatewayPath } from "../../node/network/http/gateway/paths.ts";
import { type Method, services } from "../../node/wire/services.ts";
import { decode } from "../conformance/messages.ts";
import { jsonOf, type MemberIds, protobufOf } from "./encode.ts";
import type { Fields } from "./generate.ts";

export type Transport = "gRPC" | "JSON";

export interface Request {
  readonly method: Method;
  readonly fields: Fields;
  readonly transport: Transport;
}

/** `code` is a gRPC status code, also over JSON. `body` is the text of an error, or the response as text. */
export interface Reply {
  readonly code: number;
  readonly body: string;
}

export const gatewayPaths: ReadonlyMap<Method, string> = new Map(
  [...methodByGatewayPath].map(([path, method]) => [method, path]),
);

/** Whether this is an etcdlike extension that etcd does not have. */
export function isExtensionMethod({ service }: Method): boolean {
  return service.startsWith("etcdlikepb.");
}

const timeoutMs = 60_000;
const unavailable = 14;
/** Sent after every watch request, so that there is a response even if that request has none. */
const lastWatch: Fields = { create_request: { key: "last", watch_id: 777n } };
const pass = (bytes: Buffer): Buffer => bytes;

export class Sender {
  readonly #endpoint: string;
  readonly #client: Client;
  readonly #agent = new Agent({ keepAlive: true });

  constructor(endpoint: string) {
    this.#endpoint = endpoint;
    this.#client = new Client(endpoint, credentials.createInsecure(), {
      "grpc.max_receive_message_length": -1,
      "grpc.use_local_subchannel_pool": 1,
    });
  }

  /** For a stream, returns the first response that does not depend on timing. */
  send(request: Request, ids: MemberIds, token: string | undefined): Promise<Reply> {
    const { method, fields, transport } = request;
    const messages = method === services.watch.watch ? [fields, lastWatch] : [fields];
    const encode = transport === "gRPC" ? protobufOf : jsonOf;
    const bodies = messages.map((one) => encode(method.requestType, one, ids));
    return transport === "gRPC" ? this.#grpc(method, bodies, token) : this.#json(method, bodies, token);
  }

  close(): void {
    this.#client.close();
    this.#agent.destroy();
  }

  #grpc(method: Method, bodies: readonly Buffer[], token: string | undefined): Promise<Reply> {
    const metadata = new Metadata();
    if (token !== undefined) metadata.set("token", token);
    const deadline = Date.now() + timeoutMs;
    const call = this.#client.makeBidiStreamRequest(method.path, pass, pass, metadata, { deadline });
    for (const body of bodies) call.write(body);
    if (method.kind !== "bidi") call.end();
    return new Promise((resolve) => {
      call.on("data", (bytes: Buffer) => {
        // etcdlike's extensions have no reference to compare with, so their responses only need to be well-formed.
        const reply = isExtensionMethod(method)
          ? { code: 0, body: Object.keys(method.response.decode(bytes) as object).join() }
          : replyOf(method, decode(method.responseType.name, bytes));
        if (reply === undefined) return;
        resolve(reply);
        if (method.kind !== "unary") call.cancel();
      });
      call.on("error", ({ code, details }: { code: number; details: string }) =>
        resolve(failure(code, details)),
      );
      call.on("end", () => resolve({ code: 0, body: "" }));
    });
  }

  #json(method: Method, bodies: readonly Buffer[], token: string | undefined): Promise<Reply> {
    const url = `http://${this.#endpoint}${gatewayPaths.get(method)}`;
    const headers = token === undefined ? {} : { authorization: token };
    const signal = AbortSignal.timeout(timeoutMs);
    return new Promise((resolve) => {
      const call = httpRequest(url, { method: "POST", agent: this.#agent, headers, signal }, (response) => {
        let text = "";
        const take = (line: string): void => {
          const { result, error, ...whole } = line === "" ? ({} as never) : JSON.parse(line);
          const { code, message } = typeof error === "object" ? error : whole;
          const reply = code === undefined ? replyOf(method, result ?? whole) : failure(code, message);
          if (reply === undefined) return;
          resolve(reply);
          if (method.kind !== "unary") call.destroy();
        };
        response.setEncoding("utf8").on("data", (chunk: string) => {
          const lines = (text + chunk).split("\n");
          text = lines.pop() ?? "";
          for (const line of lines) take(line);
        });
        response.on("end", () => take(text));
        response.on("error", (error) => resolve(failure(unavailable, error.message)));
      });
      call.on("error", (error) => resolve(failure(unavailable, error.message)));
      call.end(Buffer.concat(bodies));
    });
  }
}

/** Normalizes an error. Go's protobuf library varies its spaces on purpose, and words its decoding errors differently. */
function failure(code: number, text: string): Reply {
  return { code, body: text.replaceAll("\u00a0", " ").replace(/^(grpc: .*?unmarshal[^:]*):.*/s, "$1") };
}

/** Fields that differ between two correct servers. */
const varyingFields = ["cluster_id", "member_id", "raft_term", "token", "memberID"];
const varyingFieldsByResponse: Readonly<Record<string, readonly string[]>> = {
  StatusResponse: ["version", "dbSize", "dbSizeInUse", "leader", "raftIndex", "raftTerm", "raftAppliedIndex"],
  // The hash covers the members, whose URLs differ between the servers.
  HashResponse: ["hash"],
  SnapshotResponse: ["blob", "remaining_bytes", "header"],
  // A map, whose entries may be encoded with or without an empty key.
  HealthListResponse: ["statuses"],
  LeaseTimeToLiveResponse: ["TTL"],
  // The server chooses the id of a lease when the request names none.
  LeaseGrantResponse: ["ID"],
  LockResponse: ["key"],
  CampaignResponse: ["key", "lease"],
  MemberAddResponse: ["ID", "members"],
  MemberRemoveResponse: ["members"],
  MemberUpdateResponse: ["members"],
  MemberListResponse: ["ID", "peerURLs", "clientURLs"],
};
/** etcd lists these in the order of a Go map. */
const unordered = ["keys", "leases", "alarms"];

/** Returns undefined for a watch response whose timing is nondeterministic. */
function replyOf(method: Method, response: Readonly<Record<string, unknown>>): Reply | undefined {
  if (method === services.watch.watch && response["created"] !== true) return undefined;
  const masked = [...varyingFields, ...(varyingFieldsByResponse[method.responseType.name] ?? [])];
  const textOf = (message: unknown): string =>
    JSON.stringify(message, (name, value) => {
      if (masked.includes(name)) return undefined;
      if (typeof value === "bigint") return String(value);
      if (value?.type === "Buffer") return Buffer.from(value).toString("latin1");
      return unordered.includes(name) ? value.map(textOf).sort() : value;
    });
  return { code: 0, body: textOf(response) };
}
