// Receives messages on a stream. The receiver opens the stream: it connects to the peer, checks the response, decodes
// messages until the connection closes, and then reconnects.

import type { ClientRequest, IncomingMessage } from "node:http";
import { backoffMs } from "../../lib/backoff.ts";
import { textOf } from "../../lib/bytes.ts";
import type { Timer } from "../../lib/clock.ts";
import { hexId, type NodeId } from "../../lib/ids.ts";
import { WireError } from "../../wire/error.ts";
import type { Message } from "../../wire/raft.ts";
import { readAll } from "./call.ts";
import { clusterMismatchText, headerOf, identityHeaders, servesStreams } from "./compatibility.ts";
import { FrameError } from "./frames.ts";
import { errorText, type PeerStatus } from "./peer-status.ts";
import type { PeerSettings } from "./settings.ts";
import { newDecoder, type StreamKind, streamNames, streamPath } from "./stream-kind.ts";
import type { UrlPicker } from "./url-picker.ts";

export interface StreamReaderOptions {
  readonly settings: PeerSettings;
  readonly kind: StreamKind;
  readonly peerId: NodeId;
  readonly picker: UrlPicker;
  readonly status: PeerStatus;
  readonly deliver: (message: Message) => void;
}

export class StreamReader {
  readonly #options: StreamReaderOptions;
  #request: ClientRequest | undefined;
  #retryTimer: Timer | undefined;
  /** The failures in a row, which set the delay before the next dial. */
  #failureCount = 0;
  #isStopped = false;
  #isConnected = false;
  /** True if a stream was established after the last ECONNREFUSED. The next ECONNREFUSED then means the peer exited. */
  #hadStream = false;

  constructor(options: StreamReaderOptions) {
    this.#options = options;
  }

  get isConnected(): boolean {
    return this.#isConnected;
  }

  start(): void {
    this.#dial();
  }

