// One simulated member: its disk and durable store image, and its current incarnation between two crashes. The replica
// is constructed in the same way as in a real process.

import { Lessor } from "../../../node/core/lease/lessor.ts";
import { encodeV2Document } from "../../../node/core/membership/v2-document.ts";
import { Overlay } from "../../../node/core/mvcc/overlay/overlay.ts";
import { unlimited } from "../../../node/core/mvcc/range/range.ts";
import { RecordImport } from "../../../node/core/mvcc/record-import.ts";
import { writeDurableState } from "../../../node/core/replica/durable-state.ts";
import type { LogAppend, LogContents, LogSnapshot, LogStore } from "../../../node/core/replica/log-store.ts";
import type { Replica } from "../../../node/core/replica/replica.ts";
import type { SnapshotSource } from "../../../node/core/replica/snapshot/snapshot-source.ts";
import { assert, must } from "../../../node/lib/assert.ts";
import type { BackendReader, Engine } from "../../../node/lib/backend.ts";
import { utf8 } from "../../../node/lib/bytes.ts";
import type { Clock, Timer } from "../../../node/lib/clock.ts";
import { packedRecords } from "../../../node/lib/collections/arena.ts";
import type { FatalError } from "../../../node/lib/fatal.ts";
import type { NodeId } from "../../../node/lib/ids.ts";
import { silentLogger } from "../../../node/lib/log.ts";
import { type Random, SeededRandom } from "../../../node/lib/random.ts";
import { silentMetrics } from "../../../node/lib/silent-metrics.ts";
import { localReplica } from "../../../node/member/testing/local-replica.ts";
import {
  MemoryEngine,
  MemoryGeneration,
  type MemoryImage,
} from "../../../node/storage/testing/memory-engine.ts";
import { createLog, logExists, openLog } from "../../../node/storage/wal/open-log.ts";
import { SteppedLogStore } from "../../../node/storage/wal/testing/stepped-log-store.ts";
import type { Entry, HardState, Message } from "../../../node/wire/raft.ts";
import { SimDisk } from "../disk.ts";
import type { Scheduler } from "../scheduler.ts";
import { ChecksumEngine, withFlippedBit } from "./checksum-engine.ts";
import { SnapshotRecords } from "./snapshot-records.ts";

const heartbeatIntervalMs = 100;
export const memberDir = "/data/member";
const wallClockStartMs = 1_900_000_000_000;

export interface MemberSettings {
  readonly snapshotCount: number;
  readonly snapshotCatchupEntries: number;
  readonly segmentBytes: number;
  readonly flushIntervalMs: number;
  /** With a small value, applying pauses while the disk stalls. */
  readonly flushBytesMax: number;
  /** The number of heartbeat intervals without a heartbeat before a member campaigns. */
  readonly electionTicks: number;
  readonly advancesFirstElection: boolean;
  readonly preVote: boolean;
  readonly hasLeaseCheckpoints: boolean;
  readonly logStepMsMax: number;
  readonly flushMsMax: number;
  /** Turns on `--compact-near-quota` with this quota, and counts the prefix "k". */
  readonly quotaBytes?: number;
  readonly priorityOf?: (id: NodeId) => number;
}

/** Hooks between the replica and its dependencies, for injecting a defect. */
export interface MemberDefect {
  readonly createDisk?: () => SimDisk;
  readonly wrapLog?: (log: LogStore, clock: Clock) => LogStore;
  readonly wrapEngine?: (engine: Engine) => Engine;
  readonly wrapClock?: (clock: Clock) => Clock;
  /** Alters the WAL contents that the member recovers at startup. */
  readonly alterRecovered?: (contents: LogContents) => LogContents;
  /** Treats corrupt store records as valid data. */
  readonly skipsChecksums?: boolean;
  /** Alters a message before it is sent; `incoming` does so when it arrives. */
  readonly outgoing?: (message: Message) => Message;
  readonly incoming?: (message: Message) => Message;
  readonly patch?: (replica: Replica) => void;
}

export interface SimMemberPorts {
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly settings: MemberSettings;
  readonly clusterId: bigint;
  /** The bootstrap entries of a new cluster; empty for a member that joins an existing cluster. */
  readonly bootstrap: readonly Entry[];
  readonly defect: MemberDefect | undefined;
  readonly send: (message: Message, store: MemoryImage | undefined) => void;
  readonly onLogOpened?: (member: SimMember, entries: readonly Entry[]) => void;
  readonly onAppend: (member: SimMember, entry: Entry) => void;
  readonly onReplica: (member: SimMember, replica: Replica) => void;
  readonly onRemoved: (member: SimMember) => void;
  readonly onFatal: (member: SimMember, error: FatalError) => void;
}

