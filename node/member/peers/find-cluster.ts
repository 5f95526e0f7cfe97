// Finds the members of a new cluster where the configuration says only how to find them.

import { setTimeout as sleep } from "node:timers/promises";
import { type MemberConfig, parseInitialCluster } from "../../config/member-config.ts";
import { bootstrapMemberId } from "../../core/membership/identity.ts";
import { hexId } from "../../lib/ids.ts";
import type { LogFields, Logger } from "../../lib/log.ts";
import { sha1 } from "../../lib/sha1.ts";

/**
 * Returns the configuration with the members that were found. Rejects when there are none, or no place for this one.
 * With the discovery service, the token is also what tells the new cluster from others.
 */
export async function findCluster(config: MemberConfig, log: Logger): Promise<MemberConfig> {
  const { discovery, name, initialAdvertisePeerUrls: peerUrls } = config;
  if (discovery === undefined) return config;
  if (discovery.kind === "srv") {
    const { findSrvMembers } = await import("../../network/discovery/srv-members.ts");
    const found = await findSrvMembers(discovery, { name, peerUrls }, log);
    return { ...config, initialCluster: parseInitialCluster(found) };
  }
  // A member that joins a running cluster has nothing to find there: the service knows only those that began it.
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
    const fields = { "discovery-token": token, "discovery-endpoints": endpoints.join() };
    const found = await findServiceMembers(registry, registration, withFields(log, fields), sleep);
    return { ...config, initialCluster: parseInitialCluster(found), initialClusterToken: token };
  } finally {
    registry.close();
  }
}

/**
 * Returns the name that the certificates of all members have to be valid for, or undefined when each has its own. As
 * in etcd, this is so while a member begins whose cluster stands in DNS, unless its peers have an authority of their
 * own.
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
