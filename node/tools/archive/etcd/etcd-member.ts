// Archives a member of etcd, which has no Archive service: its entries come from its WAL files, and everything else from
// ordinary requests. This directory never writes a file of the member, takes no lock, and joins no cluster. It is tested by
// the simulator in test/sim/archive, and in test/e2e/archive/etcd with real members. docs/internals/archive.md has the reasons.
//
// This module polls the member for as long as the archiver runs. It records when entries were committed, and checks that
// the WAL is the running member's.

import { clockJumpMsMin } from "../../../core/replica/time-marks.ts";
import { hexId } from "../../../lib/ids.ts";
import type { Origin, ResponseHeader } from "../../../wire/rpc.ts";
import { canFollow } from "../../snapshot/descent.ts";
import { sleep, type Time } from "../time.ts";
import { UnknownEntryError, WrongWalError } from "./errors.ts";
import type { EtcdClient, EtcdStatus } from "./etcd-client.ts";
import { PolledMarks } from "./polled-marks.ts";
import type { EntryId } from "./wal-cursor.ts";
import type { WalFiles } from "./wal-files.ts";
import { WalTail } from "./wal-tail.ts";

const pollMs = 100;
const barrierIntervalMs = 1_000;
/** While the marks are still valid, a slow reconnect would make those of the next commits late. */
const reconnectMs = { withMarks: 250, later: 1_000 };
/** A member without a read barrier for this long may lag behind its cluster, so the times of its commits are unknown. */
const outageMs = 5_000;
/** With this many commits between two polls, the WAL's commit index is only a few milliseconds behind the member's. */
const busyCommitCount = 3;
/** etcd writes its WAL before it serves the next read barrier, so a WAL that has missed this many is not the member's. */
const missedBarriersMax = 8;

export interface EtcdMemberOptions {
  readonly endpoint: string;
  readonly files: WalFiles;
  /** Reads member/origin, which only a directory that etcdlike has restored has. */
  readonly readOrigin: () => Promise<Origin | undefined>;
  /** Returns an ID in hexadecimal that changes when the directory `member` is created again. */
  readonly directoryId: () => string;
  /** Returns the same kind of ID for the directory that holds `member`. */
  readonly dataDirId: () => string;
  /** Returns a new client. Throws for unusable TLS files. */
  readonly connect: () => EtcdClient;
  readonly time: Time;
}

/** A linearizable read. When it ends, the member has applied every entry that was committed before it began. */
interface Barrier {
  /** When it began, by the monotonic clock and in Unix time. */
  readonly startedMs: number;
  readonly timeMs: number;
  /** The commit indexes that the WAL and Status had shown by then. */
  readonly walIndex: number;
  readonly statusIndex: number;
}

/** Every entry that was committed before `timeMs` has an index of at most `index`. */
export interface Watermark extends Pick<Barrier, "startedMs" | "timeMs"> {
  readonly index: number;
}

export class EtcdMember {
  readonly options: EtcdMemberOptions;
  readonly wal: WalTail;
  /** It is replaced after an outage or a clock jump, and undefined until the member is known to be up to date. */
  #marks: PolledMarks | undefined;
  #status: EtcdStatus | undefined;
  #applied: EntryId | undefined;
  /** The last commit index that did not change during a barrier, which makes its revision exact. */
  #idleState: { readonly index: number; readonly revision: number } | undefined;
  #watermark: Watermark | undefined;
  /** The watermarks that the WAL or the marks have not reached yet, oldest first. */
  #awaited: Watermark[] = [];
  #barrier: { readonly started: Barrier; outcome?: "done" | Error } | undefined;
  #nextBarrierMs = 0;
  #lastBarrierMs = 0;
  #clockOffsetMs = Number.NaN;
  #client: EtcdClient | undefined;
  /**
   * A stale WAL can have the member's IDs, index, term and revision, but it never grows. "read": it was read to its end after the
   * member had responded. "grown": it has had new records since.
   */
  #walProof: "none" | "read" | "grown" = "none";
  #failure: Error | undefined;
  #changed = Promise.withResolvers<void>();

