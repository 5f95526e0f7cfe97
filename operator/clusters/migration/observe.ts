// Observes the migration source: its members, its StatefulSet, and the Pod that checks the peer connections.

import type { KeyObject } from "node:crypto";
import { must } from "../../../node/common/lib.ts";
import { annotations } from "../../api/group.ts";
import type { MigrationSpec } from "../../api/migration-spec.ts";
import { sourceMembersMax } from "../../api/migration-status.ts";
import { isStatus, type KubeClient } from "../../kube/client.ts";
import { kinds, resourcePath } from "../../kube/objects.ts";
import type * as k8s from "../../lib/manifests.ts";
import { MemberError, type Members, type ProbeResult } from "../../member/port.ts";
import { checkPodNameOf, isEndpointUrl, migrationOf, sourceEntriesOf } from "../../model/migration.ts";
import { externalMemberNameOf } from "../../model/names.ts";
import type { Cluster } from "../../model/objects.ts";
import type {
  CheckPodFact,
  Login,
  MemberList,
  Observation,
  SourceAuth,
  SourceFact,
  StatefulSetFact,
} from "../../model/observation.ts";
import { containerOf, type Pod, problemOfPod, unschedulableText } from "../../model/pod-problems.ts";
import { caProblemOf } from "../../pki/read.ts";
import { agentContainer } from "../../render/agent-job.ts";
import { trialAliasOf, trialHostOf } from "../../render/aliases.ts";
import { readJwt } from "../accounts/jwt.ts";
import { endpointOf, sourceEndpointOf } from "../endpoint.ts";
import type { MemberPorts } from "../requests.ts";
import type { SecretReader } from "../secret-reader.ts";
import { ownerProblemOf, secretFactOf, textOf } from "../tls/secrets.ts";
import { upgradeHookOf } from "./upgrade-hook.ts";

interface Ports extends MemberPorts {
  readonly secrets: SecretReader;
}

interface SourceInput {
  readonly cluster: Cluster;
  readonly spec: MigrationSpec;
  readonly logins: readonly Login[];
  readonly pods: readonly Pod[];
  readonly jwtKey: KeyObject | undefined;
}

export interface ObservedSource {
  readonly source: SourceFact;
  /** The probe result of each source member, with its name from `externalMemberNameOf`. */
  readonly results: readonly (readonly [string, ProbeResult])[];
}

export async function observeSource(ports: Ports, input: SourceInput): Promise<ObservedSource> {
  const { cluster, spec, pods, logins } = input;
  const checkPod = pods.find(({ metadata }) => metadata.name === checkPodNameOf(cluster));
  const name = spec.takeOver?.statefulSet;
  const named = name === undefined ? undefined : await statefulSetOf(ports.client, cluster, name);
  const objects = {
    ...(checkPod === undefined ? {} : { checkPod: checkPodFactOf(checkPod) }),
    ...(named === undefined
      ? {}
      : { statefulSet: typeof named === "string" ? named : statefulSetFactOf(named) }),
  };
  const access = await accessOf(ports, input);
  if (typeof access === "string") {
    return { source: { ...objects, memberList: undefined, problem: access, clientUrls: {} }, results: [] };
  }
  const context = { cluster, logins, source: access === undefined ? {} : { access } };
  const { memberList, problem, found } = await probeSource(input, (url) =>
    ports.members.probeMember(sourceEndpointOf(context, url)),
  );
  const voter = found.find(({ result }) => result.memberList !== undefined);
  const auth =
    voter === undefined || cluster.status?.clusterId !== undefined
      ? undefined
      : await authOf(
          () => ports.members.readAuth(sourceEndpointOf(context, voter.url)),
          voter.result.token,
          input,
        );
  const isBeforeJoining = cluster.status?.clusterId === undefined;
  // Without takeOver.statefulSet, the StatefulSet's name is guessed from a member's name.
  const guessed = /^([a-z0-9][-a-z0-9]*)-\d+$/.exec(memberList?.members[0]?.name ?? "")?.[1];
  const statefulSet =
    isBeforeJoining && (named ?? (guessed && (await statefulSetOf(ports.client, cluster, guessed))));
  return {
    source: {
      ...objects,
      ...(typeof statefulSet === "object" && { hook: await upgradeHookOf(ports.client, statefulSet) }),
      ...context.source,
      memberList,
      ...(problem === undefined ? {} : { problem }),
      clientUrls: Object.fromEntries(found.map(({ name, url }) => [name, url])),
      ...(auth === undefined ? {} : { auth }),
    },
    results: found.map(({ name, result }) => [name, result]),
  };
}

