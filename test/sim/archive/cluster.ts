// A model of clusters and of their members' Archive service. It records the true time of every write. The members' time
// marks use the production implementation.

import { type MemberClient, RequestError } from "../../../node/common/etcd-client/member-client.ts";
import { TimeMarks } from "../../../node/core/replica/time-marks.ts";
import { emptyBytes, utf8 } from "../../../node/lib/bytes.ts";
import { hexId, nodeId } from "../../../node/lib/ids.ts";
import type { Random } from "../../../node/lib/random.ts";
import { type Connection, serviceConnection } from "../../../node/tools/archive/source/connection.ts";
import { sleep, type Time } from "../../../node/tools/archive/time.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import { packEntries } from "../../../node/wire/packed-entries.ts";
import type { Entry } from "../../../node/wire/raft.ts";
import type { Backup, BaseResponse, EntriesResponse } from "../../../node/wire/rpc.ts";
import { services } from "../../../node/wire/services.ts";

const codes = { unavailable: 14, aborted: 10, outOfRange: 11, failedPrecondition: 9 };

export interface Committed extends Entry {
  readonly trueMs: number;
  readonly revision: number;
}

export interface Member {
  readonly id: bigint;
  readonly directory: string;
  readonly history: History;
  marks: TimeMarks;
  /** How far the member's clock is ahead of the true time. */
  offsetMs: number;
  isUp: boolean;
  /** The first index that the member's WAL still has. */
  firstIndex: number;
}

export interface HistoryOrigin {
  readonly number: number;
  readonly clusterId: bigint;
  /** The number of members with the Archive service. It is 0 for etcd, whose members are in etcd/cluster.ts. */
  readonly size: number;
  readonly revision: number;
  readonly parent?: History;
  readonly fork?: Fork;
  /** The cluster that was stopped for good to make way for this one. */
  readonly stopped?: History | undefined;
  /** The origin that the restore recorded. etcdutl records none. */
  readonly restoredFrom?: Backup | undefined;
}

/** Where a cluster has left its parent. */
export interface Fork {
  /** The parent's last entry that it has. */
  readonly index: number;
  /** Whoever restored it can have known of no later revision of the parent. */
  readonly knownRevision: number;
  /** Whether no file had been lost until then. */
  readonly isArchiveWhole?: boolean;
}

/** A cluster from its creation or restore until its data is gone. */
export class History {
  readonly origin: HistoryOrigin;
  readonly members: readonly Member[];
  /** The entry with index N is at position N - 1. */
  readonly log: Committed[] = [];
  readonly createdMs: number;
  endedMs = Number.POSITIVE_INFINITY;
  readonly #trueMs: () => number;
  #term = 1;

  constructor(origin: HistoryOrigin, trueMs: () => number) {
    this.origin = origin;
    this.#trueMs = trueMs;
    this.createdMs = trueMs();
    this.members = Array.from({ length: origin.size }, (_, i) => ({
      // Member IDs are derived from the cluster ID, as for clusters that are created with the same flags.
      id: origin.clusterId * 16n + BigInt(i),
      directory: (origin.number * 16 + i).toString(16),
      history: this,
      ...{ marks: new TimeMarks(trueMs, trueMs), offsetMs: 0, isUp: false, firstIndex: 1 },
    }));
    if (origin.size > 0) this.append("empty");
    for (const member of this.members) this.start(member);
  }

  get last(): Committed {
    return this.log.at(-1) as Committed;
  }

  get hasQuorum(): boolean {
    return this.members.filter(({ isUp }) => isUp).length > this.members.length / 2;
  }

  descendsFrom(other: History): boolean {
    return this === other || this.origin.parent?.descendsFrom(other) === true;
  }

  isUnique(all: readonly History[]): boolean {
    return !all.some((one) => one !== this && one.origin.clusterId === this.origin.clusterId);
  }

