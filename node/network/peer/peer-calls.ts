// The client for peer requests that are not Raft messages. member-routes.ts is the server side.

import { setImmediate as nextIteration } from "node:timers/promises";
import { textOf, utf8 } from "../../lib/bytes.ts";
import type { LeaseId, NodeId } from "../../lib/ids.ts";
import { codecs } from "../../wire/codecs.ts";
import { call, type PeerResponse } from "./call.ts";
import { clusterMismatchText, headerOf, identityHeaders, parseHexId } from "./compatibility.ts";
import { errorTexts } from "./error-texts.ts";
import { batchLeasesMax, batchPath, unwrap, wrap } from "./lease-messages.ts";
import type {
  HashKvOptions,
  HashKvResult,
  LeaseErrorReason,
  PromoteResult,
  RenewResult,
  TimeToLiveResult,
} from "./port.ts";
import type { PeerSettings } from "./settings.ts";

/** The size limit for a peer's response. The largest response is the member list. */
const responseBytesMax = 4 * 1024 * 1024;
/**
 * The fields of a JSON response. All numbers that Go writes there are safe integers, except IDs, which are not parsed
 * here.
 */
type JsonFields = Readonly<Record<string, unknown>>;

export interface RemoteMembers {
  readonly clusterId: bigint;
  /** The member list as JSON text. It is not parsed here, because JSON.parse would round the 64-bit IDs. */
  readonly membersJson: string;
}

export interface RemoteVersions {
  readonly server: string;
  /** The cluster version, or undefined until the cluster has decided on one. */
  readonly cluster: string | undefined;
}

interface RenewalBatch {
  readonly href: string;
  readonly ids: LeaseId[];
  readonly results: Promise<readonly RenewResult[] | undefined>;
}

/** Sends non-Raft requests to peers. Each method rejects on a missing or unexpected response, and tries only one URL. */
export class PeerCalls {
  readonly #settings: PeerSettings;
  /** The renewals of each stream that are not sent yet. */
  readonly #batches = new Map<object, RenewalBatch>();

  constructor(settings: PeerSettings) {
    this.#settings = settings;
  }

  async members(url: URL): Promise<RemoteMembers> {
    const reply = await this.#call(url, { method: "GET", path: "/members" });
    const clusterId = parseHexId(headerOf(reply.headers, "x-etcd-cluster-id") ?? "");
    if (reply.status !== 200 || clusterId === undefined) throw unexpected(url, reply);
    return { clusterId, membersJson: textOf(reply.body).trimEnd() };
  }

  async versions(url: URL): Promise<RemoteVersions> {
    const reply = await this.#call(url, { method: "GET", path: "/version" });
    if (reply.status !== 200) throw unexpected(url, reply);
    const { etcdserver, etcdcluster } = jsonOf(url, reply);
    if (typeof etcdserver !== "string" || typeof etcdcluster !== "string") throw unexpected(url, reply);
    return { server: etcdserver, cluster: etcdcluster === "not_decided" ? undefined : etcdcluster };
  }

  async isDowngradeEnabled(url: URL): Promise<boolean> {
    const reply = await this.#call(url, { method: "GET", path: "/downgrade/enabled" });
    const text = textOf(reply.body);
    if (reply.status !== 200 || (text !== "true" && text !== "false")) throw unexpected(url, reply);
    return text === "true";
  }

  /** Requests a peer's KV hash. With `isLongRunning`, the timeout is long enough to hash a very large store. */
  async hashKv(
    url: URL,
    revision: number,
    {
      isLongRunning = false,
      first,
      verify,
      barrier,
    }: HashKvOptions & { readonly isLongRunning?: boolean } = {},
  ): Promise<HashKvResult | { readonly ok: false; readonly reason: "clusterMismatch" }> {
    const body = utf8(JSON.stringify(revision === 0 ? {} : { revision, first, verify, barrier }));
    const { hashResponseMs, responseTimeoutMs } = this.#settings.limits;
    const timeoutMs = isLongRunning ? hashResponseMs : responseTimeoutMs;
    const reply = await this.#call(url, { method: "GET", path: "/members/hashkv", body, timeoutMs });
    const text = textOf(reply.body);
    if (reply.status === 412 && text.includes(clusterMismatchText)) {
      return { ok: false, reason: "clusterMismatch" };
    }
    if (reply.status === 400 && text.includes(errorTexts.compacted))
      return { ok: false, reason: "compacted" };
    if (reply.status === 400 && text.includes(errorTexts.futureRevision)) {
      return { ok: false, reason: "futureRevision" };
    }
    if (reply.status !== 200) throw unexpected(url, reply);
    const { header, hash, compact_revision, hash_revision, up_to_date } = jsonOf(url, reply);
    const { revision: currentRevision } = (header ?? {}) as JsonFields;
    return {
      ok: true,
      currentRevision: integerOf(currentRevision, url, reply),
      hash: integerOf(hash, url, reply),
      compactRevision: integerOf(compact_revision, url, reply),
      hashRevision: integerOf(hash_revision, url, reply),
      ...(up_to_date === true && { isUpToDate: true }),
    };
  }

