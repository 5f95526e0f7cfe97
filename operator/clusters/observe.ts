// Reads everything that a decision about one cluster needs into an Observation.

import { memberFinalizer, takeoverRevision } from "../api/group.ts";
import type { KubeClient } from "../kube/client.ts";
import { type KubeObject, kinds } from "../kube/objects.ts";
import { findBrokenReference } from "../kube/references.ts";
import { lastWarningOf } from "../kube/warnings.ts";
import { must } from "../lib/assert.ts";
import type { Clock } from "../lib/clock.ts";
import { type Endpoint, MemberError, type Members, type ProbeResult } from "../member/port.ts";
import { bindingType } from "../model/bindings.ts";
import { definedOf } from "../model/defined.ts";
import { migrationOf } from "../model/migration.ts";
import type { Cluster, Member } from "../model/objects.ts";
import type { MemberList, Observation, PodFact, Probe, Settings, VolumeFact } from "../model/observation.ts";
import { isOwnedBy } from "../model/owner.ts";
import type { BrokenReference } from "../model/references.ts";
import { hasTls, operatorSecretNameOf } from "../model/tls-names.ts";
import { trialAliasOf, trialHostOf } from "../render/aliases.ts";
import { referencesOf } from "../render/artifact.ts";
import { bindingsOf } from "./accounts/bindings.ts";
import { readJwtKey } from "./accounts/jwt.ts";
import { loginSecretType, readPasswords } from "./accounts/passwords.ts";
import type { CrdRevision } from "./crds.ts";
import { type EndpointContext, endpointOf } from "./endpoint.ts";
import { readZones } from "./members/zones.ts";
import type { ReconcileMemory } from "./memory.ts";
import { type ObservedSource, observeSource } from "./migration/observe.ts";
import { observeCopies, originalNameOf } from "./migration/secret-copies.ts";
import { orphansOf } from "./objects/orphans.ts";
import {
  hasLostLabel,
  unlabelledCas,
  unlabelledObjects,
  unlabelledPods,
  unlabelledVolumes,
} from "./objects/unlabelled.ts";
import type { SecretReader } from "./secret-reader.ts";
import { type ClusterState, objectFactOf, podFactOf, volumeFactOf } from "./state.ts";
import { accessOf, type Secret, secretFactOf, userSecretFactOf, userSecretNamesOf } from "./tls/secrets.ts";

export interface ObservePorts {
  readonly client: KubeClient;
  readonly members: Members;
  readonly clock: Clock;
  readonly holder: string;
  readonly settings: Settings;
  readonly memory: ReconcileMemory;
  readonly secrets: SecretReader;
  readonly crdRevision: Pick<CrdRevision, "read">;
  /** Returns the latest status of the cluster's archive, if it is known. */
  readonly archiveOf?: (cluster: Cluster) => Observation["archive"];
}

