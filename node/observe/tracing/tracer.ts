// Creates a span for each sampled RPC, with the same names and attributes as etcd, and sends the spans to a collector
// over OTLP. Loaded only with --enable-distributed-tracing, together with the gRPC client.

import { randomBytes } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { Client, credentials } from "@grpc/grpc-js";
import type { Call } from "../../api/call.ts";
import type { CallTracer, EndSpan } from "../../api/call-tracer.ts";
import type { Logger } from "../../lib/log.ts";
import { encodeSpans, type Resource, type Span } from "./otlp.ts";

export interface TracerOptions extends Resource {
  /** HOST:PORT of the collector. */
  readonly address: string;
  /** The sampling rate for RPCs that are not already part of a trace. */
  readonly samplingRatePerMillion: number;
}

/** OpenTelemetry's default limits. Spans beyond the queue limit are dropped. */
const queuedSpansMax = 2048;
const batchSpansMax = 512;
const exportIntervalMs = 5_000;
const exportTimeoutMs = 10_000;
/** A stopping member waits this long in total for the export of the remaining spans. */
const stopTimeoutMs = 2_000;

interface Parent {
  readonly traceId: Uint8Array;
  readonly spanId: Uint8Array;
  readonly isSampled: boolean;
}

export class Tracer implements CallTracer {
  readonly #options: TracerOptions;
  readonly #log: Logger;
  readonly #client: Client;
  readonly #timer: NodeJS.Timeout;
  #waiting: Span[] = [];
  #dropped = 0;
  /** The running export; there is at most one. */
  #sending: Promise<void> | undefined;
  #isFailing = false;

  constructor(options: TracerOptions, log: Logger) {
    this.#options = options;
    this.#log = log;
    this.#client = new Client(options.address, credentials.createInsecure());
    this.#timer = setInterval(() => this.#send(), exportIntervalMs).unref();
  }

  begin(method: string, call: Call): EndSpan | undefined {
    const parent = parentOf(call.metadata.get("traceparent"));
    const isSampled = parent?.isSampled ?? Math.random() * 1_000_000 < this.#options.samplingRatePerMillion;
    if (!isSampled) return undefined;
    const startNanos = nowNanos();
    const { peer } = call;
    let hasEnded = false;
    return (code, message) => {
      if (hasEnded) return;
      hasEnded = true;
      this.#add({
        method,
        traceId: parent?.traceId ?? randomBytes(16),
        spanId: randomBytes(8),
        parentSpanId: parent?.spanId,
        startNanos,
        endNanos: nowNanos(),
        peer,
        code,
        message,
      });
    };
  }

  /** Resolves when the last spans were sent, or after `stopTimeoutMs`. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    const exports = this.#sending === undefined ? [] : [this.#sending];
    while (this.#waiting.length > 0) exports.push(this.#sendBatch());
    await Promise.race([Promise.all(exports), delay(stopTimeoutMs, undefined, { ref: false })]);
    this.#client.close();
  }

  #add(span: Span): void {
    if (this.#waiting.length >= queuedSpansMax) {
      this.#dropped++;
      return;
    }
    this.#waiting.push(span);
    if (this.#waiting.length === batchSpansMax) this.#send();
  }

  #send(): void {
    if (this.#sending !== undefined || this.#waiting.length === 0) return;
    this.#sending = this.#sendBatch().finally(() => {
      this.#sending = undefined;
    });
  }

  /** Exports one batch of spans. A failed export is not retried, so its spans are lost. */
  async #sendBatch(): Promise<void> {
    const batch = this.#waiting.splice(0, batchSpansMax);
    const error = await this.#export(encodeSpans(this.#options, batch));
    if (error !== undefined && !this.#isFailing) {
      this.#log.warn("cannot send traces; those of this time are lost", {
        "distributed-tracing-address": this.#options.address,
        error,
      });
    }
    this.#isFailing = error !== undefined;
    if (this.#dropped > 0) this.#log.warn("dropped traces of too many calls", { calls: this.#dropped });
    this.#dropped = 0;
  }

  #export(request: Uint8Array): Promise<Error | undefined> {
    return new Promise((resolve) => {
      this.#client.makeUnaryRequest(
        "/opentelemetry.proto.collector.trace.v1.TraceService/Export",
        (bytes: Uint8Array) => Buffer.from(bytes),
        (response: Buffer) => response,
        request,
        { deadline: Date.now() + exportTimeoutMs },
        (error) => resolve(error ?? undefined),
      );
    });
  }
}

/** Parses a W3C Trace Context `traceparent` header. */
function parentOf(text: string | undefined): Parent | undefined {
  const [, traceId, spanId, flags] =
    /^(?!ff)[0-9a-f]{2}-(?!0{32})([0-9a-f]{32})-(?!0{16})([0-9a-f]{16})-([0-9a-f]{2})(?:-|$)/.exec(
      text ?? "",
    ) ?? [];
  if (traceId === undefined || spanId === undefined || flags === undefined) return undefined;
  return {
    traceId: Buffer.from(traceId, "hex"),
    spanId: Buffer.from(spanId, "hex"),
    isSampled: (Number.parseInt(flags, 16) & 1) === 1,
  };
}

function nowNanos(): bigint {
  return BigInt(Math.round((performance.timeOrigin + performance.now()) * 1000)) * 1000n;
}
