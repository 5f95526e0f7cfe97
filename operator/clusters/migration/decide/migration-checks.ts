// The checks that precede the first change to the migration source. Their messages are part of the status, so they must be stable.

import { plainLine } from "../../../../node/common/lib.ts";
import { annotations } from "../../../api/group.ts";
import type { MigrationSpec } from "../../../api/migration-spec.ts";
import { type MigrationCheck, sourceMembersMax } from "../../../api/migration-status.ts";
import { amountOf } from "../../../lib/quantity.ts";
import { credentialsRefOf, passwordKeyOf, rootPasswordRefOf } from "../../../model/accounts.ts";
import { quotaBytesFor } from "../../../model/disk-space.ts";
import {
  checkPodNameOf,
  isEndpointUrl,
  migrationSchemeOf,
  sourceEntriesOf,
} from "../../../model/migration.ts";
import { externalMemberNameOf, ordinalNamesOf } from "../../../model/names.ts";
import type { HookFact, MemberListEntry, Observation, Probe } from "../../../model/observation.ts";
import { quorumOf } from "../../../model/quorum.ts";
import { hasTls } from "../../../model/tls-names.ts";
import { trialAliasOf, trialHostOf } from "../../../render/aliases.ts";
import { imageError } from "../../../render/image.ts";
import { checkPodOf } from "../../../render/migration.ts";
import { problemOfSourceCertificate } from "../../tls/decide/certificates.ts";

type Result = Pick<MigrationCheck, "passed" | "message">;

const passed = (message: string): Result => ({ passed: true, message });
const failed = (message: string): Result => ({ passed: false, message });

/**
 * The assumed ratio of etcdlike's database size to etcd's for the same data, as etcdlike also stores the key index. A
 * new member that exceeds its quota would stop the source cluster's writes.
 */
const dbGrowthFactor = 2;
const mebibyte = 2 ** 20;

/** Returns all checks except the peer check. Without a connection, it returns only the failed connection check. */
export function sourceChecksOf(observation: Observation, spec: MigrationSpec): readonly MigrationCheck[] {
  const { cluster, source, probes } = observation;
  if (source?.memberList === undefined) {
    return [checkOf("Connection", failed(loginProblemOf(observation) ?? source?.problem ?? "no response"))];
  }
  const entries = sourceEntriesOf(cluster, source.memberList);
  const results = entries.flatMap(({ id }) => {
    const probe = probes[externalMemberNameOf(id)];
    return probe?.hasResponded === true ? [probe] : [];
  });
  const alarms = [...new Set(source.memberList.alarms.map(({ alarm }) => alarm))];
  return [
    checkOf("Connection", passed(`the source is cluster ${source.memberList.clusterId}`)),
    checkOf("Versions", versionCheckOf(results)),
    checkOf("Health", healthCheckOf(observation, entries)),
    checkOf(
      "Alarms",
      alarms.length === 0 ? passed("no alarm is active") : failed(`active alarms: ${alarms.join(", ")}`),
    ),
    checkOf("Size", sizeCheckOf(observation, results)),
    checkOf("FaultTolerance", toleranceCheckOf(observation, faultToleranceOf(entries.length))),
    checkOf("Authentication", authCheckOf(observation)),
    checkOf("HandOver", takeOverCheckOf(observation, spec, entries)),
    checkOf("UpgradeHook", hookCheckOf(source.hook)),
  ];
}

/** Returns the checks that are repeated before the first member of the source is removed, because the spec may have changed. */
export function finalChecksOf(observation: Observation, spec: MigrationSpec): readonly MigrationCheck[] {
  const { cluster, memberList } = observation;
  return [
    checkOf("FaultTolerance", toleranceCheckOf(observation, cluster.status?.migration?.faultTolerance ?? 0)),
    checkOf("HandOver", takeOverCheckOf(observation, spec, sourceEntriesOf(cluster, memberList))),
    checkOf("HandOver", aliasCheckOf(observation)),
  ];
}

