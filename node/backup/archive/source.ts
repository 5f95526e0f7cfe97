// Gets a cluster's committed entries from whichever member can send them. It changes members when one fails or falls silent,
// and checks at each change that the new member continues the same history.

import { setTimeout as sleep } from "node:timers/promises";
import { type ClusterAccess, MemberClient, RequestError } from "../../client/member-client.ts";
import { hexId } from "../../lib/ids.ts";
import { codecs } from "../../wire/codecs.ts";
import { WireError } from "../../wire/error.ts";
import { packedBytesOf, unpackEntries } from "../../wire/packed-entries.ts";
import type { Entry } from "../../wire/raft.ts";
import type { EntriesResponse, TimeMark } from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import type { Anchor, LogPosition } from "./format.ts";

/** A member responds every second while it has a quorum. The timeout grows with each failure, for slow links. */
const silenceMs = { first: 3_000, most: 30_000 };
const retryMs = { first: 50, most: 2_000 };
/** One endpoint may be a load balancer, so a gap is assumed only after this many members in a row lacked the entry. */
const lackingAttemptsMax = 10;
/** The times of a range must not decrease. Clocks that are synchronized differ by much less than this. */
const clockStepMsMax = 60_000;

/** New entries. It may have none, and only say that there are no more. */
export interface Batch extends LogPosition {
  /** In the form of wire/packed-entries.ts. */
  readonly entries: Uint8Array;
  readonly marks: readonly TimeMark[];
  /** As in EntriesResponse. */
  readonly completeMs: number;
}

/**
 * Why a range cannot go on. "gap": no member has the next entry, or the clock was set back. "restore": the cluster has
 * another history.
 */
export interface Break {
  readonly reason: "gap" | "restore";
  readonly text: string;
}

export class EntrySource {
  readonly #cluster: ClusterAccess;
  readonly #onFailure: (error: Error | undefined) => void;
  #turn = 0;

  /** `onFailure` is called with undefined after each response. */
  constructor(cluster: ClusterAccess, onFailure: (error: Error | undefined) => void) {
    this.#cluster = cluster;
    this.#onFailure = onFailure;
  }

