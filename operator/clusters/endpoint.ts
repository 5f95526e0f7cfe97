// Builds the address, TLS settings and credentials for connecting to a member.

import { must } from "../../node/common/lib.ts";
import type { Endpoint } from "../member/port.ts";
import { clientPort, hostOf, hostPort, metricsPort } from "../model/names.ts";
import type { Observation, SourceFact } from "../model/observation.ts";
import { compactsNearQuota } from "../render/member-env.ts";

export type EndpointContext = Pick<Observation, "cluster" | "pods" | "access" | "logins" | "source">;

export function endpointOf(context: EndpointContext, name: string): Endpoint {
  const { cluster, pods, access, logins, source } = context;
  const url = source?.clientUrls[name];
  if (source !== undefined && url !== undefined) return sourceEndpointOf({ cluster, logins, source }, url);
  const pod = pods.find((one) => one.name === name);
  const address = must(pod?.address, "a member that is called has an address", { name });
  return {
    address: hostPort(address, clientPort),
    metricsAddress: hostPort(address, metricsPort),
    ...(compactsNearQuota(cluster) && { compactsNearQuota: true }),
    run: `${pod?.uid}/${pod?.restarts}`,
    ...(access === undefined || pod?.isPlaintext === true
      ? {}
      : { tls: { ...access, serverName: hostOf(cluster, name) } }),
    ...(logins.length === 0 ? {} : { logins }),
  };
}

/** Returns the endpoint for a client URL of the migration source. A bare Service name gets the cluster's namespace. */
export function sourceEndpointOf(
  {
    cluster,
    logins,
    source: { access },
  }: Pick<Observation, "cluster" | "logins"> & { readonly source: Pick<SourceFact, "access"> },
  url: string,
): Endpoint {
  const [, host = "", port] = /^https?:\/\/(.+):(\d+)$/.exec(url) ?? [];
  const isBare = !/[.:]/.test(host) && host !== "localhost";
  return {
    address: `${host}${isBare ? `.${cluster.metadata.namespace}.svc` : ""}:${port}`,
    ...(access === undefined ? {} : { tls: { ...access, serverName: host.replace(/^\[|\]$/g, "") } }),
    ...(logins.length === 0 ? {} : { logins }),
  };
}

/** Returns the endpoint of a member that has quorum, preferably the leader. It skips the member named `except`. */
export function quorumEndpoint(observation: Observation, except?: string): Endpoint {
  const participating = Object.entries(observation.probes)
    .map(([name, probe]) => ({ name, probe }))
    .filter(({ name, probe }) => probe.hasResponded && probe.isParticipating && name !== except)
    .toSorted((a, b) => leaderRank(b.probe) - leaderRank(a.probe));
  const best = must(participating[0], "a change of members is decided with a quorum in reach");
  return endpointOf(observation, best.name);
}

function leaderRank(probe: Observation["probes"][string] | undefined): number {
  return probe?.hasResponded === true && probe.leaderId === probe.memberId ? 1 : 0;
}
