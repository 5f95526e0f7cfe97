// What the console reads from: a running cluster of etcdlike or etcd, or a snapshot file.

import type { KeyPage, Span } from "../../common/etcd-client/key-pages.ts";
import type { LeaseId } from "../../lib/ids.ts";
import type {
  ChildrenRequest,
  ChildrenResponse,
  RangeRequest,
  SearchRequest,
  SearchResponse,
} from "../../wire/rpc.ts";
import type { About, Accounts, Lease, Overview, Version } from "./calls.ts";
import type { Cluster } from "./cluster/cluster.ts";

/** Every method rejects with an Error whose message is meant for the user. `stop` cancels the work. */
export interface Source {
  /** Undefined for a snapshot. */
  readonly cluster: Cluster | undefined;
  about(stop: AbortSignal): Promise<Pick<About, "kind" | "place" | "user">>;
  overview(): Promise<Overview>;
  /** Rejects with a CompactedError for a revision that is gone. `revision` in the result is the current one. */
  range(request: RangeRequest, stop: AbortSignal): Promise<KeyPage & { readonly revision: number }>;
  /** Returns the parts of a span that the user may read, in key order. */
  readable(span: Span): Promise<readonly Span[]>;
  /** Both return undefined if the server lacks the Usage service. */
  children(request: ChildrenRequest, stop: AbortSignal): Promise<ChildrenResponse | undefined>;
  search(request: SearchRequest, stop: AbortSignal): Promise<SearchResponse | undefined>;
  /** Yields the changes of a key since the last compaction, oldest first. */
  changesOf(key: Uint8Array, stop: AbortSignal): AsyncIterable<Version>;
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

/** What a call works with. */
export interface Work {
  readonly source: Source;
  /** Aborted when the browser no longer waits for the result. */
  readonly stop: AbortSignal;
}

export class CompactedError extends Error {
  override readonly name = "CompactedError";

  constructor(revision: number) {
    super(`Revision ${revision} has been compacted. To read it, open a snapshot from that time.`);
  }
}
