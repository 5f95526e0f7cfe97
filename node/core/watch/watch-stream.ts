// One client's watch stream: its watchers by ID, and one queue of responses. Because there is only one queue, the
// client gets all responses (created, events, progress, canceled) in the order in which they were generated. The events
// in the queue have a byte budget. When the queue is full, the hub adds no more events, and the watchers catch up from
// history later.

import { assert } from "../../lib/assert.ts";
import type { EventChain } from "./event-chain.ts";
import type { RevisionReader } from "./revision-reader.ts";
import type { WatchRange } from "./watch-index.ts";
import {
  eventsResponse,
  fragmentsOf,
  responseCost,
  responseOverheadBytes,
  type WatchResponse,
} from "./watch-response.ts";

/** The subset of a decoded WatchCreateRequest that the hub uses. The hub retains none of its arrays. */
export interface WatchCreateRequest {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
  readonly startRevision: number;
  readonly progressNotify: boolean;
  /** The event filters: 0 is NOPUT and 1 is NODELETE. Other values are ignored. */
  readonly filters: readonly number[];
  readonly prevKv: boolean;
  /** The watch ID that the client chose, or zero to let the server assign one. */
  readonly watchId: bigint;
  readonly fragment: boolean;
}

export type CreateOutcome = { readonly ok: true; readonly watchId: bigint } | { readonly ok: false };

export interface Watcher {
  readonly stream: WatchStream;
  readonly id: bigint;
  readonly range: WatchRange;
  readonly skipsPuts: boolean;
  readonly skipsDeletes: boolean;
  readonly hasPrevKv: boolean;
  readonly isFragmenting: boolean;
  readonly wantsProgress: boolean;
  /** The revision that the client asked for, or zero if it named none. No progress is reported below it. */
  readonly startRevision: number;
  /**
   * No event below this revision will be queued any more. While the watcher is synced, all events from this revision up
   * to the hub's revision have been queued.
   */
  nextRevision: number;
  /**
   * True for a synced watcher, which gets events as they happen. Otherwise it is lagging and reads them from history.
   */
  isSynced: boolean;
  /** True when no event was queued since the last progress tick. */
  isIdle: boolean;
  /** The events of the response that is being built. */
  batch: EventChain | undefined;
  /** The watcher's last response with events. While it is queued, more events may be added to it. */
  open: QueuedEvents | undefined;
  /** The revision at which the stream's queue became full during the current catch-up round, or zero. */
  queueFullRevision: number;
  /** True while a large revision is being read for this watcher, which then joins no catch-up round. */
  isInLargeRevision: boolean;
  /** The sub revision within `nextRevision` at which a RevisionPass must start reading for this watcher. */
  firstSubRevision: number;
}

/** Events in the queue. They become a response when the consumer takes them. */
export interface QueuedEvents {
  readonly watcher: Watcher;
  revision: number;
  events: EventChain;
  /** The stream's `#epoch` at the time of queuing. The epoch changes when a response of another kind is queued. */
  readonly epoch: number;
}

interface QueuedReader {
  readonly watcher: Watcher;
  readonly reader: RevisionReader;
  readonly cost: number;
}

/** An item of the queue: events, a response with its cost, or a response that comes in parts. */
type Queued = QueuedEvents | QueuedReader | { readonly response: WatchResponse; readonly cost: number };

/** The most events that are collected in one queued response, so that adding one stays cheap. */
const eventsPerResponseMax = 256;

/** The total size of the events queued on all streams. */
interface SharedBudget {
  bytes: number;
  /** The limit on `bytes`, above which each stream may use only a fraction of its queue budget. */
  readonly bytesMax: number;
}

/** The part of the hub that a stream uses. */
export interface WatchStreamHost {
  readonly pool: SharedBudget;
  create(stream: WatchStream, request: WatchCreateRequest): CreateOutcome;
  reject(stream: WatchStream, reason: string): void;
  cancel(stream: WatchStream, watchId: bigint): void;
  requestProgress(stream: WatchStream): void;
  close(stream: WatchStream): void;
  /** Called when a response is queued, unless the consumer was already notified. */
  becameReadable(stream: WatchStream): void;
  /** Called when the queue has free space again, so that lagging watchers can catch up. */
  becameWritable(stream: WatchStream): void;
  /** Called when the consumer waits for the next part of a large revision. */
  wantsPart(watcher: Watcher, reader: RevisionReader): void;
  /** Called when the consumer has taken all parts of a large revision. */
  readerDone(watcher: Watcher, revision: number): void;
}