  /** A request's ID encodes its history, so that a replay can identify the entry's origin. */
  append(kind: "write" | "request" | "empty"): void {
    const index = this.log.length + 1;
    const ID = BigInt(this.origin.number * 1_000_000 + index);
    const data =
      kind === "empty"
        ? emptyBytes
        : codecs.InternalRaftRequest.encode(codecs.InternalRaftRequest.create({ ID }));
    const revision = (this.log.at(-1)?.revision ?? this.origin.revision) + Number(kind === "write");
    this.log.push({ type: "EntryNormal", term: this.#term, index, data, trueMs: this.#trueMs(), revision });
    for (const { isUp, marks } of this.members) if (isUp) marks.note(index, revision);
  }

  start(member: Member): void {
    if (member.isUp || this.endedMs < Number.POSITIVE_INFINITY) return;
    member.marks = new TimeMarks(() => this.#trueMs() + member.offsetMs, this.#trueMs);
    member.isUp = true;
    this.#term++;
    this.append("empty");
    this.append("request");
    member.marks.reset();
  }

  end(): void {
    this.endedMs = this.#trueMs();
    for (const member of this.members) member.isUp = false;
  }
}

/** Returns a client of one member. Its streams run on the archiver's timers, so they end with its process. */
export function connectionTo(
  endpoint: string,
  member: Member | undefined,
  time: Time,
  random: Random,
): Connection {
  const marks = member?.marks;
  const fail = (code: number, details: string) => new RequestError("stream", endpoint, { code, details });
  const serving = async (delayMs: number, stop: AbortSignal): Promise<Member> => {
    await sleep(time, delayMs, stop).catch((reason: unknown) => {
      throw new RequestError("stream", endpoint, reason);
    });
    if (member?.isUp !== true || member.marks !== marks || !member.history.hasQuorum)
      throw fail(codes.unavailable, "no connection");
    return member;
  };
  const headerOf = ({ id, history }: Member) => ({
    clusterId: history.origin.clusterId,
    memberId: nodeId(id),
    revision: history.last.revision,
    raftTerm: history.last.term,
  });
  async function* entries(startIndex: number, stop: AbortSignal): AsyncGenerator<EntriesResponse> {
    const { history, marks, directory } = await serving(1 + random.below(30), stop);
    const { log, origin, members } = history;
    if (startIndex > log.length + 1) throw fail(codes.failedPrecondition, `start_index is ${startIndex}`);
    marks.nowMs();
    const { resetCount } = marks;
    for (let next = startIndex || log.length, isFirst = true; ; isFirst = false) {
      const nowMs = marks.nowMs();
      if (marks.resetCount !== resetCount) throw fail(codes.aborted, "the member's clock has jumped");
      if (next < (member?.firstIndex ?? 0))
        throw fail(codes.outOfRange, `this member cannot send entry ${next}`);
      const sent = log.slice(next - 1, next + 5);
      const isUpToDate = next + sent.length > log.length;
      const dirOrigin = { directory, restoredFrom: origin.restoredFrom };
      yield {
        ...{ header: headerOf(member as Member), startIndex: next, entries: packEntries(sent) },
        ...{ marks: marks.within(next, next + sent.length), completeMs: isUpToDate ? nowMs : 0 },
        greeting: isFirst
          ? {
              nowMs,
              oldestMark: marks.oldest,
              members: members.map(({ id }) => hexId(id)),
              origin: dirOrigin,
            }
          : undefined,
        totals: isUpToDate ? { keyCount: history.last.revision % 1_000 } : undefined,
      };
      next += sent.length;
      await serving(isUpToDate ? 1_000 : 10, stop);
    }
  }
  async function* base(stop: AbortSignal): AsyncGenerator<BaseResponse> {
    const { history, marks } = await serving(1 + random.below(30), stop);
    const { index, revision } = history.last;
    const fields = {
      header: headerOf(member as Member),
      mark: { timeMs: marks.nowMs(), index, revision },
      minLeaseTtlSeconds: 2,
    };
    yield { ...fields, blob: utf8(`${history.origin.number} `) };
    await serving(random.below(1_500), stop);
    yield { ...fields, blob: utf8(String(index)) };
  }
  const stream = (
    method: { readonly path: string },
    request: { readonly startIndex: number },
    stop: AbortSignal,
  ) => (method.path === services.archive.base.path ? base(stop) : entries(request.startIndex, stop));
  return serviceConnection({ endpoint, stream: stream as unknown as MemberClient["stream"], close() {} });
}
