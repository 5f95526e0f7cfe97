// One incarnation of the member: from opening its files until its process exits, with the same Replica as main.ts. It
// starts from the disk and the store image, and leaves both for the next incarnation.

import { encodeMember } from "../../node/core/membership/member.ts";
import { Overlay } from "../../node/core/mvcc/overlay/overlay.ts";
import { readDurableState } from "../../node/core/replica/durable-state.ts";
import type { LogAppend, LogContents, LogSnapshot, LogStore } from "../../node/core/replica/log-store.ts";
import type { ProposalDone } from "../../node/core/replica/proposals/proposals.ts";
import type { Replica } from "../../node/core/replica/replica.ts";
import { assert } from "../../node/lib/assert.ts";
import type { Engine } from "../../node/lib/backend.ts";
import { utf8 } from "../../node/lib/bytes.ts";
import type { Clock } from "../../node/lib/clock.ts";
import { FatalError } from "../../node/lib/fatal.ts";
import { nodeId } from "../../node/lib/ids.ts";
import { silentLogger } from "../../node/lib/log.ts";
import type { Random } from "../../node/lib/random.ts";
import { SeededRandom } from "../../node/lib/random.ts";
import { silentMetrics } from "../../node/lib/silent-metrics.ts";
import { localReplica } from "../../node/member/testing/local-replica.ts";
import { MemoryEngine, type MemoryImage } from "../../node/storage/testing/memory-engine.ts";
import { createLog, logExists, type OpenedLog, openLog } from "../../node/storage/wal/open-log.ts";
import { SteppedLogStore } from "../../node/storage/wal/testing/stepped-log-store.ts";
import type { Entry, HardState } from "../../node/wire/raft.ts";
import { raftCodecs } from "../../node/wire/raft-codec.ts";
import type { InternalRaftRequest } from "../../node/wire/rpc.ts";
import type { SimDisk } from "./disk.ts";
import type { Mutant } from "./mutants.ts";
import type { Scheduler } from "./scheduler.ts";
import type { Settings } from "./settings.ts";

export const electionTicks = 10;
export const heartbeatIntervalMs = 100;
/** The minimum lease TTL: 1.5 times the election timeout, rounded up to whole seconds. */
export const ttlSecondsMin = 2;

const memberDir = "/data/member";
const identity = { nodeId: nodeId(0x8e9e05c52164694dn), clusterId: 0xcdf818194e3a8c32n };
const name = "m1";
const clientUrls = ["http://m1:2379"];
/** The wall clock time at the start of virtual time. */
const wallClockStartMs = 1_900_000_000_000;

export type Operation = Partial<Omit<InternalRaftRequest, "header">>;

export interface IncarnationPorts {
  readonly settings: Settings;
  readonly scheduler: Scheduler;
  readonly disk: SimDisk;
  readonly mutant: Mutant | undefined;
  /** The source of the member's own randomness and of timer jitter. */
  readonly random: Random;
  /** The duration of a WAL step; `flushMs` is that of a store flush. */
  readonly logStepMs: () => number;
  readonly flushMs: () => number;
  /** Whether the flush that is about to finish fails instead. */
  readonly takeStoreError: () => boolean;
  readonly onAppend: (entry: Entry) => void;
  /** Called when the member proposes an operation that no client requested. */
  readonly onOwnProposal: (operation: Operation) => void;
  readonly onFatal: (error: FatalError) => void;
}

/** Opens the WAL, or creates it. Throws PowerCut or FatalError. */
export function openFiles(disk: SimDisk, settings: Settings): OpenedLog {
  const location = { disk, memberDir, segmentBytes: settings.segmentBytes };
  return logExists(location) ? openLog(location) : createLog(location, identity);
}

export class Incarnation {
  readonly number: number;
  readonly replica: Replica;
  readonly contents: LogContents;
  /** The store's applied index at startup; 0 for an empty store. */
  readonly bootIndex: number;
  readonly #engine: MemoryEngine;
  readonly #log: ObservedLog;
  readonly #clock: Clock;
  #isClientRequest = false;
  #indexCheck: Generator<void, unknown> | undefined;
  /** False with a mutant, which the checks of the guarantees must find without the help of the store's checker. */
  readonly #checksIndex: boolean;
  isReady = false;
  isStopping = false;
  /** Set after a fatal error. The member may keep running briefly, as a real process does. */
  hasFailed = false;

