// Bootstraps a member without data: as an initial member of a new cluster, or as a member that was added to a running
// cluster. In both cases it queries the other members first. A member that has run before and lost its data has
// forgotten its vote, and must never rejoin under its old ID.

import { setTimeout as sleep } from "node:timers/promises";
import type { InitialMember, MemberConfig } from "../../config/member-config.ts";
import { checkOwnMember } from "../../config/member-config.ts";
import { isSameList, SameUrls } from "../../config/same-urls.ts";
import { isVersionTooNew } from "../../core/membership/cluster-version.ts";
import { bootstrapClusterId, bootstrapMemberId } from "../../core/membership/identity.ts";
import { encodeMember, type Member } from "../../core/membership/member.ts";
import type { LogContents } from "../../core/replica/log-store.ts";
import { utf8 } from "../../lib/bytes.ts";
import { FatalError } from "../../lib/fatal.ts";
import { hexId, type NodeId } from "../../lib/ids.ts";
import { type Logger, silentLogger } from "../../lib/log.ts";
import { sha1 } from "../../lib/sha1.ts";
import { highestDataVersion } from "../../lib/version.ts";
import { type Connect, Dialer } from "../../network/peer/dialer.ts";
import type { PeerCalls } from "../../network/peer/peer-calls.ts";
import type { Entry } from "../../wire/raft.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import { anonymousCalls, describe, fetchClusterFrom } from "./running-cluster.ts";

/**
 * A manager starts a new member at once. etcd rejects its peer certificate until DNS knows its address, which for a Pod takes a
 * moment. Without a manager, a member exits after the first attempt, as etcd does.
 */
const managedJoinRetries = 5;
const joinRetryMs = 1_000;

export interface Bootstrap {
  readonly nodeId: NodeId;
  readonly clusterId: bigint;
  /** The members of the cluster that this member joins, including itself. Empty for a new cluster. */
  readonly existing: readonly Member[];
}

/** Determines the IDs of a new member. Rejects with etcd's error messages, DATA_LOST, REMOVED or CLUSTER_MISMATCH. */
export async function bootstrap(config: MemberConfig, connect: Connect, log: Logger): Promise<Bootstrap> {
  const sameUrls = new SameUrls(log);
  const isNew = config.initialClusterState === "new";
  const problem = isNew ? await checkOwnMember(config, sameUrls) : ownNameProblem(config);
  if (problem !== undefined) throw new Error(problem);
  checkDuplicateUrls(config.initialCluster);
  const dialer = new Dialer({ connect });
  try {
    const calls = anonymousCalls(dialer, log);
    return isNew ? await newCluster(config, calls, log) : await joinCluster(config, calls, sameUrls, log);
  } finally {
    dialer.close();
    sameUrls.close();
  }
}

/**
 * Returns the first Raft entries of a new cluster: one ConfChangeAddNode per member, encoded exactly as by etcd.
 * Returns none for a member that is already bootstrapped or has joined a running cluster. A WAL with entries but no
 * term was interrupted while these entries were written, before anything depended on them, so all are rewritten.
 */
export function firstEntries(config: MemberConfig, contents: LogContents): readonly Entry[] {
  if (isBootstrapped(contents)) return [];
  const { nodeId, clusterId } = contents;
  const initial = initialMembers(config);
  const isInitialMember = initial.members.some(({ id }) => id === nodeId) && initial.clusterId === clusterId;
  if (!isInitialMember || config.initialClusterState !== "new") return [];
  return initial.members.map((member, at) => {
    const context = utf8(encodeMember(member));
    const data = raftCodecs.ConfChange.encode({
      id: 0n,
      type: "ConfChangeAddNode",
      nodeId: member.id,
      context,
    });
    return { type: "EntryConfChange", term: 1, index: at + 1, data };
  });
}