interface ProbedSource {
  readonly memberList: MemberList | undefined;
  readonly problem?: string;
  readonly found: readonly { readonly name: string; readonly url: string; readonly result: ProbeResult }[];
}

/** Probes the endpoints, and then each member at its own URL, because an endpoint may be a Service in front of all members. */
async function probeSource(
  { cluster, spec }: SourceInput,
  probeMember: (url: string) => Promise<ProbeResult>,
): Promise<ProbedSource> {
  const results = new Map<string, ProbeResult>();
  const probeAt = async (urls: readonly string[]) => {
    const unprobed = [...new Set(urls)].filter((url) => !results.has(url));
    for (const [url, result] of await Promise.all(
      unprobed.map(async (url) => [url, await probeMember(url)] as const),
    )) {
      results.set(url, result);
    }
  };
  const { clusterId, migration } = cluster.status ?? {};
  const recorded = (migration?.members ?? []).flatMap(({ clientUrl, leftAt }) =>
    leftAt || !clientUrl ? [] : clientUrl,
  );
  await probeAt([...spec.endpoints, ...(clusterId === undefined ? [] : recorded)]);
  const memberLists = [...results.values()]
    .flatMap(({ memberList }) => memberList ?? [])
    .filter((one) => clusterId === undefined || one.clusterId === clusterId);
  const [first] = memberLists;
  if (first === undefined) return { memberList: undefined, problem: noResponseTextOf(results), found: [] };
  if (memberLists.some((one) => one.clusterId !== first.clusterId)) {
    return { memberList: undefined, problem: "the endpoints belong to different clusters", found: [] };
  }
  const entries = sourceEntriesOf(cluster, first).slice(0, 2 * sourceMembersMax);
  const scheme = spec.tls === undefined ? "http://" : "https://";
  const advertised = entries.flatMap(({ clientUrls = [] }) => clientUrls);
  const isMemberUrl = (url: string) =>
    url.startsWith(scheme) && isEndpointUrl(url) && advertised.indexOf(url) === advertised.lastIndexOf(url);
  const ownUrls = entries.map(({ clientUrls = [] }) => clientUrls.filter(isMemberUrl).slice(0, 2));
  await probeAt(ownUrls.flat());
  const found = entries.flatMap(({ id }, i) => {
    const [one] = [...(ownUrls[i] ?? []), ...results.keys()].flatMap((url) => {
      const result = results.get(url);
      const isMatch = result?.probe.hasResponded === true && result.probe.memberId === id;
      return isMatch ? [{ name: externalMemberNameOf(id), url, result }] : [];
    });
    return one ?? [];
  });
  // Each member only reports the alarms that it knows of, so the alarms of all members are merged.
  const alarms = [first, ...found.flatMap(({ result }) => result.memberList ?? [])].flatMap(
    (one) => one.alarms,
  );
  return { memberList: { ...first, alarms }, found };
}

function noResponseTextOf(results: ReadonlyMap<string, ProbeResult>): string {
  const reasons = [...results].map(
    ([url, { probe }]) =>
      `${url}: ${probe.hasResponded ? "it is not a voter of a cluster with quorum" : probe.error}`,
  );
  return reasons.join("; ");
}

