// Reads the messages of a request body, which is a sequence of JSON values. They are parsed as they arrive, and only
// when the caller asks for the next one.

import type { Readable } from "node:stream";
import { ApiError, apiError } from "../../../api/errors.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import { withDeadline } from "../../../lib/deadline.ts";
import type { JsonMessage } from "../../../wire/json-fields.ts";
import { protobufOf } from "../../../wire/json-request.ts";
import { JsonScanner } from "../../../wire/json-scanner.ts";
import type { RequestBudget, RequestShare } from "./request-budget.ts";

export interface MessageLimits {
  readonly jsonBytesMax: number;
  /** The timeout for receiving one message, from its first byte to its last. */
  readonly ioTimeoutMs: number;
  /** The memory budget that all request bodies share while they are being read. */
  readonly budget: RequestBudget;
}

/**
 * Yields each message as protobuf. If `isRequired` is true, the first message must also begin within the time limit.
 * Throws JsonError, ApiError when a limit is exceeded, and any error of the body stream.
 */
export async function* messagesOf(
  body: Readable,
  type: JsonMessage,
  limits: MessageLimits,
  { isRequired }: { readonly isRequired: boolean },
): AsyncGenerator<Uint8Array> {
  const scanner = new JsonScanner();
  let interrupt = (_error: ApiError): void => {};
  const partial = new PartialValueBuffer(limits.budget.open(() => interrupt(apiError("tooManyRequests"))));
  const chunks = body.iterator({ destroyOnReturn: false }) as AsyncIterator<Uint8Array>;
  let deadlineMs = isRequired ? performance.now() + limits.ioTimeoutMs : undefined;
  try {
    for (;;) {
      const next = await new Promise<IteratorResult<Uint8Array>>((resolve, reject) => {
        interrupt = reject;
        const read = chunks.next();
        const bounded =
          deadlineMs === undefined ? read : withDeadline(read, deadlineMs - performance.now(), tooSlow);
        bounded.then(resolve, reject);
      });
      if (next.done === true) break;
      const chunk = next.value;
      for (let at = 0; at < chunk.length;) {
        const end = scanner.scan(chunk, at);
        if (end === undefined) {
          if (!scanner.isBegun) break;
          deadlineMs ??= performance.now() + limits.ioTimeoutMs;
          partial.append(chunk.subarray(at));
          if (partial.length > limits.jsonBytesMax) throw tooLarge(limits.jsonBytesMax);
          break;
        }
        yield protobufOf(type, withoutLeadingSpace(partial.takeWith(chunk.subarray(at, end))));
        scanner.reset();
        deadlineMs = undefined;
        at = end;
      }
    }
    if (scanner.end()) yield protobufOf(type, withoutLeadingSpace(partial.takeWith(emptyBytes)));
  } finally {
    partial.clear();
    // Discard the rest of the body, so that the connection can be used for the next request.
    body.resume();
  }
}

function tooSlow(): ApiError {
  return new ApiError("DeadlineExceeded", "etcdserver: the body of the request took too long");
}

function tooLarge(jsonBytesMax: number): ApiError {
  return new ApiError(
    "ResourceExhausted",
    `etcdserver: a message of more than ${jsonBytesMax} bytes of JSON is too large`,
  );
}

function withoutLeadingSpace(json: Uint8Array): Uint8Array {
  let start = 0;
  while ((json[start] as number) <= 0x20) start++;
  return json.subarray(start);
}

const initialCapacity = 1024;

/** Buffers an incomplete JSON value. The bytes are copied, so that many tiny chunks add no memory overhead. */
class PartialValueBuffer {
  readonly #share: RequestShare;
  #buffer = emptyBytes;
  length = 0;

  constructor(share: RequestShare) {
    this.#share = share;
  }

  /** Throws ApiError when there is no memory left. */
  append(bytes: Uint8Array): void {
    const length = this.length + bytes.length;
    if (length > this.#buffer.length) this.#grow(Math.max(length, 2 * this.#buffer.length, initialCapacity));
    this.#buffer.set(bytes, this.length);
    this.length = length;
  }

  /** Returns all buffered bytes followed by `last`, and empties the buffer. */
  takeWith(last: Uint8Array): Uint8Array {
    if (this.length === 0) return last;
    this.append(last);
    const taken = this.#buffer.subarray(0, this.length);
    this.clear();
    return taken;
  }

  clear(): void {
    this.#share.release(this.#buffer.length);
    this.#buffer = emptyBytes;
    this.length = 0;
  }

  #grow(bytes: number): void {
    if (!this.#share.take(bytes - this.#buffer.length)) throw apiError("tooManyRequests");
    const larger = new Uint8Array(bytes);
    larger.set(this.#buffer.subarray(0, this.length));
    this.#buffer = larger;
  }
}
