// Writes spans as an ExportTraceServiceRequest of OTLP.

import { utf8 } from "../../lib/bytes.ts";
import {
  bytes,
  type Field,
  fixed32,
  fixed64,
  integer,
  message,
  oneofInteger,
  text,
} from "../../wire/plain-fields.ts";

export interface Resource {
  readonly serviceName: string;
  /** The service instance ID; empty if not configured. */
  readonly instanceId: string;
}

export interface Span {
  /** The name of the RPC, such as "etcdserverpb.KV/Range". */
  readonly method: string;
  readonly traceId: Uint8Array;
  readonly spanId: Uint8Array;
  /** The ID of the parent span; undefined for a root span. */
  readonly parentSpanId: Uint8Array | undefined;
  readonly startNanos: bigint;
  readonly endNanos: bigint;
  /** The address of the client. */
  readonly peer: { readonly address: string; readonly port: number } | undefined;
  /** The gRPC status code and error message. */
  readonly code: number;
  readonly message: string;
}

const scope = "etcdlike";
const kindServer = 2;
const statusError = 2;
/** The OTLP span flags with and without a parent. A parent span always comes from the client, so it is remote. */
const remoteParent = 0x300;
const noParent = 0x100;
/** The gRPC codes of server errors: Unknown, DeadlineExceeded, Unimplemented, Internal, Unavailable and DataLoss. */
const serverErrorCodes: readonly number[] = [2, 4, 12, 13, 14, 15];

export function encodeSpans({ serviceName, instanceId }: Resource, spans: readonly Span[]): Uint8Array {
  const resource = message([
    ...(instanceId === "" ? [] : [attribute(1, "service.instance.id", instanceId)]),
    attribute(1, "service.name", serviceName),
  ]);
  const scoped = message([bytes(1, text(1, scope)), ...spans.map((span) => bytes(2, encodeSpan(span)))]);
  return bytes(1, message([bytes(1, resource), bytes(2, scoped)]));
}

function encodeSpan(span: Span): Uint8Array {
  const [service = "", method = ""] = span.method.split("/");
  const isFailure = serverErrorCodes.includes(span.code);
  const status = isFailure ? message([text(2, span.message), integer(3, statusError)]) : message([]);
  return message([
    bytes(1, span.traceId),
    bytes(2, span.spanId),
    ...(span.parentSpanId === undefined ? [] : [bytes(4, span.parentSpanId)]),
    text(5, span.method),
    integer(6, kindServer),
    fixed64(7, span.startNanos),
    fixed64(8, span.endNanos),
    attribute(9, "rpc.system", "grpc"),
    attribute(9, "rpc.service", service),
    attribute(9, "rpc.method", method),
    ...(span.peer === undefined
      ? []
      : [
          attribute(9, "net.sock.peer.addr", span.peer.address),
          attribute(9, "net.sock.peer.port", span.peer.port),
        ]),
    attribute(9, "rpc.grpc.status_code", span.code),
    bytes(15, status),
    fixed32(16, span.parentSpanId === undefined ? noParent : remoteParent),
  ]);
}

/** Encodes an OTLP attribute. Its value is a protobuf oneof, so an empty string or a zero must be encoded too. */
function attribute(number: number, key: string, value: string | number): Field {
  const any = typeof value === "string" ? bytes(1, utf8(value)) : oneofInteger(3, value);
  return bytes(number, message([text(1, key), bytes(2, any)]));
}