  constructor(options: EtcdMemberOptions) {
    this.options = options;
    this.wal = new WalTail(options.files);
  }

  get marks(): PolledMarks | undefined {
    return this.#marks;
  }

  /** The last response to Status. */
  get status(): EtcdStatus | undefined {
    return this.#status;
  }

  /** The last entry that the member is known to have applied. */
  get applied(): EntryId | undefined {
    return this.#applied;
  }

  /** The newest watermark whose entries are in the WAL and have their marks. */
  get watermark(): Watermark | undefined {
    return this.#watermark;
  }

  /** Whether the WAL has grown since the last outage, which shows that it is the member's. */
  get hasGrown(): boolean {
    return this.#walProof === "grown";
  }

  /** Throws the reason why the member cannot be polled. */
  get client(): EtcdClient {
    if (this.#client === undefined) throw this.#failure ?? new Error("the member has not responded yet");
    return this.#client;
  }

  /** Polls until `stop` is aborted or an unknown entry is found. Rejects with a WrongWalError. */
  async run(stop: AbortSignal): Promise<void> {
    const { connect, time } = this.options;
    while (!stop.aborted && !(this.#failure instanceof UnknownEntryError)) {
      try {
        await this.#readWal(stop);
        this.#client = connect();
        for (;;) {
          const startedMs = time.nowMs();
          await this.#poll(this.#client, stop);
          this.#notify();
          await sleep(time, Math.max(pollMs / 2, startedMs + pollMs - time.nowMs()), stop);
        }
      } catch (error) {
        this.fail(error as Error);
        if (error instanceof WrongWalError) throw error;
      } finally {
        this.#client?.close();
        [this.#client, this.#barrier, this.#status] = [undefined, undefined, undefined];
        this.#walProof = "none";
      }
      const hasMarks = this.#marks !== undefined && time.nowMs() - this.#lastBarrierMs <= outageMs;
      await sleep(time, hasMarks ? reconnectMs.withMarks : reconnectMs.later, stop).catch(() => {});
    }
  }

  /** Ends the open streams with this error. An UnknownEntryError also ends all later ones. */
  fail(error: Error): void {
    if (!(this.#failure instanceof UnknownEntryError)) this.#failure = error;
    this.#notify();
  }

  /** Resolves after the next poll. Rejects if the member cannot be polled, or when `stop` is aborted. */
  async nextPoll(stop: AbortSignal): Promise<void> {
    stop.throwIfAborted();
    if (this.#failure !== undefined) throw this.#failure;
    const wake = () => this.#notify();
    stop.addEventListener("abort", wake);
    await this.#changed.promise;
    stop.removeEventListener("abort", wake);
    stop.throwIfAborted();
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Returns a watermark of a barrier that begins after this call. Rejects as `nextPoll` does. */
  async nextWatermark(stop: AbortSignal): Promise<Watermark> {
    const sinceMs = this.options.time.nowMs();
    this.#nextBarrierMs = sinceMs;
    for (;;) {
      await this.nextPoll(stop);
      if (this.#watermark !== undefined && this.#watermark.startedMs >= sinceMs) return this.#watermark;
    }
  }

  #notify(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }

  async #poll(client: EtcdClient, stop: AbortSignal): Promise<void> {
    if (this.#failure instanceof UnknownEntryError) throw this.#failure;
    const walIndex = this.wal.committedIndex;
    const hasGrown = await this.#readWal(stop);
    if (hasGrown && this.#walProof === "read") this.#walProof = "grown";
    const barrier = this.#takeBarrier();
    const isBusy = this.wal.committedIndex - walIndex >= busyCommitCount;
    const isSettled = this.wal.committedIndex === this.wal.lastIndex && (this.#marks?.isSettled ?? true);
    // An idle or a busy member gets only the requests for its barriers.
    if (barrier !== undefined || this.#status === undefined || (!isBusy && (hasGrown || !isSettled))) {
      const status = await client.status(stop);
      this.#checkIds(status.header);
      this.#noteStatus(status, barrier);
    } else if (isBusy) {
      const { timeMs } = this.#readClock();
      this.#marks?.addCommit({ timeMs, commitIndex: this.wal.committedIndex });
    }
    if (this.#walProof === "none") {
      await this.#readWal(stop);
      if (this.#status !== undefined) this.#walProof = "read";
    }
    this.#advanceWatermark();
    this.#startBarrier(client, stop);
  }

  /** Reads the WAL to its end. Returns whether it had new records. */
  async #readWal(stop: AbortSignal): Promise<boolean> {
    const { files, time } = this.options;
    for (let count = 0; ; count++) {
      const progress = withReadableWal(files, () => this.wal.read());
      if (progress === "atEnd") return count > 0;
      if (progress === "restarted") {
        this.#dropMarks();
        [this.#barrier, this.#status, this.#applied] = [undefined, undefined, undefined];
        [this.#idleState, this.#walProof] = [undefined, "none"];
      }
      if (progress === "restarted" || count % 8 === 7)
        await sleep(time, progress === "read" ? 0 : pollMs, stop);
    }
  }

  #checkIds({ clusterId, memberId }: ResponseHeader): void {
    const { metadata } = this.wal;
    if (metadata === undefined || (metadata.clusterId === clusterId && metadata.nodeId === memberId)) return;
    throw this.#wrongWal(
      `it belongs to member ${hexId(metadata.nodeId)} of cluster ${hexId(metadata.clusterId)}, but that is ` +
        `member ${hexId(memberId)} of cluster ${hexId(clusterId)}`,
    );
  }

  /** `barrier` is one that ended before the request was sent. */
  #noteStatus(status: EtcdStatus, barrier: Barrier | undefined): void {
    const before = this.#status;
    this.#status = status;
    // etcd sets the term after the applied index, so one response can pair an index with the term before it.
    if (before?.term === status.term) {
      this.#applied = { index: before.appliedIndex, term: before.term };
      this.wal.noteApplied(this.#applied);
    }
    const { timeMs, hasJumped } = this.#readClock();
    if (barrier !== undefined && !hasJumped) this.#noteBarrier(barrier, status);
    // After a received snapshot, etcd reports its old applied index until the next entry.
    const appliedIndex = Math.max(status.appliedIndex, barrier?.statusIndex ?? 0);
    this.#marks?.add({
      timeMs,
      revision: status.header.revision,
      commitIndex: status.commitIndex,
      appliedIndex,
    });
  }

  /** Returns the Unix time for a mark. Drops the marks if the clock has jumped, or the last barrier is too old. */
  #readClock(): { readonly timeMs: number; readonly hasJumped: boolean } {
    const { time } = this.options;
    const [nowMs, timeMs] = [time.nowMs(), time.wallMs()];
    const hasJumped = Math.abs(timeMs - nowMs - this.#clockOffsetMs) >= clockJumpMsMin;
    this.#clockOffsetMs = timeMs - nowMs;
    if (hasJumped) this.#barrier = undefined;
    const isOutage = nowMs - this.#lastBarrierMs > outageMs;
    // The client reconnects by itself, so another member may have taken the endpoint while this process was paused.
    if (isOutage && this.#marks !== undefined) this.#walProof = "none";
    if (hasJumped || isOutage) this.#dropMarks();
    return { timeMs, hasJumped };
  }

  #noteBarrier({ startedMs, timeMs, walIndex, statusIndex }: Barrier, status: EtcdStatus): void {
    const { commitIndex, header } = status;
    const nowMs = this.options.time.nowMs();
    if (commitIndex < walIndex)
      throw this.#wrongWal(`it has committed entry ${walIndex}, but the member only entry ${commitIndex}`);
    const state = { index: commitIndex, revision: header.revision };
    // A restored member can be at the old WAL's index by chance.
    if (
      this.#idleState !== undefined &&
      !canFollow(state, this.#idleState) &&
      !canFollow(this.#idleState, state)
    )
      throw this.#wrongWal(
        `the member was at revision ${this.#idleState.revision}, and is now at ${state.revision}`,
      );
    if (commitIndex === statusIndex) this.#idleState = state;
    if (nowMs - startedMs > outageMs) return;
    this.#lastBarrierMs = nowMs;
    this.#marks ??= new PolledMarks();
    this.#awaited.push({ startedMs, timeMs, index: commitIndex });
    if (this.hasGrown && !(this.#failure instanceof UnknownEntryError)) this.#failure = undefined;
  }

  #advanceWatermark(): void {
    const { wal } = this;
    const reachedIndex = this.hasGrown ? Math.min(wal.committedIndex, this.#marks?.finalIndex ?? 0) : 0;
    this.#watermark = this.#awaited.findLast(({ index }) => index <= reachedIndex) ?? this.#watermark;
    this.#awaited = this.#awaited.filter(({ index }) => index > reachedIndex);
    const [oldest] = this.#awaited;
    if (oldest === undefined || this.#awaited.length <= missedBarriersMax) return;
    if (wal.metadata === undefined) throw this.#wrongWal("it has no WAL segments");
    if (!this.hasGrown || wal.committedIndex < oldest.index)
      throw this.#wrongWal(
        `it has not changed or is damaged, and ends with entry ${wal.lastIndex}, but the member is at entry ${oldest.index}`,
      );
    this.#awaited.shift();
  }

  #dropMarks(): void {
    [this.#marks, this.#watermark, this.#awaited] = [undefined, undefined, []];
  }

  /** Returns the barrier that has just ended, if any. Throws its error if it has failed. */
  #takeBarrier(): Barrier | undefined {
    const { started, outcome } = this.#barrier ?? {};
    if (outcome === undefined) return undefined;
    this.#barrier = undefined;
    if (outcome !== "done") throw outcome;
    return started;
  }

  /** A barrier runs beside the polls, so that a slow one delays no mark. */
  #startBarrier(client: EtcdClient, stop: AbortSignal): void {
    const { time } = this.options;
    const startedMs = time.nowMs();
    if (this.#barrier !== undefined || startedMs < this.#nextBarrierMs) return;
    this.#nextBarrierMs = startedMs + barrierIntervalMs - pollMs / 2;
    const indexes = { walIndex: this.wal.committedIndex, statusIndex: this.#status?.commitIndex ?? 0 };
    const barrier: { readonly started: Barrier; outcome?: "done" | Error } = {
      started: { startedMs, timeMs: time.wallMs(), ...indexes },
    };
    this.#barrier = barrier;
    const read = async () => {
      await client.readBarrier(stop);
      // The WAL of an idle cluster would not grow.
      if (!this.hasGrown) await client.addEntry(stop);
    };
    read().then(
      () => Object.assign(barrier, { outcome: "done" }),
      (error: Error) => Object.assign(barrier, { outcome: error }),
    );
  }

  #wrongWal(reason: string): WrongWalError {
    const { files, endpoint } = this.options;
    return new WrongWalError(
      `${files.path} is not the WAL of the member at ${endpoint}: ${reason}. Check --etcd-data-dir and --etcd-wal-dir`,
    );
  }
}

/** A denied permission needs another user or mount, so it ends the process. Other errors of the disk are retried. */
function withReadableWal<T>({ path }: WalFiles, read: () => T): T {
  try {
    return read();
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== "EACCES" && code !== "ENOTDIR") throw error;
    throw new WrongWalError(`cannot read ${path}: ${message}. Run the archiver as etcd's user`, {
      cause: error,
    });
  }
}