export async function observe(ports: ObservePorts, state: ClusterState): Promise<Observation> {
  const stored = must(state.cluster, "a cluster that is observed exists");
  // A spec change bypasses the cache, because the new spec may use a field from CRDs that were just upgraded.
  const crdRevision = await ports.crdRevision.read({
    isFresh: stored.metadata.generation !== stored.status?.observedGeneration,
  });
  const readSecret = async (name: string) =>
    state.secrets.find(({ metadata }) => metadata.name === name) ??
    ports.secrets.read(stored.metadata.namespace, name);
  const { cluster, outdatedCopies } =
    (crdRevision ?? takeoverRevision) < takeoverRevision
      ? { cluster: stored, outdatedCopies: [] }
      : await observeCopies(stored, state.secrets, readSecret);
  const ownedByUs = (member: Member) => isOwnedBy(member, cluster.metadata.uid);
  const own = state.members.filter(ownedByUs);
  const members = own.filter((one) => !isFinalized(one));
  const names = new Set(members.map((member) => member.metadata.name));
  const pods = [
    ...state.pods.filter(isMemberPod).map(podFactOf),
    ...(await unlabelledPods(ports.client, state, members)),
  ];
  for (const { metadata } of state.secrets) ports.secrets.forget(cluster.metadata.namespace, metadata.name);
  const cas = await unlabelledCas(ports.secrets, state, cluster);
  const owned = [...state.secrets, ...cas].filter(isOwnedByAny([cluster, ...members, ...state.users]));
  const issued = owned.filter(
    (one) => one.type !== loginSecretType && one.type !== bindingType && originalNameOf(one) === undefined,
  );
  const unlabelledSecrets = cas.map(({ metadata }) => metadata.name);
  const given = await userSecrets(ports, cluster);
  const secrets = [...issued, ...given];
  const access = accessOf(cluster, secrets);
  const { users, roles, accountsObstacle } = state;
  const { passwords, logins } = await readPasswords(
    cluster,
    users,
    async ({ secret: name, isGenerated, owner }) => {
      const copy = state.secrets.find(({ metadata }) => metadata.name === name);
      if (copy !== undefined) return copy;
      const found = await ports.secrets.read(cluster.metadata.namespace, name);
      if (isGenerated && found !== undefined && hasLostLabel(found, owner ?? cluster))
        unlabelledSecrets.push(name);
      return found;
    },
  );
  const reachable = pods.filter(
    (pod) => pod.address !== undefined && !isTerminated(pod.phase) && names.has(pod.name),
  );
  const jwt = await readJwtKey(cluster, readSecret);
  const spec = migrationOf(cluster);
  const jwtKey = typeof jwt === "object" ? jwt : undefined;
  const observed = spec && (await observeSource(ports, { cluster, spec, logins, pods: state.pods, jwtKey }));
  const context = { cluster, pods, access, logins, ...(observed && { source: observed.source }) };
  const results = await probeAll(ports.members, context, reachable, observed?.results ?? []);
  const obstacle =
    spec === undefined
      ? accountsObstacle
      : "users and roles are left unchanged until the migration is completed";
  const probes: Record<string, Probe> = Object.fromEntries(
    results.map(([name, result]) => [name, result.probe]),
  );
  const hasAccounts =
    cluster.spec.auth !== undefined ||
    cluster.status?.accounts !== undefined ||
    users.length + roles.length > 0;
  const participating = results.find(([, { memberList }]) => memberList !== undefined)?.[0];
  const volumes = [
    ...(await volumesOf(ports, state, cluster.metadata.namespace)),
    ...(await unlabelledVolumes(ports.client, state, members)),
  ];
  const facts = [...issued.map(secretFactOf), ...given.map((secret) => userSecretFactOf(secret, cluster))];
  const observation: Observation = {
    nowMs: ports.clock.wallMs(),
    holder: ports.holder,
    cluster,
    members,
    finalizedMemberNames: own.filter(isFinalized).map((one) => one.metadata.name),
    foreignMembers: state.members.filter((one) => !ownedByUs(one)).map((one) => one.metadata.name),
    orphans: orphansOf(cluster, state, volumes),
    unlabelledSecrets,
    defrags: state.defrags,
    snapshots: state.snapshots,
    restores: state.restores,
    archive: ports.archiveOf?.(cluster),
    pods,
    volumes,
    probes,
    memberList: memberListOf(
      results.map(([, result]) => result),
      cluster.status?.clusterId,
    ),
    objects: Object.fromEntries(
      state.others.map((object) => [`${object.kind}/${object.metadata.name}`, objectFactOf(object, cluster)]),
    ),
    secrets: facts,
    bindings: bindingsOf(
      [...owned.filter(({ type }) => type === bindingType), ...(state.deliveries ?? [])],
      secrets.filter((_, i) => facts[i]?.problem === undefined),
    ),
    access,
    logins,
    users,
    roles,
    passwords,
    ...(observed && { source: observed.source }),
    ...(typeof jwt === "string" && { jwtProblem: jwt }),
    ...(obstacle !== undefined
      ? { auth: undefined, authError: obstacle }
      : hasAccounts && participating !== undefined
        ? await authOf(ports, endpointOf(context, participating))
        : { auth: undefined }),
    zones: await readZones(ports.client, cluster),
    settings: ports.settings,
    crdRevision,
    outdatedCopies,
  };
  const hashes = await hashesOf(ports, observation);
  const brokenReference = await brokenReferenceOf(ports, observation);
  // A lookup before the name is published would be cached as negative.
  const isOnTrial = trialAliasOf(cluster) !== undefined && pods.some(({ role }) => role !== undefined);
  const trialAddresses = isOnTrial ? await ports.members.resolve(trialHostOf(cluster)) : undefined;
  return {
    ...observation,
    ...definedOf({ hashes, brokenReference, trialAddresses }),
    rejections: ports.memory.rejectionsOf(cluster),
    objects: { ...observation.objects, ...(await unlabelledObjects(ports.client, observation)) },
  };
}

