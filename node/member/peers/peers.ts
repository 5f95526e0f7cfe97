// Connects a member with its peers. It owns the transport for outgoing messages, and the server for incoming
// connections.

import { once } from "node:events";
import type { Server } from "node:net";
import type { MemberConfig } from "../../config/member-config.ts";
import type { EndpointUrl } from "../../config/values.ts";
import type { LogContents } from "../../core/replica/log-store.ts";
import type { Replica } from "../../core/replica/replica.ts";
import type { Logger } from "../../lib/log.ts";
import { hostPort } from "../../lib/net/ip-address.ts";
import type { Connect } from "../../network/peer/dialer.ts";
import { PeerCalls } from "../../network/peer/peer-calls.ts";
import type { MemberPort, PeerMetrics } from "../../network/peer/port.ts";
import { PeerServer } from "../../network/peer/server.ts";
import { defaultLimits } from "../../network/peer/settings.ts";
import { Transport } from "../../network/peer/transport.ts";
import type { TlsPair } from "../../network/tls/open.ts";
import { createTlsServer } from "../../network/tls/server.ts";
import { realClock } from "../../observe/real-clock.ts";
import type { ConnectionLimit } from "../clients/connection-limit.ts";
import { bindAddress, hasTls, isUnix, listenError, listenUrlsOf } from "../listen-address.ts";
import type { PeerSnapshots } from "./peer-snapshots.ts";
import type { PeerTls } from "./peer-tls.ts";
import type { Removal } from "./removal.ts";

/** The allowance for Raft's overhead: a peer message may be this much larger than --max-request-bytes. */
const raftOverheadBytes = 1024 * 1024;

type PeerReplica = Pick<Replica, "peers" | "members" | "compatibleVersion">;

export interface PeersOptions {
  readonly config: MemberConfig;
  readonly contents: Pick<LogContents, "nodeId" | "clusterId">;
  readonly metrics: PeerMetrics;
  readonly log: Logger;
  readonly snapshots: PeerSnapshots;
  /** Opens connections to other members. */
  readonly connect: Connect;
  readonly tls: PeerTls;
  readonly connections: ConnectionLimit;
  readonly wasBusy: () => boolean;
  readonly removal: Pick<Removal, "onReported">;
  readonly onUnexpected: (error: unknown) => void;
}

/**
 * The parts of the member that handle incoming peer traffic. They are passed to `listen` instead of the constructor,
 * because creating the replica requires the peer transport.
 */
export interface PeerReceivers {
  readonly replica: PeerReplica;
  readonly member: MemberPort;
}

export class Peers {
  readonly transport: Transport;
  readonly calls: PeerCalls;
  readonly #options: PeersOptions;
  #replica: PeerReplica | undefined;
  #server: PeerServer | undefined;
  readonly #secureListeners: Server[] = [];

  constructor(options: PeersOptions) {
    const { config, contents, metrics, log, snapshots } = options;
    this.#options = options;
    this.transport = new Transport({
      wasBusy: options.wasBusy,
      local: {
        nodeId: contents.nodeId,
        clusterId: contents.clusterId,
        peerUrls: () =>
          this.#replica?.members.get(contents.nodeId)?.peerUrls ?? config.initialAdvertisePeerUrls,
        version: () => this.#replica?.compatibleVersion,
      },
      raft: {
        receive: (message) => this.#replica?.peers.receive(message),
        receiveUnverified: (message) => {
          if (message.type === "MsgSnap")
            this.#replica?.peers.receiveSnapshot(message, snapshots.take(message));
          else this.#replica?.peers.receiveUnverified(message);
        },
        isRemoved: (id) => this.#replica?.members.isRemoved(id) ?? false,
        reportUnreachable: (id) => this.#replica?.peers.reportUnreachable(id),
        reportGone: (id) => this.#replica?.peers.reportGone(id),
        reportSnapshot: (id, ok, index) => this.#replica?.peers.reportSnapshot(id, ok, index),
        onRemoved: (id) =>
          options.removal.onReported({ isVoter: this.#replica?.members.get(id)?.isLearner === false }),
      },
      snapshots,
      clock: realClock,
      logger: log,
      metrics,
      connect: options.connect,
      limits: {
        readTimeoutMs: config.raftReadTimeoutMs,
        writeTimeoutMs: config.raftWriteTimeoutMs,
        messageBytesMax: Math.max(defaultLimits.messageBytesMax, config.maxRequestBytes + raftOverheadBytes),
      },
    });
    this.calls = new PeerCalls(this.transport.settings);
  }

  /** Opens the peer listeners. Rejects at the first address that cannot be bound; `stop` closes those already open. */
  async listen({ replica, member }: PeerReceivers): Promise<void> {
    const { config, tls, log, connections, onUnexpected } = this.#options;
    this.#replica = replica;
    const server = new PeerServer({
      transport: this.transport,
      member,
      onUnexpected,
      prepareListener: (listener) => connections.watch(listener, "member"),
    });
    this.#server = server;
    const bindings = [
      ...config.listenPeerUrls.map((url) => [url, tls.primary] as const),
      ...config.secondaryPeers.listenUrls.map((url) => [url, tls.secondary] as const),
    ];
    for (const [url, pair] of bindings) {
      const port = await this.#bind(server, url, pair);
      log.info("serving peer traffic", { address: url.port === 0 ? url.host : hostPort(url.host, port) });
    }
  }

  async #bind(server: PeerServer, url: EndpointUrl, tls: TlsPair | undefined): Promise<number> {
    try {
      return hasTls(url)
        ? await this.#bindSecure(server, url, tls)
        : await server.listen(bindAddress(url, listenUrlsOf(this.#options.config)));
    } catch (error) {
      throw listenError(url, error);
    }
  }

  async #bindSecure(server: PeerServer, url: EndpointUrl, tls: TlsPair | undefined): Promise<number> {
    const { log, connections } = this.#options;
    if (tls === undefined) {
      throw new Error(`cannot listen on TLS for ${url.text}: KeyFile and CertFile are not presented`);
    }
    const listener = createTlsServer({
      credentials: tls.server,
      protocols: ["http/1.1"],
      endpoint: "peer",
      log,
      onConnection: (socket) => server.serve(socket),
      // The client of a unix socket has no address.
      checksClientAddress: tls.server.settings.checksClientAddress && !isUnix(url),
    });
    connections.watch(listener, "member");
    this.#secureListeners.push(listener);
    await once(listener.listen(bindAddress(url, listenUrlsOf(this.#options.config))), "listening");
    const bound = listener.address();
    return typeof bound === "object" && bound !== null ? bound.port : 0;
  }

  /** Closes every connection. Stop the replica first, because messages that it sends afterwards are lost. */
  async stop(): Promise<void> {
    for (const listener of this.#secureListeners) listener.close();
    this.transport.stop();
    await this.#server?.stop();
  }
}
