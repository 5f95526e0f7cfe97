// Sends a store to a peer: POST /raft/snapshot with the frame of the message and the bytes of the file, chunked. A
// trailer has the SHA-256 of the file. etcd ignores it; a member of our kind installs only a file that matches.

import type { ClientRequest } from "node:http";
import { hexId, type NodeId } from "../../lib/ids.ts";
import { humanBytes } from "../../lib/text/human-bytes.ts";
import type { Message } from "../../wire/raft.ts";
import { answerOf } from "./call.ts";
import { introduction } from "./compatibility.ts";
import { messageFrame } from "./frames.ts";
import type { OutgoingSnapshot, SnapshotPort } from "./port.ts";
import { refusalOfPost } from "./response.ts";
import type { PeerSettings } from "./settings.ts";

export const digestTrailer = "X-Etcdlike-Snapshot-Sha256";
/** This header has the size of the file, so that a peer without room for it can refuse before it has received it. */
export const sizeHeader = "X-Etcdlike-Snapshot-Bytes";

/** A snapshot that is being sent. */
export interface SnapshotSend {
  /** Resolves with the index of the store when the peer has taken it, and else with the error. */
  readonly outcome: Promise<number | Error>;
  abort(): void;
}

export function sendSnapshot(
  settings: PeerSettings,
  options: { readonly message: Message; readonly peerId: NodeId; readonly url: URL },
): SnapshotSend {
  let request: ClientRequest | undefined;
  let isAborted = false;
  let idleTimeoutMs = settings.limits.snapshotIdleMs;
  const send = async (): Promise<number | Error> => {
    const { snapshots, logger, raft } = settings;
    if (snapshots === undefined) throw new Error("this member has no snapshots to send");
    const snapshot = await openedSnapshot(snapshots, options.message);
    try {
      if (isAborted) throw new Error("stopped");
      const index = snapshot.message.snapshot?.metadata.index ?? 0;
      const fields = {
        "snapshot-index": index,
        "remote-peer-id": hexId(options.peerId),
        bytes: snapshot.fileBytes,
        size: humanBytes(snapshot.fileBytes),
      };
      logger.info("sending database snapshot", fields);
      request = openRequest(settings, options.url, {
        fileBytes: snapshot.fileBytes,
        idleTimeoutMs: () => idleTimeoutMs,
      });
      const answer = answerOf(request);
      const written = writeBody(request, snapshot, (bytes) =>
        settings.metrics.sentBytes(hexId(options.peerId), bytes),
      );
      // A peer that answers before it has received everything refuses the snapshot. What is still written then fails.
      await Promise.race([written, answer]);
      idleTimeoutMs = settings.limits.snapshotAnswerMs;
      const failure = refusalOfPost(await answer, () => raft.onRemoved());
      if (failure !== undefined) return failure;
      logger.info("sent database snapshot", fields);
      return index;
    } finally {
      snapshot.close();
      request?.destroy();
    }
  };
  return {
    outcome: send().catch((error: Error) => error),
    abort() {
      isAborted = true;
      request?.destroy();
    },
  };
}

async function openedSnapshot(snapshots: SnapshotPort, message: Message): Promise<OutgoingSnapshot> {
  const snapshot = await snapshots.open(message);
  if (snapshot.message.type === "MsgSnap" && snapshot.message.snapshot !== undefined) return snapshot;
  snapshot.close();
  throw new Error("a snapshot without a snapshot message");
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
      ...introduction(local),
    },
    lane: "stream",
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

/** Resolves when more can be written. */
function write(request: ClientRequest, bytes: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    if (request.destroyed) {
      reject(new Error("the peer closed the connection"));
      return;
    }
    request.write(bytes, (error) => (error ? reject(error) : resolve()));
  });
}
