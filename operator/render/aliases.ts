// Renders the Services of spec.services.aliases. A headless alias gets its host names from an EndpointSlice that the operator
// writes, because Kubernetes would only publish the Pods' own names.

import type { AliasStatus } from "../api/cluster-status.ts";
import { labels } from "../api/group.ts";
import type { Alias } from "../api/services-spec.ts";
import type * as k8s from "../lib/manifests.ts";
import { isInPhase, migrationOf } from "../model/migration.ts";
import { clientPort, ordinalNamesOf } from "../model/names.ts";
import type { Cluster } from "../model/objects.ts";
import type { Observation } from "../model/observation.ts";

export function sliceNameOf(service: string): string {
  return `${service}-etcdlike`;
}

/**
 * Returns the headless alias with which a migration proves that such host names resolve, before it removes a member.
 * They do not with a DNS server that ignores EndpointSlices, such as kube-dns.
 */
export function trialAliasOf(cluster: Cluster): Alias | undefined {
  const { services = [] } = migrationOf(cluster)?.takeOver ?? {};
  const isNeeded = cluster.spec.services.aliases?.some((one) => one.ordinals && services.includes(one.name));
  if (isNeeded !== true || !isInPhase(cluster, "Joining", "Paused")) return undefined;
  return {
    name: `${cluster.metadata.name}-trial`,
    port: clientPort,
    ordinals: { prefix: "trial", count: 1 },
  };
}

export function trialHostOf({ metadata }: Cluster): string {
  return `trial-0.${metadata.name}-trial.${metadata.namespace}.svc`;
}

export function aliasesOf(cluster: Cluster): readonly Alias[] {
  return (cluster.spec.services.aliases ?? []).concat(trialAliasOf(cluster) ?? []);
}

/** Whether the alias names a Service of the migration's source that the operator is yet to take over. */
export function awaitsHandOver({ cluster, objects }: Observation, { name }: Alias): boolean {
  const isNamed = migrationOf(cluster)?.takeOver?.services?.includes(name) === true;
  return isNamed && objects[`Service/${name}`]?.owner === "Other";
}

/** Returns the type, IPs and port of the alias Service, or the values last recorded in the status. */
export function aliasStatusOf(observation: Observation, alias: Alias): AliasStatus | undefined {
  const { name } = alias;
  const fact = observation.objects[`Service/${name}`];
  const { type = "ClusterIP", clusterIPs, ports = [] } = fact?.content.spec ?? {};
  const port = ports.find((one) => one.port === alias.port) ?? ports[0];
  if (clusterIPs === undefined || (fact?.owner !== "Ours" && !awaitsHandOver(observation, alias)))
    return observation.cluster.status?.aliases?.find((one) => one.name === name);
  return {
    name,
    type,
    clusterIPs,
    ...(port?.name && { portName: port.name }),
    ...(port?.nodePort && { nodePort: port.nodePort }),
  };
}

/** `members` is the selector of the cluster's Pods. */
export function aliasSpecOf(
  observation: Observation,
  alias: Alias,
  members: Readonly<Record<string, string>>,
): k8s.ServiceSpec {
  const { port, type, ordinals } = alias;
  // The port keeps its name, because Kubernetes assigns a new node port when the name changes.
  const { portName: name } = aliasStatusOf(observation, alias) ?? { portName: "client" };
  const ports = [{ ...(name && { name }), port, targetPort: "client", protocol: "TCP" }];
  if (ordinals === undefined) {
    return { ...(type && { type }), selector: { ...members, [labels.role]: "voter" }, ports };
  }
  // This selector matches no Pod. Without a selector, Kubernetes would keep the endpoints from before the takeover.
  return { clusterIP: "None", selector: { ...members, [labels.role]: "none" }, ports };
}

/** Returns the alias' EndpointSlice without its metadata, or undefined if the alias needs no EndpointSlice. */
export function sliceFieldsOf(
  observation: Observation,
  alias: Alias,
): Pick<k8s.EndpointSlice, "addressType" | "endpoints" | "ports"> | undefined {
  const { cluster, members, pods, objects, settings } = observation;
  const isShared = awaitsHandOver(observation, alias) && isInPhase(cluster, "Removing", "Securing");
  if (alias.ordinals === undefined || (objects[`Service/${alias.name}`]?.owner !== "Ours" && !isShared))
    return undefined;
  const voters = members
    .toSorted((a, b) => a.spec.slot - b.spec.slot)
    .flatMap(({ metadata, spec: { slot } }) => {
      const pod = pods.find(({ name }) => name === metadata.name);
      // The trial name also leads to a learner, so that DNS has it by the time of the check.
      const isEligible =
        (pod?.role === "voter" && !pod.isStandby) || alias.name === trialAliasOf(cluster)?.name;
      const serves = isEligible && pod?.isTerminating === false;
      return serves && pod.address !== undefined
        ? [{ slot, address: pod.address, isReady: pod.isReady }]
        : [];
    });
  const chosen = voters.some(({ isReady }) => isReady) ? voters.filter(({ isReady }) => isReady) : voters;
  // The source cluster's members still use these host names as peer URLs until they are removed.
  const inUse = (isShared ? (cluster.status?.migration?.members ?? []) : []).filter(
    ({ leftAt }) => leftAt === undefined,
  );
  const endpoints = ordinalNamesOf(cluster, alias).flatMap((hostname, ordinal) => {
    const voter = chosen.find(({ slot }) => slot === ordinal) ?? chosen[ordinal % chosen.length];
    const isTaken = inUse.some(({ peerUrls }) => peerUrls.some((url) => url.includes(`://${hostname}.`)));
    return voter === undefined || isTaken
      ? []
      : [{ hostname, addresses: [voter.address], conditions: { ready: true } }];
  });
  return {
    addressType: settings.isIpv6 === true ? "IPv6" : "IPv4",
    endpoints,
    ports: [
      { name: aliasStatusOf(observation, alias)?.portName ?? "client", port: clientPort, protocol: "TCP" },
    ],
  };
}
