// Receive-side flow control. The connection window is replenished as soon as bytes arrive; memory is bounded by the
// stream windows.
//
// A stream starts with a small window. When the length prefix announces a larger message, the stream gets a window for
// the whole message, so that it arrives without further round trips. While many bytes are buffered or promised, streams
// queue for such windows. At least one stream always gets its window, so that its message can be completed.
//
// A ping is sent together with such a window. If the client has used up its old window by the time it acknowledges the
// ping, the old window was the bottleneck, and the initial window size is increased. It is reduced again when many
// bytes are buffered for unfinished requests.

import { frameBytesMax, initialWindowBytes } from "./protocol.ts";
import type { Stream } from "./stream.ts";

/** The connection window exceeds the bandwidth-delay product of a high-latency link. */
const connectionWindowBytes = 16 * 1024 * 1024;
/** The window of a stream on a new connection. */
export const streamWindowBytes = 256 * 1024;
/** The largest initial stream window. It fits a request of the usual maximum size. */
const streamWindowBytesMax = 2 * 1024 * 1024;
/** The initial stream window while many large requests arrive concurrently. */
const streamWindowBytesMin = frameBytesMax;
/** When more bytes than this are buffered, the initial stream window drops to the minimum. */
const heldBytesLowMax = 16 * 1024 * 1024;
/** While more bytes than this are buffered or granted for whole messages, streams wait for larger windows. */
const dueBytesMax = 32 * 1024 * 1024;
/**
 * When more bytes than this are buffered, the stream that exceeded the limit fails. The limit is raised if needed, so
 * that the largest request fits twice.
 */
const heldBytesMax = 128 * 1024 * 1024;

/** Sends flow-control frames to the client. */
export interface WindowSink {
  windowUpdate(streamId: number, bytes: number): void;
  /** Sends a new SETTINGS_INITIAL_WINDOW_SIZE. `onSettingsAck` is called when the client has acknowledged it. */
  initialWindow(bytes: number): void;
  /** Sends a ping. `onProbeAck` is called when the client has acknowledged it. */
  probe(): void;
  /** Returns the open streams. */
  streams(): Iterable<Stream>;
}

export class ReceiveWindows {
  readonly #sink: WindowSink;
  readonly #heldBytesMax: number;
  /** Received bytes that were not yet returned to the connection window. */
  #owedBytes = 0;
  #connectionWindow = connectionWindowBytes;
  /** The initial stream window. Changing it also changes the windows of open streams, as the protocol requires. */
  #initialWindow = streamWindowBytes;
  /** The window that the client assumes until it acknowledges our settings. */
  #formerInitialWindow = streamWindowBytes;
  #isSettled = false;
  #heldBytes = 0;
  /** The outstanding bytes of messages whose streams were granted a window for the whole message. */
  #promisedBytes = 0;
  #waiting: Stream[] = [];
  /**
   * The stream that the pending ping measures. When its `receiveWindow` is down to `usedUp`, the client has used up its
   * previous window.
   */
  #probe: { readonly stream: Stream; readonly usedUp: number; readonly messageBytes: number } | undefined;

  constructor(sink: WindowSink, messageBytesMax: number) {
    this.#sink = sink;
    this.#heldBytesMax = Math.max(heldBytesMax, 2 * messageBytesMax);
  }

  /** Raises the connection's window from the protocol's initial size to ours. */
  open(): void {
    this.#sink.windowUpdate(0, connectionWindowBytes - initialWindowBytes);
  }

