// Detects and logs writes that do not finish. Heartbeats and reads do not wait for any disk, so a cluster whose disks hang
// keeps its leader and serves reads, and nothing else would show that it commits nothing. Tested by simulator scenarios.

import { hexId } from "../../lib/ids.ts";
import type { Logger } from "../../lib/log.ts";
import { formatDuration } from "../../lib/text/duration.ts";
import type { Flusher } from "./flusher.ts";
import type { ReplicaOptions } from "./options.ts";
import type { RaftNode } from "./raft-node.ts";

/** Work counts as stalled after this many election timeouts. A cluster of etcd would have lost its leader by then. */
export const stallElectionTimeouts = 2;
/** The warning is repeated at this interval for as long as the stall lasts. */
const repeatMs = 60_000;

/** The stages of a write: this member's WAL, the commit by a quorum, and the backend commit to this member's store. */
export const writeStages = ["wal", "commit", "store"] as const;
export type WriteStage = (typeof writeStages)[number];

/** Says whether the work that was pending when the mark was taken has finished. */
export type Mark = () => boolean;

interface Watched {
  readonly mark: () => Mark;
  readonly stalledText: string;
  readonly recoveredText: string;
  readonly fields?: () => Readonly<Record<string, unknown>>;
}

interface Parts {
  readonly raft: RaftNode;
  readonly flusher: Pick<Flusher, "mark" | "isFull">;
}

export class StallMonitor {
  readonly #raft: RaftNode;
  readonly #flusher: Parts["flusher"];
  readonly #stages: Readonly<Record<WriteStage, StageMonitor>>;

  constructor(options: ReplicaOptions, { raft, flusher }: Parts) {
    this.#raft = raft;
    this.#flusher = flusher;
    this.#stages = {
      wal: new StageMonitor(options, {
        mark: () => raft.markWal(),
        stalledText: "a write to the WAL has not finished; the disk is slow or hangs",
        recoveredText: "the stalled write to the WAL has finished",
      }),
      commit: new StageMonitor(options, {
        mark: () => raft.markCommit(),
        stalledText:
          "entries are not being committed; a majority has not synced them, or this member has fallen behind",
        recoveredText: "entries are being committed again",
        fields: () => commitFields(raft),
      }),
      store: new StageMonitor(options, {
        mark: () => flusher.mark(),
        stalledText: "a backend commit has not finished; the disk is slow or hangs",
        recoveredText: "the stalled backend commit has finished",
      }),
    };
  }

  onTick(): void {
    for (const stage of writeStages) this.#stages[stage].onTick();
  }

  /** Returns for how long work has waited in this stage, or 0 if it does not count as stalled. */
  stalledMs(stage: WriteStage): number {
    return this.#stages[stage].stalledMs;
  }

  /** True if no entry can be applied, because the write buffer has filled up behind a stalled backend commit. */
  get isApplyStalled(): boolean {
    return this.#flusher.isFull && this.stalledMs("store") > 0;
  }

  /** Returns a mark for the entries that this member has now. They finish when its WAL and a quorum have synced them. */
  markEntries(): Mark {
    const isSynced = this.#raft.markWal();
    const isCommitted = this.#raft.markCommit();
    return () => isSynced() && isCommitted();
  }
}

/** Counts ticks instead of reading the clock, so that a pause of the whole process does not count as a stall. */
class StageMonitor {
  readonly #watched: Watched;
  readonly #logger: Logger;
  readonly #tickMs: number;
  readonly #stallTicks: number;
  readonly #repeatTicks: number;
  #isFinished: Mark = () => true;
  #waitedTicks = 0;

  constructor({ logger, heartbeatIntervalMs, electionTicks }: ReplicaOptions, watched: Watched) {
    this.#watched = watched;
    this.#logger = logger;
    this.#tickMs = heartbeatIntervalMs;
    this.#stallTicks = stallElectionTimeouts * electionTicks;
    this.#repeatTicks = Math.ceil(repeatMs / heartbeatIntervalMs);
  }

  get stalledMs(): number {
    return this.#isFinished() ? 0 : this.#reportedMs;
  }

  onTick(): void {
    const { mark, stalledText, recoveredText, fields } = this.#watched;
    if (this.#isFinished()) {
      if (this.#reportedMs > 0) this.#logger.info(recoveredText, { took: formatDuration(this.#reportedMs) });
      this.#isFinished = mark();
      this.#waitedTicks = 0;
      return;
    }
    const excessTicks = ++this.#waitedTicks - this.#stallTicks;
    if (excessTicks >= 0 && excessTicks % this.#repeatTicks === 0)
      this.#logger.warn(stalledText, { waited: formatDuration(this.#reportedMs), ...fields?.() });
  }

  get #reportedMs(): number {
    return this.#waitedTicks < this.#stallTicks ? 0 : this.#waitedTicks * this.#tickMs;
  }
}

/** Only a leader knows which members hold the commit back. */
function commitFields({ rawNode, committedIndex, isLeader }: RaftNode): Readonly<Record<string, unknown>> {
  const indexes = { "committed-index": committedIndex, "last-index": rawNode.log.lastIndex() };
  if (!isLeader) return indexes;
  const lagging = rawNode
    .status()
    .progress.filter(({ match, isLearner }) => !isLearner && match <= committedIndex);
  return { ...indexes, "lagging-member-ids": lagging.map(({ id }) => hexId(id)) };
}
