// Checks the members and reads their metrics whenever an overview is requested, and keeps a few minutes of samples for
// charts. problems.ts turns the results into a verdict.

import { alerts } from "../../../common/alerts.ts";
import { rangeOf } from "../../../common/etcd-client/key-pages.ts";
import {
  isRejectedByLearner,
  type MemberClient,
  RequestError,
} from "../../../common/etcd-client/member-client.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import { hexId } from "../../../lib/ids.ts";
import type { MemberListResponse, StatusResponse } from "../../../wire/rpc.ts";
import { services } from "../../../wire/services.ts";
import { describeSeparateClusters, type EndpointView } from "../../connection.ts";
import { nameText } from "../accounts.ts";
import type { HashComparison, MemberRow, Overview, Sample } from "../calls.ts";
import { notesOf, problemsOf, withHashes } from "../problems.ts";
import type { Cluster } from "./cluster.ts";
import { compareHashes } from "./hashes.ts";
import type { Identity } from "./identity.ts";
import { isDenied, MemberChecks, type Target } from "./member-checks.ts";
import { fetchMetrics, type MemberMetrics, type Rates, ratesBetween } from "./member-metrics.ts";
import { compareRevisions } from "./revisions.ts";

/** How long the cluster overview is cached, so that requests in quick succession share one result. */
const cacheTtlMs = 1_500;
const chartWindowMs = 5 * 60_000;
/** An alarm among the errors of a Status response. Protobuf's text format omits a member ID of 0. */
const alarmPattern = /(?:memberID:\s*(\d+)\s+)?alarm:\s*(\w+)/;
const noLeaderText = "etcdserver: no leader";

interface Probe {
  readonly client: MemberClient;
  readonly status?: StatusResponse;
  /** The reason why the member did not respond. A "permission denied" error counts as a response. */
  readonly error?: string;
  readonly rates?: Rates | undefined;
  /** The member's peer connections; undefined if its metrics were not read, or do not name its peers. */
  readonly peers?: MemberMetrics["peers"] | undefined;
  readonly startSeconds?: number | undefined;
  readonly stalledStages?: MemberMetrics["stalledStages"];
  /** Why a member that has responded has not shown its status. */
  readonly note?: string;
  /** Why the metrics could not be read. */
  readonly metricsError?: string;
}

/** What the members say about themselves. */
interface Survey {
  readonly probes: readonly Probe[];
  readonly members: readonly MemberRow[];
  /** The members that have reported their status, each once, sorted by name. */
  readonly targets: readonly Target[];
  readonly separateClusters: string | undefined;
}

export class Monitor {
  readonly #cluster: Cluster;
  readonly #identity: Identity;
  readonly #checks: MemberChecks;
  // The last member list and IDs are cached, so that an unresponsive member is still shown by name.
  #members: MemberListResponse["members"] = [];
  readonly #idsByEndpoint = new Map<string, bigint>();
  readonly #metrics = new Map<string, MemberMetrics>();
  #samples: Sample[] = [];
  #latest: Promise<Overview> | undefined;
  #expiresMs = 0;
  /** The last comparison that has found different hashes, until another finds them equal. */
  #hashDifference: HashComparison | undefined;

  constructor(cluster: Cluster, identity: Identity) {
    this.#cluster = cluster;
    this.#identity = identity;
    this.#checks = new MemberChecks(cluster.options.commandTimeoutMs);
  }

