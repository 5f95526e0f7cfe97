// A route binds a gRPC method to its handler. The functions below check that the handler's types match the method's,
// and then erase those types, so that the server can treat all routes alike.

import type { BidiHandler, DirectHandler, ServerStreamHandler, UnaryHandler } from "../../api/call.ts";
import { assert } from "../../lib/assert.ts";
import { concatBytes } from "../../lib/bytes.ts";
import type { Codec, Encoding, Pieces } from "../../wire/codec.ts";
import type { Method } from "../../wire/services.ts";

interface RouteBase {
  readonly path: string;
  /** Decodes a request. Throws WireError. */
  readonly decode: (bytes: Uint8Array) => unknown;
  readonly encode: (response: unknown) => Uint8Array;
  readonly encoding: Encoding<unknown> | undefined;
  /** Encodes a large response as a sequence of immutable chunks. Returns undefined for a small response. */
  readonly encodePieces: (response: unknown) => Pieces | undefined;
}

interface RouteOf<Kind, Handler> extends RouteBase {
  readonly kind: Kind;
  readonly handler: Handler;
}

/** A unary method whose handler responds through a callback instead of a promise. */
export type DirectRoute = RouteOf<"direct", DirectHandler<unknown, unknown>>;

/** The handler of a server stream. A wrapper that only passes the request on may treat a BidiHandler as one too. */
export type StreamHandler = ServerStreamHandler<unknown, unknown>;

export type Route =
  | RouteOf<"unary", UnaryHandler<unknown, unknown>>
  | DirectRoute
  | RouteOf<"serverStream", StreamHandler>
  | RouteOf<"bidi", BidiHandler<unknown, unknown>>;

/** A method whose request decodes to `Request` and whose response is encoded from `Response`. */
type MethodOf<Request, Response> = Method<Codec<Request, never>, Codec<unknown, Response>>;

export function unary<Request, Response>(
  method: MethodOf<Request, Response>,
  handler: UnaryHandler<Request, Response>,
): Route {
  assert(method.kind === "unary", "the method is unary", { path: method.path });
  return { ...base(method), kind: "unary", handler: handler as UnaryHandler<unknown, unknown> };
}

export function direct<Request, Response>(
  method: MethodOf<Request, Response>,
  handler: DirectHandler<Request, Response>,
): Route {
  assert(method.kind === "unary", "the method is unary", { path: method.path });
  return { ...base(method), kind: "direct", handler: handler as DirectHandler<unknown, unknown> };
}

/** A unary method whose handler encodes the response itself, in parts that hold whole fields. */
export function directInParts<Request>(
  method: MethodOf<Request, never>,
  handler: DirectHandler<Request, readonly Uint8Array[]>,
): Route {
  return {
    ...direct(method, handler),
    encoding: undefined,
    encode: (parts) => concatBytes(parts as readonly Uint8Array[]),
    encodePieces(response) {
      const parts = response as readonly Uint8Array[];
      const unsent = parts.values();
      return { size: parts.reduce((sum, { length }) => sum + length, 0), next: () => unsent.next().value };
    },
  };
}

export function serverStream<Request, Response>(
  method: MethodOf<Request, Response>,
  handler: ServerStreamHandler<Request, Response>,
): Route {
  assert(method.kind === "serverStream", "the method is a server stream", { path: method.path });
  return { ...base(method), kind: "serverStream", handler: handler as StreamHandler };
}

export function bidi<Request, Response>(
  method: MethodOf<Request, Response>,
  handler: BidiHandler<Request, Response>,
): Route {
  assert(method.kind === "bidi", "the method is bidirectional", { path: method.path });
  return { ...base(method), kind: "bidi", handler: handler as BidiHandler<unknown, unknown> };
}

function base<Request, Response>(method: MethodOf<Request, Response>): RouteBase {
  const { request, response } = method;
  return {
    path: method.path,
    decode: (bytes) => request.decode(bytes),
    encode: (message) => response.encode(message as Response),
    encoding: response.encoding as Encoding<unknown> | undefined,
    encodePieces: (message) => response.encodePieces?.(message as Response),
  };
}