let incarnations = 0;

export class SimMember {
  readonly id: NodeId;
  readonly disk: SimDisk;
  readonly #ports: SimMemberPorts;
  #image: MemoryImage | undefined;
  #announced: { readonly image: MemoryImage; readonly index: number } | undefined;
  #engine: MemoryEngine | undefined;
  #store: BackendReader | undefined;
  #replica: Replica | undefined;
  /** The clock's speed relative to virtual time. The clock does not jump when the rate changes. */
  #clockRate = 1;
  #rateSinceMs = 0;
  #clockAtRateMs = 0;
  /** The member's events are delayed until this time. */
  pausedUntilUs = 0;
  /** The number of messages that arrived during the pause, and the time to read each of them afterwards. */
  backlogCount = 0;
  backlogReadMs = 0;
  /** No write or sync of the WAL or the store completes before this time. */
  diskStalledUntilMs = 0;
  incarnation = 0;
  lastIndex = 0;
  isRemoved = false;
  /** True if the member's disk is damaged or wiped, so that it never restarts under this ID. */
  isLost = false;
  /** Where a bit was flipped that has not been detected yet. */
  flipped: "nothing" | "log" | "store" = "nothing";
  /** The number of disk failures that have made the member exit. */
  failuresSeen = 0;

  constructor(id: NodeId, ports: SimMemberPorts) {
    this.id = id;
    this.#ports = ports;
    this.disk = ports.defect?.createDisk?.() ?? new SimDisk();
  }

  /** Undefined while the member is down. */
  get replica(): Replica | undefined {
    return this.#replica;
  }