/** The fraction of its queue budget that a stream may use while all streams together exceed their limit. */
const lowMemoryShare = 1 / 8;

export interface WatchStreamOptions {
  /** Called once when there is something to read, and then not again before `next()` has returned undefined. */
  readonly onReadable: () => void;
  readonly budgetBytes: number;
  readonly fragmentBytesMax: number;
  readonly nextProgressMs: number;
}

/** Identifies a stream's client. `user` is empty without authentication, and `address` has no port. */
export interface StreamClient {
  readonly user: string;
  readonly address: string;
}

/** The most queue items that `oldestUnsentEvent` inspects. It is small because the search runs for every stream. */
const queueSearchMax = 16;

export class WatchStream {
  /** The client that reads the stream. It is only used for usage statistics. */
  client: StreamClient = { user: "", address: "" };
  /** For the hub: the watchers that were created and not canceled. */
  readonly watchers = new Map<bigint, Watcher>();
  /**
   * For the hub: the ids of watches that ended because of a compaction. As in etcd, such an id stays in use, and the
   * stream reports no progress, until the client cancels the watch.
   */
  readonly compactedIds = new Set<bigint>();
  /** For the hub: the total `watcherCost` of `watchers`. */
  watcherBytes = 0;
  /** For the hub: the number of watchers that are not synced. */
  laggingCount = 0;
  /** For the hub: true while the response to a progress request waits for lagging watchers. */
  isProgressOwed = false;
  /** For the hub: the time of the next periodic progress response. */
  nextProgressMs: number;
  /** For the hub: the total size of the event batches that a catch-up round is building and has not queued yet. */
  stagedBytes = 0;
  /** For the hub: the number of responses and parts that the consumer has taken. */
  consumedCount = 0;
  readonly onReadable: () => void;
  readonly #host: WatchStreamHost;
  readonly #budgetBytes: number;
  readonly #pool: SharedBudget;
  readonly #fragmentBytesMax: number;
  /** The queue. Items before #head were taken already. */
  #queue: (Queued | undefined)[] = [];
  #epoch = 0;
  #head = 0;
  #queuedBytes = 0;
  /** The share of `#queuedBytes` that is reserved for multi-part responses, which hold only one part at a time. */
  #readerBytes = 0;
  #nextId = 0n;
  #isNotified = false;
  #isClosed = false;

  constructor(host: WatchStreamHost, options: WatchStreamOptions) {
    this.#host = host;
    this.onReadable = options.onReadable;
    this.#budgetBytes = options.budgetBytes;
    this.#pool = host.pool;
    this.#fragmentBytesMax = options.fragmentBytesMax;
    this.nextProgressMs = options.nextProgressMs;
  }