  /** Throws FatalError when the store does not match the WAL. */
  constructor(number: number, opened: OpenedLog, image: MemoryImage | undefined, ports: IncarnationPorts) {
    this.number = number;
    this.contents = opened.contents;
    const { settings, scheduler, disk, mutant, random } = ports;
    this.#checksIndex = mutant === undefined;
    const clock = scheduler.clock(number, () => random.below(1000) / 1000);
    this.#engine = new MemoryEngine({
      ...(image === undefined ? {} : { image }),
      complete: (finish) => {
        const run = (): void => {
          if (ports.takeStoreError()) ports.onFatal(new FatalError("IO_ERROR", "EIO: flush of the store"));
          else finish();
        };
        scheduler.at(ports.flushMs(), { incarnation: number, kind: "flush", run });
      },
    });
    this.bootIndex = this.flushedIndex;
    const stepped = new SteppedLogStore({
      disk,
      memberDir,
      segmentBytes: settings.segmentBytes,
      position: opened.position,
      schedule: (step, run) => {
        scheduler.at(ports.logStepMs(), { incarnation: number, kind: `log ${step}`, run });
      },
      onFatal: ports.onFatal,
    });
    this.#log = new ObservedLog(stepped, opened.contents, ports.onAppend);
    const engine: Engine = this.#engine;
    this.#clock = mutant?.wrapClock?.(clock) ?? clock;
    this.replica = localReplica({
      defersFlushes: false,
      ...settings,
      postponing: { changesMin: 2, roundBytes: 2_000 },
      passRecordsMax: 25,
      contents: opened.contents,
      bootstrap: bootstrapEntries(opened.contents),
      name,
      clientUrls,
      log: mutant?.wrapLog?.(this.#log, clock) ?? this.#log,
      engine: mutant?.wrapEngine?.(engine) ?? engine,
      network: {
        send: (messages) => {
          if (messages.length > 0) throw new Error("a member without peers sends a message");
        },
        addPeer: () => {
          throw new Error("a cluster of one member has no peers");
        },
        updatePeer() {},
        removePeer() {},
        activeSinceMs: () => undefined,
      },
      onRemoved: () => {
        throw new Error("the only member must not be removed");
      },
      learnersMax: 1,
      clock: this.#clock,
      wallMs: () => wallClockStartMs + scheduler.nowMs,
      random: new SeededRandom(random.bits32()),
      logger: silentLogger,
      heartbeatIntervalMs,
      electionTicks,
      advancesFirstElection: true,
      requestBytesMax: 1_572_864,
      slowApplyMs: 100,
      metrics: silentMetrics,
    });
    mutant?.patch?.(this.replica);
    const propose = this.replica.writes.propose.bind(this.replica.writes);
    this.replica.writes.propose = (operation, done) => {
      if (!this.#isClientRequest) ports.onOwnProposal(operation);
      propose(operation, done);
    };
    const proposeAsLeader = this.replica.writes.proposeAsLeader.bind(this.replica.writes);
    this.replica.writes.proposeAsLeader = (operation, done) => {
      ports.onOwnProposal(operation);
      proposeAsLeader(operation, done);
    };
  }

  /** Proposes an operation on behalf of a client, as a gRPC service does. */
  propose(operation: Operation, done: ProposalDone): void {
    // The checker must find nothing in any state, also in the middle of a compaction or of a long entry.
    if (this.#checksIndex) this.#indexCheck ??= this.replica.maintenance.checkIndex();
    if (this.#indexCheck?.next().done === true) this.#indexCheck = undefined;
    this.#isClientRequest = true;
    this.replica.writes.propose(operation, done);
    this.#isClientRequest = false;
  }

  start(onReady: () => void): void {
    this.replica.start(() => {
      this.isReady = true;
      onReady();
    });
  }

  /** Shuts down gracefully. Everything that was applied is durable when `done` runs. */
  stop(done: () => void): void {
    this.isStopping = true;
    this.replica.stop(done);
  }

  /** Returns the time on the member's clock. */
  nowMs(): number {
    return this.#clock.nowMs();
  }

  /** True while an entry is partly applied and continues in a later event loop turn. */
  get hasLongEntry(): boolean {
    let isWhole = false;
    this.replica.betweenEntries(() => {
      isWhole = true;
    });
    return !isWhole;
  }

  /** The highest index for which a requested sync has completed. */
  get syncedIndex(): number {
    return this.#log.syncedIndex;
  }

  /** The applied index that the store holds durably. */
  get flushedIndex(): number {
    return readDurableState(new Overlay(this.#engine))?.index ?? 0;
  }

  get engine(): MemoryEngine {
    return this.#engine;
  }
}

/** Wraps the WAL below any mutant, and so observes the real appends and their real completions. */
class ObservedLog implements LogStore {
  readonly #inner: LogStore;
  readonly #onAppend: (entry: Entry) => void;
  #lastIndex: number;
  #syncedIndex: number;
  #isClosed = false;

  constructor(inner: LogStore, { snapshot, entries }: LogContents, onAppend: (entry: Entry) => void) {
    this.#inner = inner;
    this.#onAppend = onAppend;
    this.#lastIndex = snapshot.index + entries.length;
    this.#syncedIndex = this.#lastIndex;
  }

  get syncedIndex(): number {
    return this.#syncedIndex;
  }

  append(append: LogAppend, done?: () => void): void {
    this.#assertOpen();
    for (const entry of append.entries) {
      this.#onAppend(entry);
      this.#lastIndex = entry.index;
    }
    const index = this.#lastIndex;
    if (done === undefined) {
      this.#inner.append(append);
      return;
    }
    this.#inner.append(append, () => {
      this.#syncedIndex = Math.max(this.#syncedIndex, index);
      done();
    });
  }

  saveSnapshot(snapshot: LogSnapshot, releaseIndex: number, done: () => void): void {
    this.#assertOpen();
    this.#inner.saveSnapshot(snapshot, releaseIndex, done);
  }

  installSnapshot(snapshot: LogSnapshot, hardState: HardState, done: () => void): void {
    this.#assertOpen();
    this.#inner.installSnapshot(snapshot, hardState, done);
  }

  close(done: () => void): void {
    this.#assertOpen();
    this.#isClosed = true;
    this.#inner.close(done);
  }

  #assertOpen(): void {
    assert(!this.#isClosed, "the WAL was used after it was closed");
  }
}

/** A member without data starts with the entry that adds itself to the cluster, as in main.ts. */
function bootstrapEntries({ hardState, snapshot, entries }: LogContents): readonly Entry[] {
  if (hardState.term > 0 || snapshot.index > 0 || entries.length > 0) return [];
  const member = {
    id: identity.nodeId,
    name,
    peerUrls: ["http://m1:2380"],
    clientUrls: [],
    isLearner: false,
  };
  const data = raftCodecs.ConfChange.encode({
    id: 0n,
    type: "ConfChangeAddNode",
    nodeId: identity.nodeId,
    context: utf8(encodeMember(member)),
  });
  return [{ type: "EntryConfChange", term: 1, index: 1, data }];
}