  /** Returns a new client of the member that is in use. The caller closes it. */
  connect(): MemberClient {
    const { endpoints, access } = this.#cluster;
    return new MemberClient(endpoints[this.#turn % endpoints.length] as string, access);
  }

  /** Returns where the cluster's log is now. Tries until a member responds; rejects when `stop` is aborted. */
  async start(stop: AbortSignal): Promise<LogPosition & { readonly clusterId: string }> {
    for (let failures = 0; ; failures++) {
      try {
        for await (const response of this.#responses(0, failures, stop)) {
          const { lastIndex, anchor } = batchOf(response, {
            lastIndex: response.startIndex - 1,
            anchor: null,
          }) as Batch;
          return { lastIndex, anchor, clusterId: clusterIdOf(response) };
        }
      } catch (error) {
        await this.#changeMember(error, failures, stop);
      }
    }
  }

  /** Passes on everything after `from`, and waits for `take` each time. Rejects when `stop` is aborted. */
  async follow(
    from: LogPosition & { readonly clusterId: string; readonly completeMs: number },
    take: (batch: Batch) => Promise<void>,
    stop: AbortSignal,
  ): Promise<Break> {
    let position: LogPosition = from;
    let { completeMs } = from;
    for (let failures = 0, lacking = 0; ; failures++) {
      try {
        for await (const response of this.#responses(
          position.anchor?.index ?? position.lastIndex + 1,
          failures,
          stop,
        )) {
          const clusterId = clusterIdOf(response);
          if (clusterId !== from.clusterId)
            return { reason: "restore", text: `the cluster ID is now ${clusterId}` };
          const batch = batchOf(response, position);
          if (typeof batch === "string") return { reason: "restore", text: batch };
          // A member that is still searching its WAL may not find the entry.
          if (batch.entries.length === 0 && batch.completeMs === 0) continue;
          if (batch.completeMs > 0 && batch.completeMs < completeMs - clockStepMsMax) {
            return {
              reason: "gap",
              text: `the member's clock is ${(completeMs - batch.completeMs) / 1000} s behind the archive`,
            };
          }
          completeMs = Math.max(completeMs, batch.completeMs);
          failures = 0;
          lacking = 0;
          position = batch;
          await take(batch);
        }
      } catch (error) {
        const status = error instanceof RequestError ? error.status : undefined;
        const text = (error as Error).message;
        if (status === "FAILED_PRECONDITION" && text.includes("start_index"))
          return { reason: "restore", text };
        const attemptsMax = Math.max(lackingAttemptsMax, this.#cluster.endpoints.length);
        if (status === "OUT_OF_RANGE" && ++lacking >= attemptsMax) return { reason: "gap", text };
        await this.#changeMember(error, status === "OUT_OF_RANGE" ? 0 : failures, stop);
      }
    }
  }

  async *#responses(
    startIndex: number,
    failures: number,
    stop: AbortSignal,
  ): AsyncGenerator<EntriesResponse> {
    const timeoutMs = Math.min(silenceMs.first + 1_000 * Math.floor(failures / 3), silenceMs.most);
    const silence = new AbortController();
    const arm = () =>
      setTimeout(() => silence.abort(new Error(`no response for ${timeoutMs / 1000} s`)), timeoutMs);
    const client = this.connect();
    let timer = arm();
    try {
      for await (const response of client.stream(
        services.archive.entries,
        { startIndex },
        AbortSignal.any([stop, silence.signal]),
      )) {
        clearTimeout(timer);
        this.#onFailure(undefined);
        yield response;
        timer = arm();
      }
      throw new Error(`${client.endpoint} ended the stream of entries`);
    } finally {
      clearTimeout(timer);
      client.close();
    }
  }

  async #changeMember(error: unknown, failures: number, stop: AbortSignal): Promise<void> {
    stop.throwIfAborted();
    const isEtcd = error instanceof RequestError && error.status === "UNIMPLEMENTED";
    const hint = "an archive needs members of etcdlike 0.2.0 or newer";
    this.#onFailure(isEtcd ? new Error(`${error.message}: ${hint}`) : (error as Error));
    this.#turn++;
    await sleep(Math.min(retryMs.first * 1.5 ** failures, retryMs.most), undefined, { signal: stop });
  }
}

function clusterIdOf({ header }: EntriesResponse): string {
  return hexId(header?.clusterId ?? 0n);
}

/** Returns what the response has after `position`, or how its history differs. A new stream repeats the anchor. */
function batchOf(response: EntriesResponse, position: LogPosition): Batch | string {
  const { entries, marks, completeMs } = response;
  let next = Math.min(response.startIndex, position.lastIndex + 1);
  let newStart = 0;
  let lastRequest: Entry | undefined;
  for (const entry of unpackEntries(entries)) {
    if (entry.index !== next) throw new Error(`the member sent entry ${entry.index}, expected ${next}`);
    next++;
    const isRequest = entry.type === "EntryNormal" && entry.data.length > 0;
    if (entry.index > position.lastIndex) {
      if (isRequest) lastRequest = entry;
      continue;
    }
    const [known, sent] = [
      entry.index === position.anchor?.index ? position.anchor : null,
      isRequest ? anchorOf(entry) : null,
    ];
    if (known?.term !== sent?.term || known?.requestId !== sent?.requestId) {
      return `entry ${entry.index} of the cluster differs from the archived one`;
    }
    newStart += packedBytesOf(entry);
  }
  if (completeMs > 0 && next <= position.lastIndex)
    return `the Raft log ends at ${next - 1}, before the archive`;
  return {
    entries: entries.subarray(newStart),
    marks: marks.filter(({ index }) => index > position.lastIndex),
    completeMs,
    lastIndex: Math.max(position.lastIndex, next - 1),
    anchor: lastRequest === undefined ? position.anchor : anchorOf(lastRequest),
  };
}

function anchorOf({ index, term, data }: Entry): Anchor {
  try {
    const { header, ID } = codecs.InternalRaftRequest.decode(data);
    return { index, term, requestId: hexId(BigInt.asUintN(64, header?.ID ?? ID)) };
  } catch (error) {
    // A request of etcd's v2 API.
    if (error instanceof WireError) return { index, term, requestId: "0" };
    throw error;
  }
}
