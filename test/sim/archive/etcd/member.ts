// A model of one member of etcd: its Raft log, the loop that writes its WAL (etcdserver/raft.go), and the loop that
// applies entries (etcdserver/server.go). The two loops run concurrently, so Status can be ahead of the WAL.

import { nodeId } from "../../../../node/lib/ids.ts";
import type { MemoryWal } from "../../../../node/tools/archive/etcd/testing/memory-wal.ts";
import type { Entry, HardState } from "../../../../node/wire/raft.ts";
import type { Origin } from "../../../../node/wire/rpc.ts";
import type { SimEnvironment } from "../environment.ts";
import type { EtcdCluster } from "./cluster.ts";
import { delayBy, preemptionMs, runSteps, type Steps } from "./steps.ts";

/** The most entries in one message, so that a member catches up in steps. */
const appendCountMax = 16;
/** As --snapshot-count, and the entries that a leader keeps before its snapshot. */
const snapshots = { intervalCount: 40, catchUpCount: 20 };

export interface DataDirectory {
  readonly wal: MemoryWal;
  readonly inode: number;
  /** The content of member/origin. */
  readonly origin: Origin | undefined;
}

/** What a leader knows when it sends a message. It has no entries up to `compactedIndex`. */
export type LeaderState = Pick<Member, "term" | "log" | "commit" | "compactedIndex" | "storeIndex">;

export class Member {
  readonly id: bigint;
  readonly cluster: EtcdCluster;
  readonly directory: DataDirectory;
  /** The whole Raft log, including what a snapshot has replaced. The entry with index N is at position N - 1. */
  log: readonly Entry[] = [];
  term = 0;
  commit = 0;
  compactedIndex = 0;
  /** The last entry whose effect is in the store. */
  storeIndex = 0;
  /** The index up to which linearizable reads are released. */
  readableIndex = 0;
  /** The fields of Status. etcd sets each at another moment. */
  reported = { commitIndex: 0, appliedIndex: 0, term: 0 };
  /** It changes with each start, and is undefined while the member is down. */
  run: object | undefined;
  /** It changes with each Ready, and is undefined while the Raft loop waits for one. */
  ready: object | undefined;
  /** The request that publishes the member's attributes. etcd serves clients only once it has applied it. */
  publication: Uint8Array | undefined;
  readonly faults = {
    isIsolated: false,
    lagMs: 0,
    diskMs: 0,
    crashesInWrite: false,
    crashesInSnapshot: false,
  };
  readonly #env: SimEnvironment;
  /** The last entry that was handed to the WAL, and the last that is known to match the leader's log. */
  #stableIndex = 0;
  #matchIndex = 0;
  #saved: HardState = { term: 0, vote: nodeId(0n), commit: 0 };
  #receivedIndex: number | undefined;
  #snapshotIndex = 0;
  #hasWork = false;
  #isApplying = false;
  #toApply = { snapshotIndex: 0, index: 0 };

  constructor(env: SimEnvironment, fields: Pick<Member, "id" | "cluster" | "directory">) {
    this.#env = env;
    this.id = fields.id;
    this.cluster = fields.cluster;
    this.directory = fields.directory;
  }

  get isConnected(): boolean {
    return this.run !== undefined && !this.faults.isIsolated;
  }

  get isServing(): boolean {
    return this.run !== undefined && this.publication === undefined;
  }

