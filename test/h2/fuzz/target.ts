// The fuzz target: a complete server on an in-memory connection, and the invariants that its responses must satisfy.
import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { noLease } from "../../../node/lib/ids.ts";
import { HpackDecoder } from "../../../node/network/grpc/http2/hpack-decoder.ts";
import {
  ErrorCode,
  Flag,
  FrameType,
  frameBytesMax,
  frameHeadBytes,
  uint32At,
} from "../../../node/network/grpc/http2/protocol.ts";
import { bidi, serverStream, unary } from "../../../node/network/grpc/routes.ts";
import { startGrpcServer } from "../../../node/network/grpc/testing/server.ts";
import { startHttpServer } from "../../../node/network/http/testing/server.ts";
import { services } from "../../../node/wire/services.ts";

/** What the client received on the connection and on each stream, ignoring the order between streams. */
export interface Outcome {
  readonly goawayCode: number | undefined;
  /** For each stream ID, the header fields, body and reset code as one string. */
  readonly streams: ReadonlyMap<number, string>;
}

/** Removes the date header, so that responses to the same request can be compared. */
function withoutDate(fields: readonly string[]): readonly string[] {
  const offset = fields.indexOf("date");
  return offset < 0 ? fields : fields.toSpliced(offset, 2);
}

const unexpected: unknown[] = [];
/** The number of fully received requests to which the HTTP routes have not responded yet. */
let pendingRequests = 0;

const http = await startHttpServer();

const server = startGrpcServer({
  routes: [
    unary(services.kv.range, ({ key, limit }) => ({
      ...{ header: undefined, more: false, count: key.length },
      kvs: Array.from({ length: Math.min(Math.max(limit, 0), 40) }, () => new Uint8Array(1000)),
    })),
    unary(services.kv.put, async () => ({ header: undefined, prevKv: undefined })),
    serverStream(services.maintenance.snapshot, async function* () {
      for (let i = 0; i < 4; i++) {
        yield { header: undefined, remainingBytes: i, blob: new Uint8Array(9000), version: "" };
      }
    }),
    bidi(services.lease.leaseKeepAlive, async function* (requests) {
      for await (const { ID } of requests) yield { header: undefined, ID: ID ?? noLease, TTL: 5 };
    }),
    bidi(services.watch.watch, async function* (_requests, call) {
      await new Promise<void>((resolve) => call.onCancel(resolve));
    }),
  ],
  http: async (request) => {
    let hasResponded = false;
    request.body.once("end", () => {
      if (!hasResponded) pendingRequests += 1;
    });
    try {
      const response = await http.inject(request);
      return { ...response, fields: withoutDate(response.fields) };
    } finally {
      hasResponded = true;
      if (request.body.readableEnded) pendingRequests -= 1;
    }
  },
  onUnexpected: (error) => unexpected.push(error),
  maxRequestBytes: 64 * 1024,
  maxConcurrentStreams: 50,
  warningUnaryRequestDurationMs: 1e9,
  logsEveryCall: false,
});

/** Feeds the chunks to a new connection and returns the server's output. Throws if an invariant is violated. */
export async function feed(chunks: readonly Uint8Array[]): Promise<Outcome> {
  const sent: Buffer[] = [];
  const socket = new Duplex({
    read() {},
    write(chunk: Buffer, _encoding, done) {
      sent.push(Buffer.from(chunk));
      done();
    },
  }) as unknown as Socket;
  server.serve(socket);
  for (const chunk of chunks) socket.emit("data", Buffer.from(chunk));
  for (let turn = 0; turn < 4 || pendingRequests > 0; turn++) {
    await new Promise((resolve) => setImmediate(resolve));
    // Wait a few more event loop iterations, because a response's body follows its headers.
    if (pendingRequests > 0) turn = 0;
  }
  const outcome = read(Buffer.concat(sent));
  socket.destroy();
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(server.openStreams.size, 0, "a closed connection leaves no open streams");
  assert.deepEqual(unexpected.splice(0), [], "no input causes an unexpected error");
  return outcome;
}

/** Reads what the server sent, and checks that it is HTTP/2. */
function read(bytes: Buffer): Outcome {
  const decoder = new HpackDecoder({ tableBytes: 4096, listBytesMax: 1 << 20 });
  const streams = new Map<number, string>();
  const ended = new Set<number>();
  let goawayCode: number | undefined;
  let offset = 0;
  while (offset < bytes.length) {
    assert.ok(bytes.length - offset >= frameHeadBytes, "the frame header is complete");
    const length = bytes.readUIntBE(offset, 3);
    const [type, flags] = [bytes[offset + 3] as number, bytes[offset + 4] as number];
    const id = uint32At(bytes, offset + 5);
    const payload = bytes.subarray(offset + frameHeadBytes, offset + frameHeadBytes + length);
    assert.ok(length <= frameBytesMax && payload.length === length, `a frame of ${length} bytes is complete`);
    offset += frameHeadBytes + length;
    if (type === FrameType.goaway) goawayCode ??= uint32At(payload, 4);
    const append = (text: string): Map<number, string> => streams.set(id, (streams.get(id) ?? "") + text);
    if (type === FrameType.headers || type === FrameType.data) {
      assert.ok(!ended.has(id), `nothing follows the end of stream ${id}`);
      if (type === FrameType.data) append(payload.toString("hex"));
      else append(` {${decoder.decode(payload, 0, length).fields.join(" ")}} `);
      if ((flags & Flag.endStream) !== 0) ended.add(id);
    } else if (type === FrameType.rstStream && !ended.has(id)) append(` reset ${uint32At(payload, 0)}`);
  }
  return { goawayCode, streams };
}

/**
 * Asserts that the outcome does not depend on how the input is chunked. RPCs that a connection error aborted may
 * differ. STREAM_CLOSED errors may differ too: after an early response, the server ignores the rest of the request.
 */
export function assertSame(whole: Outcome, split: Outcome): void {
  if ([whole.goawayCode, split.goawayCode].includes(ErrorCode.streamClosed)) return;
  assert.equal(split.goawayCode, whole.goawayCode, "the GOAWAY code is the same");
  if (whole.goawayCode !== undefined && whole.goawayCode !== ErrorCode.noError) return;
  for (const id of new Set([...whole.streams.keys(), ...split.streams.keys()])) {
    const responses = [whole.streams.get(id), split.streams.get(id)];
    // A request whose body does not match its content-length may be rejected for another reason before the mismatch is
    // detected.
    if (responses.includes(malformed)) continue;
    assert.equal(responses[1], responses[0], `stream ${id} gets the same response`);
  }
}

const malformed = ` reset ${ErrorCode.protocolError}`;
