// Logs slow reads with etcd's "apply request took too long" message. Reads are not applied, but dashboards and
// operators search for that message. Requests and responses are formatted only when a line is logged.

import type { Clock } from "../../lib/clock.ts";
import type { Logger } from "../../lib/log.ts";
import type { Metrics } from "../../lib/metrics.ts";
import { formatDuration } from "../../lib/text/duration.ts";
import { codecs } from "../../wire/codecs.ts";
import { rangeResponseSize } from "../../wire/hot-responses.ts";
import { listText, requestText } from "../../wire/request-text.ts";
import type {
  OutgoingRangeResponse,
  OutgoingTxnResponse,
  RangeRequest,
  ResponseHeader,
  SharedRangeResponse,
  TxnRequest,
} from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";

export interface SlowReadsOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly metrics: Pick<Metrics, "slowApplies">;
  /** The value of `--warning-apply-duration`. */
  readonly slowApplyMs: number;
}

/** The outcome of a read: a response or an error. */
export type ReadResult<Response> = { readonly response: Response } | { readonly error: unknown };

export class SlowReads {
  readonly #options: SlowReadsOptions;

  constructor(options: SlowReadsOptions) {
    this.#options = options;
  }

  /** Returns true if a read that started at `startedMs` has exceeded the threshold. This runs for every read. */
  isSlow(startedMs: number): boolean {
    const { clock, slowApplyMs } = this.#options;
    return clock.nowMs() - startedMs > slowApplyMs;
  }

  logRange(
    request: RangeRequest,
    startedMs: number,
    result: ReadResult<OutgoingRangeResponse | SharedRangeResponse>,
  ): void {
    this.#log(startedMs, result, {
      prefix: "read-only range ",
      request: () => requestText(services.kv.range.requestType, codecs.RangeRequest.encode(request)),
      response: (response) => {
        const count = "shared" in response ? response.shared.kvCount : response.kvs.length;
        return `range_response_count:${count} size:${rangeResponseSize(withShortHeader(response))}`;
      },
    });
  }

  logTxn(request: TxnRequest, startedMs: number, result: ReadResult<OutgoingTxnResponse>): void {
    this.#log(startedMs, result, {
      prefix: "read-only txn ",
      request: () => requestText(services.kv.txn.requestType, codecs.TxnRequest.encode(request)),
      response: (response) => {
        const counts = response.responses.map((item) => {
          const { response: op } = item instanceof Uint8Array ? codecs.ResponseOp.decode(item) : item;
          if (op?.case !== "responseRange") return "";
          const range = op.value instanceof Uint8Array ? codecs.RangeResponse.decode(op.value) : op.value;
          return `range_response_count:${range.kvs.length}`;
        });
        const size = codecs.TxnResponse.encoding?.size(withShortHeader(response)) ?? 0;
        const shown = listText(
          counts.filter((text) => text !== ""),
          (text) => text,
        );
        return `responses:<${shown}> size:${size}`;
      },
    });
  }

  #log<Response>(
    startedMs: number,
    result: ReadResult<Response>,
    texts: {
      readonly prefix: string;
      readonly request: () => string;
      readonly response: (response: Response) => string;
    },
  ): void {
    const { clock, log, metrics, slowApplyMs } = this.#options;
    metrics.slowApplies.increment();
    log.warn("apply request took too long", {
      took: formatDuration(clock.nowMs() - startedMs),
      "expected-duration": formatDuration(slowApplyMs),
      prefix: texts.prefix,
      request: texts.request(),
      response: "response" in result ? texts.response(result.response) : "",
      ...("error" in result ? { error: result.error } : {}),
    });
  }
}

/** Keeps only the revision in the header, so that the logged response size matches the size that etcd logs. */
function withShortHeader<Response extends { readonly header?: unknown }>(response: Response): Response {
  const header = response.header as ResponseHeader | undefined;
  return { ...response, header: codecs.ResponseHeader.create({ revision: header?.revision ?? 0 }) };
}
