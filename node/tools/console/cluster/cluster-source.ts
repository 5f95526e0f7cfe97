// The console's data source for a running cluster. Reads are serializable, so keys can be browsed without a quorum.

import { setTimeout as sleep } from "node:timers/promises";
import { rangeOf, type Span } from "../../../common/etcd-client/key-pages.ts";
import { type MethodOf, RequestError } from "../../../common/etcd-client/member-client.ts";
import { type LeaseId, leaseId } from "../../../lib/ids.ts";
import { codecs } from "../../../wire/codecs.ts";
import {
  type ChildrenRequest,
  ChildrenView,
  type KeyValue,
  type RangeRequest,
  type SearchRequest,
  type WatchRequest,
} from "../../../wire/rpc.ts";
import { services } from "../../../wire/services.ts";
import type { Connection } from "../../connection.ts";
import { nameText } from "../accounts.ts";
import { CompactedError, currentRevision, type Source } from "../source.ts";
import { Cluster, hasStatus } from "./cluster.ts";
import { Identity } from "./identity.ts";
import { Monitor } from "./monitor.ts";

/** The timeout for scanning a prefix, which takes longer the larger it is. Leaving the page cancels the scan. */
const scanTimeoutMs = 10 * 60_000;
const progressIntervalMs = 200;

export class ClusterSource implements Source {
  readonly cluster: Cluster;
  readonly #identity: Identity;
  readonly #monitor: Monitor;

  /** Throws an Error for a malformed endpoint or an unusable certificate. */
  constructor(options: Connection) {
    this.cluster = new Cluster(options);
    this.#identity = new Identity(this.cluster);
    this.#monitor = new Monitor(this.cluster, this.#identity);
  }

  async about(stop: AbortSignal) {
    const probe = codecs.ChildrenRequest.create({ view: ChildrenView.NAMES, limit: 1 });
    const place = this.cluster.options.endpoints.join(", ");
    const response = await this.#ifImplemented(
      services.usage.children,
      probe,
      stop,
      this.cluster.options.commandTimeoutMs,
    ).catch((error: unknown) => {
      if (!(error instanceof RequestError)) throw error;
      const hint = error.details.includes("user name is empty") ? " Start the console with --user." : "";
      throw new Error(`The console cannot read from ${place}: ${error.details}.${hint}`);
    });
    const hasUsage =
      response !== undefined || (await this.cluster.switchIfSupported(services.usage.children, probe, stop));
    const { user } = await this.#identity.permissions();
    return { kind: hasUsage ? "etcdlike" : "etcd", place, user: nameText(user) } as const;
  }

  overview() {
    return this.#monitor.overview();
  }

  compareHashes(stop: AbortSignal) {
    return this.#monitor.compareHashes(stop);
  }

  async range(request: RangeRequest, stop: AbortSignal) {
    const timeoutMs = request.rangeEnd.length === 0 ? this.cluster.options.commandTimeoutMs : scanTimeoutMs;
    try {
      const response = await this.cluster.read(
        services.kv.range,
        { ...request, serializable: true },
        { stop, timeoutMs },
      );
      return { ...response, revision: response.header?.revision ?? 0 };
    } catch (error) {
      if (hasStatus(error, "OUT_OF_RANGE") && error.details.includes("compacted"))
        throw new CompactedError(request.revision);
      throw error;
    }
  }

  readable(span: Span) {
    return this.#identity.readable(span);
  }

  children(request: ChildrenRequest, stop: AbortSignal) {
    return this.#ifImplemented(services.usage.children, request, stop);
  }

  search(request: SearchRequest, stop: AbortSignal) {
    return this.#ifImplemented(services.usage.search, request, stop);
  }

  /** Reads past changes with a watch. The watch has caught up when the member responds to a progress request. */
  async *changesOf(span: Span, startRevision: number, stop: AbortSignal): AsyncGenerator<KeyValue> {
    const range = rangeOf(span);
    const last = await currentRevision(range.key, { source: this, stop });
    const limit = AbortSignal.any([stop, AbortSignal.timeout(scanTimeoutMs)]);
    while (startRevision <= last) {
      const value = codecs.WatchCreateRequest.create({ ...range, startRevision });
      const create: WatchRequest = { requestUnion: { case: "createRequest", value } };
      for await (const response of this.cluster.current.stream(
        services.watch.watch,
        create,
        limit,
        progressRequests(),
      )) {
        const { compactRevision, canceled, created, events, header } = response;
        startRevision = Math.max(startRevision, compactRevision);
        if (compactRevision > 0) break;
        if (canceled) throw new Error(`The member cancelled the watch: ${response.cancelReason}`);
        for (const { kv } of events) {
          if (kv === undefined) continue;
          startRevision = kv.modRevision + 1;
          yield kv;
        }
        const isCaughtUp = !created && events.length === 0 && (header?.revision ?? 0) >= last;
        if (isCaughtUp || startRevision > last) return;
      }
    }
  }

  async leaseIds(stop: AbortSignal) {
    if (!(await this.#identity.permissions()).isUnlimited) return undefined;
    const { leases } = await this.cluster.read(services.lease.leaseLeases, {}, { stop });
    return leases.map(({ ID }) => leaseId(ID));
  }

  async lease(ID: LeaseId, keys: boolean, stop: AbortSignal) {
    const state = await this.cluster.read(services.lease.leaseTimeToLive, { ID, keys }, { stop });
    return state.grantedTTL <= 0
      ? undefined
      : { ttlSeconds: state.grantedTTL, remainingSeconds: Math.max(0, state.TTL), keys: state.keys };
  }

  accounts(stop: AbortSignal) {
    return this.#identity.accounts(stop);
  }

  close(): void {
    this.cluster.close();
  }

  async #ifImplemented<Request, Response>(
    method: MethodOf<Request, Response>,
    request: Request,
    stop: AbortSignal,
    timeoutMs = scanTimeoutMs,
  ) {
    try {
      return await this.cluster.read(method, request, { stop, timeoutMs });
    } catch (error) {
      if (hasStatus(error, "UNIMPLEMENTED")) return undefined;
      throw error;
    }
  }
}

async function* progressRequests(): AsyncGenerator<WatchRequest> {
  for (;;) {
    await sleep(progressIntervalMs);
    yield { requestUnion: { case: "progressRequest", value: {} } };
  }
}
