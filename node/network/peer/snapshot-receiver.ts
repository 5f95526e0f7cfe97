// Serves POST /raft/snapshot, by which a leader sends its store as a bbolt file. The file is written through a port, compared with the
// sender's digest if there is one, and made ready to be installed. Only then does Raft get the message, and the sender
// its answer.

import { createHash } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { hexId } from "../../lib/ids.ts";
import { remoteAddressOf } from "../../lib/net/ip-address.ts";
import { humanBytes } from "../../lib/text/human-bytes.ts";
import { WireError } from "../../wire/error.ts";
import type { Message } from "../../wire/raft.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import { answerError, refusesMethod } from "./answers.ts";
import { ByteQueue } from "./byte-queue.ts";
import { headerOf } from "./compatibility.ts";
import { sizeHeader } from "./native-protocol.ts";
import { errorText } from "./peer-status.ts";
import type { IncomingSnapshot, SnapshotFormat } from "./port.ts";
import { noteSender, refusesMessage, refusesStranger } from "./raft-routes.ts";
import type { PeerSettings } from "./settings.ts";
import { digestTrailer } from "./snapshot-sender.ts";
import type { Transport } from "./transport.ts";

const unknownSender = "UNKNOWN_SNAPSHOT_SENDER";
const lengthBytes = 8;
/**
 * A snapshot counts as standing still when less than this arrives within the allowed idle time. Even a slow network
 * needs only a moment for it.
 */
const movedBytes = 64 * 1024;

/** `onAccepted` is called before the file is read. */
export async function serveSnapshot(
  transport: Transport,
  request: IncomingMessage,
  response: ServerResponse,
  onAccepted: (message: Message) => void,
): Promise<void> {
  const { settings } = transport;
  const { clock, limits, metrics, raft } = settings;
  if (refusesMethod(request, response, "POST") || refusesStranger(transport, request, response)) {
    metrics.snapshotReceiveRefused(unknownSender);
    return;
  }
  noteSender(transport, request);
  const startMs = clock.nowMs();
  const body = new MovingBody(request, settings);
  const queue = new ByteQueue();
  const message = await readMessage(body, queue, limits.snapshotMessageBytesMax).catch(
    (error: Error) => error,
  );
  if (message instanceof Error) {
    metrics.receivedFailure(remoteAddressOf(request.socket) ?? "unknown");
    metrics.snapshotReceiveRefused(unknownSender);
    refuseSnapshot(settings, response, 400, `failed to decode raft message (${message.message})`);
    return;
  }
  const from = hexId(message.from);
  if (message.type !== "MsgSnap") {
    metrics.snapshotReceiveRefused(from);
    refuseSnapshot(settings, response, 400, "wrong raft message type");
    return;
  }
  if (refusesMessage(transport, message, response)) return;
  onAccepted(message);
  metrics.snapshotReceiveStarted(from);
  const failure = await receive(settings, { request, message, body, queue }).catch((error: Error) => error);
  if (failure !== undefined) {
    metrics.snapshotReceiveEnded(from, undefined);
    refuseSnapshot(settings, response, 500, `failed to save KV snapshot (${errorText(failure)})`);
    return;
  }
  raft.receiveUnproven(message);
  metrics.snapshotReceiveEnded(from, (clock.nowMs() - startMs) / 1000);
  response.writeHead(204).end();
}

/**
 * Reads a body whose sender has to go on sending. Only the time spent waiting for the sender counts, not the time that
 * the reader takes.
 */
class MovingBody {
  readonly #request: IncomingMessage;
  readonly #chunks: AsyncIterator<Uint8Array>;
  readonly #settings: PeerSettings;
  /** The time spent waiting for the sender, and the bytes that arrived, since it last counted as moving. */
  #waitedMs = 0;
  #bytes = 0;

  constructor(request: IncomingMessage, settings: PeerSettings) {
    request.setTimeout(0);
    this.#request = request;
    this.#chunks = (request as AsyncIterable<Uint8Array>)[Symbol.asyncIterator]();
    this.#settings = settings;
  }