/** Probes all members concurrently. A learner requires a token but issues none, so it is probed again with a voter's token. */
async function probeAll(
  members: Members,
  context: EndpointContext,
  pods: readonly PodFact[],
  sourceResults: ObservedSource["results"],
): Promise<readonly (readonly [string, ProbeResult])[]> {
  const { cluster, access } = context;
  const own = await Promise.all(
    pods.map(async ({ name, isPlaintext }) => {
      const isLockedOut = access === undefined && hasTls(cluster, "client") && isPlaintext !== true;
      return [
        name,
        isLockedOut ? missingCertResult(cluster) : await members.probeMember(endpointOf(context, name)),
      ] as const;
    }),
  );
  const results = [...own, ...sourceResults];
  const [voter] =
    results.find(
      ([, { memberList }]) => memberList !== undefined && memberList.clusterId === cluster.status?.clusterId,
    ) ?? [];
  if (voter === undefined) return results;
  return Promise.all(
    results.map(async ([name, result]) => {
      if (result.probe.hasResponded || result.probe.needsVoter !== true) return [name, result] as const;
      return [
        name,
        await members.probeMember({ ...endpointOf(context, name), loginAt: endpointOf(context, voter) }),
      ] as const;
    }),
  );
}

async function volumesOf(
  { client }: ObservePorts,
  state: ClusterState,
  namespace: string,
): Promise<readonly VolumeFact[]> {
  const pvcs = state.volumes.filter((pvc) => volumeFactOf(pvc).member !== undefined);
  return Promise.all(
    pvcs.map(async (pvc) => {
      const volume = volumeFactOf(pvc);
      if (volume.bound !== undefined || volume.isTerminating || volume.isLost) return volume;
      // The UID excludes the Events of an earlier PVC with the same name.
      const { name, uid = "" } = pvc.metadata;
      const message = await lastWarningOf(client, kinds.pvc, { namespace, name, uid });
      return message === undefined ? volume : { ...volume, problem: { reason: "VolumeNotBound", message } };
    }),
  );
}

/** Returns the missing Secret or PVC that keeps the first member from restoring its snapshot. */
async function brokenReferenceOf(
  { client }: ObservePorts,
  { cluster, members, pods }: Observation,
): Promise<BrokenReference | undefined> {
  const seed = members.find(({ metadata, spec }) => {
    const isStarted = pods.some(({ name }) => name === metadata.name);
    return spec.restoreFrom?.source !== undefined && spec.clusterId === undefined && !isStarted;
  });
  const { source, identitySecretRef } = seed?.spec.restoreFrom ?? {};
  if (source === undefined) return undefined;
  return findBrokenReference(client, cluster.metadata.namespace, referencesOf(source, identitySecretRef));
}

/** Whether the operator has finished deleting the member, and only other controllers' finalizers keep its object. */
function isFinalized({ metadata: { deletionTimestamp, finalizers = [] } }: Member): boolean {
  return deletionTimestamp !== undefined && finalizers.length > 0 && !finalizers.includes(memberFinalizer);
}

