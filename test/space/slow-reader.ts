// A client that starts a streamed response and reads nothing until it is told to. It uses plain HTTP/2, because a gRPC
// library would buffer the stream.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  type IncomingHttpHeaders,
} from "node:http2";
import { utf8 } from "../../node/lib/bytes.ts";
import { slowReader } from "../../node/lib/maintenance-limits.ts";
import { codecs } from "../../node/wire/codecs.ts";

export const everything = { key: utf8("/"), rangeEnd: utf8("0") };
const watch = codecs.WatchCreateRequest.create({ ...everything, prevKv: true });
const requests = {
  "Maintenance/Snapshot": new Uint8Array(0),
  "KV/RangeStream": codecs.RangeRequest.encode(codecs.RangeRequest.create(everything)),
  "Watch/Watch": codecs.WatchRequest.encode({ requestUnion: { case: "createRequest", value: watch } }),
};

export class SlowReader {
  readonly #method: keyof typeof requests;
  readonly #session: ClientHttp2Session;
  readonly #stream: ClientHttp2Stream;
  readonly #keyCount: number;
  readonly #headers: IncomingHttpHeaders = {};
  readonly #startedMs = performance.now();
  /** Resolves when the member has chosen the revision. */
  readonly started: Promise<unknown>;

  constructor(url: string, method: keyof typeof requests, keyCount: number) {
    this.#method = method;
    this.#keyCount = keyCount;
    this.#session = connect(url).on("error", (error) => this.#stream.destroy(error));
    const head = {
      ":method": "POST",
      ":path": `/etcdserverpb.${method}`,
      "content-type": "application/grpc",
    };
    // `finish` reports an error of the stream.
    this.#stream = this.#session.request({ ...head, te: "trailers" }).on("error", () => {});
    for (const event of ["response", "trailers"])
      this.#stream.on(event, (some) => Object.assign(this.#headers, some));
    this.#stream.end(Buffer.concat([Uint8Array.of(0, 0, 0, 0, requests[method].length), requests[method]]));
    this.started = once(this.#stream, "readable", { signal: AbortSignal.timeout(60_000) });
  }

  close(): void {
    this.#session.destroy();
  }

  /** Reads the rest, checks that it is complete or ends as documented, and resolves to a description of the outcome. */
  async finish(): Promise<string> {
    if (this.#method === "Watch/Watch") return "stalled watchers";
    const isOverdue = performance.now() - this.#startedMs >= slowReader.stallMs;
    const body = Buffer.concat(await this.#stream.toArray());
    const messages: Uint8Array[] = [];
    for (let at = 0; at < body.length; at += 5 + body.readUInt32BE(at + 1))
      messages.push(body.subarray(at + 5, at + 5 + body.readUInt32BE(at + 1)));
    const status = `${this.#headers["grpc-status"]} ${this.#headers["grpc-message"] ?? ""}`;
    // On a busy machine, a seed can outlast the member's deadline for a client that reads nothing.
    if (isOverdue && status.startsWith("10 etcdserver: the client took "))
      return "readers past their deadline";
    if (this.#method === "Maintenance/Snapshot") {
      assert.equal(status, "0 ", `the snapshot ended with ${status}`);
      const blobs = messages.map((message) => codecs.SnapshotResponse.decode(message).blob);
      const digest = Buffer.from(blobs.pop() ?? []);
      assert.deepEqual(createHash("sha256").update(Buffer.concat(blobs)).digest(), digest);
      return "complete snapshots";
    }
    if (status === "11 etcdserver: mvcc: required revision has been compacted")
      return "compacted range streams";
    const kvs = messages.flatMap(
      (message) => codecs.RangeStreamResponse.decode(message).rangeResponse?.kvs ?? [],
    );
    assert.deepEqual([status, kvs.length], ["0 ", this.#keyCount]);
    return "complete range streams";
  }
}
