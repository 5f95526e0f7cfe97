// A second set of peer TLS settings, for members that cannot use this member's primary settings. It is needed during a
// migration from etcd, or while peer TLS is being changed.

import { reader } from "./flag-reader.ts";
import { ConfigError, type Settings } from "./sources.ts";
import { buildSecondaryPeerTls, type TlsConfig } from "./tls-config.ts";
import type { EndpointUrl } from "./values.ts";

export interface SecondaryPeers {
  readonly listenUrls: readonly EndpointUrl[];
  readonly peerUrls: readonly EndpointUrl[];
  readonly tls: TlsConfig;
}

/** Throws a ConfigError when the flags contradict each other. */
export function buildSecondaryPeers(settings: Settings): SecondaryPeers {
  const get = reader(settings);
  const listenUrls = get<readonly EndpointUrl[]>("secondary-listen-peer-urls");
  const peerUrls = get<readonly EndpointUrl[]>("secondary-peer-urls");
  const tls = buildSecondaryPeerTls(settings);
  const secure = [...listenUrls, ...peerUrls].find(({ scheme }) => scheme === "https");
  if (secure !== undefined && tls.certFile === "" && !tls.isAuto) {
    throw new ConfigError(`${secure.text} needs --secondary-peer-cert-file or --secondary-peer-auto-tls`);
  }
  const primary = get<readonly EndpointUrl[]>("listen-peer-urls");
  const shared = listenUrls.find(({ port }) => primary.some((url) => url.port === port));
  if (shared !== undefined) {
    throw new ConfigError(
      `--secondary-listen-peer-urls needs a port of its own, but --listen-peer-urls also uses ${shared.port}`,
    );
  }
  return { listenUrls, peerUrls, tls };
}

/** Says whether connections to this peer URL use the secondary TLS settings instead of the primary settings. */
export function isSecondaryPeer({ listenUrls, peerUrls }: SecondaryPeers, url: URL): boolean {
  return (
    listenUrls.some(({ port }) => port === Number(url.port)) ||
    peerUrls.some(({ text }) => URL.canParse(text) && new URL(text).host === url.host)
  );
}
