// Finds the members of a new cluster through DNS SRV records or the v3 discovery service.

import { setTimeout as sleep } from "node:timers/promises";
import { type MemberConfig, parseInitialCluster } from "../../config/member-config.ts";
import { bootstrapMemberId } from "../../core/membership/identity.ts";
import { hexId } from "../../lib/ids.ts";
import type { LogFields, Logger } from "../../lib/log.ts";
import { sha1 } from "../../lib/sha1.ts";

/**
 * Returns the configuration with the discovered members. Rejects if there are none, or if the cluster is already full.
 * With the discovery service, the discovery token also becomes the initial cluster token.
 */
export async function findCluster(config: MemberConfig, log: Logger): Promise<MemberConfig> {
  const { discovery, name, initialAdvertisePeerUrls: peerUrls } = config;
  if (discovery === undefined) return config;
  if (discovery.kind === "srv") {
    const { findSrvMembers } = await import("../../network/discovery/srv-members.ts");
    const found = await findSrvMembers(discovery, { name, peerUrls }, log);
    return { ...config, initialCluster: parseInitialCluster(found) };
  }
  // A member that joins a running cluster skips discovery: the service lists only the initial members.
  if (config.initialClusterState === "existing") return config;
  const { token, endpoints } = discovery;
  log.info("Bootstrapping cluster using v3 discovery.");
  const { findServiceMembers } = await import("../../network/discovery/service-members.ts");
  const { RegistryClient } = await import("../../network/discovery/registry-client.ts");
  const registry = new RegistryClient(discovery);
  try {
    const registration = {
      token,
      memberId: hexId(bootstrapMemberId([...peerUrls].sort(), token, sha1)),
      member: [...peerUrls]
        .sort()
        .map((url) => `${name}=${url}`)
        .join(),
    };
    const fields = { "discovery-endpoints": endpoints.join() };
    const found = await findServiceMembers(registry, registration, withFields(log, fields), sleep);
    return { ...config, initialCluster: parseInitialCluster(found), initialClusterToken: token };
  } finally {
    registry.close();
  }
}

/**
 * Returns the server name that all peer certificates must be valid for, or undefined if each is checked against its own
 * host. As in etcd, this is the SRV domain while a member bootstraps through DNS, unless --peer-trusted-ca-file is set.
 */
export function serverNameOf({ discovery, peerTls }: MemberConfig): string | undefined {
  return discovery?.kind === "srv" && peerTls.trustedCaFile === "" ? discovery.domain : undefined;
}

function withFields(log: Logger, common: LogFields): Logger {
  return {
    debug: (message, fields) => log.debug(message, { ...common, ...fields }),
    info: (message, fields) => log.info(message, { ...common, ...fields }),
    warn: (message, fields) => log.warn(message, { ...common, ...fields }),
    error: (message, fields) => log.error(message, { ...common, ...fields }),
  };
}
