// Serves the paths below /raft: single messages, streams and probes.

import type { IncomingMessage, ServerResponse } from "node:http";
import { hexId } from "../../lib/ids.ts";
import { remoteAddressOf } from "../../lib/net/ip-address.ts";
import { WireError } from "../../wire/error.ts";
import type { Message } from "../../wire/raft.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import { headerOf, incompatibilityOf, parseHexId, serverVersionOf } from "./compatibility.ts";
import { readBody, rejectsMethod, sendError, sendTooLarge } from "./http-helpers.ts";
import { checkMessage, logFieldsOf, type MessageFault, termOrIndexMax } from "./message-check.ts";
import { streamKindOf } from "./stream-kind.ts";
import type { Transport } from "./transport.ts";

/** Serves POST /raft, whose body is one message. */
export async function serveMessage(
  transport: Transport,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { limits, logger, metrics } = transport.settings;
  if (rejectsMethod(request, response, "POST") || rejectsSender(transport, request, response)) return;
  rememberSender(transport, request);
  const remoteAddress = remoteAddressOf(request.socket) ?? "unknown";
  const body = await readBody(request, {
    bytesMax: limits.messageBytesMax,
    timeoutMs: limits.bodyTimeoutMs,
  });
  if (body === undefined) {
    metrics.receivedFailure(remoteAddress);
    logger.warn("failed to read Raft message", { "remote-address": remoteAddress, error: "too large" });
    sendTooLarge(response);
    return;
  }
  const message = decodedMessage(body);
  if (message instanceof WireError) {
    metrics.receivedFailure(remoteAddress);
    logger.warn("failed to unmarshal Raft message", {
      "remote-address": remoteAddress,
      error: message.message,
    });
    sendError(response, { status: 400, text: "error unmarshalling raft message" });
    return;
  }
  metrics.receivedBytes(hexId(message.from), body.length);
  if (rejectsMessage(transport, message, response)) return;
  if (message.type === "MsgSnap") {
    // A MsgSnap without snapshot data would discard the Raft log. etcd also sends MsgSnap only to /raft/snapshot.
    sendError(response, { status: 400, text: "wrong raft message type" });
    return;
  }
  transport.settings.raft.receiveUnverified(message);
  response.writeHead(204).end();
}

/** Serves GET /raft/stream/KIND/ID. The response is a stream of messages to the member with this id. */
export function serveStream(
  transport: Transport,
  request: IncomingMessage,
  response: ServerResponse,
  path: string,
): void {
  const { local, logger, raft } = transport.settings;
  if (rejectsMethod(request, response, "GET")) return;
  response.setHeader("X-Server-Version", serverVersionOf(local));
  if (rejectsSender(transport, request, response)) return;
  const [kindName = "", idText = "", ...rest] = path.split("/").slice(3);
  const kind = streamKindOf(kindName);
  if (kind === undefined || rest.length > 0) {
    sendError(response, { status: 404, text: "invalid path" });
    return;
  }
  const from = parseHexId(idText);
  if (from === undefined) {
    sendError(response, { status: 404, text: "invalid from" });
    return;
  }
  const fields = {
    "local-member-id": hexId(local.nodeId),
    "remote-peer-id-stream-handler": hexId(local.nodeId),
    "remote-peer-id-from": hexId(from),
    "cluster-id": hexId(local.clusterId),
  };
  if (raft.isRemoved(from)) {
    logger.warn("rejected stream from remote peer because it was removed", fields);
    sendError(response, { status: 410, text: "removed member" });
    return;
  }
  if (!transport.hasPeer(from)) {
    const urls = headerOf(request.headers, "x-peerurls");
    if (urls !== undefined) transport.addRemote(from, urls.split(","));
    logger.warn("failed to find remote peer in cluster", fields);
    sendError(response, { status: 404, text: "error sender not found" });
    return;
  }
  const to = headerOf(request.headers, "x-raft-to") ?? "";
  if (to !== hexId(local.nodeId)) {
    logger.warn("ignored streaming request; ID mismatch", { ...fields, "remote-peer-id-header": to });
    sendError(response, { status: 412, text: "to field mismatch" });
    return;
  }
  // Disable the idle timeout: the peer sends nothing more here, and the stream writer detects if it stops reading.
  request.setTimeout(0);
  // The body has no chunks and ends with the connection, so both sides can bypass Node's HTTP layer for each message.
  response.removeHeader("Transfer-Encoding");
  response.writeHead(200, { Connection: "close" });
  response.flushHeaders();
  transport.attach(from, kind, response);
}

