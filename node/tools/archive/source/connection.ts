// What the archiver needs from one member. An etcdlike member provides it through its Archive service. For a member of
// etcd, etcd/wal-source.ts provides the same from the WAL files.

import { type MemberClient, RequestError } from "../../../common/etcd-client/member-client.ts";
import type { BaseResponse, EntriesResponse, Origin } from "../../../wire/rpc.ts";
import { services } from "../../../wire/services.ts";
import type { Mark, Place } from "../format/records.ts";

export interface EntriesUpdate extends EntriesResponse {
  readonly marks: readonly Mark[];
  readonly wal?: WalOwner;
}

/** Describes a member whose WAL is read. */
export interface WalOwner extends Place {
  /** The commit index that the member reported together with the header's revision. */
  readonly commitIndex: number;
  readonly version: string;
}

/** The streams behave as the methods of the service etcdlikepb.Archive. */
export interface Connection {
  readonly endpoint: string;
  /** Rejects with a MismatchError if the member cannot send the entry at `startIndex`. */
  entries(startIndex: number, stop: AbortSignal): AsyncIterable<EntriesUpdate>;
  base(stop: AbortSignal): AsyncGenerator<BaseResponse>;
  close(): void;
}

/** What differs between the Archive service of a cluster, and the WAL of the one member that an archiver runs beside. */
export interface SourceTraits {
  /** Whether the archiver sees only one member, so that it cannot fail over, and other archivers run beside the others. */
  readonly isOneMember: boolean;
  /** Whether the times of the entries come from this host's clock, which only the storage's can confirm. */
  readonly usesHostClock: boolean;
  /** The size of the member's store as last reported, or 0. */
  readonly storeBytes: number;
  /** The last entry that is known to be committed even while no member responds, or 0. */
  readonly committedIndex: number;
  /** Returns the origin that the member's store holds in place of a greeting's. The first call can download a snapshot. */
  storedOrigin(stop: AbortSignal): Promise<Origin | undefined>;
}

export const serviceTraits: SourceTraits = {
  isOneMember: false,
  usesHostClock: false,
  storeBytes: 0,
  committedIndex: 0,
  storedOrigin: async () => undefined,
};

/** A member cannot supply the archive's next entry. "gap": it no longer has that entry. "history": its Raft log differs. */
export class MismatchError extends Error {
  readonly reason: "gap" | "history";

  constructor(reason: MismatchError["reason"], endpoint: string, text: string) {
    super(`${endpoint} does not continue the archive: ${text}`);
    this.reason = reason;
  }
}

/** Returns the connection to a member's Archive service. Closing it closes the client. */
export function serviceConnection(client: Pick<MemberClient, "endpoint" | "stream" | "close">): Connection {
  const { endpoint } = client;
  return {
    endpoint,
    async *entries(startIndex, stop) {
      try {
        yield* client.stream(services.archive.entries, { startIndex }, stop);
      } catch (error) {
        throw error instanceof RequestError ? entriesErrorOf(error, endpoint) : error;
      }
    },
    base: (stop) => client.stream(services.archive.base, {}, stop),
    close: () => client.close(),
  };
}

function entriesErrorOf(error: RequestError, endpoint: string): Error {
  const { status, details, message } = error;
  if (status === "OUT_OF_RANGE") return new MismatchError("gap", endpoint, details);
  if (status === "FAILED_PRECONDITION" && details.includes("start_index"))
    return new MismatchError("history", endpoint, details);
  if (status !== "UNIMPLEMENTED") return error;
  return new Error(
    `${message}: the member is not etcdlike. To archive etcd, run the archiver on its host with --etcd-data-dir`,
  );
}
