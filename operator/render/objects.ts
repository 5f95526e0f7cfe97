// Renders a cluster's Services, EndpointSlices, PodDisruptionBudget and NetworkPolicy.

import type { ClientAccess } from "../api/cluster-spec.ts";
import { annotations, clusterLabels, group, labels } from "../api/group.ts";
import type { Alias } from "../api/services-spec.ts";
import type * as k8s from "../lib/manifests.ts";
import { clientAccessOf } from "../model/client-access.ts";
import { migrationOf, migrationPort } from "../model/migration.ts";
import { clientPort, clientServiceName, metricsPort, peerPort, peerServiceName } from "../model/names.ts";
import type { Cluster } from "../model/objects.ts";
import type { Observation } from "../model/observation.ts";
import { ownerOf } from "../model/owner.ts";
import { quorumOf } from "../model/quorum.ts";
import { hasTls } from "../model/tls-names.ts";
import { hasEarlyClientCa } from "../model/trust.ts";
import { aliasesOf, aliasSpecOf, awaitsHandOver, sliceFieldsOf, sliceNameOf } from "./aliases.ts";
import { hashOf } from "./hash.ts";

/** The ports on which Linkerd and Istio in ambient mode deliver all traffic to a Pod. */
const meshTunnelPorts = [4143, 15_008];

export interface RenderedObject {
  readonly object: k8s.AppliedObject;
  readonly hash: string;
}

/** Returns KIND/NAME, which identifies an object in observations and decisions. */
export function objectKey({ kind, metadata }: k8s.AppliedObject): string {
  return `${kind}/${metadata.name}`;
}

function objectsOf(observation: Observation, voters: number): readonly k8s.AppliedObject[] {
  return [
    peerService(observation),
    clientService(observation),
    disruptionBudget(observation, voters),
    networkPolicy(observation),
    ...aliasesOf(observation.cluster).flatMap((alias) => aliasObjectsOf(observation, alias)),
  ];
}

/** Returns the kind and name of each object that the cluster needs. */
export function objectRefsOf(
  observation: Observation,
): readonly { readonly kind: string; readonly name: string }[] {
  const headless = aliasesOf(observation.cluster).filter(({ ordinals }) => ordinals !== undefined);
  const keys = [
    ...objectsOf(observation, 0).map(objectKey),
    ...headless.map(({ name }) => `EndpointSlice/${sliceNameOf(name)}`),
  ];
  return [...new Set(keys)].map((key) => {
    const [kind = "", name = ""] = key.split("/");
    return { kind, name };
  });
}

export function renderedObjects(observation: Observation, voters: number): readonly RenderedObject[] {
  return objectsOf(observation, voters).map((object) => {
    const hash = hashOf(object);
    const { metadata } = object;
    const annotationSet = { ...metadata.annotations, [annotations.templateHash]: hash };
    return { hash, object: { ...object, metadata: { ...metadata, annotations: annotationSet } } };
  });
}

/**
 * Returns the minimal object that reserves the name. The rest is set by server-side apply, because fields that are set at
 * creation get another field manager and would never be pruned.
 */
export function minimalObjectOf(object: k8s.AppliedObject, { withLabels = false } = {}) {
  // The lists of an EndpointSlice are replaced as a whole.
  if (object.kind === "EndpointSlice") return object;
  const { apiVersion, kind } = object;
  const { name, namespace, ownerReferences, labels } = object.metadata;
  const metadata = { name, namespace, ownerReferences, ...(withLabels && { labels }) };
  // A headless Service without a selector would default to dual-stack. Selectors are replaced as a whole.
  const kept = Object.entries(object.spec).filter(([field]) =>
    ["clusterIP", "selector", "ports", "podSelector"].includes(field),
  );
  return { apiVersion, kind, metadata, spec: Object.fromEntries(kept) };
}

export function peerServiceKey(cluster: Cluster): string {
  return `Service/${peerServiceName(cluster)}`;
}

