// Receive-side flow control. The connection window is replenished as soon as bytes arrive; memory is bounded by the
// stream windows.
//
// A stream starts with a small window. When gRPC's length prefix announces a larger message, the stream gets a window
// for the whole message, which saves round trips. While many bytes are buffered or already granted, streams queue for
// these whole-message windows. At least one stream always gets its window, so that its message can be completed.
//
// A ping is sent together with such a window. If the client has used up its old window by the time it acknowledges the
// ping, the old window was the bottleneck, and the initial window size is increased. It is reduced again when many
// bytes are buffered for unfinished requests.

import { frameBytesMax, initialWindowBytes } from "./protocol.ts";
import type { Stream } from "./stream.ts";

/** The connection's receive window. It exceeds the bandwidth-delay product of a high-latency link. */
const connectionWindowBytes = 16 * 1024 * 1024;
/** The window of a stream on a new connection. */
export const streamWindowBytes = 256 * 1024;
/** The upper bound for the initial stream window. It fits a request of the default maximum size. */
const streamWindowBytesMax = 2 * 1024 * 1024;
/** The lower bound for the initial stream window, used while many large requests arrive concurrently. */
const streamWindowBytesMin = frameBytesMax;
/** When more bytes than this are buffered, the initial stream window drops to the minimum. */
const shrinkThresholdBytes = 16 * 1024 * 1024;
/** The limit on buffered plus granted bytes. Above it, streams have to wait for a window for their whole message. */
const reservedBytesMax = 32 * 1024 * 1024;
/**
 * The limit on buffered request bytes per connection. The stream that exceeds it fails. The limit is raised if needed,
 * so that two requests of the maximum size fit.
 */
