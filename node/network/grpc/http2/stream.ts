// The state of one HTTP/2 stream. A unary call that arrives complete and responds synchronously needs no Stream object.

/** Handles the events of a stream, and responds on it. */
export interface StreamOwner {
  /**
   * Receives `bytes[start, end)` of the request body. If `isLast` is true, `onEnd` follows. The bytes are never
   * modified, so the owner may retain them, but that keeps the whole socket chunk in memory.
   */
  onData(bytes: Uint8Array, start: number, end: number, isLast: boolean): void;
  /** Called when the request body is complete (END_STREAM). */
  onEnd(): void;
  /** Called when the client has reset the stream or the connection is closed. Nothing more can be sent. */
  onReset(): void;
  /** Called when the stream's send queue has dropped to `lowWaterBytes` or less. */
  onDrain(): void;
  /** Called when the connection buffers too many request bytes. The owner must release its bytes and close the stream. */
  onOverload(): void;
}

/** A body whose pieces are produced on demand, as they are sent. */
export interface BodySource {
  next(): Uint8Array | undefined;
  /** Called when all pieces were produced, or when no more are needed. */
  readonly onDone: (() => void) | undefined;
}

/** The low-water mark of a stream's send queue. Writers pause above it. */
export const lowWaterBytes = 64 * 1024;

export class Stream {
  readonly id: number;
  readonly owner: StreamOwner;
  /** True while the client may send. */
  isRemoteOpen: boolean;
  /** True while we may send. */
  isLocalOpen = true;
  /** True once the response headers were sent. */
  hasResponse = false;
  /** The time at which the request's headers arrived. */
  openedMs = 0;
  /** Body bytes announced by content-length and not received yet; undefined when none were announced. */
  bodyBytesLeft: number | undefined;

  /** The stream's send window in bytes. It may be negative after the client has lowered its initial window size. */
  sendWindow: number;
  /** The response chunks that wait to be sent. Created on demand, because most responses are sent immediately. */
  queue: Uint8Array[] | undefined;
  /** How many bytes of the first chunk in `queue` were already sent. */
  queueOffset = 0;
  queuedBytes = 0;
  /** Produces the rest of the response body, which follows the chunks in `queue`. */
  source: BodySource | undefined;
  /** The bytes that were sent from the queue. */
  sentBytes = 0;
  /** The trailers to send after the queued body; undefined until the response is ended. */
  trailers: readonly string[] | undefined;
  isScheduled = false;

  /** The receive window minus the initial window size, so it is usually negative. */
  receiveWindow = 0;
  /** Received bytes that the owner keeps in memory. */
  bufferedBytes = 0;
  /** How many bytes are missing from the owner's partially received message. */
  missingBytes = 0;
  /** True if the client was granted a window for the rest of the partially received message. */
  hasMessageWindow = false;
  /** True while the stream is queued for a window that covers the rest of its partially received message. */
  isWaiting = false;

  constructor(options: {
    readonly id: number;
    readonly owner: StreamOwner;
    readonly isRemoteOpen: boolean;
    readonly sendWindow: number;
    readonly bodyBytes: number | undefined;
  }) {
    this.id = options.id;
    this.owner = options.owner;
    this.isRemoteOpen = options.isRemoteOpen;
    this.sendWindow = options.sendWindow;
    this.bodyBytesLeft = options.bodyBytes;
  }
}
