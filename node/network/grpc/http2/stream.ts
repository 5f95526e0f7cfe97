// The state of one stream. A call that completes while its request bytes are being handled needs no Stream.

/** Handles the events of a stream, and responds on it. */
export interface StreamOwner {
  /**
   * Receives bytes [start, end) of the body. If `isLast` is true, `onEnd` follows. The owner may keep the bytes, which
   * are not changed later, but they keep a large block of memory alive.
   */
  onData(bytes: Uint8Array, start: number, end: number, isLast: boolean): void;
  /** Called when the client has sent everything. */
  onEnd(): void;
  /** Called when the client has reset the stream or the connection is closed. Nothing more can be sent. */
  onReset(): void;
  /** Called when no more than `lowWaterBytes` are left in the queue. */
  onDrain(): void;
  /** Called when the connection's unread bytes exceed its limit. The stream must release its bytes and close. */
  onOverload(): void;
}

/** A body whose pieces are produced on demand, as they are sent. */
export interface Source {
  /** The size of all pieces together. */
  readonly size: number;
  next(): Uint8Array | undefined;
  /** Called when all pieces were produced, or when no more are needed. */
  readonly onGone: (() => void) | undefined;
}

/** More may be queued when the queue has at most this many bytes. */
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
  /** Body bytes announced by content-length and not received yet; undefined when none were announced. */
  bodyBytesLeft: number | undefined;

  /** How many bytes the client lets us send. It may be negative after a change of settings. */
  sendWindow: number;
  /** Created on the first write that has to wait, which is rare. */
  queue: Uint8Array[] | undefined;
  /** How many bytes of the first item were sent. */
  queueOffset = 0;
  queuedBytes = 0;
  /** Produces the bytes that follow the queue. */
  source: Source | undefined;
  /** The bytes that were sent from the queue. */
  sentBytes = 0;
  /** The last header block of the stream, which follows the queue. */
  trailers: readonly string[] | undefined;
  isScheduled = false;

  /** The receive window, relative to the initial window size. It is usually negative. */
  receiveWindow = 0;
  /** Received bytes that the owner keeps in memory. */
  heldBytes = 0;
  /** How many bytes are missing from the owner's partially received message. */
  missingBytes = 0;
  /** True when the client has a window for all missing bytes. */
  isPromised = false;
  /** True while the stream waits for a window for all missing bytes. */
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
