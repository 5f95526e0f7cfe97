// The Usage service: storage by prefix, and load by client. It reads this member's state without a read barrier, so it
// also works without a quorum. A scan visits only the keys that the caller may read, so neither the totals nor the next
// key reveal other keys. It is tested against real members in test/e2e/usage.

import { scanByKey, scanBySize } from "../../core/mvcc/usage/children.ts";
import { KeyPattern } from "../../core/mvcc/usage/key-pattern.ts";
import { scanNames } from "../../core/mvcc/usage/names.ts";
import { fullestFirst } from "../../core/mvcc/usage/prefix-table.ts";
import type { Parent, Scan, ScanOptions } from "../../core/mvcc/usage/scan.ts";
import { searchKeys } from "../../core/mvcc/usage/search.ts";
import { bytesPerVersion } from "../../core/mvcc/usage/version-batch.ts";
import { must } from "../../lib/assert.ts";
import { compareBytes, emptyBytes, equalBytes, prefixEnd } from "../../lib/bytes.ts";
import { GeneratorJob, usualSlice } from "../../lib/job.ts";
import {
  type ChildrenRequest,
  type ChildrenResponse,
  ChildrenView,
  type QuotaUse,
  type ResponseHeader,
  type SearchRequest,
  type SearchResponse,
  type TopRequest,
  type TopResponse,
} from "../../wire/rpc.ts";
import { topLimits } from "../../wire/top-lists.ts";
import type { Call } from "../call.ts";
import { ApiError } from "../errors.ts";
import { Slots } from "../limits/slots.ts";
import type { MemberApi } from "../member-api.ts";
import { buildTopLists } from "./top.ts";

const pageLimits = { usual: 100, max: 1000 };
const largestKeysMax = 20;
/** The key bytes per result list, which may be exceeded by one key. Two such lists nearly fit gRPC's 4 MiB limit. */
const keyBytesMax = 256 * 1024;
/** The maximum number of index entries that one search request visits, which takes a few tenths of a second. */
const searchEntriesMax = 250_000;
/** The maximum number of key versions whose size is read for one response. Each can cost a random disk read. */
const pageVersionsMax = 25_000;
/** The maximum length of a search pattern. Matching such a pattern against a 1 MB key takes tens of milliseconds. */
const patternBytesMax = 256;
const otherRequestsMax = 16;
const waitingMax = 64;
const slash = 0x2f;

export interface ScanLimits {
  /** The memory limit of one scan that measures storage by prefix. */
  readonly bytesMax: number;
  /** The maximum number of concurrent scans that measure storage by prefix. */
  readonly countMax: number;
}

export class UsageService {
  readonly #api: MemberApi;
  readonly #batchVersionsMax: number;
  /** Scans that measure storage may read the whole store, so they have a separate concurrency limit. */
  readonly #sizeSlots: Slots;
  readonly #otherSlots = new Slots({ runningMax: otherRequestsMax, waitingMax });

  constructor(api: MemberApi, { bytesMax, countMax }: ScanLimits) {
    this.#api = api;
    this.#sizeSlots = new Slots({ runningMax: countMax, waitingMax });
    this.#batchVersionsMax = 2 ** Math.floor(Math.log2(bytesMax / bytesPerVersion));
  }

