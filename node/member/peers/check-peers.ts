// Checks, without joining, that a host and the members of a running cluster can connect to each other's peer URLs.
//
// The inbound direction is tested with a pre-vote request of term 1. In a cluster that has had a leader, every member
// has a higher term, so it rejects the request without changing any state, and sends the rejection to the sender's URL.

import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import type { TlsConfig } from "../../config/tls-config.ts";
import type { EndpointUrl } from "../../config/values.ts";
import { bootstrapMemberId } from "../../core/membership/identity.ts";
import { decodeMembers } from "../../core/membership/member.ts";
import { hexId, type NodeId } from "../../lib/ids.ts";
import type { Logger } from "../../lib/log.ts";
import { createServer } from "../../lib/net/node-http.ts";
import { sha1 } from "../../lib/sha1.ts";
import { call } from "../../network/peer/call.ts";
import { identityHeaders } from "../../network/peer/compatibility.ts";
import { Dialer } from "../../network/peer/dialer.ts";
import { connectWith } from "../../network/tls/connect.ts";
import { openTls, type TlsPair } from "../../network/tls/open.ts";
import { createTlsServer } from "../../network/tls/server.ts";
import { newMessage } from "../../wire/new-message.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import { bindAddress } from "../listen-address.ts";
import { anonymousCalls } from "./running-cluster.ts";

export interface PeerCheckOptions {
  /** The peer URLs from the member list. */
  readonly peerUrls: readonly string[];
  readonly listenUrl: EndpointUrl;
  /** The URL at which the members should reach `listenUrl`. */
  readonly advertiseUrl: string;
  readonly tlsConfig: TlsConfig;
  /** The directory for a self-signed certificate. */
  readonly fixturesPath: string;
  /** How long a failed check is retried, because the DNS record of a new host may not exist yet. */
  readonly timeoutMs: number;
  readonly log: Logger;
}

const requestMs = 5_000;
const retryMs = 500;

/** Returns an error message for each member that fails the check. Rejects when `listenUrl` cannot be bound. */
export async function checkPeers(options: PeerCheckOptions): Promise<readonly string[]> {
  const { peerUrls, listenUrl, tlsConfig: config, fixturesPath, log } = options;
  const tls = await openTls({ config, listenUrls: [listenUrl], fixturesPath, log });
  /** The hexadecimal ids of the members that have connected. */
  const connected = new Set<string>();
  const close = await listen(options, tls, (request, response) => {
    const from = request.headers["x-server-from"];
    if (typeof from === "string" && connected.size < 1_000) connected.add(from);
    request.resume();
    response.writeHead(204).end();
  });
  const dialer = new Dialer({ connect: connectWith(tls?.client) });
  try {
    const problems = await Promise.all(peerUrls.map((url) => checkPeer(url, dialer, connected, options)));
    return problems.filter((problem) => problem !== undefined);
  } finally {
    dialer.close();
    close();
  }
}

/** Listens on the peer URL, and resolves with a function that closes the listener. */
async function listen(
  { listenUrl, log }: PeerCheckOptions,
  tls: TlsPair | undefined,
  serve: (request: IncomingMessage, response: ServerResponse) => void,
): Promise<() => void> {
  const server = createServer({});
  server.on("request", serve);
  const listener =
    tls === undefined
      ? server
      : createTlsServer({
          credentials: tls.server,
          protocols: ["http/1.1"],
          endpoint: "peer",
          log,
          onConnection: (socket) => server.emit("connection", socket),
          checksClientAddress: false,
        });
  await once(listener.listen(bindAddress(listenUrl, [listenUrl])), "listening");
  return () => {
    listener.close();
    server.closeAllConnections();
  };
}

async function checkPeer(
  url: string,
  dialer: Dialer,
  connected: ReadonlySet<string>,
  { advertiseUrl, timeoutMs, log }: PeerCheckOptions,
): Promise<string | undefined> {
  const deadline = performance.now() + timeoutMs;
  let problem: string;
  do {
    const sent = await sendPreVote(url, advertiseUrl, dialer, log).catch((error: Error) => error);
    await sleep(retryMs);
    if (!(sent instanceof Error) && connected.has(hexId(sent))) return undefined;
    problem =
      sent instanceof Error
        ? `cannot connect to ${url}: ${sent.message}`
        : `the member at ${url} did not connect to ${advertiseUrl}`;
  } while (performance.now() < deadline);
  return problem;
}

/** Sends the pre-vote request, and resolves with the ID of the member at `url`. */
async function sendPreVote(url: string, advertiseUrl: string, dialer: Dialer, log: Logger): Promise<NodeId> {
  const { clusterId, membersJson } = await anonymousCalls(dialer, log, requestMs).members(new URL(url));
  const member = decodeMembers(membersJson).find(({ peerUrls }) => peerUrls.includes(url));
  if (member === undefined) throw new Error(`no member of cluster ${hexId(clusterId)} has this peer URL`);
  // The sender ID is derived from the URL, because a member caches one URL per sender ID until it restarts.
  const nodeId = bootstrapMemberId([advertiseUrl], "check-peers", sha1);
  const message = newMessage({ type: "MsgPreVote", from: nodeId, to: member.id, term: 1 });
  const body = raftCodecs.Message.encode(message);
  const headers = {
    ...identityHeaders({ nodeId, clusterId, peerUrls: () => [advertiseUrl] }),
    "Content-Type": "application/protobuf",
    "Content-Length": body.length,
  };
  const request = { url: new URL(url), path: "/raft", method: "POST", headers, pool: "request" } as const;
  const timeouts = { dialTimeoutMs: requestMs, idleTimeoutMs: requestMs };
  const { status } = await call(dialer, { ...request, ...timeouts }, body).response;
  if (status !== 204) throw new Error(`a Raft message was rejected with status ${status}`);
  return member.id;
}