  /** The flushed store of a running member. */
  get store(): BackendReader {
    return must(this.#store, "the member is up");
  }

  get #stalledMs(): number {
    return Math.max(0, this.diskStalledUntilMs - this.#ports.scheduler.nowMs);
  }

  /** Opens the data on the disk and starts the replica. */
  start(): void {
    assert(this.#replica === undefined, "a member that is down starts");
    const { scheduler, random, settings, clusterId, bootstrap, defect } = this.#ports;
    const { disk } = this;
    const location = { disk, memberDir, segmentBytes: settings.segmentBytes };
    const opened = logExists(location)
      ? openLog(location)
      : createLog(location, { nodeId: this.id, clusterId });
    this.#finishInstall(opened.contents);
    this.incarnation = ++incarnations;
    const { incarnation } = this;
    const steady = this.clockOf(incarnation);
    const clock = defect?.wrapClock?.(steady) ?? steady;
    const memory = new MemoryEngine({
      ...(this.#image === undefined ? {} : { image: this.#image }),
      complete: (finish) => {
        scheduler.at(this.#stalledMs + random.below(settings.flushMsMax), {
          incarnation,
          kind: "flush",
          run: finish,
        });
      },
    });
    this.#engine = memory;
    const engine = this.#sealed(memory);
    this.#store = engine;
    const stepped = new SteppedLogStore({
      disk,
      memberDir,
      segmentBytes: settings.segmentBytes,
      position: opened.position,
      schedule: (step, run) => {
        const delayMs = this.#stalledMs + random.below(settings.logStepMsMax);
        scheduler.at(delayMs, { incarnation, kind: `log ${step}`, run });
      },
      onFatal: (error) => this.#ports.onFatal(this, error),
    });
    const contents = defect?.alterRecovered?.(opened.contents) ?? opened.contents;
    const { snapshot, entries, hardState } = contents;
    this.lastIndex = snapshot.index + entries.length;
    this.#ports.onLogOpened?.(this, entries);
    const isNew = hardState.term === 0 && this.lastIndex === 0;
    const log = new ObservedLog(stepped, (entry) => {
      this.lastIndex = entry.index;
      this.#ports.onAppend(this, entry);
    });
    const replica = localReplica({
      contents,
      bootstrap: isNew ? bootstrap : [],
      name: `m${this.id}`,
      clientUrls: [`http://m${this.id}:2379`],
      log: defect?.wrapLog?.(log, clock) ?? log,
      engine: defect?.wrapEngine?.(engine) ?? engine,
      network: {
        send: (messages) => this.#send(messages),
        addPeer() {},
        updatePeer() {},
        removePeer() {},
        activeSinceMs: () => 0,
      },
      onRemoved: () => this.#ports.onRemoved(this),
      learnersMax: 2,
      clock,
      wallMs: () => wallClockStartMs + scheduler.nowMs,
      random: new SeededRandom(random.bits32()),
      logger: silentLogger,
      heartbeatIntervalMs,
      electionTicks: settings.electionTicks,
      advancesFirstElection: settings.advancesFirstElection,
      preVote: settings.preVote,
      snapshotCount: settings.snapshotCount,
      snapshotCatchupEntries: settings.snapshotCatchupEntries,
      flushIntervalMs: settings.flushIntervalMs,
      flushBytesMax: settings.flushBytesMax,
      postponing: { changesMin: 2, roundBytes: 2_000 },
      passRecordsMax: 25,
      requestBytesMax: 1_572_864,
      compactionBatchRecords: 10,
      compactionPauseMs: 10,
      progressNotifyIntervalMs: 5_000,
      hasLeaseCheckpoints: settings.hasLeaseCheckpoints,
      autoCompaction: undefined,
      quotaBytes: settings.quotaBytes ?? Infinity,
      defersFlushes: false,
      compactsNearQuota: true,
      leaderPriority: () => settings.priorityOf?.(this.id) ?? 0,
      slowApplyMs: 100,
      metrics: silentMetrics,
    });
    if (settings.quotaBytes !== undefined)
      replica.store.prefixes.configure([{ prefix: utf8("k"), suffix: undefined, bytesMax: 1, keysMax: 1 }]);
    this.#replica = replica;
    defect?.patch?.(replica);
    this.#ports.onReplica(this, replica);
    replica.start(() => {});
  }

  /** Kills the process. A power cut may also lose its unsynced writes. */
  crash(isPowerCut: boolean): void {
    const { scheduler, random } = this.#ports;
    scheduler.endIncarnation(this.incarnation);
    if (this.#engine !== undefined) {
      this.#image = random.below(2) === 0 ? this.#engine.image() : this.#engine.imageWithFlushUnderWay();
    }
    this.#engine = undefined;
    this.#replica = undefined;
    this.pausedUntilUs = 0;
    this.diskStalledUntilMs = 0;
    if (isPowerCut) this.disk.crash(random);
    else this.disk.crash(random, { writes: false, torn: false, names: false });
  }

  /** Flips one bit in the store of a stopped member. Returns false if the store is still empty. */
  flipStoreBit(): boolean {
    // A store that is about to be replaced is not read any more.
    if (this.#image === undefined || this.#announced !== undefined) return false;
    const flipped = withFlippedBit(this.#image, this.#ports.random);
    if (flipped === undefined) return false;
    this.#image = flipped;
    this.flipped = "store";
    return true;
  }

  /** Flips one bit in the WAL of a stopped member, well before its end. Returns false if there is no WAL yet. */
  flipLogBit(): boolean {
    const { random } = this.#ports;
    const logs = [...this.disk.files()].filter(([path]) => path.endsWith(".wal"));
    const log = logs[random.below(Math.max(1, logs.length))];
    if (log === undefined) return false;
    const [path, bytes] = log;
    const written = bytes.findLastIndex((byte) => byte !== 0);
    if (written < 2) return false;
    const at = random.below(Math.floor(written / 2));
    bytes[at] = (bytes[at] as number) ^ (1 << random.below(8));
    this.disk.plant(path, bytes);
    this.flipped = "log";
    return true;
  }

  /** Returns the time on the member's clock. */
  nowMs(): number {
    return this.#clockAtRateMs + (this.#ports.scheduler.nowMs - this.#rateSinceMs) * this.#clockRate;
  }

  setClockRate(rate: number): void {
    this.#clockAtRateMs = this.nowMs();
    this.#rateSinceMs = this.#ports.scheduler.nowMs;
    this.#clockRate = rate;
  }

  /** Delivers a message. A MsgSnap comes with the sender's store. */
  receive(message: Message, store: MemoryImage | undefined): void {
    const replica = this.#replica;
    if (replica === undefined) return;
    if (message.type !== "MsgSnap") replica.peers.receive(this.#ports.defect?.incoming?.(message) ?? message);
    else if (store !== undefined && !replica.isInstalling) {
      // A real member removes a discarded store's INSTALL file some time later; here only the next start does.
      this.#announced = { image: store, index: must(message.snapshot, "it is a snapshot").metadata.index };
      const onInstalled = (): void => {
        this.#announced = undefined;
      };
      replica.peers.receiveSnapshot(message, new MemoryGeneration(store, onInstalled));
    }
  }

  #sealed(memory: MemoryEngine): ChecksumEngine {
    return new ChecksumEngine(memory, {
      onDamaged: (error) => this.#ports.onFatal(this, error),
      skipsChecksums: this.#ports.defect?.skipsChecksums ?? false,
    });
  }

  #finishInstall({ snapshot }: LogContents): void {
    const announced = this.#announced;
    this.#announced = undefined;
    if (snapshot.index === announced?.index) this.#image = announced.image;
  }

  #send(messages: readonly Message[]): void {
    for (const message of messages) {
      const sent = this.#ports.defect?.outgoing?.(message) ?? message;
      if (sent.type !== "MsgSnap") this.#ports.send(sent, undefined);
      else this.#sendStore(sent);
    }
  }

  /** Sends the current store and its applied index as the snapshot, as a real member does. */
  #sendStore(message: Message): void {
    const { scheduler } = this.#ports;
    // Defer the work, because the replica sends MsgSnap in the middle of its own processing.
    scheduler.at(1, {
      incarnation: this.incarnation,
      kind: "snapshot",
      run: () => {
        const replica = this.#replica;
        if (replica === undefined) return;
        const source = replica.openSnapshot();
        replica.flush(() => {
          if (replica.isInstalling) {
            source.close();
            replica.peers.reportSnapshot(message.to, false);
            return;
          }
          const { index, term, confState, members, clusterVersion } = source.state;
          const data = utf8(encodeV2Document(members, clusterVersion));
          const store = storeOf(source, new SnapshotRecords(this.store, source));
          source.close();
          this.#ports.send({ ...message, snapshot: { data, metadata: { index, term, confState } } }, store);
        });
      },
    });
  }

  clockOf(incarnation: number): Clock {
    const { scheduler, random } = this.#ports;
    return {
      nowMs: () => this.nowMs(),
      after: (delayMs, fn): Timer => {
        let isCancelled = false;
        const run = (): void => {
          if (!isCancelled) fn();
        };
        scheduler.at(delayMs / this.#clockRate + random.below(1000) / 1000, {
          incarnation,
          kind: "timer",
          run,
        });
        return {
          cancel: () => {
            isCancelled = true;
          },
        };
      },
      defer: (fn) => {
        scheduler.at(0, { incarnation, kind: "defer", run: fn });
      },
    };
  }
}