/** Whether an EtcdLikeMember owns the Pod. The cluster label is not enough, as application Pods may carry it too. */
function isMemberPod({ metadata }: KubeObject): boolean {
  return metadata.ownerReferences?.some(({ kind }) => kind === kinds.member.kind) === true;
}

/** Returns a filter for Secrets that one of the objects owns. It excludes those of a deleted cluster with this name. */
function isOwnedByAny(objects: readonly KubeObject[]): (secret: Secret) => boolean {
  const owners = new Set(objects.map(({ metadata }) => metadata.uid));
  return ({ metadata }) => metadata.ownerReferences?.some(({ uid }) => owners.has(uid)) === true;
}

async function userSecrets(ports: ObservePorts, cluster: Cluster): Promise<readonly Secret[]> {
  const names = userSecretNamesOf(cluster);
  const found = await Promise.all(names.map((name) => ports.secrets.read(cluster.metadata.namespace, name)));
  return found.filter((secret) => secret !== undefined);
}

/** Returns the voters' KV hashes, but only while a CORRUPT alarm is active, because hashing reads the whole database. */
async function hashesOf({ members }: ObservePorts, observation: Observation): Promise<Observation["hashes"]> {
  const { memberList, probes } = observation;
  if (memberList?.alarms.some(({ alarm }) => alarm === "CORRUPT") !== true) return undefined;
  const names = Object.entries(probes)
    .filter(([, probe]) => probe.hasResponded && !probe.isLearner)
    .map(([name]) => name);
  const found = await Promise.all(
    names.map(async (name) => [name, await members.hashKv(endpointOf(observation, name))] as const),
  );
  return new Map(found.flatMap(([name, hash]) => (hash === undefined ? [] : [[name, hash] as const])));
}

/** Returns the KV hashes of all responding members. They are cached until the members, goal or phase change. */
export function compareMembers(
  { members }: ObservePorts,
  observation: Observation,
): Promise<Observation["comparison"]> {
  const { cluster, probes } = observation;
  const names = Object.keys(probes).filter((name) => probes[name]?.hasResponded === true);
  const voter = names.find((name) => probes[name]?.hasResponded === true && probes[name].isParticipating);
  const loginAt = endpointOf(observation, must(voter, "members are compared with a quorum in reach"));
  const key = [
    cluster.metadata.uid,
    cluster.status?.migration?.since,
    migrationOf(cluster)?.goal,
    ...names,
  ].join();
  return members.hashAll(
    key,
    new Map(names.map((name) => [name, { ...endpointOf(observation, name), loginAt }])),
  );
}

async function authOf(
  { members }: ObservePorts,
  at: Endpoint,
): Promise<Pick<Observation, "auth" | "authError">> {
  try {
    return { auth: await members.readAuth(at) };
  } catch (error) {
    if (!(error instanceof MemberError)) throw error;
    return { auth: undefined, authError: error.text };
  }
}

function missingCertResult(cluster: Cluster): ProbeResult {
  const error = `the operator has no client certificate to connect with: see Secret ${operatorSecretNameOf(cluster)}`;
  return { probe: { hasResponded: false, error } };
}

function isTerminated(phase: string): boolean {
  return phase === "Failed" || phase === "Succeeded";
}

/** Returns the member list of this cluster. No member's list is trusted until the cluster ID is recorded. */
function memberListOf(
  results: readonly ProbeResult[],
  clusterId: string | undefined,
): MemberList | undefined {
  // Each member reports alarms in its own status, so the alarms of all members are merged.
  const own = results.flatMap(({ memberList }) =>
    memberList !== undefined && memberList.clusterId === clusterId ? [memberList] : [],
  );
  const [first] = own;
  if (first === undefined) return undefined;
  const alarms = own.flatMap((memberList) => memberList.alarms);
  const distinct = [...new Map(alarms.map((one) => [`${one.memberId} ${one.alarm}`, one])).values()];
  return { ...first, alarms: distinct };
}
