// Serves POST /raft/snapshot, by which a leader sends its store as a bbolt file. The file is written through
// SnapshotPort, checked against the sender's digest if there is one, and prepared for installation. Only then does Raft
// get the message, and the sender its response.

import { createHash } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { hexId } from "../../lib/ids.ts";
import { remoteAddressOf } from "../../lib/net/ip-address.ts";
import { humanBytes } from "../../lib/text/human-bytes.ts";
import { WireError } from "../../wire/error.ts";
import type { Message } from "../../wire/raft.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import { ByteQueue } from "./byte-queue.ts";
import { headerOf } from "./compatibility.ts";
import { rejectsMethod, sendError } from "./http-helpers.ts";
import { sizeHeader } from "./native-protocol.ts";
import { errorText } from "./peer-status.ts";
import type { IncomingSnapshot, SnapshotFormat } from "./port.ts";
import { rejectsMessage, rejectsSender, rememberSender } from "./raft-routes.ts";
import type { PeerSettings } from "./settings.ts";
import { digestTrailer } from "./snapshot-sender.ts";
import type { Transport } from "./transport.ts";

const unknownSender = "UNKNOWN_SNAPSHOT_SENDER";
const lengthBytes = 8;
/**
 * The minimum number of bytes that must arrive per idle timeout, or the snapshot transfer counts as stalled. Even a
 * slow network delivers this much quickly.
 */
const progressBytesMin = 64 * 1024;

/** Receives a bbolt snapshot. `onAccepted` is called once its MsgSnap is validated, before the file is read. */
export async function serveSnapshot(
  transport: Transport,
  request: IncomingMessage,
  response: ServerResponse,
  onAccepted: (message: Message) => void,
): Promise<void> {
  const { settings } = transport;
  const { clock, limits, metrics, raft } = settings;
  if (rejectsMethod(request, response, "POST") || rejectsSender(transport, request, response)) {
    metrics.snapshotReceiveRejected(unknownSender);
    return;
  }
  rememberSender(transport, request);
  const startMs = clock.nowMs();
  const body = new TimedBody(request, settings);
  const queue = new ByteQueue();
  const message = await readMessage(body, queue, limits.snapshotMessageBytesMax).catch(
    (error: Error) => error,
  );
  if (message instanceof Error) {
    metrics.receivedFailure(remoteAddressOf(request.socket) ?? "unknown");
    metrics.snapshotReceiveRejected(unknownSender);
    rejectSnapshot(settings, response, 400, `failed to decode raft message (${message.message})`);
    return;
  }
  const from = hexId(message.from);
  if (message.type !== "MsgSnap") {
    metrics.snapshotReceiveRejected(from);
    rejectSnapshot(settings, response, 400, "wrong raft message type");
    return;
  }
  if (rejectsMessage(transport, message, response)) return;
  onAccepted(message);
  metrics.snapshotReceiveStarted(from);
  const failure = await receive(settings, { request, message, body, queue }).catch((error: Error) => error);
  if (failure !== undefined) {
    metrics.snapshotReceiveEnded(from, undefined);
    rejectSnapshot(settings, response, 500, `failed to save KV snapshot (${errorText(failure)})`);
    return;
  }
  raft.receiveUnverified(message);
  metrics.snapshotReceiveEnded(from, (clock.nowMs() - startMs) / 1000);
  response.writeHead(204).end();
}

/**
 * Reads a body, and aborts it if the sender stalls. Only the time spent waiting for the sender counts, not the time
 * that the consumer takes.
 */
class TimedBody {
  readonly #request: IncomingMessage;
  readonly #chunks: AsyncIterator<Uint8Array>;
  readonly #settings: PeerSettings;
  /** The time spent waiting for the sender and the bytes received. Both are reset after each `progressBytesMin` bytes. */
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
      if (this.#bytes >= progressBytesMin) this.#waitedMs = this.#bytes = 0;
      return value;
    } finally {
      timer.cancel();
    }
  }
}

/** Reads the message that a snapshot begins with. Bytes that arrived after it stay in the queue. */
async function readMessage(body: TimedBody, queue: ByteQueue, bytesMax: number): Promise<Message> {
  await fill(body, queue, lengthBytes);
  const length = queue.takeUint64();
  if (length === undefined || length > bytesMax) throw new Error("rafthttp: error limit exceeded");
  await fill(body, queue, length);
  return raftCodecs.Message.decode(queue.take(length));
}

async function fill(body: TimedBody, queue: ByteQueue, length: number): Promise<void> {
  while (queue.length < length) {
    const chunk = await body.next();
    if (chunk === undefined) throw new WireError(queue.length, `${length} bytes`);
    queue.push(chunk);
  }
}

/** Receives the file. If it is incomplete or corrupted, this rejects and the snapshot port cleans up. */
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
    readonly body: TimedBody;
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

/** Logs the start of a snapshot transfer, and opens the destination for its bytes. */
export async function beginReceiving(
  { logger, snapshots, local }: PeerSettings,
  message: Message,
  format: SnapshotFormat,
  sizeBytes: number | undefined,
): Promise<IncomingSnapshot> {
  if (snapshots === undefined) throw new Error("this member takes no snapshots");
  logger.info("receiving database snapshot", fieldsOf(message, local));
  return snapshots.begin(message, format, sizeBytes);
}

export function logReceived({ logger, local }: PeerSettings, message: Message, bytes: number): void {
  logger.info("received and saved database snapshot", {
    ...fieldsOf(message, local),
    "incoming-snapshot-size-bytes": bytes,
    "incoming-snapshot-size": humanBytes(bytes),
  });
}

function fieldsOf({ from, snapshot }: Message, local: PeerSettings["local"]): Record<string, unknown> {
  return {
    "local-member-id": hexId(local.nodeId),
    "remote-snapshot-sender-id": hexId(from),
    "incoming-snapshot-index": snapshot?.metadata.index,
  };
}

/** Returns the size that the sender announced, or undefined if the header is missing (as from etcd) or invalid. */
export function announcedBytes(request: IncomingMessage): number | undefined {
  const bytes = Number(headerOf(request.headers, sizeHeader.toLowerCase()) ?? Number.NaN);
  return Number.isSafeInteger(bytes) && bytes >= 0 ? bytes : undefined;
}

/** Throws if the SHA-256 differs from that in the sender's HTTP trailer. etcd sends no trailer, and is not checked. */
function checkDigest(request: IncomingMessage, digest: string): void {
  const isAnnounced = headerOf(request.headers, "trailer")?.toLowerCase() === digestTrailer.toLowerCase();
  const expected = request.trailers[digestTrailer.toLowerCase()];
  if (expected === digest || (expected === undefined && !isAnnounced)) return;
  throw new Error(
    `the store was damaged on its way: SHA-256 is ${digest}, the sender's ${expected ?? "missing"}`,
  );
}

export function rejectSnapshot(
  { logger }: PeerSettings,
  response: ServerResponse,
  status: number,
  text: string,
): void {
  logger.warn("failed to save incoming database snapshot", { error: text });
  response.setHeader("Connection", "close");
  sendError(response, { status, text });
}