/** Builds the store that a receiver would build from the snapshot's buckets. */
function storeOf(source: SnapshotSource, keys: SnapshotRecords): MemoryImage {
  while (!source.step(unlimited));
  const engine = new MemoryEngine();
  const overlay = new Overlay(new ChecksumEngine(engine, { onDamaged: () => {}, skipsChecksums: false }));
  for (const [bucket, bytes] of source.small) {
    for (const [key, value] of packedRecords(bytes)) overlay.put(bucket, key, value);
  }
  const records = new RecordImport(overlay, new Lessor(overlay));
  for (const { key, value } of keys.next(Number.POSITIVE_INFINITY)) records.add(key, value);
  writeDurableState(overlay, source.state);
  overlay.flush(() => {});
  return engine.image();
}

class ObservedLog implements LogStore {
  readonly #inner: LogStore;
  readonly #onAppend: (entry: Entry) => void;

  constructor(inner: LogStore, onAppend: (entry: Entry) => void) {
    this.#inner = inner;
    this.#onAppend = onAppend;
  }

  append(append: LogAppend, done?: () => void): void {
    for (const entry of append.entries) this.#onAppend(entry);
    this.#inner.append(append, done);
  }

  saveSnapshot(snapshot: LogSnapshot, releaseIndex: number, done: () => void): void {
    this.#inner.saveSnapshot(snapshot, releaseIndex, done);
  }

  installSnapshot(snapshot: LogSnapshot, hardState: HardState, done: () => void): void {
    this.#inner.installSnapshot(snapshot, hardState, done);
  }

  close(done: () => void): void {
    this.#inner.close(done);
  }
}
