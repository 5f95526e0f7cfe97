// Builds observations for tests: a healthy cluster named c with members c-0, c-1, ..., changed as a Situation describes.

import type { ClusterStatus } from "../../../api/cluster-status.ts";
import { schemaRevision } from "../../../api/group.ts";
import type { TrustRecord } from "../../../api/tls-status.ts";
import type { AuthState, PasswordFact } from "../../../model/accounts.ts";
import type { SecretFact } from "../../../model/certificates.ts";
import type { ExitReason } from "../../../model/exits.ts";
import { initialClusterOf, type Plane, peerUrlOf } from "../../../model/names.ts";
import type { Cluster, Defrag, Member, Role, User } from "../../../model/objects.ts";
import type {
  MemberListEntry,
  ObjectFact,
  Observation,
  Probe,
  VolumeFact,
} from "../../../model/observation.ts";
import type { Restore, Snapshot } from "../../../model/snapshot-objects.ts";
import { isAuto, planes } from "../../../model/tls-names.ts";
import type { ByPlane, Trust } from "../../../model/trust.ts";
import { objectKey, renderedObjects } from "../../../render/objects.ts";
import { templateHashOf } from "../../../render/pod.ts";
import { volumeRecordOf } from "../../bootstrap/decide/record.ts";
import { trustOf } from "../../tls/decide/trust.ts";

export interface Situation {
  /** The current and the desired number of members. */
  readonly replicas?: number;
  readonly members?: readonly string[];
  readonly spec?: object;
  readonly status?: { readonly [K in keyof ClusterStatus]?: ClusterStatus[K] | undefined };
  readonly leader?: string;
  readonly hasQuorum?: boolean;
  /** Members that do not respond. `unhealthySeconds` is how long the unhealthy members have been unhealthy. */
  readonly unreachable?: readonly string[];
  readonly unhealthySeconds?: number;
  readonly exits?: Readonly<Record<string, { readonly reason: ExitReason; readonly restarts: number }>>;
  /** Members whose Pods are unschedulable, with the scheduler's message. List them in `unreachable` too. */
  readonly unschedulable?: Readonly<Record<string, string>>;
  readonly withoutPod?: readonly string[];
  readonly learners?: readonly string[];
  readonly withoutVolume?: readonly string[];
  readonly outdated?: readonly string[];
  /** Members whose EtcdLikeMember the user deleted. */
  readonly deleted?: readonly string[];
  /** Members that report another cluster ID. */
  readonly foreign?: readonly string[];
  readonly foreignMembers?: readonly string[];
  readonly defrags?: readonly Defrag[];
  readonly snapshots?: readonly Snapshot[];
  readonly restores?: readonly Restore[];
  readonly alarms?: readonly { readonly memberId: string; readonly alarm: string }[];
  /** The size, size in use and quota of every database; defaults to 1, 1 and 0. */
  readonly sizes?: readonly [number, number, number];
  /** The commit index of each member; defaults to 100. */
  readonly raftIndexes?: Readonly<Record<string, number>>;
  /** The term and index of each member's last Raft log entry. Members that are not listed do not report it. */
  readonly lastLogs?: Readonly<Record<string, readonly [number, number]>>;
  /** Members that respond, but whose request for the last log position fails. */
  readonly withoutLastLog?: readonly string[];
  /** The etcdlike release of each member that reports one. */
  readonly releases?: Readonly<Record<string, string>>;
  /** The names of additional PVCs. */
  readonly volumes?: readonly string[];
  readonly unknownEntries?: readonly MemberListEntry[];
  readonly secrets?: readonly SecretFact[];
  /** The record of the trusted CAs of both planes. By default, it has the CAs that the Secrets list. */
  readonly trust?: Partial<TrustRecord>;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly users?: readonly User[];
  readonly roles?: readonly Role[];
  /** Keyed by `passwordKeyOf`. */
  readonly passwords?: Readonly<Record<string, PasswordFact>>;
  readonly auth?: AuthState;
  /** The KV hash of each member, by name. */
  readonly hashes?: Readonly<Record<string, string>>;
}

export const nowMs = Date.parse("2026-01-01T12:00:00Z");

const rotation = { renewBeforeSeconds: 30 * 86_400, caOverlapSeconds: 7 * 86_400 };
const noTls = {
  peer: { mode: "None", source: "Auto" },
  client: { mode: "None", source: "Auto" },
  rotation,
} as const;

/** Returns a spec.tls with these modes and operator-issued certificates. */
export function tlsOf(peer: "None" | "Mutual", client: "None" | "Server" | "Mutual", more: object = {}) {
  return {
    peer: { mode: peer, source: "Auto" },
    client: { mode: client, source: "Auto", ...more },
    rotation,
  } as const;
}
const boundVolume = {
  bound: { requestedBytes: 2 ** 30, capacityBytes: 2 ** 30, isFileSystemPending: false },
};