  async overview(): Promise<Overview> {
    if (this.#latest === undefined || performance.now() > this.#expiresMs) {
      this.#expiresMs = Number.POSITIVE_INFINITY;
      this.#latest = this.#observe().finally(() => {
        this.#expiresMs = performance.now() + cacheTtlMs;
      });
    }
    const overview = await this.#latest;
    return this.#hashDifference === undefined ? overview : withHashes(overview, this.#hashDifference);
  }

  /** Returns the members without checking them. */
  async members(): Promise<readonly MemberRow[]> {
    return (await this.#survey({ withMetrics: false })).members;
  }

  async compareHashes(stop?: AbortSignal): Promise<HashComparison> {
    const survey = await this.#survey({ withMetrics: false });
    const comparison = await compareHashes(survey, {
      timeoutMs: this.#cluster.options.commandTimeoutMs,
      stop,
    });
    if (comparison.outcome === "different") this.#hashDifference = comparison;
    if (comparison.outcome === "equal") this.#hashDifference = undefined;
    return comparison;
  }

  async #observe(): Promise<Overview> {
    const { isUnlimited, ranges } = await this.#identity.permissions();
    const { probes, members, targets, separateClusters } = await this.#survey({ withMetrics: isUnlimited });
    // A member without a leader is a problem already, and its checks would only time out.
    const withLeader = targets.filter(({ status }) => status.leader !== 0n);
    const served = await this.#checks.run(withLeader, await this.#readableKey());
    const revisions = await compareRevisions(
      separateClusters === undefined ? targets : [],
      this.#cluster.options.commandTimeoutMs,
    );
    const checks = [...served.checks, ...revisions.checks];
    const nameOf = (id: bigint | undefined) =>
      members.find((row) => row.id === hexId(id ?? 0n))?.name ?? hexId(id ?? 0n);
    const alarms = alarmsOf(probes).map(({ memberId, alarm }) => ({ member: nameOf(memberId), alarm }));
    const walSyncMs = new Map(
      probes.map(({ status, rates }) => [nameOf(status?.header?.memberId), rates?.walSyncMs ?? 0]),
    );
    this.#addSample(probes, served.readMs);
    const notes = [
      ...members.flatMap(uncheckedNotesOf),
      ...(members.length > probes.length
        ? ["To check all members, add them to --endpoints or pass --cluster."]
        : []),
      ...probes.flatMap(({ note }) => note ?? []),
      ...notesOf(checks),
      ...(targets.length > 0 && !isUnlimited && ranges === undefined
        ? ["The metrics were not checked, because the user's permissions could not be read."]
        : []),
    ];
    return {
      revision: Math.max(0, ...probes.map(({ status }) => status?.header?.revision ?? 0)),
      members,
      alarms,
      checks,
      problems: problemsOf({
        members,
        alarms,
        checks,
        revisionGaps: revisions.gaps,
        walSyncMs,
        separateClusters,
      }),
      samples: this.#samples,
      notes,
      hints: metricsHintsOf(probes, { isRestricted: ranges !== undefined }),
    };
  }

  async #survey({ withMetrics }: { readonly withMetrics: boolean }): Promise<Survey> {
    const probes = await Promise.all(this.#cluster.clients.map((client) => this.#probe(client, withMetrics)));
    this.#cluster.prefer(
      probes.filter(({ status }) => status?.leader && !status.isLearner).map(({ client }) => client),
    );
    const views = await this.#listMembers(probes);
    const members = this.#rows(probes);
    return {
      probes,
      members,
      targets: targetsOf(probes, members),
      separateClusters: describeSeparateClusters(views),
    };
  }

  async #readableKey(): Promise<Uint8Array | undefined> {
    const [span] = await this.#identity.readable({ start: emptyBytes, end: undefined });
    return span && rangeOf(span).key;
  }

  async #probe(client: MemberClient, withMetrics: boolean): Promise<Probe> {
    const { endpoint } = client;
    const { dialTimeoutMs, access } = this.#cluster.options;
    const stop = AbortSignal.timeout(dialTimeoutMs + 100);
    let status: StatusResponse;
    try {
      status = await client.call(services.maintenance.status, {}, dialTimeoutMs, stop);
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      if (error.status === "PERMISSION_DENIED")
        return { client, note: `${endpoint} shows its status to the root role only.` };
      if (isDenied(error)) return { client, note: `${endpoint} requires authentication. Pass --user.` };
      if (isRejectedByLearner(error))
        return {
          client,
          note: `${endpoint} is a learner, which accepts no login. Add a voter to --endpoints.`,
        };
      if (stop.aborted && error.method === services.auth.authenticate.path)
        return {
          client,
          error: `no response within ${dialTimeoutMs / 1000} s to a login, which needs a commit`,
        };
      return { client, error: nameText(error.details) };
    }
    this.#idsByEndpoint.set(endpoint, status.header?.memberId ?? 0n);
    if (!withMetrics) return { client, status };
    try {
      const [before, after] = [
        this.#metrics.get(endpoint),
        await fetchMetrics(endpoint, access.tls, dialTimeoutMs),
      ];
      this.#metrics.set(endpoint, after);
      const dbSizeQuota = status.dbSizeQuota || after.quotaBytes;
      return {
        client,
        status: { ...status, dbSizeQuota },
        stalledStages: after.stalledStages,
        rates: before && ratesBetween(before, after),
        // Behind a load balancer or proxy, the metrics may come from another process.
        startSeconds:
          after.memberId === hexId(status.header?.memberId ?? 0n) ? after.startSeconds : undefined,
        peers:
          after.peers.size === 0 || after.peers.has(hexId(status.header?.memberId ?? 0n))
            ? undefined
            : after.peers,
      };
    } catch (error) {
      return { client, status, metricsError: nameText((error as Error).message) };
    }
  }

  /** Updates the member list, and returns what each endpoint says about itself. */
  async #listMembers(probes: readonly Probe[]): Promise<readonly EndpointView[]> {
    const ask = async ({ client, startSeconds }: Probe) => {
      const { dialTimeoutMs } = this.#cluster.options;
      // If the member has just failed, the next probe reports that.
      const list = await client
        .call(services.cluster.memberList, { linearizable: false }, dialTimeoutMs)
        .catch(() => undefined);
      return list === undefined ? [] : [{ endpoint: client.endpoint, list, startSeconds }];
    };
    const responding = probes.filter(({ error, status }) => !error && status?.isLearner !== true);
    const views = (await Promise.all(responding.map(ask))).flat();
    const current = views.find(({ endpoint }) => endpoint === this.#cluster.current.endpoint) ?? views[0];
    this.#members = current?.list.members ?? this.#members;
    return views;
  }

  #rows(probes: readonly Probe[]): MemberRow[] {
    const newest = Math.max(...probes.map(({ status }) => status?.raftIndex ?? 0));
    const leader = probes
      .toSorted((a, b) => (b.status?.raftTerm ?? 0) - (a.status?.raftTerm ?? 0))
      .find(({ status }) => status?.leader)?.status?.leader;
    const namesWith = (id: bigint, isConnected: boolean) =>
      this.#members.flatMap(({ ID, name }) => {
        const peers = probes.find(({ status }) => status?.header?.memberId === ID)?.peers;
        return ID !== id && peers !== undefined && (peers.get(hexId(id)) ?? false) === isConnected
          ? [nameText(name)]
          : [];
      });
    const rowOf = (probe: Probe | undefined): Pick<MemberRow, "status" | "error"> => ({
      error: probe?.error ?? "",
      status: probe?.status && {
        version: nameText(probe.status.version),
        hasLeader: probe.status.leader !== 0n,
        leader: probe.status.leader === 0n ? "" : hexId(probe.status.leader),
        term: probe.status.raftTerm,
        lag: Math.max(0, newest - probe.status.raftAppliedIndex),
        sizeBytes: probe.status.dbSize,
        sizeInUseBytes: probe.status.dbSizeInUse,
        quotaBytes: probe.status.dbSizeQuota,
        isNearQuota: isNearQuota(probe.status, this.#metrics.get(probe.client.endpoint)),
        errors: errorsOf(probe),
      },
    });
    const unmatched = new Set(probes);
    const rows = this.#members.map(({ ID, name, clientURLs, isLearner }): MemberRow => {
      // Several members can advertise the same URL, such as localhost, so an ID in a response takes precedence.
      const own = probes.filter(
        ({ client: { endpoint }, status }) =>
          this.#idsByEndpoint.get(endpoint) === ID || (status === undefined && clientURLs.includes(endpoint)),
      );
      for (const probe of own) unmatched.delete(probe);
      const probe = own.find(({ status }) => status !== undefined) ?? own[0];
      const role = isLearner
        ? "learner"
        : ID === leader
          ? "leader"
          : leader === undefined
            ? "unknown"
            : "follower";
      return {
        id: hexId(ID),
        name: nameText(name) || hexId(ID),
        url: nameText(clientURLs[0] ?? ""),
        role,
        reachedBy: namesWith(ID, true),
        missedBy: namesWith(ID, false),
        ...rowOf(probe),
      };
    });
    for (const probe of unmatched)
      rows.push({
        id: "",
        name: probe.client.endpoint,
        url: "",
        role: "unknown",
        reachedBy: [],
        missedBy: [],
        ...rowOf(probe),
      });
    return rows.sort((a, b) => a.name.localeCompare(b.name));
  }

  #addSample(probes: readonly Probe[], readMs: number | null): void {
    // Several endpoints can lead to the same member.
    const rates = [
      ...new Map(probes.map((probe) => [probe.status?.header?.memberId, probe.rates])).values(),
    ].flatMap((one) => one ?? []);
    const sum = (name: "readsPerSecond" | "writesPerSecond") =>
      rates.length === 0 ? null : rates.reduce((all, one) => all + one[name], 0);
    const syncs = rates.flatMap(({ walSyncMs }) => walSyncMs ?? []);
    const timeMs = Date.now();
    this.#samples = [
      ...this.#samples.filter((sample) => sample.timeMs > timeMs - chartWindowMs && sample.timeMs < timeMs),
      {
        timeMs,
        readsPerSecond: sum("readsPerSecond"),
        writesPerSecond: sum("writesPerSecond"),
        readMs,
        walSyncMs: syncs.length === 0 ? null : Math.max(...syncs),
      },
    ];
  }
}