  /** Returns the next chunk, or undefined at the end. */
  async next(): Promise<Uint8Array | undefined> {
    const { clock, limits } = this.#settings;
    const startMs = clock.nowMs();
    const timer = clock.after(limits.snapshotIdleMs - this.#waitedMs, () => this.#request.destroy());
    try {
      const { done, value } = await this.#chunks.next();
      if (done === true) return undefined;
      this.#waitedMs += clock.nowMs() - startMs;
      this.#bytes += value.length;
      if (this.#bytes >= movedBytes) this.#waitedMs = this.#bytes = 0;
      return value;
    } finally {
      timer.cancel();
    }
  }
}

/** Reads the message that a snapshot begins with. Bytes that arrived after it stay in the queue. */
async function readMessage(body: MovingBody, queue: ByteQueue, bytesMax: number): Promise<Message> {
  await fill(body, queue, lengthBytes);
  const length = queue.takeUint64();
  if (length === undefined || length > bytesMax) throw new Error("rafthttp: error limit exceeded");
  await fill(body, queue, length);
  return raftCodecs.Message.decode(queue.take(length));
}

async function fill(body: MovingBody, queue: ByteQueue, length: number): Promise<void> {
  while (queue.length < length) {
    const chunk = await body.next();
    if (chunk === undefined) throw new WireError(queue.length, `${length} bytes`);
    queue.push(chunk);
  }
}

/** Receives the file. Unless all of it arrived as it was sent, this rejects, and the port cleans up. */
async function receive(
  settings: PeerSettings,
  {
    request,
    message,
    body,
    queue,
  }: {
    readonly request: IncomingMessage;
    readonly message: Message;
    readonly body: MovingBody;
    readonly queue: ByteQueue;
  },
): Promise<undefined> {
  const { metrics } = settings;
  const incoming = await beginReceiving(settings, message, "bbolt", announcedBytes(request));
  let bytes = 0;
  try {
    const hash = createHash("sha256");
    const store = async (chunk: Uint8Array): Promise<void> => {
      bytes += chunk.length;
      hash.update(chunk);
      metrics.receivedBytes(hexId(message.from), chunk.length);
      await incoming.write([chunk]);
    };
    if (queue.length > 0) await store(queue.takeAll());
    for (let chunk = await body.next(); chunk !== undefined; chunk = await body.next()) await store(chunk);
    checkDigest(request, hash.digest("hex"));
  } catch (error) {
    incoming.abort();
    throw error;
  }
  await incoming.finish(message);
  logReceived(settings, message, bytes);
  return undefined;
}

/** Logs the start of a transfer, and has the port prepare for the store. */
export async function beginReceiving(
  { logger, snapshots }: PeerSettings,
  message: Message,
  format: SnapshotFormat,
  sizeBytes: number | undefined,
): Promise<IncomingSnapshot> {
  if (snapshots === undefined) throw new Error("this member takes no snapshots");
  logger.info("receiving database snapshot", fieldsOf(message));
  return snapshots.begin(message, format, sizeBytes);
}

export function logReceived({ logger }: PeerSettings, message: Message, bytes: number): void {
  logger.info("received and saved database snapshot", {
    ...fieldsOf(message),
    "incoming-snapshot-size-bytes": bytes,
    "incoming-snapshot-size": humanBytes(bytes),
  });
}

function fieldsOf({ from, snapshot }: Message): Record<string, unknown> {
  return { "remote-snapshot-sender-id": hexId(from), "incoming-snapshot-index": snapshot?.metadata.index };
}

/**
 * Returns the size that the sender announced. It is undefined when the sender is a real etcd, or when it is not a size.
 */
export function announcedBytes(request: IncomingMessage): number | undefined {
  const bytes = Number(headerOf(request.headers, sizeHeader.toLowerCase()) ?? Number.NaN);
  return Number.isSafeInteger(bytes) && bytes >= 0 ? bytes : undefined;
}

/** Throws when the digest is not the sender's. Members of our kind announce the trailer; a real etcd sends none. */
function checkDigest(request: IncomingMessage, digest: string): void {
  const isAnnounced = headerOf(request.headers, "trailer")?.toLowerCase() === digestTrailer.toLowerCase();
  const expected = request.trailers[digestTrailer.toLowerCase()];
  if (expected === digest || (expected === undefined && !isAnnounced)) return;
  throw new Error(
    `the store was damaged on its way: SHA-256 is ${digest}, the sender's ${expected ?? "missing"}`,
  );
}

export function refuseSnapshot(
  { logger }: PeerSettings,
  response: ServerResponse,
  status: number,
  text: string,
): void {
  logger.warn("failed to save incoming database snapshot", { error: text });
  response.setHeader("Connection", "close");
  answerError(response, { status, text });
}