export function observationOf(situation: Situation): Observation {
  const count = situation.replicas ?? 3;
  const names = situation.members ?? Array.from({ length: count }, (_, slot) => `c-${slot}`);
  const cluster = clusterOf(situation, names);
  const unreachable = new Set([...(situation.unreachable ?? []), ...Object.keys(situation.exits ?? {})]);
  const leader = situation.leader ?? names.find((name) => !unreachable.has(name));
  const hasQuorum = situation.hasQuorum ?? names.length > 0;
  const entries = names.map((name, slot) => ({
    id: `a${slot}`,
    name,
    peerUrl: peerUrlOf(cluster, name),
    isLearner: situation.learners?.includes(name) === true,
  }));
  const running = names.filter((name) => situation.withoutPod?.includes(name) !== true);
  const [dbSizeBytes, dbInUseBytes, dbQuotaBytes] = situation.sizes ?? [1, 1, 0];
  const lastLogOf = (name: string) => {
    if (hasQuorum || situation.withoutLastLog?.includes(name) === true) return {};
    const [term = 1, index = situation.raftIndexes?.[name] ?? 100] = situation.lastLogs?.[name] ?? [];
    return { lastLog: { term, index } };
  };
  const probeOf = (name: string): Probe =>
    unreachable.has(name)
      ? { hasResponded: false, error: "connection refused" }
      : {
          hasResponded: true,
          clusterId: situation.foreign?.includes(name) === true ? "bad" : "c1",
          memberId: `a${names.indexOf(name)}`,
          leaderId: hasQuorum ? `a${names.indexOf(leader ?? "")}` : "0",
          isLearner: false,
          isParticipating: hasQuorum,
          raftIndex: situation.raftIndexes?.[name] ?? 100,
          ...lastLogOf(name),
          version: "3.6.0",
          ...(situation.releases?.[name] === undefined ? {} : { release: situation.releases[name] }),
          dbSizeBytes,
          dbInUseBytes,
          dbQuotaBytes,
        };
  const withoutTrust: Observation = {
    nowMs,
    holder: "operator",
    cluster,
    members: names.map((name, slot) => memberOf(situation, name, slot)),
    finalizedMemberNames: [],
    foreignMembers: situation.foreignMembers ?? [],
    defrags: situation.defrags ?? [],
    snapshots: situation.snapshots ?? [],
    restores: situation.restores ?? [],
    pods: [],
    volumes: [
      ...names
        .filter((name) => situation.withoutVolume?.includes(name) !== true)
        .map((name) => `data-${name}`),
      ...(situation.volumes ?? []),
    ].map((name) => ({
      name,
      isTerminating: false,
      isQuarantined: false,
      isLost: false,
      clusterId: "c1",
      ...boundVolume,
    })),
    probes: Object.fromEntries(running.map((name) => [name, probeOf(name)])),
    memberList: hasQuorum
      ? {
          clusterId: "c1",
          members: [...entries, ...(situation.unknownEntries ?? [])],
          alarms: situation.alarms ?? [],
        }
      : undefined,
    objects: {},
    secrets: situation.secrets ?? [],
    access: undefined,
    logins: [],
    users: situation.users ?? [],
    roles: situation.roles ?? [],
    passwords: new Map(Object.entries(situation.passwords ?? {})),
    auth: situation.auth,
    ...(situation.hashes === undefined ? {} : { hashes: new Map(Object.entries(situation.hashes)) }),
    settings: { memberImageRepository: "etcdlike", operator: "system/operator" },
    crdRevision: schemaRevision,
  };
  const observation = { ...withoutTrust, trust: trustsOf(withoutTrust, situation) };
  const voters = hasQuorum ? entries.length : 0;
  const record = volumeRecordOf(observation);
  const isRecorded = cluster.status?.clusterId !== undefined && cluster.status.operation?.type !== "Adopt";
  return {
    ...observation,
    volumes: observation.volumes.map((one) => ({
      ...one,
      ...(isRecorded && { record }),
      ...previousPodOf(observation, one.name),
    })),
    objects: objectsOf({ ...observation, pods: [] }, voters),
    pods: running.map((name) => {
      const exit = situation.exits?.[name];
      const unschedulable = situation.unschedulable?.[name];
      return {
        name,
        uid: `uid-${name}`,
        clusterUid: "uid",
        phase: "Running",
        isTerminating: false,
        isReady: !unreachable.has(name),
        ...(unschedulable === undefined
          ? { nodeName: `node-${name}`, address: `10.0.0.${names.indexOf(name)}` }
          : { unschedulable }),
        role: situation.learners?.includes(name) ? "learner" : "voter",
        caBundles: Object.fromEntries(
          Object.entries(observation.trust).map(([plane, { bundle }]) => [
            plane,
            { cas: bundle, isMounted: true },
          ]),
        ),
        templateHash: situation.outdated?.includes(name) === true ? "old" : templateHashOf(observation, name),
        initialClusterState: "existing",
        initialCluster: initialClusterOf(cluster, observation.memberList?.members ?? []),
        ...(exit === undefined ? {} : { exit: { code: 60, reason: exit.reason, message: "" } }),
        restarts: exit?.restarts ?? 0,
      };
    }),
  };
}