  async children(request: ChildrenRequest, call: Call): Promise<ChildrenResponse> {
    const parent = parentOf(request);
    const batchVersionsMax = this.#batchVersionsMax;
    const paged = { total: undefined, largestKeys: [], quotas: [] };
    switch (request.view) {
      case ChildrenView.BY_KEY: {
        const { header, children, nextKey } = await this.#scan(this.#sizeSlots, request, call, (options) =>
          scanByKey(parent, { ...options, batchVersionsMax, pageVersionsMax }),
        );
        return { header, children, nextKey: nextKey ?? emptyBytes, ...paged };
      }
      case ChildrenView.BY_SIZE: {
        if (request.startKey.length > 0)
          throw invalid("start_key is set, but the view BY_SIZE has a single page");
        const found = await this.#scan(this.#sizeSlots, request, call, (options) =>
          scanBySize(parent, { ...options, batchVersionsMax, keysMax: largestKeysMax }),
        );
        return {
          ...found,
          quotas: this.#quotas(request, call),
          nextKey: emptyBytes,
          total: { key: request.prefix, isPrefix: true, ...found.total },
        };
      }
      case ChildrenView.NAMES: {
        const { header, items, nextKey } = await this.#scan(this.#otherSlots, request, call, (options) =>
          scanNames(parent, options),
        );
        const children = items.map((child) => ({ ...child, keyCount: 0, liveBytes: 0, historyBytes: 0 }));
        return { header, children, nextKey: nextKey ?? emptyBytes, ...paged };
      }
      default:
        throw invalid(`invalid view ${request.view}: expected BY_KEY, BY_SIZE or NAMES`);
    }
  }

  async search(request: SearchRequest, call: Call): Promise<SearchResponse> {
    const pattern = patternOf(request);
    const found = await this.#scan(this.#otherSlots, request, call, (options) =>
      searchKeys(pattern, { ...options, entriesMax: searchEntriesMax }),
    );
    return { ...found, nextKey: found.nextKey ?? emptyBytes };
  }

  async top(request: TopRequest, call: Call): Promise<TopResponse> {
    const limit = limitOf(request.limit, topLimits);
    const { callers, replica, options } = this.#api;
    // Merging the usage counters can take a few milliseconds, so concurrent requests are limited and yield first.
    const release = await this.#otherSlots.take(call);
    try {
      await this.#api.takeTurn();
      const { who, readable } = callers.requireReader(call);
      const isRoot = replica.applier.auth.authorizeRoot(who) === undefined;
      replica.usage.noteWatchers(replica.hub.streams, this.#api.currentRevision);
      const rows = replica.usage.rows();
      return {
        header: this.#api.header(this.#api.currentRevision),
        windowMs: Math.ceil(options.clock.nowMs() - rows.startMs),
        ...buildTopLists(rows, { user: isRoot ? undefined : who.username, readable }, limit),
      };
    } finally {
      release();
    }
  }

  #quotas({ prefix: wanted, limit }: ChildrenRequest, call: Call): QuotaUse[] {
    const { readable } = this.#api.callers.requireReader(call);
    const isShown = ({ prefix }: { readonly prefix: Uint8Array }): boolean =>
      equalBytes(prefix.subarray(0, wanted.length), wanted.subarray(0, prefix.length)) &&
      readable.covers(prefix, prefixEnd(prefix) ?? Uint8Array.of(0));
    const shownLimit = (max: number): number => (max === Infinity ? -1 : max);
    return fullestFirst(this.#api.replica.store.prefixes.uses.filter(isShown))
      .slice(0, limitOf(limit, pageLimits))
      .map(({ prefix, bytes, keys, quota }) => ({
        prefix,
        liveBytes: bytes,
        keyCount: keys,
        bytesLimit: shownLimit(quota.bytesMax),
        keyLimit: shownLimit(quota.keysMax),
      }));
  }

  /** Scans the keys under the prefix that the caller may read, beginning at the start key. Rejects with an ApiError. */
  async #scan<Result extends object>(
    slots: Slots,
    request: Pick<ChildrenRequest, "prefix" | "startKey" | "limit">,
    call: Call,
    start: (options: ScanOptions) => Scan<Result>,
  ): Promise<Result & { readonly header: ResponseHeader }> {
    const { prefix, startKey } = request;
    const limit = limitOf(request.limit, pageLimits);
    const { callers, replica, options } = this.#api;
    const release = await slots.take(call);
    const view = replica.store.openView();
    try {
      const { who, readable } = callers.requireReader(call);
      const spans = readable.within(
        compareBytes(startKey, prefix) > 0 ? startKey : prefix,
        prefixEnd(prefix),
      );
      const header = this.#api.header(view.currentRevision);
      const scan = start({ view, spans, sliceEntries: usualSlice.recordsMax, limit, keyBytesMax });
      const job = new GeneratorJob(scan, () => options.clock.nowMs());
      // Even the first slice waits, so that many requests from one socket read do not block the event loop.
      await this.#api.run(job, call, { waitsFirst: true });
      callers.requireSameAuthRevision(who);
      return { ...must(job.result, "a finished scan has a result"), header };
    } finally {
      release();
    }
  }
}

function parentOf({ prefix, separator }: ChildrenRequest): Parent {
  if (separator.length > 1)
    throw invalid(`invalid separator of ${separator.length} bytes: expected one byte`);
  return { prefix, separator: separator[0] ?? slash };
}

function patternOf({ pattern, isGlob }: SearchRequest): KeyPattern {
  if (pattern.length > patternBytesMax) {
    throw invalid(`invalid pattern of ${pattern.length} bytes: expected at most ${patternBytesMax}`);
  }
  const parsed = isGlob ? KeyPattern.glob(pattern) : KeyPattern.substring(pattern);
  if (parsed === undefined) throw invalid("invalid glob: it ends with a backslash, expected a byte after it");
  return parsed;
}

function limitOf(limit: number, { usual, max }: { readonly usual: number; readonly max: number }): number {
  if (limit < 0 || limit > max) throw invalid(`invalid limit ${limit}: expected 0 to ${max}`);
  return limit === 0 ? usual : limit;
}

function invalid(text: string): ApiError {
  return new ApiError("InvalidArgument", `etcdlike: ${text}`);
}