/** Returns true once the WAL has a term or a snapshot. Before that, bootstrapping can safely be repeated. */
export function isBootstrapped({ hardState, snapshot }: LogContents): boolean {
  return hardState.term > 0 || snapshot.index > 0;
}

/** Returns the members in --initial-cluster, sorted by ID, and the cluster ID that is derived from them. */
function initialMembers({ initialCluster, initialClusterToken }: MemberConfig): {
  readonly members: readonly Member[];
  readonly clusterId: bigint;
} {
  const members = [...urlsByName(initialCluster)].map(([name, peerUrls]): Member => {
    const id = bootstrapMemberId(peerUrls, initialClusterToken, sha1);
    return { id, name, peerUrls, clientUrls: [], isLearner: false };
  });
  members.sort((a, b) => (a.id < b.id ? -1 : a.id > b.id ? 1 : 0));
  const ids = members.map(({ id }) => id);
  return { members, clusterId: bootstrapClusterId(ids, sha1) };
}

async function newCluster(config: MemberConfig, calls: PeerCalls, log: Logger): Promise<Bootstrap> {
  const { members, clusterId } = initialMembers(config);
  const own = members.find(({ name }) => name === config.name) as Member;
  const others = members.filter(({ id }) => id !== own.id).flatMap(({ peerUrls }) => peerUrls);
  // The other members of a new cluster are usually not up yet, which is no reason for a warning.
  const running = await fetchClusterFrom(others, calls, silentLogger);
  const isOtherCluster = running !== undefined && running.clusterId !== clusterId;
  // If the peers belong to another cluster that lists this member's peer URLs, that is not treated as data loss, unless
  // --exit-on-cluster-mismatch is set.
  const isReplacing = isOtherCluster && !config.exitOnClusterMismatch;
  const known = running?.members.find(
    ({ id, peerUrls }) => id === own.id || (!isReplacing && isSameList(peerUrls, own.peerUrls)),
  );
  if (known !== undefined && known.clientUrls.length > 0) throw dataLost(known, config);
  if (isOtherCluster) {
    const mismatch =
      `--initial-cluster and --initial-cluster-token describe the cluster ${hexId(clusterId)}, ` +
      `but ${running.url} belongs to the cluster ${describe(running)}`;
    if (config.exitOnClusterMismatch) throw new FatalError("CLUSTER_MISMATCH", mismatch);
    log.warn("a peer belongs to another cluster; waiting for peers of this member's cluster", {
      error: mismatch,
    });
  }
  return { nodeId: own.id, clusterId, existing: [] };
}

async function joinCluster(
  config: MemberConfig,
  calls: PeerCalls,
  sameUrls: SameUrls,
  log: Logger,
): Promise<Bootstrap> {
  const byName = urlsByName(config.initialCluster);
  const others = [...byName].filter(([name]) => name !== config.name).flatMap(([, urls]) => urls);
  let running = await fetchClusterFrom(others, calls, log);
  const retries = config.membershipManager === "" ? 0 : managedJoinRetries;
  for (let retry = 0; running === undefined && retry < retries; retry++) {
    await sleep(joinRetryMs);
    running = await fetchClusterFrom(others, calls, log);
  }
  if (running === undefined) {
    throw new Error(
      "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs",
    );
  }
  const { members, clusterId } = running;
  // A wiped member restarts with the list of its last start, so it is recognized before that list is validated.
  for (const namesake of members.filter(({ name }) => name === config.name)) {
    const hasOwnPeerUrls = (await nameByUrls(namesake.peerUrls, byName, sameUrls)) === config.name;
    if (hasOwnPeerUrls || isSameList(namesake.clientUrls, config.advertiseClientUrls))
      throw dataLost(namesake, config);
  }
  // A manager adds each member before it starts it. All peers must agree, since one may not have applied that yet.
  const isOwn = ({ peerUrls }: Member) => isSameList(peerUrls, byName.get(config.name) ?? []);
  if (config.membershipManager !== "" && !members.some(isOwn)) {
    const lists = await Promise.all(others.map((url) => fetchClusterFrom([url], calls, log)));
    const text = `${config.name} has no data, and was removed from the cluster ${describe(running)}`;
    if (lists.every((list) => list?.members.some(isOwn) === false)) throw new FatalError("REMOVED", text);
  }
  if (members.length !== byName.size) {
    throw new Error(
      `error validating peerURLs ${describe(running)}: member count is unequal ` +
        `(the cluster has ${members.length}, --initial-cluster names ${byName.size})`,
    );
  }
  let own: Member | undefined;
  for (const member of members) {
    const name = await nameByUrls(member.peerUrls, byName, sameUrls);
    if (name === undefined) {
      throw new Error(
        `error validating peerURLs ${describe(running)}: PeerURLs: no match found for existing member ` +
          `(${hexId(member.id)}, [${member.peerUrls.join(" ")}])`,
      );
    }
    if (name === config.name) own = member;
  }
  if (own === undefined) {
    throw new Error(
      `error validating peerURLs ${describe(running)}: no member has the URLs of ${config.name}`,
    );
  }
  if (own.name !== "" || own.clientUrls.length > 0) throw dataLost(own, config);
  await checkVersions(others, calls, log);
  return { nodeId: own.id, clusterId, existing: members };
}

