// The output of the audit log. It collects lines into batches, hands them to a destination that never blocks, and counts
// the lines that are lost. This directory does not know what a request is; api/audit decides what is logged. It is tested
// with real files and pipes.

import type { AuditEntry, AuditSink } from "../../api/audit/entry.ts";
import type { Clock, Timer } from "../../lib/clock.ts";
import type { Logger } from "../../lib/log.ts";
import { type Family, valueFamily } from "../instruments.ts";
import type { Destination, DestinationOptions } from "./destination.ts";
import { type Gap, gapLineOf, gapOfLine, noGap, sumOfGaps } from "./gap-line.ts";
import { LineEncoder, type LineSource } from "./line-encoder.ts";
import { isLimited, RejectionLimit } from "./rejection-limit.ts";

export const droppedLinesMessage = "dropped audit log lines";

/** The longest time that a line waits for its batch, and so the span of lines that a SIGKILL loses. */
const flushIntervalMs = 100;
const reportIntervalMs = 10_000;
/** The time after which a gap line is written, or tried again, if no batch has included it. */
const gapIntervalMs = 10_000;
const closeTimeoutMsDefault = 2000;
const closePollMs = 2;
const lineFeed = 0x0a;
const oneLostLine: Gap = { droppedLines: 1, rateLimitedLines: 0 };
const rateLimitReason = "rejected and failed requests have exceeded their rate limit";

export interface AuditOutputOptions extends LineSource {
  readonly open: (options: DestinationOptions) => Destination;
  readonly log: Logger;
  readonly clock: Clock;
  readonly wallMs: () => number;
  readonly queueBytesMax: number;
  readonly closeTimeoutMs?: number;
}

export class AuditOutput implements AuditSink {
  readonly destination: Destination;
  readonly #options: AuditOutputOptions;
  readonly #encoder: LineEncoder;
  readonly #rejectionLimit: RejectionLimit;
  #flushTimer: Timer | undefined;
  #reportTimer: Timer | undefined;
  #gapTimer: Timer | undefined;
  /** The dropped lines that no queued or written gap line counts. */
  #gap = noGap;
  #droppedCount = 0;
  #reportedCount = 0;
  #lastDropReason = "";
  #isClosed = false;

  constructor(options: AuditOutputOptions) {
    this.#options = options;
    this.destination = options.open({
      queueBytesMax: options.queueBytesMax,
      onLost: (bytes, reason) => this.#onLost(bytes, reason),
    });
    this.#encoder = new LineEncoder(options, this.destination.batchBytes);
    this.#rejectionLimit = new RejectionLimit(options.clock);
  }

  get families(): Family[] {
    return [
      valueFamily(
        "counter",
        "etcdlike_audit_log_dropped_lines_total",
        "Audit log lines that were lost because their destination was too slow or failed, or because rejections exceeded their rate limit.",
        () => this.#droppedCount,
      ),
      valueFamily(
        "gauge",
        "etcdlike_audit_log_queued_bytes",
        "The size of the audit log lines that wait for their destination.",
        () => this.destination.queuedBytes,
      ),
    ];
  }