  /** Queues the response to a create request, and starts the watch unless the request is rejected. */
  create(request: WatchCreateRequest): CreateOutcome {
    if (this.#isClosed) return { ok: false };
    return this.#host.create(this, request);
  }

  /** Queues the response to a create request that the API rejected, for example for a missing permission. */
  reject(reason: string): void {
    if (!this.#isClosed) this.#host.reject(this, reason);
  }

  /** Cancels a watch at the client's request. An unknown ID is ignored. */
  cancel(watchId: bigint): void {
    if (!this.#isClosed) this.#host.cancel(this, watchId);
  }

  /**
   * Queues a progress response after the events so far. While watchers lag, one response for all such requests follows
   * when they have caught up. As in etcd, there is none without watches, or with a compacted or future one.
   */
  requestProgress(): void {
    if (!this.#isClosed) this.#host.requestProgress(this);
  }

  /** Returns the next response to send, or undefined when none is ready. */
  next(): WatchResponse | undefined {
    if (this.isProgressOwed && this.laggingCount === 0) {
      // The consumer is reading, so it needs no notification.
      this.#isNotified = true;
      this.requestProgress();
    }
    const next = this.#queue[this.#head];
    if (next === undefined) {
      this.#isNotified = false;
      return undefined;
    }
    if ("reader" in next) return this.#nextPart(next);
    this.#shift();
    this.consumedCount++;
    const response = "events" in next ? this.#toResponse(next) : next.response;
    this.#addQueuedBytes(-("events" in next ? costOf(next.events) : next.cost));
    if (this.laggingCount > 0 && this.isWritable) this.#host.becameWritable(this);
    return response;
  }

  /**
   * Returns the next part of a large revision. No other response leaves the queue before the last part, or the end of
   * the watch.
   */
  #nextPart({ watcher, reader, cost }: QueuedReader): WatchResponse | undefined {
    if (this.watchers.get(watcher.id) !== watcher) {
      this.#shift();
      this.#queuedBytes -= cost;
      this.#readerBytes -= cost;
      if (reader.isBegun) this.#moveCancelToFront(watcher.id);
      if (this.laggingCount > 0 && this.isWritable) this.#host.becameWritable(this);
      return this.next();
    }
    const part = reader.take();
    if (part !== undefined) this.consumedCount++;
    if (reader.isOver) {
      this.#shift();
      this.#queuedBytes -= cost;
      this.#readerBytes -= cost;
      this.#host.readerDone(watcher, reader.revision);
      if (this.laggingCount > 0 && this.isWritable) this.#host.becameWritable(this);
      return part ?? this.next();
    }
    if (part === undefined) {
      this.#isNotified = false;
      this.#host.wantsPart(watcher, reader);
    }
    return part;
  }

  /**
   * Moves a watch's cancel response to the front. A client that has received parts of a response treats the next
   * response as another part, unless it cancels the watch.
   */
  #moveCancelToFront(watchId: bigint): void {
    const isCancel = (queued: Queued | undefined): boolean =>
      queued !== undefined &&
      "response" in queued &&
      queued.response.canceled &&
      queued.response.watchId === watchId;
    const at = this.#queue.findIndex((queued, i) => i >= this.#head && isCancel(queued));
    assert(at >= 0, "the response that cancels a watch is missing from the queue", { watchId });
    this.#queue.splice(this.#head, 0, ...this.#queue.splice(at, 1));
  }

  #shift(): void {
    this.#queue[this.#head++] = undefined;
    if (this.#head === this.#queue.length) {
      this.#queue.length = 0;
      this.#head = 0;
    } else if (this.#head >= 1024 && this.#head * 2 > this.#queue.length) {
      this.#queue = this.#queue.slice(this.#head);
      this.#head = 0;
    }
  }

  /** Ends all watches and drops all queued responses. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.isProgressOwed = false;
    this.#queue = [];
    this.#head = 0;
    this.#addQueuedBytes(-this.#queuedBytes + this.#readerBytes);
    this.#queuedBytes = 0;
    this.#host.close(this);
  }

  /**
   * True when the consumer is behind by more than the budget. The code that reads the client's requests must stop while
   * this is true: responses to requests are queued even without budget, so this is what keeps the queue bounded.
   */
  get isCongested(): boolean {
    return this.#queuedBytes >= this.#budgetBytes;
  }

  /** For the hub: true when the consumer was notified of responses, and has not read all of them yet. */
  get isReadable(): boolean {
    return this.#isNotified;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Returns the watcher of the oldest queued events, and a revision that this watcher has not been sent yet. */
  oldestUnsentEvent(): { readonly watcher: Watcher; readonly revision: number } | undefined {
    const end = Math.min(this.#queue.length, this.#head + queueSearchMax);
    for (let at = this.#head; at < end; at++) {
      const queued = this.#queue[at] as Queued;
      if ("response" in queued && queued.response.events.length === 0) continue;
      const watcher = "response" in queued ? this.watchers.get(queued.response.watchId) : queued.watcher;
      if (watcher === undefined) continue;
      const { revision } =
        "response" in queued ? queued.response : "reader" in queued ? queued.reader : queued;
      // A catch-up response carries the store's current revision, however old its events are.
      return { watcher, revision: watcher.isSynced ? revision : Math.min(revision, watcher.nextRevision) };
    }
    return undefined;
  }

  /** The number of events in the queue. Each call scans the whole queue. */
  get pendingEventCount(): number {
    let count = 0;
    for (const queued of this.#queue) {
      if (queued !== undefined && "events" in queued) count += queued.events.length;
    }
    return count;
  }

  /**
   * For the hub: whether a new event makes its watcher lag instead of entering the queue. While some watchers of the
   * stream lag, the synced watchers get a smaller budget. Otherwise they could keep the queue full, and the lagging
   * watchers would starve.
   */
  get isFull(): boolean {
    return this.#queuedBytes >= (this.laggingCount > 0 ? this.#budget / 4 : this.#budget);
  }

  /** For the hub: whether unsynced watchers may catch up. Half the queue must be free, to make a round worthwhile. */
  get isWritable(): boolean {
    return this.#queuedBytes <= this.#budget / 2;
  }

  /** For the hub: whether the queue and the batches of the current catch-up round together fill the byte budget. */
  get isFullWithStaged(): boolean {
    return this.#queuedBytes + this.stagedBytes >= this.#budget;
  }

  /**
   * For the hub: returns the id for a new watch. Without a wanted id, it is the next number from zero on that is not in
   * use. Returns undefined if `wanted` is in use.
   */
  allocateId(wanted: bigint): bigint | undefined {
    if (wanted !== 0n) return this.#isInUse(wanted) ? undefined : wanted;
    while (this.#isInUse(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #isInUse(id: bigint): boolean {
    return this.watchers.has(id) || this.compactedIds.has(id);
  }

  /** For the hub: queues a response without events. */
  push(response: WatchResponse): void {
    this.#epoch++;
    this.#push({ response, cost: responseOverheadBytes }, responseOverheadBytes);
  }

  /**
   * For the hub: queues a response that is sent in parts. It counts as 3/4 of the byte budget: enough to keep the hub
   * from adding events after it, but not enough to block the client's requests.
   */
  pushReader(watcher: Watcher, reader: RevisionReader): void {
    watcher.isIdle = false;
    this.#epoch++;
    const cost = (this.#budgetBytes * 3) / 4;
    this.#readerBytes += cost;
    this.#pool.bytes -= cost;
    this.#push({ watcher, reader, cost }, cost);
  }

  /** For the hub: notifies the consumer that the next part of a large revision is ready. */
  partReady(): void {
    if (this.#isNotified || this.#isClosed) return;
    this.#isNotified = true;
    this.#host.becameReadable(this);
  }

  /**
   * For the hub: queues the events of whole revisions. They are split if they are large and the watcher asked for
   * fragments. While the consumer is behind, a single event is added to the watcher's last response, unless a response
   * of another kind was queued since, because the event would overtake it. This runs for each watcher and event.
   */
  pushEvents(watcher: Watcher, revision: number, events: EventChain): void {
    watcher.isIdle = false;
    if (watcher.isFragmenting && events.length > 1) {
      this.#pushFragments(watcher, revision, events);
    } else if (events.length > 1 || !this.#appendToLastResponse(watcher, revision, events)) {
      const queued = { watcher, revision, events, epoch: this.#epoch };
      watcher.open = queued;
      this.#push(queued, costOf(events));
    }
  }

  #pushFragments(watcher: Watcher, revision: number, events: EventChain): void {
    watcher.open = undefined;
    for (const response of fragmentsOf(revision, watcher.id, events.list, this.#fragmentBytesMax)) {
      const cost = responseCost(response);
      this.#push({ response, cost }, cost);
    }
  }

  /** Adds one event to the watcher's last response. Returns false when that response may not grow. */
  #appendToLastResponse(watcher: Watcher, revision: number, { event, cost }: EventChain): boolean {
    const { open } = watcher;
    if (open === undefined || open.epoch !== this.#epoch || watcher.isFragmenting) return false;
    const { events } = open;
    if (events.length >= eventsPerResponseMax || costOf(events) + cost > this.#fragmentBytesMax / 2) {
      return false;
    }
    open.revision = revision;
    open.events = events.with(event);
    this.#addQueuedBytes(cost);
    return true;
  }

  /** Builds the response for events that leave the queue. */
  #toResponse(queued: QueuedEvents): WatchResponse {
    const { watcher, revision, events } = queued;
    if (watcher.open === queued) watcher.open = undefined;
    return eventsResponse(revision, watcher.id, events.list);
  }

  #push(queued: Queued, cost: number): void {
    this.#queue.push(queued);
    this.#addQueuedBytes(cost);
    this.#notify();
  }

  /** For the hub: counts a watcher that no longer lags. It may lag again before the consumer calls `next`. */
  onSynced(): void {
    this.laggingCount--;
    if (this.laggingCount === 0 && this.isProgressOwed) this.#notify();
  }

  #notify(): void {
    if (this.#isNotified) return;
    this.#isNotified = true;
    this.#host.becameReadable(this);
  }

  #addQueuedBytes(bytes: number): void {
    this.#queuedBytes += bytes;
    this.#pool.bytes += bytes;
  }

  /** The queue's current byte budget. It shrinks while all streams together exceed their limit, to bound memory. */
  get #budget(): number {
    return this.#pool.bytes > this.#pool.bytesMax ? this.#budgetBytes * lowMemoryShare : this.#budgetBytes;
  }

  /** For the hub: whether every watch started at or before `revision` and has all events up to it. */
  isCurrentAt(revision: number): boolean {
    if (this.laggingCount > 0 || this.compactedIds.size > 0) return false;
    for (const watcher of this.watchers.values()) if (watcher.startRevision > revision) return false;
    return true;
  }
}

/** Returns the cost of these events as a separate response. Shared events count in every response. */
function costOf(events: EventChain): number {
  return responseOverheadBytes + events.cost;
}
