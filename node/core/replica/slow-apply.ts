// Logs a request that took long to apply, with etcd's message. The request and response are formatted only in that
// case.

import type { LogFields } from "../../lib/log.ts";
import { formatDuration } from "../../lib/text/duration.ts";
import { codecs } from "../../wire/codecs.ts";
import { deleteRangeResponseSize, putResponseSize } from "../../wire/hot-responses.ts";
import { txnResponseSize } from "../../wire/hot-txn.ts";
import { entryText } from "../../wire/request-text.ts";
import type { Outcome } from "../apply/outcome.ts";

export interface SlowApply {
  /** The encoded request from the Raft entry. */
  readonly data: Uint8Array;
  readonly outcome: Outcome;
  readonly tookMs: number;
  /** The apply duration above which a warning is logged (`--warning-apply-duration`). */
  readonly expectedMs: number;
}

export const slowApplyLine = "apply request took too long";

export function slowApplyFields({ data, outcome, tookMs, expectedMs }: SlowApply): LogFields {
  return {
    took: formatDuration(tookMs),
    "expected-duration": formatDuration(expectedMs),
    prefix: "",
    request: entryText(data),
    response: outcome.ok ? `size:${responseBytes(outcome)}` : "",
    ...(outcome.ok ? {} : { error: wordsOf(outcome.rejection) }),
  };
}

/** Returns the size of the response right after applying, when its header holds only the revision. */
function responseBytes({ revision, applied }: Extract<Outcome, { readonly ok: true }>): number {
  const header = codecs.ResponseHeader.create({ revision });
  switch (applied.case) {
    case "put":
      return putResponseSize({ ...applied.value, header });
    case "deleteRange":
      return deleteRangeResponseSize({ ...applied.value, header });
    case "txn":
      return txnResponseSize({ ...applied.value, header });
    default:
      return codecs.CompactionResponse.encode({ header }).length;
  }
}

/** Converts a camelCase name to words, for example `leaseNotFound` to "lease not found". */
function wordsOf(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
}
