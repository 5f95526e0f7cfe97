// Streams a cluster's committed entries from any member that can send them. It fails over when a member fails or times
// out, and checks that the new member continues the same history, and whether its clock can be trusted.

import { RequestError } from "../../../common/etcd-client/member-client.ts";
import { backoffMs } from "../../../lib/backoff.ts";
import { hexId } from "../../../lib/ids.ts";
import type { Greeting, TimeMark } from "../../../wire/rpc.ts";
import { hasOtherDirectory } from "../../snapshot/descent.ts";
import { unknownCluster } from "../format/legacy.ts";
import type { LogPosition, RangeRecord } from "../format/records.ts";
import { type ClockOffset, clockToleranceMs, offsetOf, sleep, type Time } from "../time.ts";
import {
  type Connection,
  type EntriesUpdate,
  MismatchError,
  type SourceTraits,
  serviceTraits,
  type WalOwner,
} from "./connection.ts";
import { ForcedError, type NewEntries, newEntriesOf, splitAtForcedEntries } from "./continuity.ts";
import { type FollowedStream, type StreamStart, streamStartOf } from "./stream-start.ts";

/** The stream's idle timeout. A member with a quorum responds every second. Failures raise it, to allow for slow links. */
const idleTimeoutMs = { first: 3_000, max: 30_000 };
/** The backoff level (a failure count) that gives a probe a longer idle timeout, as it is not retried immediately. */
const probeBackoff = 6;
const backoff = { firstMs: 50, maxMs: 2_000, factor: 1.5 };
/** The longest gap between two progress reports that counts as archived time. The rest of a gap is an outage. */
const progressGapMsMax = 5_000;

/** A member's identity, and the end of its Raft log. */
export interface MemberInfo extends LogPosition {
  readonly endpoint: string;
  readonly clusterId: string;
  readonly memberId: string;
  readonly revision: number;
  readonly wal: WalOwner | undefined;
  /** The data directory's ID, if the member knows it. */
  readonly directory: string | undefined;
  /** The details in the member's first response. */
  readonly greeting: Greeting;
}

/** The last archived position, and the cluster that it belongs to. */
export type ArchiveEnd = LogPosition & Pick<RangeRecord, "clusterId" | "members">;

/** A batch of newly committed entries. An empty batch is a progress report: nothing more has been committed. */
export interface Batch extends NewEntries {
  /** The Unix time up to which all committed entries have been sent, or 0. See EntriesResponse.completeMs. */
  readonly completeMs: number;
  /** For how long `follow` has been connected to the cluster so far. See SegmentHeader.coveredMs. */
  readonly connectedMs: number;
  readonly keyCount: number | null;
  /** The member's clock and revision when it sent the batch. */
  readonly sent: { readonly timeMs: number; readonly revision: number };
  /** How far the member's clock is ahead of the archiver's; 0 if it is trusted. See Period.skewMs. */
  readonly skewMs: number;
  /** Whether the clock has jumped since the previous batch. */
  readonly isAfterJump: boolean;
  /** The oldest TimeMark (time, index and revision) that the member still has. */
  readonly oldestMark: TimeMark | undefined;
  readonly wal?: WalOwner | undefined;
}

export interface SourceOptions {
  readonly endpoints: readonly string[];
  /** Moves the endpoints that are worth trying first to the front. By default the order is kept. */
  readonly ranked?: (endpoints: readonly string[]) => Promise<readonly string[]>;
  /** Returns a new client, which may reach another member behind the same endpoint. Throws for unusable TLS files. */
  readonly connect: (endpoint: string) => Connection;
  /** By default, those of the Archive service. */
  readonly traits?: SourceTraits | undefined;
  readonly time: Time;
  /** Returns the offset of the storage server's clock from the local monotonic clock. */
  readonly storageClock: () => ClockOffset | undefined;
  /** Called with each failure, and with undefined after each successful batch. */
  readonly onFailure: (error: Error | undefined) => void;
}