function aliasCheckOf({ cluster, pods, trialAddresses = [] }: Observation): Result {
  if (
    trialAliasOf(cluster) === undefined ||
    pods.some(({ address = "" }) => trialAddresses.includes(address))
  )
    return passed("headless aliases resolve");
  return failed(
    `${trialHostOf(cluster)} does not resolve to a new member, so the host names of headless aliases would be lost: ` +
      "check that the cluster's DNS reads EndpointSlices, which kube-dns does not",
  );
}

export function checkOf(name: MigrationCheck["name"], result: Result): MigrationCheck {
  return { name, passed: result.passed, message: plainLine(result.message).slice(0, 1_024) };
}

/** Returns how many of `voters` healthy voters may fail. */
export function faultToleranceOf(voters: number): number {
  return Math.max(0, voters - quorumOf(voters));
}

function loginProblemOf({ cluster, passwords }: Observation): string | undefined {
  if (credentialsRefOf(cluster) === undefined) return undefined;
  const ref = rootPasswordRefOf(cluster);
  const fact = passwords.get(passwordKeyOf(ref));
  if (fact === undefined) return `Secret ${ref.secret} does not exist`;
  return fact.problem === undefined ? undefined : `Secret ${ref.secret}: ${fact.problem}`;
}

type SuccessfulProbe = Probe & { readonly hasResponded: true };

function versionCheckOf(results: readonly SuccessfulProbe[]): Result {
  const versions = [...new Set(results.map(({ version }) => version))].toSorted();
  const text = `the source runs etcd ${versions.join(" and ")}`;
  const minors = new Set(versions.map((version) => /^3\.[5-7](?=\.)/.exec(version)?.[0]));
  if (minors.has(undefined)) return failed(`${text}, but only 3.5, 3.6 and 3.7 are supported`);
  return minors.size > 1 ? failed(`${text}: finish its upgrade first`) : passed(text);
}

function healthCheckOf({ source, probes }: Observation, entries: readonly MemberListEntry[]): Result {
  if (entries.length < (source?.memberList?.members.length ?? 0)) {
    return failed(
      "the source still lists members of an earlier attempt: remove them with etcdctl member remove",
    );
  }
  if (entries.length > sourceMembersMax) {
    return failed(`the source has ${entries.length} members, but at most ${sourceMembersMax} are supported`);
  }
  for (const { id, name, peerUrl, isLearner } of entries) {
    const probe = probes[externalMemberNameOf(id)];
    const who = `member ${name || peerUrl}`;
    if (isLearner) return failed(`${who} is a learner: promote or remove it`);
    if (probe?.hasResponded !== true) {
      return failed(
        `${who} does not respond: repair it, or add a URL at which the operator reaches it to endpoints`,
      );
    }
    if (!probe.isParticipating) return failed(`${who} does not serve linearizable reads`);
  }
  return passed(`all ${entries.length} members are healthy`);
}

function sizeCheckOf({ cluster: { spec } }: Observation, results: readonly SuccessfulProbe[]): Result {
  const quotaBytes = spec.options.quotaBackendBytes ?? quotaBytesFor(amountOf(spec.storage.size));
  const neededBytes = Math.max(
    0,
    ...results.flatMap((one) => [one.dbSizeBytes, dbGrowthFactor * one.dbInUseBytes]),
  );
  // Rounded up to a power of two, so that writes to the source rarely change the message.
  const neededMib = 2 ** Math.ceil(Math.log2(Math.max(1, neededBytes / mebibyte)));
  const text = `the data needs up to ${neededMib} MiB, and the quota is ${Math.floor(quotaBytes / mebibyte)} MiB`;
  return neededBytes <= quotaBytes
    ? passed(text)
    : failed(`${text}: raise spec.storage.size or spec.options.quotaBackendBytes`);
}

function toleranceCheckOf({ cluster: { spec } }: Observation, tolerance: number): Result {
  const minReplicas = 2 * tolerance + 1;
  return spec.replicas >= minReplicas
    ? passed(`the cluster keeps tolerating the loss of ${tolerance} of its members`)
    : failed(
        `spec.replicas is ${spec.replicas}, but must be at least ${minReplicas} to keep the source's fault tolerance`,
      );
}

