// Sends a store to a peer, with the native protocol (native-protocol.ts) if the peer supports it. Otherwise it uses
// etcd's: a chunked POST /raft/snapshot with the framed message and a bbolt file. A trailer has the SHA-256 of the
// file. etcd ignores it; an etcdlike member installs only a file that matches.

import type { ClientRequest } from "node:http";
import { hexId, type NodeId } from "../../lib/ids.ts";
import { humanBytes } from "../../lib/text/human-bytes.ts";
import type { Message } from "../../wire/raft.ts";
import { responseOf } from "./call.ts";
import { identityHeaders } from "./compatibility.ts";
import { messageFrame } from "./frames.ts";
import { sizeHeader } from "./native-protocol.ts";
import { NativeSender } from "./native-sender.ts";
import type { OutgoingSnapshot } from "./port.ts";
import { errorOfPost } from "./response.ts";
import type { PeerSettings } from "./settings.ts";

export const digestTrailer = "X-Etcdlike-Snapshot-Sha256";

/** A snapshot that is being sent. */
export interface SnapshotSend {
  /** Resolves with the snapshot's Raft index when the peer has accepted it, or else with the error. */
  readonly outcome: Promise<number | Error>;
  abort(): void;
}

export function sendSnapshot(
  settings: PeerSettings,
  options: { readonly message: Message; readonly peerId: NodeId; readonly url: URL },
): SnapshotSend {
  const { message, peerId, url } = options;
  const { snapshots, logger, limits, metrics, raft } = settings;
  const to = hexId(peerId);
  const native = new NativeSender(settings, url);
  let request: ClientRequest | undefined;
  let isAborted = false;
  const sendFile = async (file: OutgoingSnapshot): Promise<void> => {
    let idleTimeoutMs = limits.snapshotIdleMs;
    request = openRequest(settings, url, { fileBytes: file.sizeBytes, idleTimeoutMs: () => idleTimeoutMs });
    const response = responseOf(request);
    const written = writeBody(request, file, (bytes) => metrics.sentBytes(to, bytes));
    // A peer that responds before it has received everything is rejecting the snapshot. The remaining writes then fail.
    await Promise.race([written, response]);
    idleTimeoutMs = limits.snapshotResponseMs;
    const failure = errorOfPost(await response, () => raft.onRemoved(peerId));
    if (failure !== undefined) throw failure;
  };
  const run = async (): Promise<number> => {
    if (snapshots === undefined) throw new Error("this member has no snapshots to send");
    const format = native.isSupported().then((isNative) => (isNative ? "pages" : "bbolt"));
    // Avoid an unhandled rejection if `snapshots.open` fails before it awaits `format`.
    format.catch(() => {});
    const snapshot = await snapshots.open(message, format);
    try {
      if (isAborted) throw new Error("stopped");
      const { sizeBytes: bytes } = snapshot;
      const fields = { "remote-peer-id": to, bytes, size: humanBytes(bytes) };
      logger.info("sending database snapshot", { "snapshot-index": indexOf(snapshot), ...fields });
      await ((await format) === "pages" ? native.send(snapshot) : sendFile(snapshot));
      logger.info("sent database snapshot", { "snapshot-index": indexOf(snapshot), ...fields });
      return indexOf(snapshot);
    } finally {
      snapshot.close();
      request?.destroy();
    }
  };
  return {
    outcome: run().catch((error: Error) => error),
    abort() {
      isAborted = true;
      native.abort();
      request?.destroy();
    },
  };
}

function indexOf({ message }: OutgoingSnapshot): number {
  const index = message.snapshot?.metadata.index;
  if (message.type !== "MsgSnap" || index === undefined)
    throw new Error("a snapshot without a snapshot message");
  return index;
}

function openRequest(
  { dialer, limits, local }: PeerSettings,
  url: URL,
  { fileBytes, idleTimeoutMs }: { readonly fileBytes: number; readonly idleTimeoutMs: () => number },
): ClientRequest {
  return dialer.open({
    url,
    path: "/raft/snapshot",
    method: "POST",
    headers: {
      "Content-Type": "application/octet-stream",
      "Transfer-Encoding": "chunked",
      Trailer: digestTrailer,
      [sizeHeader]: String(fileBytes),
      ...identityHeaders(local),
    },
    pool: "stream",
    dialTimeoutMs: limits.dialTimeoutMs,
    idleTimeoutMs,
  });
}

async function writeBody(
  request: ClientRequest,
  snapshot: OutgoingSnapshot,
  onSent: (bytes: number) => void,
): Promise<void> {
  await write(request, messageFrame(snapshot.message));
  for await (const chunk of snapshot.bytes) {
    await write(request, chunk);
    onSent(chunk.length);
  }
  request.addTrailers({ [digestTrailer]: Buffer.from(snapshot.digest()).toString("hex") });
  request.end();
}

/** Writes a chunk of the request body, and resolves when the next chunk may be written. */
function write(request: ClientRequest, bytes: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    if (request.destroyed) {
      reject(new Error("the peer closed the connection"));
      return;
    }
    request.write(bytes, (error) => (error ? reject(error) : resolve()));
  });
}