  /**
   * Counts a DATA frame of `bytes` bytes, padding included. Returns false when the connection had no window for it.
   * Called for every body frame.
   */
  onConnectionBytes(bytes: number): boolean {
    this.#connectionWindow -= bytes;
    if (this.#connectionWindow < 0) return false;
    this.#owedBytes += bytes;
    if (this.#owedBytes >= connectionWindowBytes / 2) this.#giveConnection();
    return true;
  }

  /** Counts the same bytes for their stream. Returns false when the stream had no window for them. */
  onStreamBytes(stream: Stream, bytes: number): boolean {
    stream.receiveWindow -= bytes;
    return stream.receiveWindow + Math.max(this.#initialWindow, this.#formerInitialWindow) >= 0;
  }

  /** Called when the client has acknowledged our latest settings. */
  onSettingsAck(): void {
    this.#isSettled = true;
    this.#formerInitialWindow = this.#initialWindow;
    if (this.#owedBytes >= connectionWindowBytes / 2) this.#giveConnection();
  }

  onProbeAck(): void {
    const probe = this.#probe;
    this.#probe = undefined;
    if (probe === undefined || probe.stream.receiveWindow > probe.usedUp) return;
    if (this.#heldBytes > heldBytesLowMax / 2) return;
    const bytes = Math.min(streamWindowBytesMax, Math.max(2 * this.#initialWindow, probe.messageBytes));
    if (bytes > this.#initialWindow) this.#changeInitialWindow(bytes);
  }

  /** Records that the stream's owner buffers `bytes` more bytes. Returns false when the connection is over its limit. */
  hold(stream: Stream, bytes: number): boolean {
    stream.heldBytes += bytes;
    this.#heldBytes += bytes;
    this.#setMissing(stream, Math.max(0, stream.missingBytes - bytes));
    if (this.#heldBytes > heldBytesLowMax) this.#changeInitialWindow(streamWindowBytesMin);
    return this.#heldBytes <= this.#heldBytesMax;
  }

  release(stream: Stream, bytes: number): void {
    stream.heldBytes -= bytes;
    this.#heldBytes -= bytes;
    this.#grantWaiting();
  }

  /**
   * Lets the client send more on this stream. `missingBytes` is how much the owner needs to complete a partially
   * received message. If it is zero, the window is replenished in large steps. Called for every frame of a large
   * request.
   */
  grant(stream: Stream, missingBytes: number): void {
    if (!stream.isRemoteOpen) return;
    this.#setMissing(stream, missingBytes);
    const window = this.#initialWindow + stream.receiveWindow;
    if (missingBytes === 0) {
      if (window <= this.#initialWindow / 2) this.#give(stream, this.#initialWindow - window);
      return;
    }
    if (missingBytes <= window || stream.isWaiting) return;
    if (stream.isPromised) this.#promisedBytes -= missingBytes;
    stream.isPromised = false;
    stream.isWaiting = true;
    this.#waiting.push(stream);
    this.#grantWaiting();
  }

  /** Releases all bytes that are buffered or promised for a closed stream. */
  forget(stream: Stream): void {
    stream.isRemoteOpen = false;
    this.#setMissing(stream, 0);
    this.release(stream, stream.heldBytes);
  }

  #setMissing(stream: Stream, bytes: number): void {
    if (stream.isPromised) this.#promisedBytes += bytes - stream.missingBytes;
    stream.missingBytes = bytes;
    if (bytes === 0) stream.isPromised = false;
  }

  /** Grants waiting streams windows for their whole messages, in FIFO order. */
  #grantWaiting(): void {
    while (this.#waiting.length > 0) {
      const stream = this.#waiting[0] as Stream;
      const { missingBytes } = stream;
      const dueBytes = this.#heldBytes + this.#promisedBytes + missingBytes;
      if (missingBytes > 0 && this.#promisedBytes > 0 && dueBytes > dueBytesMax) return;
      this.#waiting.shift();
      stream.isWaiting = false;
      const window = this.#initialWindow + stream.receiveWindow;
      if (missingBytes === 0 || missingBytes <= window) continue;
      stream.isPromised = true;
      this.#promisedBytes += missingBytes;
      this.#give(stream, missingBytes - window);
      this.#measure(stream, window);
    }
  }

  /** Sends a ping to find out whether the client uses up its old window before the window update reaches it. */
  #measure(stream: Stream, window: number): void {
    if (this.#probe !== undefined || this.#initialWindow >= streamWindowBytesMax) return;
    // The window counts as used up when less than a frame is left, because a client may not send so small a frame.
    const usedUp = stream.receiveWindow - window + frameBytesMax;
    this.#probe = { stream, usedUp, messageBytes: stream.heldBytes + stream.missingBytes };
    this.#sink.probe();
  }

  #give(stream: Stream, bytes: number): void {
    this.#sink.windowUpdate(stream.id, bytes);
    stream.receiveWindow += bytes;
  }

  #giveConnection(): void {
    // The connection window is not replenished until the client has acknowledged a reduced initial window.
    if (this.#initialWindow < this.#formerInitialWindow) return;
    this.#sink.windowUpdate(0, this.#owedBytes);
    this.#connectionWindow += this.#owedBytes;
    this.#owedBytes = 0;
  }

  /**
   * Changes the initial stream window. Only one change is in flight at a time, so that we know which size the client
   * assumes.
   */
  #changeInitialWindow(bytes: number): void {
    if (!this.#isSettled || bytes === this.#initialWindow) return;
    this.#isSettled = false;
    this.#formerInitialWindow = this.#initialWindow;
    this.#initialWindow = bytes;
    this.#sink.initialWindow(bytes);
    if (bytes > this.#formerInitialWindow) return;
    // Some streams may now be over their window and need an update. Streams that still buffer complete messages get the
    // update when their owner consumes those messages.
    for (const stream of this.#sink.streams()) {
      if (stream.missingBytes > 0 || stream.heldBytes === 0) this.grant(stream, stream.missingBytes);
    }
  }
}