function targetsOf(probes: readonly Probe[], members: readonly MemberRow[]): Target[] {
  // Several endpoints can lead to the same member.
  const targets = new Map<string, Target>();
  for (const { client, status } of probes) {
    if (status === undefined) continue;
    const id = hexId(status.header?.memberId ?? 0n);
    const name = members.find((row) => row.id === id)?.name ?? client.endpoint;
    targets.getOrInsert(id, { name, client, status });
  }
  return [...targets.values()].sort((a, b) => a.name.localeCompare(b.name));
}

function errorsOf({ status, stalledStages = [] }: Probe): string[] {
  const errors = (status?.errors ?? []).filter((text) => text !== noLeaderText && !alarmPattern.test(text));
  // A voter in this state also fails its commit check, but a learner has no such check.
  if (stalledStages.includes("wal")) errors.push("a write to the WAL has not finished");
  // Writes succeed until the write buffer is full.
  if (stalledStages.includes("store")) errors.push("a backend commit has not finished");
  return errors.map(nameText);
}

/** Missing metrics do not affect the verdict, because the checks show that the members reach their leader. */
function metricsHintsOf(
  probes: readonly Probe[],
  { isRestricted }: { readonly isRestricted: boolean },
): string[] {
  const figures = "Peer connections, throughput and WAL latency";
  if (isRestricted) return [`${figures} are shown to the root role only.`];
  const without = probes.filter(({ metricsError }) => metricsError !== undefined);
  if (without.length === 0) return [];
  const endpoints = without.map(({ client }) => client.endpoint).join(", ");
  return [
    `${figures} are not shown for ${endpoints}, because /metrics cannot be read there (${without[0]?.metricsError}). That is normal with --listen-client-http-urls.`,
  ];
}

