// Code shared by unary and streaming calls: their interface to the server, cancellation listeners, and the decoding of
// requests and framing of responses.

import type { AuditLog } from "../../api/audit/audit-log.ts";
import type { TrafficPort } from "../../api/call.ts";
import { ApiError } from "../../api/errors.ts";
import type { Admission } from "../../api/limits/admission.ts";
import { onePiece, type Pieces } from "../../wire/codec.ts";
import { deflate, inflate, isKnownEncoding, unknownEncoding } from "./compression.ts";
import type { Deadlines } from "./deadlines.ts";
import { framed, lengthPrefix } from "./frames.ts";
import type { GrpcHead, Target } from "./head.ts";
import type { HpackEncoder } from "./http2/hpack-encoder.ts";
import { frameBytesMax } from "./http2/protocol.ts";
import type { BodySource } from "./http2/stream.ts";
import type { Message } from "./message-queue.ts";
import type { EndedCall } from "./request-stats.ts";
import type { Route } from "./routes.ts";
import { malformedMessage } from "./status.ts";

/** The part of the server that calls use. */
export interface CallHost {
  readonly messageBytesMax: number;
  readonly deadlines: Deadlines;
  readonly admission: Admission;
  readonly traffic: TrafficPort;
  /** Gets the requests that fail before their handler runs. Undefined if the audit log is off. */
  readonly audit: AuditLog | undefined;
  /**
   * Runs the checks that apply to every call, and throws ApiError if one fails. Returns true if the client requires a
   * leader (`hasleader`), so that the call must fail when the leader is lost.
   */
  admit(head: Pick<GrpcHead, "metadata">, type: "unary" | "stream"): boolean;
  /** Returns the error that the client gets. An error that is not an ApiError is a bug, and is reported as one. */
  asApiError(error: unknown): ApiError;
  /** The threshold above which a unary call is reported to `onSlow`. */
  readonly slowCallMs: number;
  onSlow(call: EndedCall): void;
}

/** The functions to run when a call is cancelled. Most calls have none. */
export class CancelListeners {
  #callbacks: (() => void)[] | undefined;

  add(fn: () => void): void {
    this.#callbacks ??= [];
    this.#callbacks.push(fn);
  }

  notify(): void {
    const fns = this.#callbacks;
    this.#callbacks = undefined;
    if (fns !== undefined) for (const fn of fns) fn();
  }

  clear(): void {
    this.#callbacks = undefined;
  }
}

/** Decompresses a request, and counts it in the metrics. Throws ApiError. */
export function decompressRequest(
  host: CallHost,
  head: GrpcHead,
  { metrics }: Target,
  message: Message,
): Uint8Array {
  let { bytes } = message;
  if (message.format > 1) {
    throw new ApiError("Internal", `grpc: received unexpected payload format ${message.format}`);
  }
  if (message.format === 1) {
    if (!isKnownEncoding(head.encoding)) throw unknownEncoding(head.encoding);
    bytes = inflate(bytes, head.encoding, host.messageBytesMax);
  }
  metrics.received(bytes.length);
  return bytes;
}

/** Decodes a request. Throws ApiError. */
export function decodeRequest(route: Route, bytes: Uint8Array): unknown {
  try {
    return route.decode(bytes);
  } catch (error) {
    throw malformedMessage(route.kind === "bidi" || route.kind === "serverStream", error);
  }
}

/** Returns an encoded response as a length-prefixed gRPC message, compressed if the client compresses its requests. */
export function withPrefix(head: GrpcHead, response: Uint8Array): Uint8Array {
  if (head.encoding !== "gzip") return framed(response);
  const { isCompressed, bytes } = deflate(response);
  const frame = framed(bytes);
  frame[0] = isCompressed ? 1 : 0;
  return frame;
}

/** Puts gRPC's length prefix in front of a response that is encoded in pieces. */
export function framedPieces(pieces: Pieces): Pick<Pieces, "next"> {
  const prefix = onePiece(lengthPrefix(pieces.size));
  return { next: () => prefix.next() ?? pieces.next() };
}

/**
 * With `release`, a memory budget already counts the body. The connection then gets it frame by frame, so that it queues
 * only a small part at a time, and `release` is not called until nearly the whole body was sent. Other bodies count
 * against the connection's limit on queued bytes.
 */
export function bodySource(body: Pick<Pieces, "next">, release: (() => void) | undefined): BodySource {
  if (release === undefined) return { next: () => body.next(), onDone: undefined };
  let piece: Uint8Array | undefined;
  let at = 0;
  return {
    onDone: release,
    next() {
      if (piece === undefined || at >= piece.length) {
        piece = body.next();
        at = 0;
      }
      const start = at;
      at += frameBytesMax;
      return piece?.subarray(start, at);
    },
  };
}

/** Returns the HPACK-encoded response headers. */
export function headerBlock(encoder: HpackEncoder, { responseHeaders }: GrpcHead): Uint8Array {
  return responseHeaders === undefined ? encoder.grpcHead() : encoder.plain(responseHeaders);
}

export function deadlineExceeded(): ApiError {
  return new ApiError("DeadlineExceeded", "context deadline exceeded");
}

export function secondsSince(startMs: number): number {
  return (performance.now() - startMs) / 1000;
}
