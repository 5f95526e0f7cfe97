// The watch hub dispatches events to watchers, like etcd's watchable store. The store reports every applied revision to
// it, and consumers read the responses from streams. A synced watcher gets events as they happen, and a lagging
// (unsynced) watcher from history (catch-up.ts). An event is encoded once and shared. Events queued for a slow consumer
// are merged into one response, which watchers of the same range share. Each stream has a byte budget, which shrinks
// while all streams together exceed `queuedBytesMax`.
//
// The events of a revision that was written in slices are not kept in memory. They are read from history, once for all
// watchers (revision-pass.ts). A watcher that matches more than 50,000 events or 16 MiB gets them in parts, which are
// read as the client takes them (revision-reader.ts). With `fragment`, each part is a response. Otherwise the parts
// form one gRPC message or JSON line, and the revision is read twice, because a message begins with its length.
//
// The hub does not know sockets, permissions or clocks. It is tested by a table of etcd's rules, and by random
// histories with slow consumers and compactions against the nine guarantees of etcd's watch.

import { assert, must } from "../../lib/assert.ts";
import type { Random } from "../../lib/random.ts";
import { CatchUp } from "./catch-up.ts";
import type { EventChain } from "./event-chain.ts";
import { newWatcher, watcherCost, watcherOverheadBytes } from "./new-watcher.ts";
import { UnbufferedRevision } from "./unbuffered-revision.ts";
import { type RevisionEvents, SharedEvent, type WatchEvent, type WatchHistory } from "./watch-event.ts";
import { defaultWatchHubOptions, type WatchHubOptions } from "./watch-hub-options.ts";
import { WatchIndex } from "./watch-index.ts";
import {
  canceledResponse,
  cancelReasons,
  compactedResponse,
  createdResponse,
  noWatchId,
  progressResponse,
  rejectedResponse,
} from "./watch-response.ts";
import { concatEvents, wants } from "./watch-spec.ts";
import {
  type CreateOutcome,
  type WatchCreateRequest,
  type Watcher,
  WatchStream,
  type WatchStreamHost,
} from "./watch-stream.ts";

export interface WatchHubPorts {
  readonly history: WatchHistory;
  readonly random: Random;
  /**
   * Called when `syncStep` has work, and then not again before the next `syncStep`. It may be called inside any other
   * call, so it must only schedule the work.
   */
  readonly onSyncWanted: () => void;
}

export class WatchHub {
  readonly #history: WatchHistory;
  readonly #random: Random;
  readonly #options: WatchHubOptions;
  readonly #host: WatchStreamHost;
  readonly #streams = new Set<WatchStream>();
  /** All watchers, including lagging ones. */
  readonly #index = new WatchIndex<Watcher>();
  /** The last revision that the store reported. Outside a write, it equals the store's current revision. */
  #revision: number;
  #watcherCount = 0;
  #watcherBytes = 0;
  #eventCount = 0;
  /** Streams whose consumers are notified at the end of the current call. */
  #streamsToNotify: WatchStream[] = [];
  readonly #groups: Set<Watcher>[] = [];
  #unbuffered: UnbufferedRevision | undefined;
  readonly #catchUp: CatchUp;