  /** Skips any pending backoff and dials immediately. Called when the peer has connected to us, or its URLs changed. */
  retryNow(): void {
    this.#failureCount = 0;
    if (this.#retryTimer === undefined) return;
    this.#retryTimer.cancel();
    this.#retryTimer = undefined;
    this.#dial();
  }

  stop(): void {
    this.#isStopped = true;
    this.#retryTimer?.cancel();
    this.#retryTimer = undefined;
    this.#request?.destroy();
  }

  #dial(): void {
    const { settings, kind, peerId, picker } = this.#options;
    const { dialer, limits, local } = settings;
    const url = picker.get();
    let request: ClientRequest;
    try {
      request = dialer.open({
        url,
        path: streamPath(kind, local.nodeId),
        method: "GET",
        headers: { ...identityHeaders(local), "X-Raft-To": hexId(peerId) },
        pool: "stream",
        dialTimeoutMs: limits.dialTimeoutMs,
        idleTimeoutMs: limits.readTimeoutMs,
      });
    } catch (error) {
      this.#failed(url, "dial", error);
      return;
    }
    this.#request = request;
    let failure: unknown = new Error("the peer closed the stream");
    request.on("error", (error) => {
      failure = error;
    });
    request.on("response", (response) => {
      response.on("error", (error) => {
        failure = error;
      });
      this.#onResponse(request, response, (error) => {
        failure = error;
        request.destroy();
      });
    });
    request.on("close", () => {
      const wasConnected = this.#isConnected;
      this.#isConnected = false;
      this.#request = undefined;
      if (!this.#isStopped) this.#failed(url, wasConnected ? "read" : "dial", failure);
    });
    request.end();
  }

  #onResponse(request: ClientRequest, response: IncomingMessage, fail: (error: Error) => void): void {
    const { settings, kind, peerId, status } = this.#options;
    if (response.statusCode !== 200) {
      readAll(response).then(
        (body) => fail(this.#statusError(response, textOf(body).trimEnd())),
        (error: Error) => fail(error),
      );
      return;
    }
    if (!servesStreams(response.headers)) {
      fail(new Error("unsupported stream type"));
      return;
    }
    this.#isConnected = true;
    this.#hadStream = true;
    settings.logger.info("established TCP streaming connection with remote peer", {
      "stream-reader-type": streamNames[kind],
      ...this.#logFields,
    });
    status.activate();
    const from = hexId(peerId);
    const decoder = newDecoder(kind, settings, peerId, (message, bytes) => {
      if (this.#isStopped) return;
      this.#failureCount = 0;
      settings.metrics.receivedBytes(from, bytes);
      this.#options.deliver(message);
    });
    readStream(response, (chunk) => {
      if (request.destroyed) return;
      try {
        decoder.push(chunk);
      } catch (error) {
        // Other errors come from Raft, and are not the peer's fault.
        if (!(error instanceof FrameError || error instanceof WireError)) throw error;
        settings.metrics.receivedFailure(from);
        fail(error);
      }
    });
  }

  /** Returns the error for a response that is not a stream. */
  #statusError(response: IncomingMessage, text: string): Error {
    const { settings, peerId } = this.#options;
    // As in etcd, this counts only with a version header, because any web server at the URL may respond with 410.
    if (response.statusCode === 410 && servesStreams(response.headers)) {
      settings.raft.onRemoved(peerId);
      return new Error("the member has been permanently removed from the cluster");
    }
    if (response.statusCode === 404) {
      return new Error(`peer ${hexId(peerId)} failed to find local node ${hexId(settings.local.nodeId)}`);
    }
    if (response.statusCode === 412) {
      const clusterId = headerOf(response.headers, "x-etcd-cluster-id") ?? "unnamed";
      if (text === clusterMismatchText) {
        settings.logger.warn("request sent was ignored by remote peer due to cluster ID mismatch", {
          ...this.#logFields,
          "remote-peer-cluster-id": clusterId,
          "local-member-cluster-id": hexId(settings.local.clusterId),
          error: text,
        });
      }
      return new Error(`${text} (the peer's cluster is ${clusterId})`);
    }
    return new Error(`unhandled http status ${response.statusCode}`);
  }

  #failed(url: URL, action: "dial" | "read", error: unknown): void {
    const { settings, kind, peerId, picker, status } = this.#options;
    const name = streamNames[kind];
    if (action === "read") {
      settings.logger.warn("lost TCP streaming connection with remote peer", {
        "stream-reader-type": name,
        ...this.#logFields,
        error: errorText(error),
      });
    } else {
      picker.failed(url);
      if (isRefused(error)) this.#onConnectionRefused();
    }
    status.deactivate(`${action} ${hexId(peerId)} on ${name}`, error);
    const { clock, limits } = settings;
    const delayMs = backoffMs(++this.#failureCount, { firstMs: limits.retryMs, maxMs: limits.retryMsMax });
    this.#retryTimer = clock.after(delayMs, () => {
      this.#retryTimer = undefined;
      this.#dial();
    });
  }

  /** Called on ECONNREFUSED, which means that no process is listening at the peer's address. */
  #onConnectionRefused(): void {
    if (!this.#hadStream) return;
    this.#hadStream = false;
    this.#options.settings.raft.reportGone(this.#options.peerId);
  }

  get #logFields(): Readonly<Record<string, string>> {
    const { settings, peerId } = this.#options;
    return { "local-member-id": hexId(settings.local.nodeId), "remote-peer-id": hexId(peerId) };
  }
}

/** A body that ends with the connection is read from the socket, once the bytes that came with the headers are delivered. */
function readStream(response: IncomingMessage, onData: (chunk: Uint8Array) => void): void {
  const { headers, socket } = response.on("data", onData);
  if (headers["transfer-encoding"] !== undefined || headers["content-length"] !== undefined) return;
  setImmediate(() => socket.removeAllListeners("data").on("data", onData));
}

function isRefused(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "ECONNREFUSED";
}
