// Receives a store from another etcdlike member, in the protocol of native-protocol.ts. There is one transfer at a
// time. A transfer survives broken connections, and ends when it completes, fails, times out, or is replaced by a newer
// snapshot.

import type { IncomingMessage, ServerResponse } from "node:http";
import { concatBytes } from "../../lib/bytes.ts";
import type { Timer } from "../../lib/clock.ts";
import { hexId } from "../../lib/ids.ts";
import { updateCrc32 } from "../../lib/native-crc.ts";
import { WireError } from "../../wire/error.ts";
import type { Message } from "../../wire/raft.ts";
import { headerOf } from "./compatibility.ts";
import {
  readChunks,
  rejectsMethod,
  sendBytes,
  sendError,
  sendNotFound,
  sendTooLarge,
} from "./http-helpers.ts";
import {
  badChecksumStatus,
  checksumHeader,
  lastPieceHeader,
  pieceHeader,
  transferHeader,
} from "./native-protocol.ts";
import { errorText } from "./peer-status.ts";
import type { IncomingSnapshot } from "./port.ts";
import { decodedMessage, rejectsMessage, rejectsSender, rememberSender } from "./raft-routes.ts";
import type { PeerSettings } from "./settings.ts";
import { announcedBytes, beginReceiving, logReceived, rejectSnapshot } from "./snapshot-receiver.ts";
import type { Transport } from "./transport.ts";