function authCheckOf(observation: Observation): Result {
  const { cluster, source, jwtProblem } = observation;
  const problem = loginProblemOf(observation) ?? jwtProblem;
  if (problem !== undefined) return failed(problem);
  const { auth } = source ?? {};
  const wanted = cluster.spec.auth?.jwt?.signMethod;
  switch (auth?.kind) {
    case undefined:
      return failed("no member of the source responds at a URL of its own");
    case "Disabled":
      return passed("the source has authentication disabled");
    case "Unusable":
      return failed(`${auth.problem}: set migrateFrom.credentialsSecretRef to a user with the root role`);
    case "SimpleToken":
      return wanted === undefined
        ? passed("the source issues simple tokens")
        : failed("the source issues simple tokens: set spec.auth.jwt only after the migration");
    case "Jwt":
      if (wanted !== auth.signMethod) {
        return failed(
          `the source issues JWTs: set spec.auth.jwt to its key, with signMethod ${auth.signMethod}`,
        );
      }
      return auth.isVerified
        ? passed("the key of spec.auth.jwt verifies the source's JWTs")
        : failed("the key of spec.auth.jwt does not verify the source's JWTs");
  }
}

function takeOverCheckOf(
  observation: Observation,
  spec: MigrationSpec,
  entries: readonly MemberListEntry[],
): Result {
  const { statefulSet, services = [] } = spec.takeOver ?? {};
  const problem =
    (statefulSet === undefined ? undefined : statefulSetProblemOf(observation, statefulSet, entries)) ??
    servicesProblemOf(observation, spec, entries);
  if (problem !== undefined) return failed(problem);
  const names = [
    ...(statefulSet === undefined ? [] : [`StatefulSet ${statefulSet}`]),
    ...services.map((one) => `Service ${one}`),
  ];
  return passed(
    names.length === 0 ? "no object of the source is changed" : `to be taken over: ${names.join(", ")}`,
  );
}

function hookCheckOf(hook: HookFact | undefined): Result {
  const danger = "removes all members that are not Pods of the StatefulSet";
  const annotate = `annotate the StatefulSet with ${annotations.preUpgradeHook}=disabled`;
  switch (hook?.kind) {
    case undefined:
      return passed("not checked, because the source is no StatefulSet of this namespace");
    case "None":
      return passed(`StatefulSet ${hook.statefulSet} has no known pre-upgrade hook`);
    case "Declared":
      return passed(
        `StatefulSet ${hook.statefulSet} is annotated with ${annotations.preUpgradeHook}=disabled`,
      );
    case "InRelease":
      return failed(
        `the hook ${hook.job} of Helm release ${hook.release} ${danger} at every upgrade: first upgrade the release with ` +
          "preUpgradeJob.enabled=false, and with updateStrategy.type=OnDelete so that no Pod restarts (in a parent " +
          "chart, both are below etcd). Keep these values",
      );
    case "InChart":
      return failed(
        `the chart ${hook.chart} has a pre-upgrade hook that ${danger}, and Argo CD runs it at every sync: set ` +
          `preUpgradeJob.enabled=false, then ${annotate}`,
      );
  }
}

/** Returns the ordinal if `name` is a Pod name of the StatefulSet, and undefined otherwise. */
export function ordinalOf(statefulSet: string, name: string): number | undefined {
  const rest = name.startsWith(`${statefulSet}-`) ? name.slice(statefulSet.length + 1) : "";
  return /^\d{1,4}$/.test(rest) ? Number(rest) : undefined;
}

function statefulSetProblemOf(
  { source }: Observation,
  name: string,
  entries: readonly MemberListEntry[],
): string | undefined {
  const found = source?.statefulSet;
  if (typeof found !== "object") return found;
  if (found.deletesVolumes) {
    return `StatefulSet ${name} would delete its PVCs: set its persistentVolumeClaimRetentionPolicy.whenScaled to Retain`;
  }
  if (found.controller !== undefined) {
    return `${found.controller} controls StatefulSet ${name}: stop that operator and remove the owner reference`;
  }
  const other = entries.find((entry) => (ordinalOf(name, entry.name) ?? found.replicas) >= found.replicas);
  return other && `member ${other.name || other.peerUrl} is not named after a Pod of StatefulSet ${name}`;
}