const bufferedBytesMax = 128 * 1024 * 1024;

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
  readonly #bufferedBytesMax: number;
  /** Received bytes that were not yet returned to the connection window. */
  #pendingUpdateBytes = 0;
  #connectionWindow = connectionWindowBytes;
  /** The initial stream window. Changing it also changes the windows of open streams, as the protocol requires. */
  #initialWindow = streamWindowBytes;
  /** The previous initial stream window, which the client may use until it acknowledges our SETTINGS. */
  #formerInitialWindow = streamWindowBytes;
  #isSettingsAcked = false;
  #bufferedBytes = 0;
  /** The bytes not yet received of all messages whose streams were granted a window for the whole message. */
  #grantedBytes = 0;
  #waitingStreams: Stream[] = [];
  /**
   * The bandwidth probe in flight: a PING sent together with a window update for `stream`. If the stream's
   * `receiveWindow` has dropped to `emptyAt` when the ACK arrives, the client exhausted its previous window.
   */
  #probe: { readonly stream: Stream; readonly emptyAt: number; readonly messageBytes: number } | undefined;

  constructor(sink: WindowSink, messageBytesMax: number) {
    this.#sink = sink;
    this.#bufferedBytesMax = Math.max(bufferedBytesMax, 2 * messageBytesMax);
  }

  /** Sends the WINDOW_UPDATE that raises the connection window from HTTP/2's default to `connectionWindowBytes`. */
  open(): void {
    this.#sink.windowUpdate(0, connectionWindowBytes - initialWindowBytes);
  }

  /** Charges a DATA frame, padding included, to the connection window. Returns false if the frame exceeds the window. */
  onConnectionBytes(bytes: number): boolean {
    this.#connectionWindow -= bytes;
    if (this.#connectionWindow < 0) return false;
    this.#pendingUpdateBytes += bytes;
    if (this.#pendingUpdateBytes >= connectionWindowBytes / 2) this.#updateConnectionWindow();
    return true;
  }

  /** Charges a DATA frame to its stream's window. Returns false if the frame exceeds the window. */
  onStreamBytes(stream: Stream, bytes: number): boolean {
    stream.receiveWindow -= bytes;
    return stream.receiveWindow + Math.max(this.#initialWindow, this.#formerInitialWindow) >= 0;
  }

  /** Called when the client has acknowledged our latest settings. */
  onSettingsAck(): void {
    this.#isSettingsAcked = true;
    this.#formerInitialWindow = this.#initialWindow;
    if (this.#pendingUpdateBytes >= connectionWindowBytes / 2) this.#updateConnectionWindow();
  }

  onProbeAck(): void {
    const probe = this.#probe;
    this.#probe = undefined;
    if (probe === undefined || probe.stream.receiveWindow > probe.emptyAt) return;
    if (this.#bufferedBytes > shrinkThresholdBytes / 2) return;
    const bytes = Math.min(streamWindowBytesMax, Math.max(2 * this.#initialWindow, probe.messageBytes));
    if (bytes > this.#initialWindow) this.#changeInitialWindow(bytes);
  }

  /** Records that the stream's owner buffers `bytes` more bytes. Returns false when the connection is over its limit. */
  hold(stream: Stream, bytes: number): boolean {
    stream.bufferedBytes += bytes;
    this.#bufferedBytes += bytes;
    this.#setMissing(stream, Math.max(0, stream.missingBytes - bytes));
    if (this.#bufferedBytes > shrinkThresholdBytes) this.#changeInitialWindow(streamWindowBytesMin);
    return this.#bufferedBytes <= this.#bufferedBytesMax;
  }

  release(stream: Stream, bytes: number): void {
    stream.bufferedBytes -= bytes;
    this.#bufferedBytes -= bytes;
    this.#grantWaiting();
  }

  /**
   * Extends a stream's receive window. `missingBytes` is how many bytes a partially received message still lacks. If it
   * is zero, the window is refilled once half of it is used. Called for every frame of a large request.
   */
  grant(stream: Stream, missingBytes: number): void {
    if (!stream.isRemoteOpen) return;
    this.#setMissing(stream, missingBytes);
    const window = this.#initialWindow + stream.receiveWindow;
    if (missingBytes === 0) {
      if (window <= this.#initialWindow / 2) this.#updateStreamWindow(stream, this.#initialWindow - window);
      return;
    }
    if (missingBytes <= window || stream.isWaiting) return;
    if (stream.hasMessageWindow) this.#grantedBytes -= missingBytes;
    stream.hasMessageWindow = false;
    stream.isWaiting = true;
    this.#waitingStreams.push(stream);
    this.#grantWaiting();
  }

  /** Releases the buffered bytes and the granted window of a closed stream. */
  forget(stream: Stream): void {
    stream.isRemoteOpen = false;
    this.#setMissing(stream, 0);
    this.release(stream, stream.bufferedBytes);
  }

  #setMissing(stream: Stream, bytes: number): void {
    if (stream.hasMessageWindow) this.#grantedBytes += bytes - stream.missingBytes;
    stream.missingBytes = bytes;
    if (bytes === 0) stream.hasMessageWindow = false;
  }

  /** Gives each waiting stream a window for its whole message, in FIFO order. */
  #grantWaiting(): void {
    while (this.#waitingStreams.length > 0) {
      const stream = this.#waitingStreams[0] as Stream;
      const { missingBytes } = stream;
      const reservedBytes = this.#bufferedBytes + this.#grantedBytes + missingBytes;
      if (missingBytes > 0 && this.#grantedBytes > 0 && reservedBytes > reservedBytesMax) return;
      this.#waitingStreams.shift();
      stream.isWaiting = false;
      const window = this.#initialWindow + stream.receiveWindow;
      if (missingBytes === 0 || missingBytes <= window) continue;
      stream.hasMessageWindow = true;
      this.#grantedBytes += missingBytes;
      this.#updateStreamWindow(stream, missingBytes - window);
      this.#sendProbe(stream, window);
    }
  }

  /** Sends a ping to find out whether the client uses up its old window before the window update reaches it. */
  #sendProbe(stream: Stream, window: number): void {
    if (this.#probe !== undefined || this.#initialWindow >= streamWindowBytesMax) return;
    // The window counts as exhausted when less than one full frame is left, because a client might not send less.
    const emptyAt = stream.receiveWindow - window + frameBytesMax;
    this.#probe = { stream, emptyAt, messageBytes: stream.bufferedBytes + stream.missingBytes };
    this.#sink.probe();
  }

  #updateStreamWindow(stream: Stream, bytes: number): void {
    this.#sink.windowUpdate(stream.id, bytes);
    stream.receiveWindow += bytes;
  }

  #updateConnectionWindow(): void {
    // The connection window is not replenished until the client has acknowledged a reduced initial window.
    if (this.#initialWindow < this.#formerInitialWindow) return;
    this.#sink.windowUpdate(0, this.#pendingUpdateBytes);
    this.#connectionWindow += this.#pendingUpdateBytes;
    this.#pendingUpdateBytes = 0;
  }

  /**
   * Changes the initial stream window. Only one change is in flight at a time, so that we know which size the client
   * assumes.
   */
  #changeInitialWindow(bytes: number): void {
    if (!this.#isSettingsAcked || bytes === this.#initialWindow) return;
    this.#isSettingsAcked = false;
    this.#formerInitialWindow = this.#initialWindow;
    this.#initialWindow = bytes;
    this.#sink.initialWindow(bytes);
    if (bytes > this.#formerInitialWindow) return;
    // The smaller initial window may leave some streams without any window, so they get a WINDOW_UPDATE. Streams that
    // still buffer complete messages get theirs when the handler consumes those messages.
    for (const stream of this.#sink.streams()) {
      if (stream.missingBytes > 0 || stream.bufferedBytes === 0) this.grant(stream, stream.missingBytes);
    }
  }
}