/** The file of a member that compacts near its quota stays large, so only its space in use counts. */
function isNearQuota(status: StatusResponse, metrics: MemberMetrics | undefined): boolean {
  const bytes = metrics?.compactsNearQuota ? status.dbSizeInUse : status.dbSize;
  return status.dbSizeQuota > 0 && bytes / status.dbSizeQuota > alerts.DatabaseNearQuota.threshold;
}

function uncheckedNotesOf({ id, name, status, error, reachedBy }: MemberRow): string[] {
  if (id === "" && status !== undefined)
    return [
      `${name} is not in the member list, or the list cannot be read, so other members may be missing here.`,
    ];
  if (status !== undefined || error !== "") return [];
  const known = reachedBy.length === 0 ? "" : ` It has a peer connection to ${reachedBy.join(", ")}.`;
  return [`The status, size and disk of ${name} were not checked.${known}`];
}

/** Takes the alarms from the members' statuses, because the Alarm request goes through the Raft log and needs a quorum. */
function alarmsOf(probes: readonly Probe[]): { readonly memberId: bigint; readonly alarm: string }[] {
  const texts = new Set(probes.flatMap(({ status }) => status?.errors ?? []));
  return [...texts].flatMap((text) => {
    const [, id = "0", alarm] = alarmPattern.exec(text) ?? [];
    return alarm === undefined ? [] : [{ memberId: BigInt(id), alarm }];
  });
}
