// Reads everything that a decision about one cluster needs into an Observation.

import { must } from "../../node/common/lib.ts";
import { kinds } from "../kube/objects.ts";
import type { Clock } from "../lib/clock.ts";
import type * as k8s from "../lib/manifests.ts";
import { definedOf } from "../model/defined.ts";
import { migrationOf } from "../model/migration.ts";
import type { Cluster } from "../model/objects.ts";
import type { Observation, Settings } from "../model/observation.ts";
import { readJwtKey } from "./accounts/jwt.ts";
import { observeAuth, observePasswords } from "./accounts/observe.ts";
import type { InstalledCrds } from "./crds.ts";
import { endpointOf } from "./endpoint.ts";
import { hasUnscheduledPods, listIfAllowed, readZones } from "./members/capacity.ts";
import { hashesOf, memberListOf, observeMembers, probeAll } from "./members/observe.ts";
import type { ReconcileMemory } from "./memory.ts";
import { observeSource, trialAddressesOf } from "./migration/observe.ts";
import { observeCopies } from "./migration/secret-copies.ts";
import { orphansOf } from "./objects/orphans.ts";
import { unlabelledObjects, unlabelledVolumes } from "./objects/unlabelled.ts";
import type { MemberPorts } from "./requests.ts";
import { brokenReferenceOf } from "./restore/observe.ts";
import type { SecretReader } from "./secret-reader.ts";
import { type ClusterState, objectFactOf } from "./state.ts";
import { volumesOf } from "./storage/observe.ts";
import { observeCertificates } from "./tls/observe.ts";

export interface ObservePorts extends MemberPorts {
  readonly clock: Clock;
  readonly holder: string;
  readonly settings: Settings;
  readonly memory: ReconcileMemory;
  readonly secrets: SecretReader;
  readonly crds: Pick<InstalledCrds, "read">;
  /** Returns the latest status of the cluster's archive, if it is known. */
  readonly archiveOf?: (cluster: Cluster) => Observation["archive"];
}

export async function observe(ports: ObservePorts, state: ClusterState): Promise<Observation> {
  const stored = must(state.cluster, "a cluster that is observed exists");
  // A spec change bypasses the cache, because the new spec may use a field from CRDs that were just upgraded.
  const { revision: crdRevision } = await ports.crds.read({
    isFresh: stored.metadata.generation !== stored.status?.observedGeneration,
  });
  const readSecret = async (name: string) =>
    state.secrets.find(({ metadata }) => metadata.name === name) ??
    ports.secrets.read(stored.metadata.namespace, name);
  const { cluster, outdatedCopies } = await observeCopies(stored, state.secrets, readSecret);
  const own = await observeMembers(ports.client, state, cluster);
  const { members, pods } = own;
  const volumes = [
    ...(await volumesOf(ports.client, state, cluster.metadata.namespace)),
    ...(await unlabelledVolumes(ports.client, state, members)),
  ];
  const tls = await observeCertificates(ports, state, { cluster, members, pods, volumes });
  const { passwords, logins, unlabelledSecrets } = await observePasswords(ports.secrets, state, cluster);
  const jwt = await readJwtKey(cluster, readSecret);
  const spec = migrationOf(cluster);
  const jwtKey = typeof jwt === "object" ? jwt : undefined;
  const observed = spec && (await observeSource(ports, { cluster, spec, logins, pods: state.pods, jwtKey }));
  const context = { cluster, pods, access: tls.access, logins, ...(observed && { source: observed.source }) };
  const results = await probeAll(ports.members, context, members, observed?.results ?? []);
  const participating = results.find(([, { memberList }]) => memberList !== undefined)?.[0];
  const { defrags, snapshots, restores, users, roles } = state;
  return withFurtherFacts(ports, {
    ...own,
    ...tls,
    ...context,
    defrags,
    snapshots,
    restores,
    users,
    roles,
    passwords,
    volumes,
    crdRevision,
    outdatedCopies,
    nowMs: ports.clock.wallMs(),
    holder: ports.holder,
    settings: ports.settings,
    storedCluster: stored,
    orphans: orphansOf(cluster, state, volumes).filter(
      ({ kind, name }) => kind !== kinds.secret.kind || !tls.disownedSecrets.some((one) => one.name === name),
    ),
    unlabelledSecrets,
    archive: ports.archiveOf?.(cluster),
    probes: Object.fromEntries(results.map(([name, result]) => [name, result.probe])),
    memberList: memberListOf(
      results.map(([, result]) => result),
      cluster.status?.clusterId,
    ),
    objects: Object.fromEntries(
      state.others.map((object) => [`${object.kind}/${object.metadata.name}`, objectFactOf(object, cluster)]),
    ),
    ...(typeof jwt === "string" && { jwtProblem: jwt }),
    ...(await observeAuth(
      ports.members,
      state,
      cluster,
      participating === undefined ? undefined : endpointOf(context, participating),
    )),
    zones: await readZones(ports.client, cluster, members),
    rejections: ports.memory.rejectionsOf(cluster),
  });
}

/** Adds the facts that are only read if the observation so far calls for them. */
async function withFurtherFacts(ports: ObservePorts, observation: Observation): Promise<Observation> {
  const { cluster, rejections = [], pods } = observation;
  const needsQuotas =
    rejections.some(({ reason }) => reason === "QuotaExceeded") ||
    pods.some(({ rejectedUpdate }) => rejectedUpdate?.quotaHash !== undefined);
  const { type, makesRoom } = cluster.status?.operation ?? {};
  const mayFreeCapacity = needsQuotas && type === "Replace" && makesRoom !== true;
  return {
    ...observation,
    ...definedOf({
      hashes: await hashesOf(ports, observation),
      brokenReference: await brokenReferenceOf(ports.client, observation),
      trialAddresses: await trialAddressesOf(ports, observation),
      nodes: await ports.memory.nodes.read(ports.client, observation),
      quotas: needsQuotas
        ? await listIfAllowed<k8s.StoredQuota>(ports.client, kinds.quota, cluster)
        : undefined,
      hasUnscheduledPods: mayFreeCapacity ? await hasUnscheduledPods(ports.client) : undefined,
      unhealthyAtMs: ports.memory.unhealthyAtMsOf(cluster),
    }),
    objects: { ...observation.objects, ...(await unlabelledObjects(ports.client, observation)) },
  };
}
