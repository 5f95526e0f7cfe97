// Reads the messages of a request body, which is a sequence of JSON values. They are parsed as they arrive, and only
// when the caller asks for the next one.

import type { Readable } from "node:stream";
import { ApiError, apiError } from "../../../api/errors.ts";
import type { JsonMessage } from "../../../wire/json-fields.ts";
import { protobufOf } from "../../../wire/json-request.ts";
import { JsonScanner } from "../../../wire/json-scanner.ts";
import type { RequestBudget, RequestShare } from "./request-budget.ts";

export interface MessageLimits {
  readonly jsonBytesMax: number;
  /** How long a message may take from its first byte to its last. */
  readonly ioTimeoutMs: number;
  /** The memory budget that all request bodies share while they are being read. */
  readonly budget: RequestBudget;
}

/**
 * Yields each message as protobuf. If `isFirstDue` is true, the first message must also begin within the time limit.
 * Throws JsonError, ApiError when a limit is exceeded, and any error of the body stream.
 */
export async function* messagesOf(
  body: Readable,
  type: JsonMessage,
  limits: MessageLimits,
  { isFirstDue }: { readonly isFirstDue: boolean },
): AsyncGenerator<Uint8Array> {
  const scanner = new JsonScanner();
  let interrupt = (_error: ApiError): void => {};
  const held = new HeldBytes(limits.budget.open(() => interrupt(apiError("tooManyRequests"))));
  const chunks = body.iterator({ destroyOnReturn: false }) as AsyncIterator<Uint8Array>;
  let dueMs = isFirstDue ? performance.now() + limits.ioTimeoutMs : undefined;
  try {
    for (;;) {
      const next = await new Promise<IteratorResult<Uint8Array>>((resolve, reject) => {
        interrupt = reject;
        inTime(chunks.next(), dueMs).then(resolve, reject);
      });
      if (next.done === true) break;
      const chunk = next.value;
      for (let at = 0; at < chunk.length; ) {
        const end = scanner.scan(chunk, at);
        if (end === undefined) {
          if (!scanner.isBegun) break;
          dueMs ??= performance.now() + limits.ioTimeoutMs;
          held.append(chunk.subarray(at));
          if (held.length > limits.jsonBytesMax) throw tooLarge(limits.jsonBytesMax);
          break;
        }
        yield protobufOf(type, withoutLeadingSpace(held.takeWith(chunk.subarray(at, end))));
        scanner.reset();
        dueMs = undefined;
        at = end;
      }
    }
    if (scanner.end()) yield protobufOf(type, withoutLeadingSpace(held.takeWith(noBytes)));
  } finally {
    held.clear();
    // The unread rest is dropped, so that the connection can be used for the next request.
    body.resume();
  }
}

const noBytes = new Uint8Array(0);

/** Returns the result of `work`, or rejects with an ApiError at `dueMs`. */
async function inTime<T>(work: Promise<T>, dueMs: number | undefined): Promise<T> {
  if (dueMs === undefined) return work;
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_resolve, reject) => {
    const error = new ApiError("DeadlineExceeded", "etcdserver: the body of the request took too long");
    timer = setTimeout(() => reject(error), Math.max(0, dueMs - performance.now()));
  });
  return Promise.race([work, late]).finally(() => clearTimeout(timer));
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

const firstBytes = 1024;

/**
 * Holds the bytes of an incomplete value. They are copied, so that a body in tiny pieces costs no more than its bytes.
 */
class HeldBytes {
  readonly #share: RequestShare;
  #buffer = noBytes;
  length = 0;

  constructor(share: RequestShare) {
    this.#share = share;
  }

  /** Throws ApiError when there is no memory left. */
  append(bytes: Uint8Array): void {
    const length = this.length + bytes.length;
    if (length > this.#buffer.length) this.#grow(Math.max(length, 2 * this.#buffer.length, firstBytes));
    this.#buffer.set(bytes, this.length);
    this.length = length;
  }

  /** Returns all held bytes followed by `last`. None are held afterwards. */
  takeWith(last: Uint8Array): Uint8Array {
    if (this.length === 0) return last;
    this.append(last);
    const taken = this.#buffer.subarray(0, this.length);
    this.clear();
    return taken;
  }

  clear(): void {
    this.#share.give(this.#buffer.length);
    this.#buffer = noBytes;
    this.length = 0;
  }

  #grow(bytes: number): void {
    if (!this.#share.take(bytes - this.#buffer.length)) throw apiError("tooManyRequests");
    const larger = new Uint8Array(bytes);
    larger.set(this.#buffer.subarray(0, this.length));
    this.#buffer = larger;
  }
}
