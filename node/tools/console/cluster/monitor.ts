// Polls the members' status and metrics while a browser requests them, and keeps a few minutes of samples for charts.

import { alerts } from "../../../common/alerts.ts";
import { rangeOf } from "../../../common/etcd-client/key-pages.ts";
import { type MemberClient, RequestError } from "../../../common/etcd-client/member-client.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import { hexId } from "../../../lib/ids.ts";
import { codecs } from "../../../wire/codecs.ts";
import type { MemberListResponse, StatusResponse } from "../../../wire/rpc.ts";
import { services } from "../../../wire/services.ts";
import { describeSeparateClusters, type EndpointView } from "../../connection.ts";
import { nameText } from "../accounts.ts";
import type { MemberRow, Overview, Sample } from "../calls.ts";
import { problemsOf } from "../problems.ts";
import type { Cluster } from "./cluster.ts";
import type { Identity } from "./identity.ts";
import { fetchMetrics, type MemberMetrics, type Rates, ratesBetween } from "./member-metrics.ts";

/** How long the cluster overview is cached, so that requests in quick succession share one result. */
const cacheTtlMs = 1_500;
const chartWindowMs = 5 * 60_000;

interface Probe {
  readonly client: MemberClient;
  readonly status?: StatusResponse;
  /** The reason why the member did not respond. A "permission denied" error counts as a response. */
  readonly error?: string;
  readonly rates?: Rates | undefined;
  /** The member's peer connections; undefined if its metrics were not read, or do not name its peers. */
  readonly peers?: MemberMetrics["peers"] | undefined;
  readonly startSeconds?: number | undefined;
  readonly note?: string;
}

export class Monitor {
  readonly #cluster: Cluster;
  readonly #identity: Identity;
  // The last member list and IDs are cached, so that an unresponsive member is still shown by name.
  #members: MemberListResponse["members"] = [];
  readonly #idsByEndpoint = new Map<string, bigint>();
  readonly #metrics = new Map<string, MemberMetrics>();
  #samples: Sample[] = [];
  #latest: Promise<Overview> | undefined;
  #expiresMs = 0;

  constructor(cluster: Cluster, identity: Identity) {
    this.#cluster = cluster;
    this.#identity = identity;
  }

  overview(): Promise<Overview> {
    if (this.#latest === undefined || performance.now() > this.#expiresMs) {
      this.#expiresMs = Number.POSITIVE_INFINITY;
      this.#latest = this.#observe().finally(() => {
        this.#expiresMs = performance.now() + cacheTtlMs;
      });
    }
    return this.#latest;
  }

  async #observe(): Promise<Overview> {
    const { isUnlimited } = await this.#identity.permissions();
    const probes = await Promise.all(this.#cluster.clients.map((client) => this.#probe(client, isUnlimited)));
    const healthy = probes
      .filter(({ status }) => status?.leader && !status.isLearner)
      .map(({ client }) => client);
    this.#cluster.prefer(healthy);
    const [read, views] = await Promise.all([
      healthy.length > 0 ? this.#measureRead() : undefined,
      this.#listMembers(probes),
    ]);
    const members = this.#rows(probes);
    const nameOf = (id: bigint | undefined) =>
      members.find((row) => row.id === hexId(id ?? 0n))?.name ?? hexId(id ?? 0n);
    const alarms = alarmsOf(probes).map(({ memberId, alarm }) => ({ member: nameOf(memberId), alarm }));
    const walSyncMs = new Map(
      probes.map(({ status, rates }) => [nameOf(status?.header?.memberId), rates?.walSyncMs ?? 0]),
    );
    this.#addSample(probes, typeof read === "number" ? read : null);
    const notes = [
      ...members.flatMap(uncheckedNotesOf),
      ...(members.length > probes.length
        ? ["To check all members, add them to --endpoints or pass --cluster."]
        : []),
      ...probes.flatMap(({ note }) => note ?? []),
      ...(typeof read === "string" ? [read] : []),
      ...(isUnlimited
        ? []
        : ["Peer connections, throughput and WAL latency are shown to the root role only."]),
    ];
    const revision = Math.max(0, ...probes.map(({ status }) => status?.header?.revision ?? 0));
    return {
      revision,
      members,
      alarms,
      problems: problemsOf({ members, alarms, walSyncMs, separateClusters: describeSeparateClusters(views) }),
      samples: this.#samples,
      notes,
    };
  }

  async #probe(client: MemberClient, withMetrics: boolean): Promise<Probe> {
    const { endpoint } = client;
    const { dialTimeoutMs, access } = this.#cluster.options;
    let status: StatusResponse;
    try {
      status = await client.call(
        services.maintenance.status,
        {},
        dialTimeoutMs,
        AbortSignal.timeout(dialTimeoutMs + 100),
      );
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      if (error.status === "PERMISSION_DENIED")
        return { client, note: `${endpoint} shows its status to the root role only.` };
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
      return {
        client,
        status,
        note: `The load, disk and peers of ${endpoint} were not checked, because its metrics cannot be read: ${(error as Error).message}`,
      };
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

  /** Returns the duration of a linearizable read in milliseconds, or a message if the read could not be done. */
  async #measureRead(): Promise<number | string> {
    const [span] = await this.#identity.readable({ start: emptyBytes, end: undefined });
    if (span === undefined) return "Reads were not checked, because the user may read no key.";
    const request = codecs.RangeRequest.create({ key: rangeOf(span).key, countOnly: true });
    const began = performance.now();
    return this.#cluster.current.call(services.kv.range, request, this.#cluster.options.dialTimeoutMs).then(
      () => performance.now() - began,
      ({ message }: Error) => `The quorum was not confirmed by a linearizable read: ${nameText(message)}`,
    );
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
    // Protobuf's text format omits a member ID of 0.
    const [, id = "0", alarm] = /(?:memberID:\s*(\d+)\s+)?alarm:\s*(\w+)/.exec(text) ?? [];
    return alarm === undefined ? [] : [{ memberId: BigInt(id), alarm }];
  });
}