/** Returns the TLS credentials, undefined without TLS, or an error message if the Secret cannot be used. */
async function accessOf(
  { secrets }: Ports,
  { cluster, spec }: SourceInput,
): Promise<SourceFact["access"] | string> {
  const wrong = spec.endpoints.find((url) => url.startsWith("https:") !== (spec.tls !== undefined));
  if (wrong !== undefined)
    return `${wrong}: migrateFrom.tls must be set for https endpoints, and only for them`;
  if (spec.tls === undefined) return undefined;
  const { secretName, mode } = spec.tls;
  const secret = await secrets.read(cluster.metadata.namespace, secretName);
  if (secret === undefined) return `Secret ${secretName} does not exist`;
  const [caPem, certPem = "", keyPem = ""] = ["ca.crt", "tls.crt", "tls.key"].map((key) =>
    textOf(secret, key),
  );
  const problem =
    ownerProblemOf(secret, cluster) ??
    (mode === "Mutual" ? secretFactOf(secret).problem : caProblemOf(caPem));
  if (problem !== undefined || caPem === undefined) return `Secret ${secretName}: ${problem}`;
  return mode === "Mutual" ? { caPem, certPem, keyPem } : { caPem, certPem: "", keyPem: "" };
}

async function authOf(
  read: () => ReturnType<Members["readAuth"]>,
  token: string | undefined,
  { jwtKey }: SourceInput,
): Promise<SourceAuth> {
  try {
    if (!(await read()).isEnabled) return { kind: "Disabled" };
  } catch (error) {
    if (!(error instanceof MemberError)) throw error;
    return { kind: "Unusable", problem: `cannot list the source's users (${error.text})` };
  }
  if (token === undefined) return { kind: "Unusable", problem: "the source has authentication enabled" };
  const jwt = readJwt(token, jwtKey);
  return jwt === undefined ? { kind: "SimpleToken" } : { kind: "Jwt", ...jwt };
}

async function statefulSetOf(
  client: KubeClient,
  cluster: Cluster,
  name: string,
): Promise<k8s.StoredStatefulSet | string> {
  try {
    const path = resourcePath(kinds.statefulSet, { namespace: cluster.metadata.namespace, name });
    return (await client.request({ method: "GET", path })) as k8s.StoredStatefulSet;
  } catch (error) {
    if (isStatus(error, 404)) return `StatefulSet ${name} does not exist`;
    if (isStatus(error, 403)) return `the operator may not read StatefulSet ${name}: upgrade its chart`;
    throw error;
  }
}

function statefulSetFactOf({ metadata, spec }: k8s.StoredStatefulSet): StatefulSetFact {
  const owner = metadata.ownerReferences?.find(({ controller }) => controller === true);
  return {
    uid: metadata.uid ?? "",
    replicas: spec?.replicas ?? 1,
    deletesVolumes: spec?.persistentVolumeClaimRetentionPolicy?.whenScaled === "Delete",
    ...(owner === undefined ? {} : { controller: `${owner.kind} ${owner.name}` }),
  };
}

function checkPodFactOf(pod: Pod): CheckPodFact {
  const { metadata, status } = pod;
  const container = containerOf(status?.containerStatuses, agentContainer);
  const end = container?.state?.terminated;
  const hasFailed = end === undefined ? status?.phase === "Failed" : end.exitCode !== 0;
  // The termination message holds the tail of the Pod's log.
  const error = /^Error: (.*)$/m.exec(end?.message ?? "")?.[1] ?? `see the log of Pod ${metadata.name}`;
  return {
    uid: metadata.uid ?? "",
    hash: metadata.annotations?.[annotations.templateHash],
    isTerminating: metadata.deletionTimestamp !== undefined,
    createdMs: Date.parse(metadata.creationTimestamp ?? ""),
    outcome: hasFailed ? "Failed" : end === undefined ? "Running" : "Passed",
    message: hasFailed
      ? error
      : (unschedulableText(status?.conditions) ?? problemOfPod(pod, agentContainer)?.message),
  };
}

/** Returns the KV hashes of all responding members. They are cached until the members, goal or phase change. */
export function compareMembers(
  { members }: MemberPorts,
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

/** Resolves the trial alias. A lookup before its name is published would be cached as negative. */
export async function trialAddressesOf({ members }: MemberPorts, { cluster, pods }: Observation) {
  const isOnTrial = trialAliasOf(cluster) !== undefined && pods.some(({ role }) => role !== undefined);
  return isOnTrial ? members.resolve(trialHostOf(cluster)) : undefined;
}