  /** Asks the leader to promote a learner. */
  async promote(url: URL, id: NodeId, authorization: string | undefined): Promise<PromoteResult> {
    const headers = authorization === undefined ? {} : { Authorization: authorization };
    const path = `/members/promote/${id}`;
    const reply = await this.#call(url, { method: "POST", path, headers });
    const text = textOf(reply.body).trimEnd();
    if (reply.status === 200) return { ok: true, membersJson: text };
    for (const reason of ["notLearner", "notReady"] as const) {
      if (reply.status === 412 && text === errorTexts[reason]) return { ok: false, reason };
    }
    if (reply.status === 404) return { ok: false, reason: "notFound" };
    return { ok: false, reason: "other", text };
  }

  /**
   * Asks the leader to renew a lease. The renewals that one `stream` of a client makes in this iteration of the event loop
   * share a request, and so a round trip from the leader to its quorum.
   */
  async renewLease(url: URL, id: LeaseId, stream: object = {}): Promise<RenewResult> {
    let batch = this.#batches.get(stream);
    if (batch?.href !== url.href || batch.ids.length === batchLeasesMax) {
      const ids: LeaseId[] = [];
      const results = nextIteration().then(() => {
        this.#batches.delete(stream);
        return ids.length > 1 ? this.#renewAll(url, ids) : undefined;
      });
      batch = { href: url.href, ids, results };
      this.#batches.set(stream, batch);
    }
    const position = batch.ids.push(id) - 1;
    return (await batch.results)?.[position] ?? this.#renewOne(url, id);
  }

  /** Returns undefined if the leader is etcd. */
  async #renewAll(url: URL, ids: readonly LeaseId[]): Promise<readonly RenewResult[] | undefined> {
    const reply = await this.#callLease(url, batchPath, new Uint8Array(BigInt64Array.from(ids).buffer));
    return typeof reply === "string" ? undefined : (jsonOf(url, reply)["results"] as RenewResult[]);
  }

  async #renewOne(url: URL, id: LeaseId): Promise<RenewResult> {
    const request = codecs.LeaseKeepAliveRequest.create({ ID: id });
    const body = codecs.LeaseKeepAliveRequest.encode(request);
    const reply = await this.#callLease(url, "/leases", body);
    if (typeof reply === "string") return { ok: false, reason: reply };
    const renewed = codecs.LeaseKeepAliveResponse.decode(reply.body);
    if (renewed.ID !== id) throw unexpected(url, reply);
    return { ok: true, ttlSeconds: renewed.TTL };
  }

  /** Asks the leader for the time to live of a lease. */
  async leaseTimeToLive(url: URL, id: LeaseId, withKeys: boolean): Promise<TimeToLiveResult> {
    const request = codecs.LeaseTimeToLiveRequest.create({ ID: id, keys: withKeys });
    const body = wrap(codecs.LeaseTimeToLiveRequest.encode(request));
    const reply = await this.#callLease(url, "/leases/internal", body);
    if (typeof reply === "string") return { ok: false, reason: reply };
    const found = unwrap(reply.body, codecs.LeaseTimeToLiveResponse);
    if (found?.ID !== id) throw unexpected(url, reply);
    return { ok: true, ttlSeconds: found.TTL, grantedTtlSeconds: found.grantedTTL, keys: found.keys };
  }

  async #callLease(url: URL, path: string, body: Uint8Array): Promise<PeerResponse | LeaseErrorReason> {
    const headers = { "Content-Type": "application/protobuf" };
    const reply = await this.#call(url, { method: "POST", path, body, headers });
    switch (reply.status) {
      case 200:
        return reply;
      case 404:
        return "notFound";
      case 408:
        return "applyTimeout";
      case 500:
        if (textOf(reply.body).includes(errorTexts.notPrimary)) return "notPrimary";
        throw unexpected(url, reply);
      default:
        throw unexpected(url, reply);
    }
  }

  #call(
    url: URL,
    options: {
      readonly method: "GET" | "POST";
      readonly path: string;
      readonly headers?: Readonly<Record<string, string>>;
      readonly body?: Uint8Array;
      readonly timeoutMs?: number;
    },
  ): Promise<PeerResponse> {
    const { dialer, limits, local } = this.#settings;
    const { method, path, body, timeoutMs = limits.responseTimeoutMs } = options;
    const length = body === undefined ? {} : { "Content-Length": body.length };
    const headers = { ...identityHeaders(local), ...length, ...options.headers };
    const timeouts = { dialTimeoutMs: limits.dialTimeoutMs, idleTimeoutMs: timeoutMs };
    return call(dialer, { url, path, method, headers, pool: "request", ...timeouts }, body, responseBytesMax)
      .response;
  }
}

function jsonOf(url: URL, reply: PeerResponse): JsonFields {
  let value: unknown;
  try {
    value = JSON.parse(textOf(reply.body));
  } catch (error) {
    throw new Error(`${url.host} responded with invalid JSON`, { cause: error });
  }
  if (typeof value !== "object" || value === null) throw unexpected(url, reply);
  return value as JsonFields;
}

/** Returns an integer field of a JSON response. A missing field is zero, because Go omits zero values. */
function integerOf(value: unknown, url: URL, reply: PeerResponse): number {
  if (value === undefined) return 0;
  if (typeof value !== "number" || !Number.isSafeInteger(value)) throw unexpected(url, reply);
  return value;
}

function unexpected(url: URL, { status, body }: PeerResponse): Error {
  return new Error(
    `unexpected response from ${url.host}: ${status} ${textOf(body.subarray(0, 200)).trimEnd()}`,
  );
}
