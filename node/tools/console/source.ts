// The interface of the console's data source: a running etcdlike or etcd cluster, or a snapshot file.

import { type KeyPage, type Span, spanOfPrefix } from "../../common/etcd-client/key-pages.ts";
import { successor } from "../../lib/bytes.ts";
import type { LeaseId } from "../../lib/ids.ts";
import { codecs } from "../../wire/codecs.ts";
import type {
  ChildrenRequest,
  ChildrenResponse,
  KeyValue,
  RangeRequest,
  SearchRequest,
  SearchResponse,
} from "../../wire/rpc.ts";
import type { About, Accounts, HashComparison, Lease, Overview } from "./calls.ts";
import type { Cluster } from "./cluster/cluster.ts";

/** Every method rejects with an Error whose message is meant for the user. `stop` cancels the work. */
export interface Source {
  /** The connections to the cluster; undefined if the source is a snapshot. */
  readonly cluster: Cluster | undefined;
  about(stop: AbortSignal): Promise<Pick<About, "kind" | "place" | "user">>;
  overview(): Promise<Overview>;
  compareHashes(stop: AbortSignal): Promise<HashComparison>;
  /** Rejects with a CompactedError for a compacted revision. The result's `revision` is the current revision. */
  range(request: RangeRequest, stop: AbortSignal): Promise<KeyPage & { readonly revision: number }>;
  /** Returns the parts of a span that the user may read, in key order. */
  readable(span: Span): Promise<readonly Span[]>;
  /** `children` and `search` return undefined if the server lacks the Usage service. */
  children(request: ChildrenRequest, stop: AbortSignal): Promise<ChildrenResponse | undefined>;
  search(request: SearchRequest, stop: AbortSignal): Promise<SearchResponse | undefined>;
  /** Yields a span's changes since a revision or the last compaction, oldest first. A deletion has version 0. */
  changesOf(span: Span, startRevision: number, stop: AbortSignal): AsyncIterable<KeyValue>;
  /** Returns undefined if the user may not list all leases. */
  leaseIds(stop: AbortSignal): Promise<readonly LeaseId[] | undefined>;
  /** Returns undefined if the lease has expired. */
  lease(id: LeaseId, withKeys: boolean, stop: AbortSignal): Promise<LeaseState | undefined>;
  accounts(stop: AbortSignal): Promise<Accounts>;
  close(): void;
}

export interface LeaseState extends Pick<Lease, "ttlSeconds" | "remainingSeconds"> {
  readonly keys: readonly Uint8Array[];
}

/** The context of one API request. */
export interface Task {
  readonly source: Source;
  /** Aborted when the browser no longer waits for the result. */
  readonly stop: AbortSignal;
}

export interface KeySelector {
  readonly key: Uint8Array;
  readonly isPrefix: boolean;
}

export function spanOf({ key, isPrefix }: KeySelector): Span {
  return isPrefix ? spanOfPrefix(key) : { start: key, end: successor(key) };
}

/** Returns the current revision, by reading a key at `revision` (0 = current). Rejects as `Source.range` does. */
export async function currentRevision(key: Uint8Array, { source, stop }: Task, revision = 0) {
  return (await source.range(codecs.RangeRequest.create({ key, revision, keysOnly: true }), stop)).revision;
}

export class CompactedError extends Error {
  override readonly name = "CompactedError";

  constructor(revision: number) {
    super(
      `Revision ${revision} has been compacted. To read it, open a snapshot from that time with "etcdlike console --snapshot FILE". ` +
        `If the cluster has an archive, "etcdlike archive restore LOCATION --to-revision ${revision} --bump-revision 0 --out FILE" creates one.`,
    );
  }
}