/** Where `follow` has got to. */
interface Progress {
  end: ArchiveEnd;
  /** The last time that a member has sent. */
  lastMs: number;
  connectedMs: number;
  skips: number;
  chosen: Greeting | undefined;
}

/** One stream of a member that is being followed. */
interface Stream extends FollowedStream {
  /** The monotonic time of the last progress report. */
  confirmedMs?: number;
}

export class EntrySource {
  readonly traits: SourceTraits;
  readonly #options: SourceOptions;
  #endpointIndex = 0;
  /** The clock offset of the member that sent the last batch. */
  #clock: ClockOffset | undefined;

  constructor(options: SourceOptions) {
    this.#options = options;
    this.traits = options.traits ?? serviceTraits;
  }

  /** The current time by the member's clock, which is the clock that the archive's timestamps come from. */
  get nowMs(): number {
    const { time } = this.#options;
    return this.#clock === undefined ? time.wallMs() : Math.round(time.nowMs() + this.#clock[0]);
  }

  /** Returns the identity and log position of the member at an endpoint. Rejects with an Error. */
  async identify(endpoint: string, stop: AbortSignal): Promise<MemberInfo> {
    const client = this.#options.connect(endpoint);
    try {
      for await (const response of this.#responses(client, { startIndex: 0, failures: probeBackoff }, stop)) {
        const { lastIndex, anchor } = newEntriesOf(
          response,
          { lastIndex: response.startIndex - 1, anchor: null },
          endpoint,
        );
        return { ...identityOf(response), endpoint, lastIndex, anchor };
      }
      throw new Error("the responses never end without an error");
    } finally {
      client.close();
    }
  }