function metadataOf(
  { cluster }: Observation,
  name: string,
  extra: Pick<k8s.ObjectMeta, "labels" | "annotations"> = {},
): k8s.ObjectMeta {
  const { namespace } = cluster.metadata;
  return {
    name,
    namespace,
    labels: { ...cluster.spec.objectLabels, ...extra.labels, ...clusterLabels(cluster.metadata.name) },
    ...(extra.annotations && { annotations: extra.annotations }),
    ownerReferences: [ownerOf(cluster)],
  };
}

/**
 * Selects this cluster's Pods by UID, to exclude those of a previous cluster with the same name. The UID is only used
 * once all adopted Pods have it in their label, so that no Service loses its endpoints.
 */
function selectorOf({ cluster, members, pods }: Observation): Readonly<Record<string, string>> {
  const { name, uid } = cluster.metadata;
  const isLabelled = pods
    .filter((pod) => members.some(({ metadata }) => metadata.name === pod.name))
    .every((pod) => pod.clusterUid === uid);
  return { [labels.cluster]: name, ...(isLabelled ? { [labels.clusterUid]: uid } : {}) };
}

/** The headless Service gives members their DNS names. They must find each other before they are ready. */
function peerService(observation: Observation): k8s.Service {
  const { cluster } = observation;
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: metadataOf(observation, peerServiceName(cluster)),
    spec: {
      clusterIP: "None",
      publishNotReadyAddresses: true,
      selector: selectorOf(observation),
      ports: [
        { name: "client", port: clientPort, targetPort: "client", protocol: "TCP" },
        { name: "peer", port: peerPort, targetPort: "peer", protocol: "TCP" },
      ],
    },
  };
}

function clientService(observation: Observation): k8s.Service {
  const { cluster } = observation;
  const { client } = cluster.spec.services;
  const { type, labels: _labels, annotations: _annotations, ...more } = client;
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: metadataOf(observation, clientServiceName(cluster), client),
    spec: {
      type,
      ...more,
      selector: { ...selectorOf(observation), [labels.role]: "voter" },
      ports: [{ name: "client", port: clientPort, targetPort: "client", protocol: "TCP" }],
    },
  };
}

function aliasObjectsOf(observation: Observation, alias: Alias): readonly k8s.AppliedObject[] {
  const fields = sliceFieldsOf(observation, alias);
  const services = awaitsHandOver(observation, alias) ? [] : [aliasServiceOf(observation, alias)];
  if (fields === undefined) return services;
  const labelSet = {
    "kubernetes.io/service-name": alias.name,
    "endpointslice.kubernetes.io/managed-by": group,
  };
  const metadata = metadataOf(observation, sliceNameOf(alias.name), { labels: labelSet });
  return [...services, { apiVersion: "discovery.k8s.io/v1", kind: "EndpointSlice", metadata, ...fields }];
}

export function aliasServiceOf(observation: Observation, alias: Alias): k8s.Service {
  const extra = {
    labels: alias.labels ?? {},
    annotations: { ...alias.annotations, [annotations.alias]: "true" },
  };
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: metadataOf(observation, alias.name, extra),
    spec: aliasSpecOf(observation, alias, selectorOf(observation)),
  };
}

/** Names a PDB or NetworkPolicy CLUSTER-etcdlike, to avoid clashes. One that is already named CLUSTER keeps its name. */
function policyNameOf({ cluster, objects }: Observation, kind: string): string {
  const { name } = cluster.metadata;
  return objects[`${kind}/${name}`]?.owner === "Ours" ? name : newPolicyNameOf(cluster);
}

function newPolicyNameOf({ metadata }: Cluster): string {
  return `${metadata.name}-etcdlike`;
}

/** Returns the names of the cluster's objects of one kind. `found` lists the existing objects of that kind. */
export function objectNamesOf(cluster: Cluster, kind: string, found: readonly string[]): readonly string[] {
  const aliases = aliasesOf(cluster).map(({ name }) => name);
  if (kind === "Service") return [peerServiceName(cluster), clientServiceName(cluster), ...aliases];
  const name = newPolicyNameOf(cluster);
  return [found.includes(name) ? name : cluster.metadata.name];
}

/**
 * Evictions must leave a quorum of the current or the desired voters, whichever number is larger. Kubernetes evicts a Pod that is not
 * Ready only while the budget is met, so while there is one, only the current voters count.
 */