export class NativeReceiver {
  readonly #transport: Transport;
  #transfer: Transfer | undefined;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { limits, snapshots } = this.#transport.settings;
    if (snapshots === undefined) return sendNotFound(response);
    if (request.method === "GET")
      return sendBytes(response, "text/plain", String(limits.snapshotPieceBytesMax));
    if (rejectsMethod(request, response, "POST") || rejectsSender(this.#transport, request, response)) return;
    const id = headerOf(request.headers, transferHeader) ?? "";
    const piece = Number(headerOf(request.headers, pieceHeader) ?? Number.NaN);
    if (piece !== 0 && this.#rejectsPiece(id, piece, response)) return;
    const isLast = piece !== 0 && headerOf(request.headers, lastPieceHeader) !== undefined;
    // The idle timeout is disabled, because the body has its own deadline and the response waits for the disk.
    request.setTimeout(0);
    const body = await readChunks(request, {
      bytesMax: piece === 0 || isLast ? limits.snapshotMessageBytesMax : limits.snapshotPieceBytesMax,
      timeoutMs: limits.snapshotPieceTimeoutMs,
    });
    if (body === undefined) return sendTooLarge(response);
    const [found, expected] = [
      String(body.reduce(updateCrc32, 0)),
      headerOf(request.headers, checksumHeader),
    ];
    if (found !== expected) {
      const text = `piece ${piece} was damaged on its way: its CRC-32 is ${found}, the sender's ${expected ?? "missing"}`;
      return sendError(response, { status: badChecksumStatus, text });
    }
    if (piece === 0 && this.#transfer?.id !== id) this.#begin(id, concatBytes(body), { request, response });
    // Check again, because other requests may have changed the transfer while this body was being read.
    if (response.headersSent || this.#rejectsPiece(id, piece, response)) return;
    const content = isLast ? this.#lastMessageOf(concatBytes(body), response) : body;
    if (content === undefined) return;
    const failure = await this.#transfer?.take(piece, content);
    if (failure === undefined) response.writeHead(204).end();
    else
      rejectSnapshot(
        this.#transport.settings,
        response,
        500,
        `failed to save KV snapshot (${errorText(failure)})`,
      );
  }

  /** Aborts the current transfer in favor of a new MsgSnap, unless the current transfer has a higher term. */
  abortFor({ term }: Message): void {
    if (this.#transfer !== undefined && this.#transfer.message.term <= term)
      this.#transfer.abort(new Error("a newer snapshot has replaced this one"));
  }

  stop(): void {
    this.#transfer?.abort(new Error("the member is stopping"));
  }

  /** Starts a transfer, or sends an error response. */
  #begin(
    id: string,
    body: Uint8Array,
    { request, response }: { request: IncomingMessage; response: ServerResponse },
  ): void {
    const { settings } = this.#transport;
    const message = this.#messageOf(body, response);
    if (message === undefined) return;
    rememberSender(this.#transport, request);
    this.abortFor(message);
    if (this.#transfer?.hasEnded === false)
      rejectSnapshot(
        settings,
        response,
        500,
        "failed to save KV snapshot (another snapshot is being received)",
      );
    else this.#transfer = new Transfer(settings, { id, message, sizeBytes: announcedBytes(request) });
  }

  /** Returns the MsgSnap in a piece, or sends an error response if there is no valid one. */
  #messageOf(body: Uint8Array, response: ServerResponse): Message | undefined {
    const { settings } = this.#transport;
    const message = decodedMessage(body);
    if (message instanceof WireError)
      rejectSnapshot(settings, response, 400, `failed to decode raft message (${message.message})`);
    else if (message.type !== "MsgSnap") rejectSnapshot(settings, response, 400, "wrong raft message type");
    else if (!rejectsMessage(this.#transport, message, response)) return message;
    return undefined;
  }

  #lastMessageOf(body: Uint8Array, response: ServerResponse): Message | undefined {
    const message = this.#messageOf(body, response);
    const first = this.#transfer?.message;
    if (message === undefined || (message.from === first?.from && message.term === first.term))
      return message;
    rejectSnapshot(
      this.#transport.settings,
      response,
      400,
      "the last message has another sender or term than the first",
    );
    return undefined;
  }

  /** Rejects a piece unless it is the current transfer's latest or next piece. Returns true if it was rejected. */
  #rejectsPiece(id: string, piece: number, response: ServerResponse): boolean {
    const transfer = this.#transfer;
    if (transfer?.id === id && transfer.expects(piece)) return false;
    const expected = transfer?.id === id ? `piece ${transfer.piece + 1}` : "piece 0 of a new transfer";
    sendError(response, { status: 409, text: `got piece ${piece} of a snapshot, expected ${expected}` });
    return true;
  }
}

class Transfer {
  readonly id: string;
  /** The MsgSnap from the first piece, replaced by the one from the last piece. */
  message: Message;
  /** The number of the latest accepted piece. */
  piece = 0;
  /** True once the transfer has failed, or has passed the received snapshot to Raft. */
  hasEnded = false;
  readonly #settings: PeerSettings;
  readonly #startMs: number;
  readonly #incoming: Promise<IncomingSnapshot>;
  #openedSnapshot: IncomingSnapshot | undefined;
  /** Resolves when the latest piece is processed, with the error if there was one. */
  #outcome: Promise<Error | undefined>;
  #isBusy = false;
  #isFinishing = false;
  #failure: Error | undefined;
  #bytes = 0;
  #timer: Timer | undefined;

  constructor(
    settings: PeerSettings,
    { id, message, sizeBytes }: { id: string; message: Message; sizeBytes: number | undefined },
  ) {
    this.id = id;
    this.message = message;
    this.#settings = settings;
    this.#startMs = settings.clock.nowMs();
    settings.metrics.snapshotReceiveStarted(hexId(message.from));
    this.#incoming = beginReceiving(settings, message, "pages", sizeBytes);
    this.#outcome = this.#process(async (incoming) => {
      this.#openedSnapshot = incoming;
      if (this.hasEnded) incoming.abort();
    });
  }

  expects(piece: number): boolean {
    return piece === this.piece || (piece === this.piece + 1 && !this.#isBusy && !this.#isFinishing);
  }

  /** Processes a piece for which `expects` is true. Resolves with the error that ended the transfer, if any. */
  take(piece: number, content: Uint8Array[] | Message): Promise<Error | undefined> {
    if (this.#failure !== undefined) return Promise.resolve(this.#failure);
    if (piece === this.piece) return this.#outcome;
    this.piece = piece;
    if (Array.isArray(content)) {
      const bytes = content.reduce((sum, { length }) => sum + length, 0);
      this.#bytes += bytes;
      this.#settings.metrics.receivedBytes(hexId(this.message.from), bytes);
      this.#outcome = this.#process((incoming) => incoming.write(content));
    } else {
      this.message = content;
      this.#isFinishing = true;
      this.#outcome = this.#process((incoming) => this.#finish(incoming));
    }
    return this.#outcome;
  }

  /** Discards the received data. Does nothing once the last piece has arrived. */
  abort(reason: Error): void {
    if (this.hasEnded || this.#isFinishing) return;
    this.#end(reason);
    this.#openedSnapshot?.abort();
  }

  async #process(work: (incoming: IncomingSnapshot) => Promise<void>): Promise<Error | undefined> {
    this.#timer?.cancel();
    this.#isBusy = true;
    const failure = await this.#incoming.then(work).catch((error: Error) => error);
    this.#isBusy = false;
    if (this.#isFinishing) {
      this.#end(failure ?? undefined);
      if (failure === undefined) this.#settings.raft.receiveUnverified(this.message);
    } else if (failure !== undefined) this.abort(failure);
    else if (!this.hasEnded) this.#startPieceTimer();
    return this.#failure;
  }

  async #finish(incoming: IncomingSnapshot): Promise<void> {
    await incoming.finish(this.message);
    logReceived(this.#settings, this.message, this.#bytes);
  }

  #startPieceTimer(): void {
    const { clock, limits, logger } = this.#settings;
    this.#timer = clock.after(limits.snapshotPieceTimeoutMs, () => {
      const reason = new Error(`the next piece did not arrive within ${limits.snapshotPieceTimeoutMs} ms`);
      logger.warn("failed to save incoming database snapshot", { error: reason.message });
      this.abort(reason);
    });
  }

  #end(failure: Error | undefined): void {
    const { clock, metrics } = this.#settings;
    this.hasEnded = true;
    this.#failure = failure;
    this.#timer?.cancel();
    const seconds = failure === undefined ? (clock.nowMs() - this.#startMs) / 1000 : undefined;
    metrics.snapshotReceiveEnded(hexId(this.message.from), seconds);
  }
}
