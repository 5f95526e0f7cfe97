// Asks a cluster where its data comes from, for the manifest of its snapshot. The members respond as they do to an archiver:
// with the ID of their data directory, and with the backup that it was restored from.

import { type ClusterAccess, type MemberClient, withClient } from "../../common/etcd-client/member-client.ts";
import { isLineage, joinLineages, type Lineage } from "../../common/lineage.ts";
import { hexId, type NodeId } from "../../lib/ids.ts";
import type { Logger } from "../../lib/log.ts";
import { dataDirPaths } from "../../storage/data-dir.ts";
import { readOrigin } from "../../storage/origin.ts";
import type { Backup, Origin } from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import { urlLike } from "../connection.ts";
import { lineageIdOf } from "./descent.ts";
import type { Manifest } from "./manifest.ts";
import type { Inheritance } from "./timelines.ts";

export type Provenance = Pick<Manifest, "clusterId" | "members" | "lineage">;

/** A member without a quorum sends no greeting, and must not delay the snapshot for long. */
const timeoutMs = 5_000;

export interface MemberReport {
  readonly clusterId: string;
  readonly memberId: string;
  /** The IDs of all members. */
  readonly members: readonly string[];
  /** Undefined for a member of etcd. */
  readonly origin: Origin | undefined;
}

/** Returns the reports of the members that respond. It never rejects, because a snapshot is useful without them. */
export async function askMembers(cluster: ClusterAccess, log: Logger): Promise<readonly MemberReport[]> {
  const reports = await askEndpoints(cluster, log);
  // A recreated cluster is recognized by a member's new directory, and its next upload may go through any member.
  const endpoints = await otherEndpointsOf(cluster, reports).catch((error: Error) => {
    log.info("cannot list the other members", { error: error.message });
    return [];
  });
  return [...reports, ...(await askEndpoints({ ...cluster, endpoints }, log))];
}

/** Returns the client URLs of the members that have not been asked. They have the scheme of the given endpoint. */
async function otherEndpointsOf(
  { endpoints, access }: ClusterAccess,
  reports: readonly EndpointReport[],
): Promise<readonly string[]> {
  const first = reports.find(({ origin }) => origin !== undefined);
  const isMissing = (id: string) => !reports.some(({ memberId }) => memberId === id);
  if (first === undefined || !first.members.some(isMissing)) return [];
  return withClient(first.endpoint, access, async (client) => {
    const { members } = await client.call(services.cluster.memberList, { linearizable: false }, timeoutMs);
    return members
      .filter(
        ({ ID, clientURLs }) => isMissing(hexId(ID)) && !clientURLs.some((url) => endpoints.includes(url)),
      )
      .flatMap(({ clientURLs }) => urlLike(client.endpoint, clientURLs) ?? []);
  });
}

type EndpointReport = MemberReport & { readonly endpoint: string };

async function askEndpoints(
  { endpoints, access }: ClusterAccess,
  log: Logger,
): Promise<readonly EndpointReport[]> {
  const ask = (endpoint: string) =>
    withClient(endpoint, access, (client) => greetingOf(client).catch(() => memberListOf(client))).then(
      (report) => ({ ...report, endpoint }),
      (error: Error) => {
        log.info("a member did not report the origin of its data", { endpoint, error: error.message });
        return undefined;
      },
    );
  return (await Promise.all(endpoints.map(ask))).filter((report) => report !== undefined);
}

async function greetingOf(client: MemberClient): Promise<MemberReport> {
  const responses = client.stream(
    services.archive.entries,
    { startIndex: 0 },
    AbortSignal.timeout(timeoutMs),
  );
  for await (const { header, greeting } of responses) {
    if (header === undefined || greeting === undefined) break;
    const { members, origin } = greeting;
    return { clusterId: hexId(header.clusterId), memberId: hexId(header.memberId), members, origin };
  }
  throw new Error("the member sent no greeting");
}

async function memberListOf(client: MemberClient): Promise<MemberReport> {
  const { header, members } = await client.call(
    services.cluster.memberList,
    { linearizable: false },
    timeoutMs,
  );
  return {
    clusterId: hexId(header?.clusterId ?? 0n),
    memberId: hexId(header?.memberId ?? 0n),
    members: members.map((member) => hexId(member.ID)),
    origin: undefined,
  };
}

/**
 * Combines the reports of the cluster's members. `declared` is the lineage that the caller keeps for the cluster, because
 * only the members that a restore has created know it. It counts only if it begins with this cluster's ID.
 */
export function provenanceOf(
  clusterId: string,
  reports: readonly MemberReport[],
  declared: Lineage | undefined,
): Provenance {
  const own = reports.filter((report) => report.clusterId === clusterId);
  const directories = new Map(own.map(({ memberId, origin }) => [memberId, origin?.directory]));
  const members = [...new Set(own.flatMap((report) => report.members))].sort().map((id) => {
    const directory = directories.get(id);
    return directory ? `${id}:${directory}` : id;
  });
  const known = declared?.[0] === clusterId ? declared : [];
  const inherited = backupOf(clusterId, reports)?.lineage;
  const lineage = known.length <= 1 && isLineage(inherited) ? joinLineages(known, inherited) : known;
  return { clusterId, members, ...(lineage.length > 0 && { lineage }) };
}

/** Returns the backup that the cluster was restored from, if one of its members remembers it. */
export function backupOf(clusterId: string, reports: readonly MemberReport[]): Backup | undefined {
  return reports.find((one) => one.clusterId === clusterId && one.origin?.restoredFrom)?.origin?.restoredFrom;
}

/** Returns what a cluster inherits from a stopped member's directory, or undefined if that has no intact origin. */
export async function inheritanceOfDataDir(
  dataDir: string,
  memberId: NodeId | undefined,
  log: Logger,
): Promise<Inheritance | undefined> {
  const origin = await readOrigin(dataDirPaths(dataDir).member).catch((error: Error) => {
    log.info("cannot read member/origin", { error: error.message });
    return undefined;
  });
  if (origin === undefined) return undefined;
  const lineage = joinLineages([lineageIdOf(origin.directory)], origin.restoredFrom?.lineage ?? []);
  const directories = memberId === undefined ? [] : [`${hexId(memberId)}:${origin.directory}`];
  return isLineage(lineage) ? { lineage, directories } : undefined;
}