  /**
   * Returns a client for a member that continues the range; the caller closes it. Without `endpoint`, tries every
   * endpoint, beginning with the current endpoint. Rejects with a Mismatch or another Error.
   */
  async connect(
    from: ArchiveEnd,
    stop: AbortSignal,
    endpoint?: string,
  ): Promise<{ readonly client: Connection; readonly member: MemberInfo }> {
    const endpoints = endpoint === undefined ? await this.endpointsFrom(this.#endpointIndex) : [endpoint];
    for (let attempt = 0; ; attempt++) {
      const client = this.#options.connect(endpoints[attempt] as string);
      try {
        for await (const { member } of this.#verified(client, from, probeBackoff, stop))
          return { client, member };
      } catch (error) {
        client.close();
        if (attempt + 1 >= endpoints.length) throw error;
      }
    }
  }

  /**
   * Passes each batch of entries after `from` to `onBatch`, and awaits it. Resolves when members respond, but none
   * continues the range, or when the only member has lost its time marks. Rejects when `stop` is aborted.
   */
  async follow(
    from: ArchiveEnd &
      Pick<Batch, "completeMs"> &
      Pick<MemberInfo, "endpoint"> &
      Partial<Pick<MemberInfo, "greeting">>,
    onBatch: (batch: Batch) => Promise<void>,
    stop: AbortSignal,
  ): Promise<void> {
    const { endpoints, connect, time, onFailure } = this.#options;
    const progress = { end: from, lastMs: from.completeMs, connectedMs: 0, skips: 0, chosen: from.greeting };
    // Another archiver may have continued, so a change of this host's clock since the last session is no jump in the archive.
    if (this.traits.usesHostClock) this.#clock = undefined;
    this.#endpointIndex = endpoints.indexOf(from.endpoint);
    for (let failures = 0, rejections = 0; rejections < Math.max(3, endpoints.length); failures++) {
      let client: Connection | undefined;
      try {
        client = connect(endpoints[this.#endpointIndex] as string);
        for await (const batch of this.#batches(client, progress, failures, stop)) {
          [failures, rejections] = [0, 0];
          onFailure(undefined);
          await onBatch(batch);
          progress.chosen = undefined;
        }
        // Another member's archiver may have the times that this one lacks.
        if (this.traits.isOneMember) return;
        rejections = 0;
      } catch (error) {
        stop.throwIfAborted();
        onFailure(error as Error);
        if (error instanceof MismatchError || isRejectedLogin(error)) rejections++;
      } finally {
        client?.close();
      }
      const [next = ""] = await this.endpointsFrom(this.#endpointIndex + 1);
      this.#endpointIndex =
        [...endpoints, ...endpoints].indexOf(next, this.#endpointIndex + 1) % endpoints.length;
      await sleep(time, backoffMs(failures + 1, backoff), stop);
    }
  }

  /** Returns all endpoints in the order in which to try them, when it is the turn of the one at `index`. */
  async endpointsFrom(index: number): Promise<readonly string[]> {
    const { endpoints, ranked } = this.#options;
    const rotated = [...endpoints.slice(index), ...endpoints.slice(0, index)];
    return ranked?.(rotated) ?? rotated;
  }

  /** Yields the batches of one stream, and advances `progress`. Returns if the member's clock jumps or it is skipped. */
  async *#batches(
    client: Connection,
    progress: Progress,
    failures: number,
    stop: AbortSignal,
  ): AsyncGenerator<Batch> {
    let stream: Stream | undefined;
    for await (const { member, clock, response, part } of this.#verified(
      client,
      progress.end,
      failures,
      stop,
    )) {
      const isFirst = stream === undefined;
      const start = stream ?? this.#start(member.greeting, clock, progress);
      if (start.phase !== "follow") return;
      stream = start;
      const { completeMs, header, totals, wal } = response;
      if (completeMs > 0 && !this.#confirm(stream, completeMs, progress)) return;
      const timesMs = [...part.marks.map(({ timeMs }) => timeMs), ...(completeMs > 0 ? [completeMs] : [])];
      const goesBack = timesMs.some(
        (one, i) => one < (timesMs[i - 1] ?? progress.lastMs) - 2 * clockToleranceMs,
      );
      progress.lastMs = timesMs.at(-1) ?? progress.lastMs;
      progress.end = { ...progress.end, lastIndex: part.lastIndex, anchor: part.anchor };
      yield {
        ...part,
        completeMs,
        connectedMs: Math.floor(progress.connectedMs),
        keyCount: totals?.keyCount ?? null,
        sent: { timeMs: this.nowMs, revision: header?.revision ?? 0 },
        skewMs: stream.skewMs,
        isAfterJump: (isFirst && stream.isAfterJump) || goesBack,
        oldestMark: member.greeting.oldestMark,
        wal,
      };
    }
  }

  #start(greeting: Greeting, member: ClockOffset, progress: Progress): StreamStart {
    const { time, storageClock } = this.#options;
    const host = offsetOf(time, time.wallMs());
    const start = streamStartOf({
      ...progress,
      traits: this.traits,
      greeting,
      clocks: { member, previous: this.#clock, host, storage: storageClock() ?? host },
      nowMs: time.nowMs(),
      lastIndex: progress.end.lastIndex,
    });
    if (start.phase === "follow") this.#clock = member;
    progress.skips = start.phase === "follow" ? 0 : progress.skips + 1;
    return start;
  }

  /** Counts the time since the last progress report. Returns false if the member's clock has jumped since then. */
  #confirm(stream: Stream, completeMs: number, progress: Progress): boolean {
    const { time } = this.#options;
    if (stream.confirmedMs !== undefined) {
      if (Math.abs(completeMs - time.wallMs() - stream.leadMs) > 2 * clockToleranceMs) return false;
      progress.connectedMs += Math.min(time.nowMs() - stream.confirmedMs, progressGapMsMax);
    }
    stream.confirmedMs = time.nowMs();
    return true;
  }

  /** Yields a member's responses once they prove that its Raft log continues `from`. Ends only by throwing. */
  async *#verified(client: Connection, from: ArchiveEnd, failures: number, stop: AbortSignal) {
    const { endpoint } = client;
    const { time } = this.#options;
    const sentMs = time.nowMs();
    let position: LogPosition = { lastIndex: from.lastIndex, anchor: from.anchor };
    let first: { readonly member: MemberInfo; readonly clock: ClockOffset } | undefined;
    const startIndex = from.anchor?.index ?? from.lastIndex + 1;
    for await (const response of this.#responses(client, { startIndex, failures }, stop)) {
      if (first === undefined) {
        const member = { ...identityOf(response), ...position, endpoint };
        const difference = mismatchOf(member, from);
        if (difference !== undefined) throw new MismatchError("history", endpoint, difference);
        first = { member, clock: offsetOf(time, member.greeting.nowMs, sentMs) };
      }
      const { common, forced } = splitAtForcedEntries(response, position);
      const part = newEntriesOf(common, position, endpoint);
      position = part;
      // An empty response proves nothing while the member is still searching its WAL for the start entry.
      if (part.entries.length > 0 || common.completeMs > 0) yield { ...first, response: common, part };
      if (forced !== undefined) throw new ForcedError(endpoint, forced);
    }
  }

  async *#responses(
    client: Connection,
    { startIndex, failures }: { readonly startIndex: number; readonly failures: number },
    stop: AbortSignal,
  ): AsyncGenerator<EntriesUpdate> {
    const timeoutMs = Math.min(idleTimeoutMs.first + 1_000 * Math.floor(failures / 3), idleTimeoutMs.max);
    const ending = new AbortController();
    const end = () => ending.abort(stop.reason);
    const arm = () =>
      this.#options.time.after(timeoutMs, () =>
        ending.abort(new Error(`no response for ${timeoutMs / 1000} s`)),
      );
    stop.throwIfAborted();
    stop.addEventListener("abort", end);
    let timer = arm();
    try {
      for await (const response of client.entries(startIndex, ending.signal)) {
        timer.cancel();
        yield response;
        timer = arm();
      }
      throw new Error(`${client.endpoint} ended the stream of entries`);
    } finally {
      timer.cancel();
      stop.removeEventListener("abort", end);
    }
  }
}

/** Whether a member rejected the credentials. `auth enable` ends open streams with the same errors, so retry first. */
export function isRejectedLogin(error: unknown): boolean {
  return (
    error instanceof RequestError &&
    /authentication failed|permission denied|user name (is empty|not found)/.test(error.details)
  );
}

/** Returns the member IDs and the data directory ID that a member reports, in the form of `RangeRecord.members`. */
export function membersOf({ memberId, directory, greeting }: MemberInfo): readonly string[] {
  return [...greeting.members, ...(directory === undefined ? [] : [`${memberId}:${directory}`])];
}

/** Returns MEMBER:DIRECTORY, which tells a member from one with the same ID in another data directory. */
export function directoryOf({ memberId, directory = "", wal }: MemberInfo): string {
  return wal?.directory ?? `${memberId}:${directory}`;
}

/** Returns why a member does not belong to the archived cluster (another cluster ID or data directory), or undefined. */
export function mismatchOf(
  member: Pick<MemberInfo, "clusterId" | "memberId" | "directory">,
  { clusterId, members }: Pick<ArchiveEnd, "clusterId" | "members">,
): string | undefined {
  const { memberId, directory } = member;
  if (![member.clusterId, unknownCluster].includes(clusterId))
    return `it belongs to cluster ${member.clusterId}, not ${clusterId}`;
  const isOther = directory !== undefined && hasOtherDirectory([`${memberId}:${directory}`], members);
  return isOther ? `member ${memberId} has a new data directory` : undefined;
}

function identityOf({ header, greeting, wal }: EntriesUpdate) {
  if (greeting === undefined) throw new Error("the member is too old: upgrade it to etcdlike 0.6.0 or newer");
  const { clusterId = 0n, memberId = 0n, revision = 0 } = header ?? {};
  return {
    clusterId: hexId(clusterId),
    memberId: hexId(memberId),
    directory: greeting.origin?.directory,
    revision,
    wal,
    greeting,
  };
}
