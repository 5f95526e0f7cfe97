// Sends messages on a stream that a peer has opened. The messages wait in a bounded queue, and a busy member batches
// them into one write per event loop turn. They are encoded only when the connection can accept them, so a slow peer does not keep a
// second copy of the Raft log in memory. A fast peer's backlog is spread over many turns, so that this member keeps
// serving clients meanwhile.

import type { ServerResponse } from "node:http";
import type { Timer } from "../../lib/clock.ts";
import { hexId, type NodeId } from "../../lib/ids.ts";
import type { Message } from "../../wire/raft.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import type { FrameEncoder } from "./frames.ts";
import type { PeerStatus } from "./peer-status.ts";
import type { PeerSettings } from "./settings.ts";
import { watchForStall } from "./stall.ts";
import { newEncoder, type StreamKind, streamNames } from "./stream-kind.ts";

/** The target size of one write. No more messages are encoded while this many bytes are buffered for the socket. */
const writeBytesMax = 1024 * 1024;
/** Batch buffers of at least this size are reused. */
const reusedBytesMin = 4 * 1024;
/** Their length is rounded up to a multiple of this, so that a slightly larger batch also fits. */
const roundingBytes = 64 * 1024;

export interface StreamWriterOptions {
  readonly settings: PeerSettings;
  readonly kind: StreamKind;
  readonly peerId: NodeId;
  readonly status: PeerStatus;
  /** Called when queued messages are lost. */
  readonly onLost: () => void;
}

interface Connection {
  readonly response: ServerResponse;
  readonly encoder: FrameEncoder;
  /** The number of writes that have not completed. */
  pendingWrites: number;
  /** The buffer of a batch that was written, for reuse. The next link heartbeat drops it. */
  spareBuffer: Uint8Array | undefined;
  heartbeat: Timer;
}

export class StreamWriter {
  readonly #options: StreamWriterOptions;
  readonly #peerLabel: string;
  #connection: Connection | undefined;
  #queue: Message[] = [];
  /** The encoded size of each message in the queue. */
  #sizes: number[] = [];
  #queueBytes = 0;
  #isFlushScheduled = false;

  constructor(options: StreamWriterOptions) {
    this.#options = options;
    this.#peerLabel = hexId(options.peerId);
  }

  get isConnected(): boolean {
    return this.#connection !== undefined;
  }

