// Sends a store to another etcdlike member, in the protocol of native-protocol.ts.

import { randomUUID } from "node:crypto";
import { backoffMs } from "../../lib/backoff.ts";
import { textOf } from "../../lib/bytes.ts";
import { hexId, type NodeId } from "../../lib/ids.ts";
import { updateCrc32 } from "../../lib/native-crc.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import { type Call, call, type PeerResponse } from "./call.ts";
import { identityHeaders } from "./compatibility.ts";
import type { PeerRequest } from "./dialer.ts";
import {
  badChecksumStatus,
  checksumHeader,
  lastPieceHeader,
  nativePath,
  pieceHeader,
  sizeHeader,
  transferHeader,
} from "./native-protocol.ts";
import { errorText } from "./peer-status.ts";
import type { OutgoingSnapshot } from "./port.ts";
import { errorOfPost } from "./response.ts";
import type { PeerSettings } from "./settings.ts";

/** The smallest valid chunk size. A peer that reports a smaller one is not an etcdlike member. */
const pieceBytesMin = 1024;

export class NativeSender {
  readonly #settings: PeerSettings;
  readonly #url: URL;
  readonly #id = randomUUID();
  #pieceBytes = 0;
  #pieceCount = 0;
  #call: Call | undefined;
  #isAborted = false;

  constructor(settings: PeerSettings, url: URL) {
    this.#settings = settings;
    this.#url = url;
  }

  /** Asks whether the peer supports this protocol. Rejects when the peer cannot be reached. */
  async isSupported(): Promise<boolean> {
    const { status, body } = await this.#request({ method: "GET", headers: {} });
    this.#pieceBytes = Number(textOf(body));
    return status === 200 && Number.isSafeInteger(this.#pieceBytes) && this.#pieceBytes >= pieceBytesMin;
  }

  /** Resolves when the peer has the store. Rejects when the peer rejects it, or stays unreachable. */
  async send(snapshot: OutgoingSnapshot): Promise<void> {
    const { message, sizeBytes, bytes } = snapshot;
    const { limits, metrics } = this.#settings;
    const { to } = message;
    await this.#deliver(to, raftCodecs.Message.encode(message), { [sizeHeader]: sizeBytes });
    for await (const chunk of bytes) {
      for (let at = 0; at < chunk.length; at += this.#pieceBytes) {
        const piece = chunk.subarray(at, at + this.#pieceBytes);
        await this.#deliver(to, piece);
        metrics.sentBytes(hexId(to), piece.length);
      }
    }
    const last = raftCodecs.Message.encode(snapshot.message);
    await this.#deliver(to, last, { [lastPieceHeader]: "true" }, limits.snapshotResponseMs);
  }

  abort(): void {
    this.#isAborted = true;
    this.#call?.abort();
  }

  /** Posts the next piece, and retries until the peer has it. */
  async #deliver(
    to: NodeId,
    body: Uint8Array,
    more: PeerRequest["headers"] = {},
    idleTimeoutMs?: number,
  ): Promise<void> {
    const { clock, limits, logger, raft } = this.#settings;
    const piece = this.#pieceCount++;
    const headers = {
      ...more,
      [transferHeader]: this.#id,
      [pieceHeader]: piece,
      [checksumHeader]: updateCrc32(0, body),
    };
    let deadlineMs: number | undefined;
    for (let attempt = 1; ; attempt++) {
      const response = await this.#request({ method: "POST", headers, idleTimeoutMs }, body).catch(
        (error: Error) => error,
      );
      const failure = response instanceof Error ? response : errorOfPost(response, () => raft.onRemoved(to));
      if (failure === undefined) return;
      deadlineMs ??= clock.nowMs() + limits.snapshotResumeMs;
      if (this.#isAborted || !isRetryable(response) || clock.nowMs() >= deadlineMs) throw failure;
      if (attempt === 1)
        logger.warn("resuming an interrupted database snapshot", {
          "remote-peer-id": hexId(to),
          piece,
          error: errorText(failure),
        });
      const delayMs = backoffMs(attempt, { firstMs: limits.retryMs, maxMs: limits.retryMsMax });
      await new Promise<void>((resolve) => clock.after(delayMs, resolve));
    }
  }

  #request(
    spec: Pick<PeerRequest, "method" | "headers"> & { readonly idleTimeoutMs?: number | undefined },
    body?: Uint8Array,
  ): Promise<PeerResponse> {
    if (this.#isAborted) return Promise.reject(new Error("stopped"));
    const { dialer, limits, local } = this.#settings;
    const request: PeerRequest = {
      url: this.#url,
      path: nativePath,
      method: spec.method,
      headers: { ...spec.headers, ...identityHeaders(local) },
      pool: "request",
      dialTimeoutMs: limits.dialTimeoutMs,
      idleTimeoutMs: spec.idleTimeoutMs ?? limits.snapshotIdleMs,
    };
    this.#call = call(dialer, request, body);
    return this.#call.response;
  }
}

/** Network errors and checksum failures are retried, except ECONNREFUSED: the receiver exited and lost the transfer. */
function isRetryable(response: PeerResponse | NodeJS.ErrnoException): boolean {
  return response instanceof Error ? response.code !== "ECONNREFUSED" : response.status === badChecksumStatus;
}
