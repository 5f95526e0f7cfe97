// The context of an RPC as a service handler sees it, independent of the transport and the protobuf runtime.

import type { RemoteClient } from "../lib/net/remote-client.ts";
import type { AuditNotes } from "./audit/notes.ts";
import type { ApiError } from "./errors.ts";

/** One RPC in progress. */
export interface Call {
  /** The first value of each metadata entry (header), by its lower-case name. */
  readonly metadata: ReadonlyMap<string, string>;
  /** The common name of the client's certificate, if the client presented one and it was verified. */
  readonly commonName?: string | undefined;
  /** The client's address; undefined for calls from within the process. */
  readonly peer?: { readonly address: string; readonly port: number } | undefined;
  /** The client's address without its port. Unlike `peer`, it is also set for requests through the JSON gateway. */
  readonly address?: string | undefined;
  /** The client for the audit log. Its common name is also set through the JSON gateway, where it grants no permissions. */
  readonly client?: RemoteClient | undefined;
  /** Set before the handler runs if the audit log is on, except for a bidirectional stream. */
  auditNotes?: AuditNotes | undefined;
  /** The connection that the call shares with others, if the transport multiplexes calls. */
  readonly connection?: ClientConnection | undefined;
  /** Tracks the delivery of a unary response to the client. */
  readonly delivery?: Delivery | undefined;
  /** True when the client has cancelled or disconnected, or the deadline has passed. */
  readonly isCancelled: boolean;
  /** Calls `fn` once when the call is cancelled, or immediately if it already is. */
  onCancel(fn: () => void): void;
  /** Cancels a stream whose client does not read its messages, and sends the error as the status. */
  abort(error: ApiError): void;
}

/** Records the traffic of each RPC. The methods run for every message, so they avoid allocating options objects. */
export interface TrafficPort {
  /** Records a finished unary RPC, or one request of a stream. `request` is undefined if it was not decoded. */
  request(call: Call, path: string, request: unknown, receivedBytes: number, sentBytes: number): void;
  /** Records a streamed response or a MessagePiece. `request` is set for a server-streaming RPC. */
  streamed(call: Call, path: string, request: unknown, sentBytes: number): void;
}

export interface ClientConnection {
  /** True while the client has so many unread responses that its new requests are queued. */
  readonly isOverloaded: boolean;
}

/** Lets admission control see whether a client reads its response, and reclaim the memory if it does not. */
export interface Delivery {
  /** The client's name in log lines. */
  readonly remote: string;
  /** Returns how many bytes the client has read since the last call. */
  takeReadBytes(): number;
  /** Drops the unsent part of the response, and frees its memory. The client sees an error. */
  evict(): void;
}

/** A handler that returns its response, or a promise of it. It fails by throwing or rejecting with an ApiError. */
export type UnaryHandler<Request, Response> = (request: Request, call: Call) => Response | Promise<Response>;

/** Receives the result of a DirectHandler. Only the first call of `succeed` or `fail` has an effect. */
export interface Reply<Response> {
  /**
   * Sends the response. `release` frees the response's memory. It is called at least once, when the response has been
   * sent or the client has stopped waiting.
   */
  succeed(response: Response, release?: () => void): void;
  /** Sends an ApiError to the client unchanged. Any other error is a bug. */
  fail(error: unknown): void;
}

/**
 * A handler for a frequent RPC, which avoids creating a promise. It calls `reply`, synchronously or later, and may also
 * fail by throwing.
 */
export type DirectHandler<Request, Response> = (request: Request, call: Call, reply: Reply<Response>) => void;

/** A handler for a server-streaming RPC. The transport pulls the next response only when flow control allows it. */
export type ServerStreamHandler<Request, Response> = (
  request: Request,
  call: Call,
) => AsyncIterable<Response | MessagePiece>;

export type BidiHandler<Request, Response> = (
  requests: AsyncIterable<Request>,
  call: Call,
) => AsyncIterable<Response | MessagePiece>;

/**
 * A piece of an encoded response that is too large to be copied or held as a whole. A handler yields the pieces of a
 * response in order, and the transport sends them as one message. If the handler fails before the last piece, the client
 * gets an incomplete message, which it drops.
 */
export class MessagePiece {
  /** Encoded protobuf fields, each complete. Other streams may share the bytes, so they must not be changed. */
  readonly bytes: Uint8Array;
  /** The position of the piece in its message. */
  readonly offset: number;
  readonly messageBytes: number;

  constructor(bytes: Uint8Array, place: { readonly offset: number; readonly messageBytes: number }) {
    this.bytes = bytes;
    this.offset = place.offset;
    this.messageBytes = place.messageBytes;
  }

  get isLast(): boolean {
    return this.offset + this.bytes.length === this.messageBytes;
  }

  followedBy(bytes: Uint8Array): MessagePiece {
    return new MessagePiece(bytes, {
      offset: this.offset + this.bytes.length,
      messageBytes: this.messageBytes,
    });
  }
}

/** The metadata entry, and HTTP header, whose value `true` overrides `--membership-manager`. */
export const membershipOverride = "etcdlike-membership-override";

/** The units of a client's timeout (`grpc-timeout`), in milliseconds. */
export const timeoutUnitMs: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};
