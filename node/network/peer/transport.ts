// The peer transport: etcd 3.6's protocol between members. This class is the sending side: it is the replica's network,
// and keeps connections to every other member. server.ts is the receiving side.
//
// Each member opens two streams to every other member, and receives its messages on them. A message to a member without
// an open stream is sent as a separate request, and so is a snapshot. Nothing here blocks: queues are bounded, and
// excess messages are dropped and reported, because Raft retries them. This directory knows sockets, HTTP and the
// format of Raft messages; it must not know the Raft log, the store or what an entry means. Tested here over loopback
// sockets and against the output of etcd's encoders, and with a real etcd in test/e2e/peer.

import type { ServerResponse } from "node:http";
import { assert } from "../../lib/assert.ts";
import { hexId, type NodeId, noNode } from "../../lib/ids.ts";
import type { Message } from "../../wire/raft.ts";
import { type Connect, Dialer } from "./dialer.ts";
import { Peer } from "./peer.ts";
import { Remote } from "./remote.ts";
import { defaultLimits, type PeerLimits, type PeerSettings } from "./settings.ts";
import type { StreamKind } from "./stream-kind.ts";

export interface TransportOptions extends Omit<PeerSettings, "limits" | "dialer"> {
  readonly limits?: Partial<PeerLimits>;
  /** A custom function that connects to peers. It replaces the plain TCP dial in order to add TLS. */
  readonly connect?: Connect;
}

export class Transport {
  readonly settings: PeerSettings;
  readonly #peers = new Map<NodeId, Peer>();
  readonly #remotes = new Map<NodeId, Remote>();
  #isStopped = false;

  constructor({ connect, limits, ...ports }: TransportOptions) {
    const dialer = new Dialer(connect && { connect });
    this.settings = { ...ports, limits: { ...defaultLimits, ...limits }, dialer };
  }

  /** Sends the replica's messages. Messages without a recipient, or to unknown members, are ignored. */
  send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (message.to === noNode) continue;
      const peer = this.#peers.get(message.to) ?? this.#remotes.get(message.to);
      peer?.send(message);
    }
  }

  /** Connects to a member, unless it is a peer already. */
  addPeer(id: NodeId, urls: readonly string[]): void {
    assert(!this.#isStopped, "peers are added to a running transport", { id });
    if (this.#peers.has(id)) return;
    const peer = new Peer(this.settings, id, urls);
    this.#remotes.get(id)?.stop();
    this.#remotes.delete(id);
    this.#peers.set(id, peer);
    peer.start();
    this.#log("added remote peer", id, { "remote-peer-urls": urls });
  }

  updatePeer(id: NodeId, urls: readonly string[]): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    peer.update(urls);
    this.#log("updated remote peer", id, {
      "updated-remote-peer-id": hexId(id),
      "updated-remote-peer-urls": urls,
    });
  }

  removePeer(id: NodeId): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    peer.stop();
    this.#peers.delete(id);
    this.#log("removed remote peer", id, { "removed-remote-peer-id": hexId(id) });
  }

  /** Returns the clock time at which the peer became reachable, or undefined if it is unreachable. */
  activeSinceMs(id: NodeId): number | undefined {
    return this.#peers.get(id)?.activeSinceMs;
  }

  get activePeerCount(): number {
    let count = 0;
    for (const peer of this.#peers.values()) if (peer.activeSinceMs !== undefined) count++;
    return count;
  }

  /** Returns true if both streams are open in both directions. */
  isFullyConnected(id: NodeId): boolean {
    return this.#peers.get(id)?.isFullyConnected ?? false;
  }

  hasPeer(id: NodeId): boolean {
    return this.#peers.has(id);
  }

  /** Starts to send messages on a stream that a peer has opened. The response headers must have been sent. */
  attach(id: NodeId, kind: StreamKind, response: ServerResponse): void {
    const peer = this.#peers.get(id);
    assert(peer !== undefined, "streams are opened by peers", { id });
    peer.attach(kind, response);
  }

  /** Called when an unknown sender claims to be a member and provides its peer URLs. */
  addRemote(id: NodeId, urls: readonly string[]): void {
    const { limits, local, logger, raft } = this.settings;
    const isKnown = id === noNode || id === local.nodeId || this.#peers.has(id) || this.#remotes.has(id);
    if (this.#isStopped || isKnown || raft.isRemoved(id) || this.#remotes.size >= limits.remotesMax) return;
    if (urls.length === 0 || !urls.every((url) => URL.canParse(url))) {
      logger.warn("a peer sent an invalid URL", { "remote-peer-id": hexId(id), "remote-peer-urls": urls });
      return;
    }
    this.#remotes.set(id, new Remote(this.settings, id, urls));
    this.#log("added new remote peer", id, { "remote-peer-urls": urls });
  }

  /** Closes all connections to peers. Queued messages that can be written without waiting are still sent. */
  stop(): void {
    this.#isStopped = true;
    for (const peer of [...this.#peers.values(), ...this.#remotes.values()]) peer.stop();
    this.#peers.clear();
    this.#remotes.clear();
    this.settings.dialer.close();
  }

  #log(text: string, id: NodeId, fields: Readonly<Record<string, unknown>> = {}): void {
    const { local, logger } = this.settings;
    logger.info(text, { "local-member-id": hexId(local.nodeId), "remote-peer-id": hexId(id), ...fields });
  }
}