function servicesProblemOf(
  { cluster, objects }: Observation,
  { takeOver, tls }: MigrationSpec,
  entries: readonly MemberListEntry[],
): string | undefined {
  const { aliases = [] } = cluster.spec.services;
  const named = takeOver?.services ?? [];
  const unlisted = named.find((name) => !aliases.some((alias) => alias.name === name));
  if (unlisted !== undefined)
    return `takeOver.services names ${unlisted}, which spec.services.aliases does not list`;
  for (const alias of aliases) {
    const fact = objects[`Service/${alias.name}`];
    if (fact?.owner !== "Other") continue;
    const what = `Service ${alias.name}`;
    if (!named.includes(alias.name))
      return `${what} exists: name it in takeOver.services to let the operator change it`;
    const { clusterIP, ports = [] } = fact.content.spec ?? {};
    if ((clusterIP === "None") !== (alias.ordinals !== undefined)) {
      return `the alias of ${what} must have ordinals if the Service is headless, and only then`;
    }
    if (!ports.some(({ port }) => port === alias.port)) return `${what} has no port ${alias.port}`;
    const hosts = entries.flatMap(
      ({ peerUrl }) => peerUrl.split("://")[1]?.split(`.${alias.name}.`, 2).slice(0, -1) ?? [],
    );
    const lost = alias.ordinals && hosts.find((host) => !ordinalNamesOf(cluster, alias).includes(host));
    if (lost !== undefined)
      return `the ordinals of the alias of ${what} do not include the host name ${lost}`;
    const servesPlaintext = !hasTls(cluster, "client") || cluster.spec.tls.client.allowPlaintext === true;
    if (tls === undefined ? !servesPlaintext : !hasTls(cluster, "client")) {
      return `the clients of ${what} connect ${tls === undefined ? "without" : "with"} TLS, which spec.tls.client does not allow`;
    }
  }
  return undefined;
}

/** Returns why the Pod that checks the peer connections cannot be created. */
export function peerCheckBlockerOf(observation: Observation): string | undefined {
  const { cluster, source, settings } = observation;
  const scheme = migrationSchemeOf(cluster);
  const lists = sourceEntriesOf(cluster, source?.memberList).map(
    ({ peerUrl, peerUrls = [peerUrl] }) => peerUrls,
  );
  const invalid = lists.find((urls) => urls.length > 4 || !urls.every(isEndpointUrl));
  if (invalid !== undefined)
    return `a member must have at most 4 peer URLs of the form SCHEME://HOST:PORT, not ${invalid.join()}`;
  const other = lists.flat().find((url) => !url.startsWith(`${scheme}://`));
  if (other !== undefined)
    return `the source has the peer URL ${other}: set migrateFrom.peerTls for https, and only then`;
  return imageError(cluster, settings) ?? problemOfSourceCertificate(observation);
}

/** Returns the result of the peer connectivity check, or undefined while the check Pod is still expected to report. */
export function peerCheckOf(observation: Observation): MigrationCheck | undefined {
  const obstacle = peerCheckBlockerOf(observation);
  if (obstacle !== undefined) return checkOf("Peers", failed(obstacle));
  const pod = observation.source?.checkPod;
  if (pod === undefined || pod.hash !== checkPodOf(observation).hash) return undefined;
  if (pod.outcome === "Passed") {
    return checkOf(
      "Peers",
      passed("a Pod and all members of the source can connect to each other's peer ports"),
    );
  }
  if (pod.message === undefined) return undefined;
  const prefix = pod.outcome === "Running" ? `Pod ${checkPodNameOf(observation.cluster)}: ` : "";
  return checkOf("Peers", failed(`${prefix}${pod.message}`));
}