function previousPodOf(observation: Observation, volume: string): Pick<VolumeFact, "previousPod"> {
  const { metadata } = observation.members.find(({ spec }) => spec.volumeName === volume) ?? {};
  if (metadata === undefined) return {};
  const templateHash = templateHashOf(observation, metadata.name);
  return {
    previousPod: {
      memberUid: metadata.uid ?? "",
      templateHash,
      resources: {},
      spec: observation.cluster.spec,
    },
  };
}

function trustsOf(observation: Observation, situation: Situation): ByPlane<Trust> {
  const { cluster, secrets } = observation;
  const trustIn = (plane: Plane) => {
    const own = secrets.filter(({ name }) => name.includes("-peer-") === (plane === "peer"));
    const found = new Map(own.flatMap(({ cas }) => cas).map((ca) => [ca.fingerprint, ca]));
    const trust = {
      revision: 1,
      trusted: [...found.keys()],
      pending: [],
      unconfirmed: [],
      former: [],
      ...situation.trust,
    };
    const certificates = [{ plane: plane === "peer" ? "Peer" : "Client", source: "Auto", trust }] as const;
    return trustOf(
      {
        ...observation,
        cluster: { ...cluster, status: { ...cluster.status, certificates } },
        found,
        created: undefined,
      },
      plane,
    );
  };
  return Object.fromEntries(
    planes.filter((plane) => isAuto(cluster, plane)).map((plane) => [plane, trustIn(plane)]),
  );
}

/** Returns the objects as the operator would have created them. */
export function objectsOf(observation: Observation, voters: number): Observation["objects"] {
  return Object.fromEntries(
    renderedObjects(observation, voters).map(({ object, hash }) => {
      const key = objectKey(object);
      const content = object as ObjectFact["content"];
      return [key, { uid: `uid-of-${key}`, owner: "Ours" as const, hash, writtenAtMs: undefined, content }];
    }),
  );
}

function clusterOf(situation: Situation, names: readonly string[]): Cluster {
  const since = new Date(nowMs - (situation.unhealthySeconds ?? 0) * 1000).toISOString();
  const unreachable = [...(situation.unreachable ?? []), ...Object.keys(situation.exits ?? {})];
  const status = {
    clusterId: "c1",
    votingMembers: names.length,
    members: names.map((name) => ({
      name,
      health: unreachable.includes(name) ? ("Unreachable" as const) : ("Healthy" as const),
      since,
    })),
    ...situation.status,
  };
  return {
    metadata: {
      name: "c",
      namespace: "default",
      uid: "uid",
      generation: 1,
      ...(situation.annotations === undefined ? {} : { annotations: situation.annotations }),
    },
    spec: {
      replicas: situation.replicas ?? 3,
      version: "0.6.0",
      image: { pullPolicy: "IfNotPresent" },
      storage: { size: "1Gi", accessMode: "ReadWriteOnce", reclaimPolicy: "Retain" },
      template: { terminationGracePeriodSeconds: 30 },
      spread: { mode: "Preferred", topologyKeys: ["kubernetes.io/hostname"] },
      services: { client: { type: "ClusterIP" } },
      tls: noTls,
      options: {},
      updateStrategy: { type: "RollingMember" },
      healing: { replaceAfterSeconds: 900, maintenanceSeconds: 14_400, maxReplacementsPerHour: 2 },
      maintenance: {},
      monitoring: { scrape: "PodMonitor" },
      paused: false,
      progressDeadlineSeconds: 600,
      ...situation.spec,
    },
    status: Object.fromEntries(
      Object.entries(status).filter(([, value]) => value !== undefined),
    ) as ClusterStatus,
  };
}

function memberOf(situation: Situation, name: string, slot: number): Member {
  return {
    metadata: {
      name,
      namespace: "default",
      uid: `uid-of-${name}`,
      labels: { "etcdlike.io/cluster": "c" },
      ...(situation.deleted?.includes(name) === true ? { deletionTimestamp: "2026-01-01T11:59:00Z" } : {}),
    },
    spec: {
      clusterName: "c",
      clusterToken: "token",
      clusterId: "c1",
      slot,
      role: slot === 0 ? "Seed" : "Joiner",
      initialCluster: `${name}=http://${name}`,
      volumeName: `data-${name}`,
      storage: { size: "1Gi" },
    },
  };
}
