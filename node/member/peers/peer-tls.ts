// Loads the primary and secondary peer TLS credentials, and chooses between them for each outgoing connection.

import type { MemberConfig } from "../../config/member-config.ts";
import { isSecondaryPeer } from "../../config/secondary-peers.ts";
import type { Logger } from "../../lib/log.ts";
import type { Connect } from "../../network/peer/dialer.ts";
import { type ConnectOptions, connectWith } from "../../network/tls/connect.ts";
import { openTls, type TlsPair } from "../../network/tls/open.ts";

/** The two sets of peer TLS credentials. A set is undefined if it has no certificate configured. */
export interface PeerTls {
  readonly primary: TlsPair | undefined;
  readonly secondary: TlsPair | undefined;
}

/** Loads the peer TLS credentials. Rejects when a certificate cannot be used. */
export async function openPeerTls(config: MemberConfig, log: Logger): Promise<PeerTls> {
  const fixtures = `${config.dataDir}/fixtures`;
  const { listenUrls, tls } = config.secondaryPeers;
  return {
    primary: await openTls({
      config: config.peerTls,
      listenUrls: config.listenPeerUrls,
      fixturesPath: `${fixtures}/peer`,
      log,
    }),
    secondary: await openTls({ config: tls, listenUrls, fixturesPath: `${fixtures}/secondary-peer`, log }),
  };
}

export function connectToPeers(config: MemberConfig, tls: PeerTls, options: ConnectOptions): Connect {
  const primary = connectWith(tls.primary?.client, options);
  const secondary = connectWith(tls.secondary?.client, options);
  return (url) => (isSecondaryPeer(config.secondaryPeers, url) ? secondary(url) : primary(url));
}