function disruptionBudget(observation: Observation, voters: number): k8s.PodDisruptionBudget {
  const { cluster, pods } = observation;
  const known = voters > 0 ? voters : (cluster.status?.votingMembers ?? 0);
  const isOneDown = voters > 1 && pods.some(({ role, isReady }) => role === "voter" && !isReady);
  const members = isOneDown ? known : Math.max(known, cluster.spec.replicas);
  return {
    apiVersion: "policy/v1",
    kind: "PodDisruptionBudget",
    metadata: metadataOf(observation, policyNameOf(observation, "PodDisruptionBudget")),
    spec: {
      // A single-member cluster must allow eviction, or its node could never be drained.
      minAvailable: members === 1 ? 0 : quorumOf(members),
      selector: mayHaveStandby(observation)
        ? {
            matchLabels: selectorOf(observation),
            matchExpressions: [{ key: labels.role, operator: "In", values: ["voter", "standby"] }],
          }
        : { matchLabels: { ...selectorOf(observation), [labels.role]: "voter" } },
      // A budget of 0 never counts as met. With several voters, a loss of quorum makes the survivors not Ready too.
      unhealthyPodEvictionPolicy: (known || members) === 1 ? "AlwaysAllow" : "IfHealthyBudget",
    },
  };
}

/** It is true before a Pod gets the label, so the PodDisruptionBudget covers every voter at all times. */
function mayHaveStandby({ pods, secrets, trust }: Observation): boolean {
  return hasEarlyClientCa(trust, secrets) || pods.some(({ isStandby }) => isStandby);
}

/** Returns the peers that spec.access allows, plus the operator and the snapshot Jobs. */
function clientsOf(
  { settings }: Observation,
  { from, peers = [] }: ClientAccess,
): readonly k8s.NetworkPolicyPeer[] {
  if (from === "OwnNamespace") return [{ podSelector: {} }, operatorPeer(settings)];
  const jobs = { podSelector: { matchExpressions: [{ key: labels.snapshot, operator: "Exists" }] } };
  return [...peers, operatorPeer(settings), jobs];
}

/** Selects the operator's Pods by the labels that the chart gives them. */
function operatorPeer({ operator }: Observation["settings"]): k8s.NetworkPolicyPeer {
  const [namespace = ""] = operator.split("/");
  return {
    namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": namespace } },
    podSelector: { matchLabels: { "app.kubernetes.io/component": "operator" } },
  };
}

/** Ports are numbers, because OVN-Kubernetes, OpenShift's network plugin, reads a named port as all ports. */
function ruleOf(from: readonly k8s.NetworkPolicyPeer[] | undefined, ...ports: readonly number[]) {
  return { ...(from && { from }), ports: ports.map((port) => ({ port, protocol: "TCP" })) };
}

/** Only members may connect to the peer port, which protects peer traffic even without TLS. */
function networkPolicy(observation: Observation): k8s.NetworkPolicy {
  const { cluster, settings } = observation;
  const members = { podSelector: { matchLabels: selectorOf(observation) } };
  const access = clientAccessOf(observation);
  // NetworkPolicies are additive, so the policy is disabled by selecting no Pod.
  const noPods = { matchLabels: { ...selectorOf(observation), [labels.role]: "none" } };
  const clients = access.from === "Anywhere" ? undefined : clientsOf(observation, access);
  const everyone = clients && [members, ...clients];
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: metadataOf(observation, policyNameOf(observation, "NetworkPolicy")),
    spec: {
      podSelector: access.from === "Unmanaged" ? noPods : members.podSelector,
      policyTypes: ["Ingress"],
      ingress: [
        ruleOf(clients, clientPort),
        ruleOf(undefined, metricsPort),
        ruleOf([members], peerPort),
        // A tunnel leads to every port, so clients may only use it if TLS keeps them from the peer port.
        ruleOf(hasTls(cluster, "peer") ? everyone : [members, operatorPeer(settings)], ...meshTunnelPorts),
        // The migration port is open to all allowed clients, since the source cluster's members may be among them.
        ...(migrationOf(cluster) === undefined ? [] : [ruleOf(everyone, migrationPort)]),
      ],
    },
  };
}