  /**
   * Starts to stream messages on an HTTP response whose headers were sent, and whose body is not chunked. The previous
   * stream is closed, because the peer no longer reads it.
   */
  attach(response: ServerResponse): void {
    const { settings, kind, status } = this.#options;
    this.#drop("replaced by a new stream");
    const connection: Connection = {
      response,
      encoder: newEncoder(kind),
      pendingWrites: 0,
      spareBuffer: undefined,
      heartbeat: { cancel() {} },
    };
    this.#connection = connection;
    this.#scheduleHeartbeat(connection);
    response.on("close", () => this.#fail(connection, new Error("the peer closed the stream")));
    response.on("error", (error) => this.#fail(connection, error));
    const { writeTimeoutMs } = settings.limits;
    watchForStall(response, {
      timeoutMs: () => writeTimeoutMs,
      isAwaited: () => connection.pendingWrites > 0,
      onStalled: () => this.#fail(connection, new Error(`the peer took nothing for ${writeTimeoutMs} ms`)),
    });
    settings.logger.info("established TCP streaming connection with remote peer", this.#logFields);
    status.activate();
  }

  /** Returns false when the message was not queued, because there is no connection or the queue is full. */
  send(message: Message): boolean {
    const { limits } = this.#options.settings;
    const bytes = raftCodecs.Message.size(message);
    // An empty queue accepts a message of any size, because Raft would retry an oversized one forever.
    const isFull =
      this.#queue.length >= limits.queueMessagesMax ||
      (this.#queue.length > 0 && this.#queueBytes + bytes > limits.queueBytesMax);
    if (this.#connection === undefined || isFull) return false;
    this.#queue.push(message);
    this.#sizes.push(bytes);
    this.#queueBytes += bytes;
    // A peer can work on the message while this member writes its WAL or applies entries.
    const isFirst = !this.#isFlushScheduled && this.#connection.pendingWrites === 0;
    if (isFirst && this.#options.settings.wasBusy?.() === false) this.#flush();
    else this.#scheduleFlush(process.nextTick);
    return true;
  }

  /** Closes the stream. Queued messages that can be written without waiting are still sent. */
  stop(): void {
    const connection = this.#connection;
    if (connection === undefined) return;
    this.#flush();
    this.#detach(connection);
    connection.response.end();
  }

  #scheduleFlush(schedule: (flush: () => void) => void): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    schedule(() => {
      this.#isFlushScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    const connection = this.#connection;
    if (connection === undefined) return;
    if (this.#queue.length > 0 && connection.response.writableLength < writeBytesMax) {
      this.#write(connection, this.#nextBatch(connection));
    }
  }

  #nextBatch(connection: Connection): Uint8Array {
    const { encoder } = connection;
    const queue = this.#queue;
    let count = 0;
    let bytes = 0;
    while (count < queue.length && bytes < writeBytesMax) {
      this.#queueBytes -= this.#sizes[count] as number;
      bytes += encoder.size(queue[count++] as Message);
    }
    const batch = takeBuffer(connection, bytes);
    let at = 0;
    for (let i = 0; i < count; i++) at = encoder.writeTo(batch, at, queue[i] as Message);
    this.#queue = queue.slice(count);
    this.#sizes = this.#sizes.slice(count);
    return batch;
  }

  #write(connection: Connection, bytes: Uint8Array): void {
    const { clock, metrics } = this.#options.settings;
    connection.pendingWrites++;
    // The response to a pipelined request has no socket until its turn.
    (connection.response.socket ?? connection.response).write(bytes, () => {
      connection.pendingWrites--;
      if (bytes.length >= reusedBytesMin) connection.spareBuffer = bytes;
      if (connection !== this.#connection || this.#queue.length === 0) return;
      // If the kernel accepts the write immediately, this callback runs in the same event loop turn. Without deferring,
      // batch after batch would block the loop until the peer has caught up.
      this.#scheduleFlush((flush) => clock.defer(flush));
    });
    metrics.sentBytes(this.#peerLabel, bytes.length);
  }

  #scheduleHeartbeat(connection: Connection): void {
    const { clock, limits } = this.#options.settings;
    connection.heartbeat = clock.after(
      limits.readTimeoutMs * 0.3,
      () => {
        connection.spareBuffer = undefined;
        if (connection.pendingWrites === 0) this.#write(connection, connection.encoder.linkHeartbeat);
        this.#scheduleHeartbeat(connection);
      },
      "periodic",
    );
  }

  #fail(connection: Connection, error: Error): void {
    if (connection !== this.#connection) return;
    const { settings, kind, status, peerId } = this.#options;
    settings.metrics.sentFailure(hexId(peerId));
    status.deactivate(`write ${hexId(peerId)} on ${streamNames[kind]}`, error);
    this.#drop(error.message);
  }

  #drop(reason: string): void {
    const connection = this.#connection;
    if (connection === undefined) return;
    this.#options.settings.logger.warn("lost TCP streaming connection with remote peer", {
      ...this.#logFields,
      error: reason,
    });
    this.#detach(connection);
    connection.response.destroy();
  }

  #detach(connection: Connection): void {
    connection.heartbeat.cancel();
    this.#connection = undefined;
    const hasLost = this.#queue.length > 0 || connection.pendingWrites > 0;
    this.#queue = [];
    this.#sizes = [];
    this.#queueBytes = 0;
    if (hasLost) this.#options.onLost();
  }

  get #logFields(): Readonly<Record<string, string>> {
    const { settings, kind, peerId } = this.#options;
    return {
      "stream-writer-type": streamNames[kind],
      "local-member-id": hexId(settings.local.nodeId),
      "remote-peer-id": hexId(peerId),
    };
  }
}

function takeBuffer(connection: Connection, bytes: number): Uint8Array {
  if (bytes < reusedBytesMin) return Buffer.allocUnsafe(bytes);
  const { spareBuffer } = connection;
  if (spareBuffer === undefined || spareBuffer.buffer.byteLength < bytes) {
    const roundedBytes = Math.ceil(bytes / roundingBytes) * roundingBytes;
    return new Uint8Array(new ArrayBuffer(roundedBytes), 0, bytes);
  }
  connection.spareBuffer = undefined;
  return new Uint8Array(spareBuffer.buffer, 0, bytes);
}
