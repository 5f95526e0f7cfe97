// One simulated member: its disk and durable store image, and its current incarnation between two crashes. The replica
// has the settings with which the operator starts a member, unless a seed or a scenario overrides them.

import { Lessor } from "../../../node/core/lease/lessor.ts";
import { encodeV2Document } from "../../../node/core/membership/v2-document.ts";
import { Overlay } from "../../../node/core/mvcc/overlay/overlay.ts";
import { RecordImport } from "../../../node/core/mvcc/record-import.ts";
import { readDurableState, writeDurableState } from "../../../node/core/replica/durable-state.ts";
import type { LogAppend, LogContents, LogSnapshot, LogStore } from "../../../node/core/replica/log-store.ts";
import type { ReplicaSettings } from "../../../node/core/replica/options.ts";
import type { Replica } from "../../../node/core/replica/replica.ts";
import type { SnapshotSource } from "../../../node/core/replica/snapshot/snapshot-source.ts";
import { assert, must } from "../../../node/lib/assert.ts";
import type { Engine } from "../../../node/lib/backend.ts";
import { concatBytes, utf8 } from "../../../node/lib/bytes.ts";
import type { Clock } from "../../../node/lib/clock.ts";
import { packedRecords } from "../../../node/lib/collections/arena.ts";
import type { FatalError } from "../../../node/lib/fatal.ts";
import type { NodeId } from "../../../node/lib/ids.ts";
import { unlimited } from "../../../node/lib/job.ts";
import { type Random, SeededRandom } from "../../../node/lib/random.ts";
import { isBootstrapped } from "../../../node/member/peers/bootstrap.ts";
import { localReplica, noNetwork, shippedSettings } from "../../../node/member/testing/local-replica.ts";
import {
  MemoryEngine,
  MemoryGeneration,
  type MemoryImage,
} from "../../../node/storage/testing/memory-engine.ts";
import { Frame, readFrame, recordTypes } from "../../../node/storage/wal/frame.ts";
import { createLog, logExists, openLog } from "../../../node/storage/wal/open-log.ts";
import { WalWriter } from "../../../node/storage/wal/wal-writer.ts";
import type { Entry, HardState, Message } from "../../../node/wire/raft.ts";
import { writeMessage } from "../../../node/wire/raft-write.ts";
import { delayedDisk } from "../delayed-disk.ts";
import { type DiskCall, type DiskLosses, SimDisk } from "../disk.ts";
import type { Scheduler } from "../scheduler.ts";
import type { History } from "./checks/history.ts";
import { ChecksumEngine, withFlippedBit } from "./checksum-engine.ts";
import type { CoveragePoint } from "./coverage.ts";
import { LogWrapper } from "./defects.ts";
import { SnapshotRecords } from "./snapshot-records.ts";

/** Holds any message without its entries and its snapshot. */
const encodingBuffer = new Uint8Array(4_096);

export const memberDir = "/data/member";
const clusterId = 0x14f7c3a90bd2e681n;
const wallClockStartMs = 1_900_000_000_000;
const operatorSettings = shippedSettings("--compact-near-quota");

/** A `flushIntervalMs` turns deferred flushes off, as the flag does. With a `quotaBytes`, the prefix "k" is counted. */
export interface ReplicaOverrides extends Partial<ReplicaSettings> {
  readonly priorityOf?: (id: NodeId) => number;
}

/** The overrides, and the machine that the member runs on. */
export interface MemberSettings extends ReplicaOverrides {
  readonly segmentBytes: number;
  /** The longest time that a write or sync of the WAL takes; `flushMsMax` is that of a flush of the store. */
  readonly logStepMsMax: number;
  readonly flushMsMax: number;
  /** How often the main thread reports that it was busy. */
  readonly busyPercent: number;
  /** How long a member keeps the entries after a snapshot that it has sent. A real member keeps them for 30 s. */
  readonly logRetentionMs: number;
  /** What a power cut may lose. */
  readonly losses: DiskLosses;
}

export function replicaSettingsOf(overrides: ReplicaOverrides): ReplicaSettings {
  return { ...operatorSettings, ...(overrides.flushIntervalMs && { defersFlushes: false }), ...overrides };
}