/**
 * Returns the configured name of the member with these URLs. Host names are resolved only if no URLs match literally,
 * because the names of members that are down may not resolve.
 */
async function nameByUrls(
  peerUrls: readonly string[],
  byName: ReadonlyMap<string, readonly string[]>,
  sameUrls: SameUrls,
): Promise<string | undefined> {
  for (const [name, urls] of byName) if (isSameList(urls, peerUrls)) return name;
  // One dead name must not use up the deadline that all lookups share.
  const matches = [...byName].map(async ([name, urls]) =>
    (await sameUrls.difference(urls, peerUrls)) === undefined ? name : Promise.reject(),
  );
  return Promise.any(matches).catch(() => undefined);
}

async function checkVersions(urls: readonly string[], calls: PeerCalls, log: Logger): Promise<void> {
  const versionAt = async (url: string) => {
    try {
      return (await calls.versions(new URL(url))).cluster;
    } catch (error) {
      log.warn("failed to get version from remote peer", { address: url, error });
      return undefined;
    }
  };
  for (const cluster of await Promise.all(urls.map(versionAt))) {
    if (!isVersionTooNew(cluster)) continue;
    throw new Error(
      `incompatible with current running cluster: its version is ${cluster}, the highest of this member ${highestDataVersion}`,
    );
  }
}

function ownNameProblem({ name, initialCluster }: MemberConfig): string | undefined {
  if (initialCluster.some((member) => member.name === name)) return undefined;
  return `couldn't find local name "${name}" in the initial cluster configuration`;
}

function checkDuplicateUrls(initialCluster: readonly InitialMember[]): void {
  const urls = initialCluster.map(({ url }) => url);
  if (new Set(urls).size === urls.length) return;
  const text = [...initialCluster].map(({ name, url }) => `${name}=${url}`).sort();
  throw new Error(`initial cluster ${text.join(",")} has duplicate url`);
}

function dataLost(member: Member, config: MemberConfig): FatalError {
  return new FatalError(
    "DATA_LOST",
    `member ${hexId(member.id)} has already been bootstrapped: the cluster lists it as ` +
      `"${member.name}" at ${member.clientUrls.join(",")}, but ${config.dataDir} is empty; ` +
      "remove it from the cluster and add it again",
    { file: config.dataDir },
  );
}

function urlsByName(initialCluster: readonly InitialMember[]): Map<string, string[]> {
  const groups = [...Map.groupBy(initialCluster, ({ name }) => name)];
  // etcd keeps the URLs of a member sorted.
  return new Map(groups.map(([name, members]) => [name, members.map(({ url }) => url).sort()]));
}