  constructor(ports: WatchHubPorts, options: Partial<WatchHubOptions> = {}) {
    this.#history = ports.history;
    this.#random = ports.random;
    this.#options = { ...defaultWatchHubOptions, ...options };
    this.#revision = ports.history.currentRevision();
    this.#host = {
      pool: { bytes: 0, bytesMax: this.#options.queuedBytesMax },
      create: (stream, request) => this.#create(stream, request),
      reject: (stream, reason) => this.#reject(stream, reason),
      cancel: (stream, watchId) => this.#cancel(stream, watchId),
      requestProgress: (stream) => this.#requestProgress(stream),
      close: (stream) => this.#close(stream),
      becameReadable: (stream) => this.#streamsToNotify.push(stream),
      becameWritable: () => this.#catchUp.wantSync(),
      wantsPart: (watcher, reader) => {
        this.#catchUp.largeRevisions.want(reader, watcher);
        this.#catchUp.wantSync();
      },
      readerDone: (watcher, revision) => this.#catchUp.resumeAfter(watcher, revision),
    };
    this.#catchUp = new CatchUp(
      {
        ...ports,
        revision: () => this.#revision,
        push: (watcher, batch) => this.#pushBatch(watcher, batch),
        cancelCompacted: (watcher) => this.#cancelCompacted(watcher),
        cancelTooLarge: (watcher) => this.#cancelTooLarge(watcher),
      },
      this.#options,
    );
  }

  /** Opens a stream. `onReadable` is called when responses wait in `next()`; see WatchStreamOptions. */
  openStream(onReadable: () => void, nowMs: number): WatchStream {
    const stream = new WatchStream(this.#host, {
      onReadable,
      budgetBytes: this.#options.streamBudgetBytes,
      fragmentBytesMax: this.#options.fragmentBytesMax,
      nextProgressMs: nowMs + this.#progressDelayMs(),
    });
    this.#streams.add(stream);
    return stream;
  }

  /** Delivers a revision that was just applied. The caller reports every revision, in order, before other work runs. */
  notify({ revision, events }: RevisionEvents): void {
    assert(revision > this.#revision, "the hub got revisions out of order", {
      revision,
      last: this.#revision,
    });
    this.#revision = revision;
    if (this.#index.isEmpty) return;
    if (events.length === 1) this.#deliverSingle(revision, events);
    else this.#deliverSeveral(revision, events);
    this.#notifyConsumers();
  }

  /**
   * Records changes of the next revision, which has too many events to buffer until it is published. The watchers of
   * the changed keys will read them from history.
   */
  touch(events: readonly WatchEvent[]): void {
    this.#unbuffered ??= new UnbufferedRevision(this.#index);
    this.#unbuffered.touch(events);
  }

  /** Like `touch`, for when it is not known which keys were changed. */
  touchAll(): void {
    this.#unbuffered ??= new UnbufferedRevision(this.#index);
    this.#unbuffered.touchAll();
  }

  /** Like `notify`, for a revision whose changes were passed to `touch` instead of being buffered. */
  notifyUnbuffered(revision: number): void {
    assert(revision > this.#revision, "the hub got revisions out of order", {
      revision,
      last: this.#revision,
    });
    this.#revision = revision;
    const unbuffered = must(this.#unbuffered, "a revision was reported without its changes");
    this.#unbuffered = undefined;
    for (const watcher of unbuffered.watchers(this.#streams)) {
      const isActive = watcher.stream.watchers.get(watcher.id) === watcher;
      if (!isActive || !watcher.isSynced || watcher.nextRevision > revision) continue;
      this.#catchUp.holds.protect(watcher.stream);
      this.#catchUp.markLagging(watcher, revision);
    }
    this.#notifyConsumers();
  }

  /** Cancels the watchers whose next revision was compacted. Called after every compaction, before it removes records. */
  compacted(): void {
    this.#catchUp.compacted();
    this.#notifyConsumers();
  }

  /** Continues after a snapshot replaced the store. Watchers read the revisions that they missed from the new store. */
  restored(): void {
    const previous = this.#revision;
    this.#revision = this.#history.currentRevision();
    this.#unbuffered = undefined;
    for (const stream of this.#streams) {
      this.#catchUp.holds.drop(stream);
      for (const watcher of stream.watchers.values()) {
        if (watcher.isSynced) watcher.nextRevision = Math.max(watcher.nextRevision, previous + 1);
        if (watcher.nextRevision <= this.#revision) this.#catchUp.markLagging(watcher, watcher.nextRevision);
        else this.#catchUp.markSynced(watcher, watcher.nextRevision);
      }
    }
    this.#catchUp.cancelAllCompacted();
    this.#notifyConsumers();
  }

  /**
   * Does one bounded round of catching up, and like `Job.step` returns true when there is nothing more to do now. The
   * driver calls it some time after onSyncWanted, and again until it returns true.
   */
  syncStep(): boolean {
    this.#catchUp.runRound();
    this.#notifyConsumers();
    return !this.#catchUp.hasWork;
  }

  /** Sends the periodic progress responses that are due, and releases the compaction holds that have expired. */
  tick(nowMs: number): void {
    if (this.#catchUp.holds.tick(nowMs)) this.#catchUp.cancelAllCompacted();
    for (const stream of this.#streams) {
      if (nowMs < stream.nextProgressMs) continue;
      stream.nextProgressMs = nowMs + this.#progressDelayMs();
      for (const watcher of stream.watchers.values()) {
        if (!watcher.wantsProgress) continue;
        if (!watcher.isIdle) watcher.isIdle = true;
        else if (watcher.isSynced && watcher.startRevision <= this.#revision && !stream.isCongested) {
          stream.push(progressResponse(this.#revision, watcher.id));
        }
      }
    }
    this.#notifyConsumers();
  }

  get streams(): ReadonlySet<WatchStream> {
    return this.#streams;
  }

  get watcherCount(): number {
    return this.#watcherCount;
  }

  /** An estimate of the memory of all watchers. */
  get watcherBytes(): number {
    return this.#watcherBytes;
  }

  /**
   * Returns whether a stream may add a watcher if all watchers share `bytesMax`. A stream may use only four fifths
   * of what the others leave, so a client that leaks watches leaves space for the others.
   */
  hasSpaceForWatcher(stream: WatchStream, bytesMax: number): boolean {
    const streamBytes = stream.watcherBytes + stream.compactedIds.size * watcherOverheadBytes;
    return streamBytes < 4 * (bytesMax - this.#watcherBytes);
  }

  get laggingCount(): number {
    return this.#catchUp.laggingCount;
  }

  /** Returns the oldest revision that a watcher has yet to read from history, or undefined if all are synced. */
  oldestNeededRevision(): number | undefined {
    let oldest: number | undefined;
    for (const { nextRevision } of this.#catchUp.lagging) oldest = Math.min(oldest ?? Infinity, nextRevision);
    return oldest;
  }

  /** The number of events queued so far. An event counts once for each watcher that got it. */
  get eventCount(): number {
    return this.#eventCount;
  }

  #create(stream: WatchStream, request: WatchCreateRequest): CreateOutcome {
    const outcome = newWatcher(stream, request, this.#revision);
    if (!outcome.ok) {
      this.#reject(stream, outcome.reason);
      return outcome;
    }
    const { watcher } = outcome;
    stream.watchers.set(watcher.id, watcher);
    this.#count(watcher, 1);
    this.#index.add(watcher);
    this.#unbuffered?.join(watcher);
    stream.push(createdResponse(this.#revision, watcher.id));
    if (watcher.nextRevision < this.#history.compactRevision()) this.#cancelCompacted(watcher);
    else if (watcher.nextRevision <= this.#revision) this.#catchUp.markLagging(watcher, watcher.nextRevision);
    this.#notifyConsumers();
    return { ok: true, watchId: watcher.id };
  }

  #reject(stream: WatchStream, reason: string): void {
    stream.push(rejectedResponse(this.#revision, reason));
    this.#notifyConsumers();
  }

  #cancel(stream: WatchStream, watchId: bigint): void {
    const watcher = stream.watchers.get(watchId);
    if (watcher !== undefined) this.#remove(watcher);
    else if (!stream.compactedIds.delete(watchId)) return;
    stream.push(canceledResponse(this.#revision, watchId));
    this.#notifyConsumers();
  }

  #requestProgress(stream: WatchStream): void {
    stream.isProgressOwed = stream.laggingCount > 0;
    if (stream.watchers.size === 0 || !stream.isCurrentAt(this.#revision)) return;
    stream.push(progressResponse(this.#revision, noWatchId));
    this.#notifyConsumers();
  }

  #close(stream: WatchStream): void {
    for (const watcher of stream.watchers.values()) this.#remove(watcher);
    this.#catchUp.holds.drop(stream);
    this.#streams.delete(stream);
  }

  #remove(watcher: Watcher): void {
    this.#catchUp.markSynced(watcher, watcher.nextRevision);
    this.#index.delete(watcher);
    watcher.stream.watchers.delete(watcher.id);
    this.#count(watcher, -1);
  }

  #count(watcher: Watcher, change: 1 | -1): void {
    const bytes = change * watcherCost(watcher);
    this.#watcherCount += change;
    this.#watcherBytes += bytes;
    watcher.stream.watcherBytes += bytes;
  }

  /**
   * Delivers a revision with one event, which is the usual case. All synced watchers share the event, which is encoded
   * once.
   */
  #deliverSingle(revision: number, events: RevisionEvents["events"]): void {
    for (const source of events) {
      const event = new SharedEvent(source, this.#history);
      this.#index.findGroups(source.key, this.#groups);
      for (const group of this.#groups) {
        for (const watcher of group) {
          if (!watcher.isSynced || !wants(watcher, event)) continue;
          if (watcher.stream.isFull) {
            this.#catchUp.markLagging(watcher, revision);
          } else {
            this.#eventCount++;
            watcher.stream.pushEvents(watcher, revision, event.encoded(watcher.hasPrevKv));
          }
        }
      }
    }
  }

  #deliverSeveral(revision: number, events: RevisionEvents["events"]): void {
    const touched: Watcher[] = [];
    for (const source of events) {
      const event = new SharedEvent(source, this.#history);
      this.#index.findGroups(source.key, this.#groups);
      for (const group of this.#groups) {
        for (const watcher of group) {
          if (!watcher.isSynced || !wants(watcher, event)) continue;
          if (watcher.batch === undefined) touched.push(watcher);
          const batch = concatEvents(watcher.batch, event.encoded(watcher.hasPrevKv));
          watcher.batch = batch;
          if (batch.cost > this.#options.revisionBytesMax)
            this.#catchUp.largeRevisions.readInParts(watcher, revision);
        }
      }
    }
    for (const watcher of touched) {
      if (watcher.isInLargeRevision) continue;
      if (watcher.stream.isFull) {
        watcher.batch = undefined;
        this.#catchUp.markLagging(watcher, revision);
      } else {
        this.#pushBatch(watcher, must(watcher.batch, "a watcher with events has no batch"));
      }
      if (watcher.stream.isFull) this.#catchUp.holds.protect(watcher.stream);
    }
  }

  #pushBatch(watcher: Watcher, batch: EventChain): void {
    watcher.batch = undefined;
    this.#eventCount += batch.length;
    watcher.stream.pushEvents(watcher, this.#revision, batch);
  }

  #cancelCompacted(watcher: Watcher): void {
    this.#remove(watcher);
    watcher.stream.compactedIds.add(watcher.id);
    watcher.stream.push(compactedResponse(watcher.id, this.#history.compactRevision()));
  }

  #cancelTooLarge(watcher: Watcher): void {
    this.#remove(watcher);
    watcher.stream.push(canceledResponse(this.#revision, watcher.id, cancelReasons.revisionTooLarge));
  }

  #progressDelayMs(): number {
    const interval = this.#options.progressIntervalMs;
    return interval + this.#random.below(Math.floor(interval / 10) + 1);
  }

  /** Notifies the consumers of streams with new responses. It must run last, because a consumer may reenter the hub. */
  #notifyConsumers(): void {
    if (this.#streamsToNotify.length === 0) return;
    const readable = this.#streamsToNotify;
    this.#streamsToNotify = [];
    for (const stream of readable) stream.onReadable();
  }
}