/** Hooks between the replica and its dependencies, for injecting a defect. */
export interface MemberDefect {
  readonly createDisk?: (observe: (call: DiskCall) => void) => SimDisk;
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
  readonly history: History;
  readonly note: (what: CoveragePoint) => void;
  /** The bootstrap entries of a new cluster; empty for a member that joins an existing cluster. */
  readonly bootstrap: readonly Entry[];
  readonly defect: MemberDefect | undefined;
  readonly send: (message: Message, store: MemoryImage | undefined) => void;
  /** Called before the replica starts, with the commit index that its WAL holds. */
  readonly onReplica: (member: SimMember, replica: Replica, loggedCommit: number) => void;
  readonly onReady: (member: SimMember) => void;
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
  #store: Engine | undefined;
  #replica: Replica | undefined;
  /** The WAL of the latest incarnation. */
  wal: WalWriter | undefined;
  /** The clock's speed relative to virtual time. The clock does not jump when the rate changes. */
  #clockRate = 1;
  #rateSinceMs = 0;
  #clockAtRateMs = 0;
  /** The member's events are delayed until this time. */
  pausedUntilUs = 0;
  /** The last index that the replica has written to member/commit, and the number of such writes. */
  hint = { index: 0, count: 0 };
  /** The number of messages that arrived during the pause, and the time to read each of them afterwards. */
  backlogCount = 0;
  backlogReadMs = 0;
  /** No write or sync of the WAL or the store completes before this time. */
  diskStalledUntilMs = 0;
  /** The same for only one of the two. */
  readonly stalledUntilMs = { log: 0, store: 0 };
  /** The error with which the next flush fails. */
  flushError: FatalError | undefined;
  incarnation = 0;
  phase: "down" | "starting" | "ready" | "stopping" = "down";
  /** True after a fatal error. The member runs on for a moment, as a real process does. */
  hasFailed = false;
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
    const observe = ({ kind, path }: DiskCall): void => {
      if (kind === "rename") ports.note(path.endsWith(".snap") ? "snapshots saved" : "segments begun");
      if (kind === "unlink" && path.endsWith(".wal")) ports.note("segments released");
    };
    this.disk = ports.defect?.createDisk?.(observe) ?? new SimDisk(observe);
  }

  /** Undefined while the member is down. */
  get replica(): Replica | undefined {
    return this.#replica;
  }

  /** The flushed store of a running member. */
  get store(): Engine {
    return must(this.#store, "the member is up");
  }

  /** The applied index that the store holds durably. */
  get flushedIndex(): number {
    return readDurableState(new Overlay(this.store))?.index ?? 0;
  }

  /** Opens the data on the disk and starts the replica. Throws PowerCut or FatalError. */
  start(): void {
    assert(this.#replica === undefined, "a member that is down starts");
    const { scheduler, random, settings, bootstrap, defect, note } = this.#ports;
    const { contents: logged, log } = this.#openLog();
    const contents = defect?.alterRecovered?.(logged) ?? logged;
    const steady = this.clockOf(this.incarnation);
    const clock = defect?.wrapClock?.(steady) ?? steady;
    const engine = this.#openStore();
    const replica = localReplica({
      ...replicaSettingsOf(settings),
      contents,
      bootstrap: isBootstrapped(contents) ? [] : bootstrap,
      name: `m${this.id}`,
      clientUrls: [`http://m${this.id}:2379`],
      log: defect?.wrapLog?.(log, clock) ?? log,
      engine: defect?.wrapEngine?.(engine) ?? engine,
      network: { ...noNetwork, send: (messages) => this.#send(messages), activeSinceMs: () => 0 },
      hintCommit: ({ index }) => {
        this.hint = { index, count: this.hint.count + 1 };
      },
      onRemoved: () => this.#ports.onRemoved(this),
      clock,
      wallMs: () => wallClockStartMs + scheduler.nowMs,
      random: new SeededRandom(random.bits32()),
      wasBusy: () => random.below(100) < settings.busyPercent,
      leaderPriority: () => settings.priorityOf?.(this.id) ?? 0,
    });
    if (settings.quotaBytes !== undefined)
      replica.store.prefixes.configure([{ prefix: utf8("k"), suffix: undefined, bytesMax: 1, keysMax: 1 }]);
    if (replica.appliedIndex < logged.hardState.commit) note("starts with a WAL to replay");
    if (replica.store.isInterrupted) note("entries cut short by a crash");
    this.#replica = replica;
    this.phase = "starting";
    defect?.patch?.(replica);
    this.#ports.onReplica(this, replica, logged.hardState.commit);
    replica.start(() => {
      if (this.phase === "starting") this.phase = "ready";
      this.#ports.onReady(this);
    });
  }

  /** Opens or creates the WAL, and begins a new incarnation. */
  #openLog(): { readonly contents: LogContents; readonly log: LogStore } {
    const { settings, history, note, onFatal } = this.#ports;
    const location = { disk: this.disk, memberDir, segmentBytes: settings.segmentBytes };
    const { contents, position, repaired } = logExists(location)
      ? openLog(location)
      : createLog(location, { nodeId: this.id, clusterId });
    if (repaired !== undefined) note("torn tails repaired");
    history.opened(this.id, contents.snapshot.index, contents.entries);
    if (contents.snapshot.index === this.#announced?.index) this.#image = this.#announced.image;
    this.#announced = undefined;
    this.incarnation = ++incarnations;
    const writer = new WalWriter({
      ...location,
      position,
      asyncDisk: delayedDisk(this.disk, (step, run) =>
        this.#afterDisk("log", step, settings.logStepMsMax, run),
      ),
      onFatal: (error) => onFatal(this, error),
    });
    this.wal = writer;
    return { contents, log: new ObservedLog(writer, this, history) };
  }

  #openStore(): Engine {
    const { settings, defect, onFatal } = this.#ports;
    this.#engine = new MemoryEngine({
      ...(this.#image && { image: this.#image }),
      complete: (finish) =>
        this.#afterDisk("store", "flush", settings.flushMsMax, () =>
          this.flushError === undefined ? finish() : onFatal(this, this.flushError),
        ),
    });
    this.#store = new ChecksumEngine(this.#engine, {
      onDamaged: (error) => onFatal(this, error),
      skipsChecksums: defect?.skipsChecksums ?? false,
    });
    return this.#store;
  }

  #afterDisk(part: "log" | "store", step: string, msMax: number, run: () => void): void {
    const { scheduler, random } = this.#ports;
    const stalledMs = Math.max(
      0,
      Math.max(this.diskStalledUntilMs, this.stalledUntilMs[part]) - scheduler.nowMs,
    );
    scheduler.at(stalledMs + random.below(msMax), {
      incarnation: this.incarnation,
      kind: `${part} ${step}`,
      run,
    });
  }

  /** Kills the process. A power cut may also lose its unsynced writes. */
  crash(isPowerCut: boolean): void {
    const { scheduler, random, settings, note } = this.#ports;
    scheduler.endIncarnation(this.incarnation);
    if (this.#engine !== undefined) {
      const losesFlush = this.#engine.isFlushing && random.below(2) === 0;
      if (losesFlush) note("flushes lost");
      this.#image = losesFlush ? this.#engine.image() : this.#engine.imageWithFlushUnderWay();
    }
    this.#engine = undefined;
    this.#replica = undefined;
    this.phase = "down";
    this.hasFailed = false;
    this.recover();
    if (!isPowerCut) {
      this.disk.kill();
      return;
    }
    const { writes, torn, names } = this.disk.crash(random, settings.losses);
    if (writes > 0) note("writes lost");
    if (torn > 0) note("writes torn");
    if (names > 0) note("directory entries lost");
  }

  /** Ends a pause and stalls, and disarms the failures that have not happened yet. */
  recover(): void {
    this.pausedUntilUs = 0;
    this.diskStalledUntilMs = 0;
    Object.assign(this.stalledUntilMs, { log: 0, store: 0 });
    this.flushError = undefined;
    this.disk.failAfter(Infinity, "EIO");
    this.disk.cutPowerAfter(Infinity);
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

  /**
   * Flips one bit in the WAL of a stopped member, before a segment's last write. No reader can tell damage to the WAL's
   * last write from a power cut during it. Returns false if there is no WAL yet.
   */
  flipLogBit(): boolean {
    const { random } = this.#ports;
    const logs = [...this.disk.files()].filter(([path]) => path.endsWith(".wal"));
    const log = logs[random.below(Math.max(1, logs.length))];
    if (log === undefined) return false;
    const [path, bytes] = log;
    const written = bytes.findLastIndex((byte) => byte !== 0);
    if (written < 2) return false;
    const at = random.below(Math.min(Math.floor(written / 2), lastWriteOffset(bytes) ?? written));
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

  #send(messages: readonly Message[]): void {
    for (const message of messages) {
      // Messages travel as objects here, but a real member exits if it cannot encode a field.
      writeMessage(encodingBuffer, 0, { ...message, entries: [], snapshot: undefined });
      const sent = this.#ports.defect?.outgoing?.(message) ?? message;
      if (sent.type !== "MsgSnap") this.#ports.send(sent, undefined);
      else this.#sendStore(sent);
    }
  }

  /** Sends the current store and its applied index as the snapshot, as a real member does. */
  #sendStore(message: Message): void {
    const { scheduler } = this.#ports;
    const replica = must(this.#replica, "the member is up");
    // Defer the work, because the replica sends MsgSnap in the middle of its own processing.
    scheduler.at(1, {
      incarnation: this.incarnation,
      kind: "snapshot",
      run: () =>
        replica.betweenEntries(() => {
          const unpin = replica.pinLog(replica.appliedIndex);
          this.clockOf(this.incarnation).after(this.#ports.settings.logRetentionMs, unpin);
          const source = replica.openSnapshot();
          const task = replica.scheduler.open(source, {});
          replica.flush(() => {
            if (replica.isInstalling || task.interruption() === "gaveWay") {
              task.close();
              replica.peers.reportSnapshot(message.to, false);
              return;
            }
            const { index, term, confState, members, clusterVersion } = source.state;
            const data = utf8(encodeV2Document(members, clusterVersion));
            const store = storeOf(source, new SnapshotRecords(this.store, source));
            task.close();
            this.#ports.send({ ...message, snapshot: { data, metadata: { index, term, confState } } }, store);
          });
        }),
    });
  }

  clockOf(incarnation: number): Clock {
    const { scheduler, random } = this.#ports;
    const lateMs = (delayMs: number): number =>
      delayMs / this.#clockRate - delayMs + random.below(1000) / 1000;
    return {
      ...scheduler.clock(incarnation, lateMs, Number(this.id % 100n) * 37),
      nowMs: () => this.nowMs(),
    };
  }
}

/** Builds the store that a receiver would build from the snapshot's buckets. */
function storeOf(source: SnapshotSource, keys: SnapshotRecords): MemoryImage {
  while (!source.step(unlimited));
  const engine = new MemoryEngine();
  const overlay = new Overlay(new ChecksumEngine(engine, { onDamaged: () => {}, skipsChecksums: false }));
  for (const [bucket, batches] of source.small) {
    for (const [key, value] of packedRecords(concatBytes(batches))) overlay.put(bucket, key, value);
  }
  const records = new RecordImport(overlay, new Lessor(overlay));
  for (const { key, value } of keys.next(Number.POSITIVE_INFINITY)) records.add(key, value);
  writeDurableState(overlay, source.state);
  overlay.flush(() => {});
  return engine.image();
}

/** Wraps the WAL below any mutant, and so observes the real appends and their real completions. */
class ObservedLog extends LogWrapper {
  readonly #member: SimMember;
  readonly #history: History;
  #unsynced: Entry[] = [];
  #isClosed = false;

  constructor(inner: LogStore, member: SimMember, history: History) {
    super(inner);
    this.#member = member;
    this.#history = history;
  }

  override append(append: LogAppend, done?: () => void): void {
    this.#assertOpen();
    const { id, replica } = this.#member;
    for (const entry of append.entries) {
      const isOwn = replica?.isLeader === true && replica.term === entry.term;
      this.#history.appended(id, entry, isOwn ? replica.appliedIndex : undefined);
      this.#unsynced.push(entry);
    }
    const entries = done === undefined ? [] : this.#unsynced.splice(0);
    const onSynced = (): void => {
      for (const entry of entries) this.#history.synced(id, entry);
      done?.();
    };
    super.append(append, done && onSynced);
  }

  override saveSnapshot(snapshot: LogSnapshot, releaseIndex: number, done: () => void): void {
    this.#assertOpen();
    super.saveSnapshot(snapshot, releaseIndex, done);
  }

  override installSnapshot(snapshot: LogSnapshot, hardState: HardState, done: () => void): void {
    this.#assertOpen();
    this.#history.installed(this.#member.id, snapshot.index);
    super.installSnapshot(snapshot, hardState, done);
  }

  override close(done: () => void): void {
    this.#assertOpen();
    this.#isClosed = true;
    super.close(done);
  }

  #assertOpen(): void {
    assert(!this.#isClosed, "the WAL was used after it was closed");
  }
}

/** Returns the offset of the sync mark that begins a segment's last write, or undefined if it has none. */
function lastWriteOffset(segment: Uint8Array): number | undefined {
  const frame = new Frame();
  let offset: number | undefined;
  for (let at = 0; readFrame(segment, at, frame) === "frame"; at = frame.end)
    if (frame.type === recordTypes.crc && frame.dataEnd > frame.dataStart) offset = at;
  return offset;
}