  write(entry: AuditEntry): void {
    if (this.#isClosed) {
      this.#drop(oneLostLine, "the member has stopped");
      return;
    }
    const isRejection = isLimited(entry.outcome);
    if (isRejection && !this.#rejectionLimit.admit()) {
      this.#drop({ droppedLines: 1, rateLimitedLines: 1 }, rateLimitReason);
      return;
    }
    const lengthBefore = this.#encoder.length;
    this.#encoder.append(entry, this.#options.wallMs());
    if (isRejection) this.#rejectionLimit.charge(this.#encoder.length - lengthBefore);
    if (this.#flushTimer === undefined) this.#flushPeriodically();
    else if (this.#encoder.length >= this.destination.batchBytes) this.#flush();
  }

  fail(error: unknown): void {
    this.#drop(oneLostLine, `internal error: ${String(error)}`);
  }

  /** Writes the remaining lines. It blocks for a bounded time, so call it only when the member has stopped or exits. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#flushTimer?.cancel();
    this.#gapTimer?.cancel();
    this.#flushWithGap();
    const deadlineMs = performance.now() + (this.#options.closeTimeoutMs ?? closeTimeoutMsDefault);
    const pause = new Int32Array(new SharedArrayBuffer(4));
    while (this.destination.queuedBytes > 0 && performance.now() < deadlineMs) {
      Atomics.wait(pause, 0, 0, closePollMs);
      this.destination.poll();
    }
    this.destination.close("the destination did not take the lines before the member stopped");
    this.#reportTimer?.cancel();
    this.#report();
  }

  /** Flushes now, and then once per interval until an interval has no line. So a line after a pause does not wait. */
  readonly #flushPeriodically = (): void => {
    const isIdle = this.#encoder.length === 0;
    const { clock } = this.#options;
    this.#flushTimer = isIdle ? undefined : clock.after(flushIntervalMs, this.#flushPeriodically, "periodic");
    this.#flush();
  };

  #flush(): void {
    if (this.#encoder.length === 0) return;
    // Lines that the rate limit has left out wait for the timer, so that a flood does not add a gap line to each batch.
    if (this.#gap.droppedLines > this.#gap.rateLimitedLines) this.#flushWithGap();
    else this.#writeBatch(this.#encoder.take());
  }

  /** Flushes with a gap line at the start of the batch, if lines were dropped. */
  #flushWithGap(): void {
    const { memberName, wallMs } = this.#options;
    const gap = this.#gap;
    this.#gap = noGap;
    const lines = this.#encoder.take();
    this.#writeBatch(
      gap.droppedLines === 0 ? lines : Buffer.concat([gapLineOf(gap, memberName, wallMs()), lines]),
    );
  }

  #writeBatch(lines: Uint8Array): void {
    if (lines.length > 0 && !this.destination.write(lines))
      this.#onLost(lines, "the destination is too slow, and the queue is full");
  }

  /** A lost gap line does not count as a dropped line. The next gap line includes its counts. */
  #onLost(bytes: Uint8Array, reason: string): void {
    const lostGap = gapOfLine(bytes.subarray(0, bytes.indexOf(lineFeed) + 1));
    if (lostGap !== undefined) this.#extendGap(lostGap);
    const droppedLines = countLines(bytes) - (lostGap === undefined ? 0 : 1);
    if (droppedLines > 0) this.#drop({ droppedLines, rateLimitedLines: 0 }, reason);
  }

  #drop(gap: Gap, reason: string): void {
    this.#droppedCount += gap.droppedLines;
    this.#lastDropReason = reason;
    this.#extendGap(gap);
    if (this.#reportTimer === undefined && !this.#isClosed) this.#report();
  }

  #extendGap(gap: Gap): void {
    this.#gap = sumOfGaps(this.#gap, gap);
    if (this.#gapTimer !== undefined || this.#isClosed) return;
    this.#gapTimer = this.#options.clock.after(gapIntervalMs, () => {
      this.#gapTimer = undefined;
      this.#flushWithGap();
    });
  }

  /** Logs the lines that were dropped since the last report, and then waits before it logs again. */
  #report(): void {
    const { log, clock } = this.#options;
    const lines = this.#droppedCount - this.#reportedCount;
    this.#reportTimer = undefined;
    if (lines === 0) return;
    this.#reportedCount = this.#droppedCount;
    if (!this.#isClosed) this.#reportTimer = clock.after(reportIntervalMs, () => this.#report());
    log.warn(droppedLinesMessage, { lines, "total-lines": this.#droppedCount, reason: this.#lastDropReason });
  }
}

function countLines(bytes: Uint8Array): number {
  // Buffer searches with memchr, whereas a plain Uint8Array compares byte by byte.
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  let count = 0;
  for (let at = buffer.indexOf(lineFeed); at >= 0; at = buffer.indexOf(lineFeed, at + 1)) count++;
  return count;
}