  /** Recovers as etcd's bootstrap does: from the newest snapshot record that the last HardState covers. */
  start(): void {
    const { wal } = this.directory;
    if (wal.repair()) this.#env.count("etcd: torn tail");
    this.#saved = wal.written.findLast((one) => one.kind === "state")?.state ?? this.#saved;
    const { term, commit } = this.#saved;
    const indexes = wal.written.map((one) =>
      one.kind === "snapshot" && one.index <= commit ? one.index : 0,
    );
    const start = Math.max(...indexes);
    const log: Entry[] = this.cluster.history.log.slice(0, start);
    for (const one of wal.written) {
      if (one.kind === "entry" && one.entry.index > start)
        log.splice(one.entry.index - 1, log.length, one.entry);
    }
    [this.log, this.term, this.commit] = [log, term, commit];
    this.compactedIndex = this.storeIndex = this.readableIndex = this.#snapshotIndex = start;
    this.reported = { commitIndex: 0, appliedIndex: 0, term: 0 };
    [this.#stableIndex, this.#matchIndex, this.#receivedIndex] = [log.length, 0, undefined];
    [this.run, this.ready, this.#isApplying] = [{}, undefined, false];
    this.#toApply = { snapshotIndex: 0, index: 0 };
    this.wake();
  }

  /** Appends an entry as the leader. */
  append(entry: Pick<Entry, "type" | "data">): void {
    this.log = [...this.log, { ...entry, term: this.term, index: this.log.length + 1 }];
    this.#matchIndex = this.log.length;
    this.wake();
  }

  /** Handles a message from a leader. Returns whether the leader has more to send. */
  receive(leader: LeaderState): boolean {
    if (leader.term < this.term) return false;
    if (leader.term > this.term) [this.term, this.#matchIndex] = [leader.term, 0];
    let matched = Math.min(this.log.length, leader.log.length);
    while (matched > 0 && this.log[matched - 1]?.term !== leader.log[matched - 1]?.term) matched--;
    const isSnapshot = matched < leader.compactedIndex;
    const end = isSnapshot ? leader.storeIndex : Math.min(leader.log.length, matched + appendCountMax);
    if (end > matched) {
      if (this.log.length > matched)
        this.#env.count(`etcd: uncommitted entries ${isSnapshot ? "replaced by a snapshot" : "overwritten"}`);
      this.log = leader.log.slice(0, end);
      this.#stableIndex = isSnapshot ? end : Math.min(this.#stableIndex, matched);
    }
    if (isSnapshot) this.#receivedIndex = this.compactedIndex = end;
    this.#matchIndex = Math.max(this.#matchIndex, end);
    this.commit = Math.max(this.commit, Math.min(leader.commit, end));
    this.wake();
    return end < leader.log.length;
  }

  /** Makes the Raft loop handle the changes of `log`, `term` and `commit`. */
  wake(): void {
    this.#hasWork = true;
    if (this.ready === undefined) this.#spawn(this.#raftLoop());
  }

  /** Writes a snapshot record for the applied entries that are in the WAL, and compacts the Raft log. */
  takeSnapshot(catchUpCount: number): void {
    const index = Math.min(this.storeIndex, this.#saved.commit);
    if (index > this.#snapshotIndex) this.#saveSnapshot(index);
    this.compactedIndex = Math.max(this.compactedIndex, index - catchUpCount);
  }

  /** Deletes old segments, as --max-wals does. The member locks those from the one with its last snapshot on. */
  purge(countMax: number): void {
    const { wal } = this.directory;
    const isReleased = () => (wal.list()[1]?.firstIndex ?? Number.POSITIVE_INFINITY) < this.#snapshotIndex;
    while (wal.list().length > countMax && isReleased()) {
      wal.purge();
      this.#env.count("etcd: purged segment");
    }
  }

  #spawn(steps: Steps): void {
    const { run } = this;
    runSteps(this.#env, steps, () => run !== undefined && this.run === run);
  }

  *#raftLoop(): Steps {
    while (this.#hasWork) {
      const { log, term, commit } = this;
      const [entries, matchIndex, received] = [
        log.slice(this.#stableIndex),
        this.#matchIndex,
        this.#receivedIndex,
      ];
      [this.ready, this.#hasWork, this.#stableIndex, this.#receivedIndex] = [
        {},
        false,
        log.length,
        undefined,
      ];
      this.reported.commitIndex = commit;
      if (received === undefined) this.#apply({ index: commit });
      else yield* this.#saveReceived(received);
      yield* this.#save({ term, vote: nodeId(0n), commit }, entries, {
        isAfterSnapshot: received !== undefined,
      });
      if (received !== undefined) this.#apply({ snapshotIndex: received, index: commit });
      if (this.storeIndex - this.#snapshotIndex > snapshots.intervalCount)
        this.takeSnapshot(snapshots.catchUpCount);
      this.cluster.acknowledge(this, { term, index: matchIndex });
    }
    this.ready = undefined;
  }

  *#saveReceived(index: number): Steps {
    yield* this.#waitForDisk();
    this.#env.count("etcd: received snapshot");
    this.#saveSnapshot(index);
    if (this.faults.crashesInSnapshot) {
      this.faults.crashesInSnapshot = false;
      this.#env.count("etcd: crash between a snapshot record and its HardState");
      this.cluster.crash(this);
    }
    yield* this.#waitForDisk();
  }

  #saveSnapshot(index: number): void {
    this.directory.wal.add({ kind: "snapshot", index, term: this.cluster.history.log[index - 1]?.term ?? 0 });
    this.directory.wal.flush();
    this.#snapshotIndex = index;
  }

  /** As WAL.Save. A HardState that only raises the commit index stays in the buffer. */
  *#save(
    state: HardState,
    entries: readonly Entry[],
    { isAfterSnapshot }: { isAfterSnapshot: boolean },
  ): Steps {
    const [env, { wal }] = [this.#env, this.directory];
    const mustSync = entries.length > 0 || state.term !== this.#saved.term || isAfterSnapshot;
    const hasChanged = state.term !== this.#saved.term || state.commit !== this.#saved.commit;
    if (!mustSync && !hasChanged) return;
    if (mustSync) yield* this.#waitForDisk();
    const { isFull } = wal;
    for (const entry of entries) wal.add({ kind: "entry", entry });
    if (hasChanged) wal.add({ kind: "state", state });
    // etcd cannot start on a WAL that has the entries after a snapshot without their HardState.
    if (mustSync && !isAfterSnapshot && (this.faults.crashesInWrite || env.chance(6))) {
      wal.flush(env.random.below(wal.bufferedBytes));
      if (this.faults.crashesInWrite) {
        this.faults.crashesInWrite = false;
        this.cluster.crash(this);
      }
      yield env.between(1, 10);
    }
    if (mustSync) wal.flush();
    if (isFull) wal.cut(state);
    this.#saved = state;
  }

  *#waitForDisk(): Steps {
    yield this.#env.between(1, 10);
    yield* delayBy(() => this.faults.diskMs);
  }

  #apply(toApply: { readonly snapshotIndex?: number; readonly index: number }): void {
    this.#toApply = { ...this.#toApply, ...toApply };
    if (!this.#isApplying) this.#spawn(this.#applyLoop());
  }

  *#applyLoop(): Steps {
    const env = this.#env;
    this.#isApplying = true;
    while (this.storeIndex < this.#toApply.index) {
      // applySnapshot sets neither the applied index nor the term of Status.
      if (this.storeIndex < this.#toApply.snapshotIndex) this.storeIndex = this.#toApply.snapshotIndex;
      else {
        const { index, term, data } = this.log[this.storeIndex] as Entry;
        const isLast = index === this.#toApply.index;
        if (isLast) yield preemptionMs(env);
        this.storeIndex = index;
        if (isLast) yield preemptionMs(env);
        this.reported.appliedIndex = index;
        if (term !== this.reported.term) yield env.random.below(45);
        this.reported.term = term;
        if (data === this.publication) this.publication = undefined;
      }
      this.readableIndex = this.storeIndex;
    }
    this.#isApplying = false;
  }
}