/** Serves /raft/probing. The response has the time on this member's clock, and shows that the member is alive. */
export function serveProbe(response: ServerResponse): void {
  response.writeHead(200, { "Content-Type": "text/plain; charset=utf-8" });
  response.end(`{"OK":true,"Now":"${new Date().toISOString()}"}\n`);
}

/** Rejects senders from another cluster or with an incompatible version. Returns true if the request was rejected. */
export function rejectsSender(
  { settings }: Transport,
  request: IncomingMessage,
  response: ServerResponse,
): boolean {
  const { clusterId, nodeId } = settings.local;
  response.setHeader("X-Etcd-Cluster-ID", hexId(clusterId));
  const incompatibility = incompatibilityOf(request.headers, clusterId);
  if (incompatibility === undefined) return false;
  const isMismatch = incompatibility === "cluster ID mismatch";
  settings.logger.warn(isMismatch ? "request cluster ID mismatch" : "failed version compatibility check", {
    "local-member-id": hexId(nodeId),
    "local-member-cluster-id": hexId(clusterId),
    "remote-peer-server-name": headerOf(request.headers, "x-server-from"),
    "remote-peer-server-version": headerOf(request.headers, "x-server-version"),
    "remote-peer-cluster-id": headerOf(request.headers, "x-etcd-cluster-id"),
  });
  sendError(response, { status: 412, text: incompatibility });
  return true;
}

/** Remembers the URLs of a sender that is not a known peer, so that this member can reply to it. */
export function rememberSender(transport: Transport, request: IncomingMessage): void {
  const from = parseHexId(headerOf(request.headers, "x-server-from") ?? "");
  const urls = headerOf(request.headers, "x-peerurls");
  if (from !== undefined && urls !== undefined) transport.addRemote(from, urls.split(","));
}

/**
 * Rejects messages that Raft must not see. Returns true if the message was rejected. A member that gets status 403
 * shuts itself down, so only removed members get it. etcd also responds with 403 to a message for another ID, which
 * would shut down a healthy member when an address is reused.
 */
export function rejectsMessage({ settings }: Transport, message: Message, response: ServerResponse): boolean {
  const { local, logger, metrics, raft } = settings;
  const fields = {
    "local-member-id": hexId(local.nodeId),
    from: hexId(message.from),
    to: hexId(message.to),
    "message-type": message.type,
  };
  if (raft.isRemoved(message.from)) {
    logger.warn("rejected Raft message from removed member", fields);
    response.writeHead(403, { "Content-Type": "application/json" });
    response.end(`{"message":"cannot process message from removed member"}`);
    return true;
  }
  const fault = checkMessage(message, local.nodeId);
  if (fault === undefined) return false;
  metrics.receivedFailure(hexId(message.from));
  logger.warn(
    fault === "toOther" ? "rejected Raft message to mismatch member" : "failed to process Raft message",
    { ...fields, fault, ...logFieldsOf(message) },
  );
  sendError(response, rejectionOf(fault));
  return true;
}

function rejectionOf(fault: MessageFault): { readonly status: number; readonly text: string } {
  switch (fault) {
    case "malformed":
      return { status: 400, text: "malformed raft message" };
    case "outOfBounds":
      return { status: 400, text: `raft message with a term or index above ${termOrIndexMax}` };
    case "fromSelf":
    case "toOther":
      return { status: 412, text: "to field mismatch" };
  }
}

export function decodedMessage(body: Uint8Array): Message | WireError {
  try {
    return raftCodecs.Message.decode(body);
  } catch (error) {
    if (error instanceof WireError) return error;
    throw error;
  }
}
