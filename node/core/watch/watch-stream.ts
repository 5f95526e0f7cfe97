// One client's watch stream: its watchers by id, and one queue of responses. Because there is only one queue, the
// client gets all responses (created, events, progress, canceled) in the order in which they became true. The events in
// the queue have a byte budget. When the queue is full, the hub adds no more events, and the watchers catch up from
// history later.

import { assert } from "../../lib/assert.ts";
import type { EventChain } from "./event-chain.ts";
import type { RevisionReading } from "./revision-reading.ts";
import type { WatchRange } from "./watch-index.ts";
import {
  eventsResponse,
  fragmentsOf,
  responseCost,
  responseOverheadBytes,
  type WatchResponse,
} from "./watch-response.ts";

/**
 * The fields of a create request on the wire; the codec's WatchCreateRequest has them. The hub keeps none of the
 * arrays.
 */
export interface WatchCreateRequest {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
  readonly startRevision: number;
  readonly progressNotify: boolean;
  /** 0 is NOPUT and 1 is NODELETE. Other values are ignored. */
  readonly filters: readonly number[];
  readonly prevKv: boolean;
  /** Zero when the stream chooses the id. */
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
  /** The revision at which the current round of catching up ran out of budget, or zero if it did not. */
  stoppedAt: number;
  /** True while a large revision is read for this watcher. It takes part in no round of catching up then. */
  isTaken: boolean;
  /** The first change of the next revision that a pass has to read for this watcher. */
  firstSub: number;
}

/** Events in the queue. They become a response when the consumer takes them. */
export interface QueuedEvents {
  readonly watcher: Watcher;
  revision: number;
  events: EventChain;
  /** The stream's epoch when the events were queued. While it is the same, only events were queued after them. */
  readonly epoch: number;
}

interface QueuedReading {
  readonly watcher: Watcher;
  readonly reading: RevisionReading;
  readonly cost: number;
}

/** An item of the queue: events, a response with its cost, or a response that comes in parts. */
type Queued = QueuedEvents | QueuedReading | { readonly response: WatchResponse; readonly cost: number };

/** The most events that are collected in one queued response, so that adding one stays cheap. */
const eventsPerResponseMax = 256;

/** The events that wait on all streams together. */
interface EventPool {
  bytes: number;
  /** Above this each stream has only a part of its budget. */
  readonly bytesMax: number;
}

/** The part of the hub that a stream uses. */
export interface WatchStreamHost {
  readonly pool: EventPool;
  create(stream: WatchStream, request: WatchCreateRequest): CreateOutcome;
  refuse(stream: WatchStream, reason: string): void;
  cancel(stream: WatchStream, watchId: bigint): void;
  requestProgress(stream: WatchStream): void;
  close(stream: WatchStream): void;
  /** Called when a response is queued and the consumer was not told of any. */
  becameReadable(stream: WatchStream): void;
  /** Called when the queue has room again, so that lagging watchers can go on. */
  becameWritable(stream: WatchStream): void;
  /** Called when the consumer waits for the next part of a large revision. */
  wantsPart(watcher: Watcher, reading: RevisionReading): void;
  /** Called when the consumer has taken all parts of a large revision. */
  readingDone(watcher: Watcher, revision: number): void;
}

/** While the pool is full, a stream may hold this part of its budget. */
const tightPart = 1 / 8;

export interface WatchStreamOptions {
  /** Called once when there is something to read, and then not again before `next()` has returned undefined. */
  readonly onReadable: () => void;
  readonly budgetBytes: number;
  readonly fragmentBytesMax: number;
  readonly nextProgressMs: number;
}

/** The user is empty without authentication. The address has no port. */
export interface StreamClient {
  readonly user: string;
  readonly address: string;
}

/** `oldestWaiting` looks no further, because it runs for all streams at once. */
const waitingSearchMax = 16;

export class WatchStream {
  /** Who reads the stream. Only the usage counts read this. */
  client: StreamClient = { user: "", address: "" };
  /** For the hub: the watchers that were created and not canceled. */
  readonly watchers = new Map<bigint, Watcher>();
  /**
   * For the hub: the ids of watches that ended because of a compaction. As in etcd, such an id stays in use, and the
   * stream reports no progress, until the client cancels the watch.
   */
  readonly overtakenIds = new Set<bigint>();
  /** For the hub: the number of watchers that are not synced. */
  laggingCount = 0;
  /** For the hub: the time of the next periodic progress response. */
  nextProgressMs: number;
  /** For the hub: the total cost of the batches that are being built. */
  stagedBytes = 0;
  /** For the hub: the number of responses and parts that the consumer has taken. */
  takenCount = 0;
  readonly onReadable: () => void;
  readonly #host: WatchStreamHost;
  readonly #budgetBytes: number;
  readonly #pool: EventPool;
  readonly #fragmentBytesMax: number;
  /** The queue. Items before #head were taken already. */
  #queue: (Queued | undefined)[] = [];
  #epoch = 0;
  #head = 0;
  #queuedBytes = 0;
  /** The part of it that stands for responses in parts, which hold only one part at a time. */
  #readingBytes = 0;
  #nextId = 0n;
  #isAnnounced = false;
  #isClosed = false;

  constructor(host: WatchStreamHost, options: WatchStreamOptions) {
    this.#host = host;
    this.onReadable = options.onReadable;
    this.#budgetBytes = options.budgetBytes;
    this.#pool = host.pool;
    this.#fragmentBytesMax = options.fragmentBytesMax;
    this.nextProgressMs = options.nextProgressMs;
  }

  /** Queues the response to a create request, and starts the watch unless it is refused. */
  create(request: WatchCreateRequest): CreateOutcome {
    if (this.#isClosed) return { ok: false };
    return this.#host.create(this, request);
  }

  /** Queues the response to a create request that the API refused, for example for a missing permission. */
  refuse(reason: string): void {
    if (!this.#isClosed) this.#host.refuse(this, reason);
  }

  /** Ends a watch because the client asked for it. An unknown id is ignored. */
  cancel(watchId: bigint): void {
    if (!this.#isClosed) this.#host.cancel(this, watchId);
  }

  requestProgress(): void {
    if (!this.#isClosed) this.#host.requestProgress(this);
  }

  /** Returns the next response to send, or undefined when none is ready. */
  next(): WatchResponse | undefined {
    const next = this.#queue[this.#head];
    if (next === undefined) {
      this.#isAnnounced = false;
      return undefined;
    }
    if ("reading" in next) return this.#nextPart(next);
    this.#shift();
    this.takenCount++;
    const response = "events" in next ? this.#close(next) : next.response;
    this.#count(-("events" in next ? costOf(next.events) : next.cost));
    if (this.laggingCount > 0 && this.isWritable) this.#host.becameWritable(this);
    return response;
  }

  /**
   * Returns the next part of a large revision. No other response leaves the queue before the last part, or the end of
   * the watch.
   */
  #nextPart({ watcher, reading, cost }: QueuedReading): WatchResponse | undefined {
    if (this.watchers.get(watcher.id) !== watcher) {
      this.#shift();
      this.#queuedBytes -= cost;
      this.#readingBytes -= cost;
      if (reading.isBegun) this.#moveCancelUp(watcher.id);
      if (this.laggingCount > 0 && this.isWritable) this.#host.becameWritable(this);
      return this.next();
    }
    const part = reading.take();
    if (part !== undefined) this.takenCount++;
    if (reading.isOver) {
      this.#shift();
      this.#queuedBytes -= cost;
      this.#readingBytes -= cost;
      this.#host.readingDone(watcher, reading.revision);
      if (this.laggingCount > 0 && this.isWritable) this.#host.becameWritable(this);
      return part ?? this.next();
    }
    if (part === undefined) {
      this.#isAnnounced = false;
      this.#host.wantsPart(watcher, reading);
    }
    return part;
  }

  /**
   * Moves the cancel response of a watch to the front. Clients that have received parts of a response take the next
   * response for another part, unless it ends the watch.
   */
  #moveCancelUp(watchId: bigint): void {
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
    this.#queue = [];
    this.#head = 0;
    this.#count(-this.#queuedBytes + this.#readingBytes);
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

  /** For the hub: true when the consumer was told of responses, and has not taken all of them yet. */
  get isReadable(): boolean {
    return this.#isAnnounced;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Returns the watcher whose events are the first in the queue, and a revision that it has not been sent yet. */
  oldestWaiting(): { readonly watcher: Watcher; readonly revision: number } | undefined {
    const end = Math.min(this.#queue.length, this.#head + waitingSearchMax);
    for (let at = this.#head; at < end; at++) {
      const queued = this.#queue[at] as Queued;
      if ("response" in queued && queued.response.events.length === 0) continue;
      const watcher = "response" in queued ? this.watchers.get(queued.response.watchId) : queued.watcher;
      if (watcher === undefined) continue;
      const { revision } =
        "response" in queued ? queued.response : "reading" in queued ? queued.reading : queued;
      // A response from history has the revision of the store, however old its events are.
      return { watcher, revision: watcher.isSynced ? revision : Math.min(revision, watcher.nextRevision) };
    }
    return undefined;
  }

  /** The number of events in the queue. It is counted at every call. */
  get pendingEventCount(): number {
    let count = 0;
    for (const queued of this.#queue) {
      if (queued !== undefined && "events" in queued) count += queued.events.length;
    }
    return count;
  }

  /**
   * For the hub: whether a new event makes its watcher lag instead of entering the queue. While some watchers of the
   * stream lag, the synced ones get less room. Otherwise they could keep the queue full, and the lagging ones would
   * never go on.
   */
  get isFull(): boolean {
    return this.#queuedBytes >= (this.laggingCount > 0 ? this.#room / 4 : this.#room);
  }

  /** For the hub: whether lagging watchers may go on. This takes half the budget, so that a round is worth its read. */
  get isWritable(): boolean {
    return this.#queuedBytes <= this.#room / 2;
  }

  /** For the hub: whether a round of catching up has used the rest of the budget. */
  get isStagedFull(): boolean {
    return this.#queuedBytes + this.stagedBytes >= this.#room;
  }

  /**
   * For the hub: returns the id for a new watch. Without a wanted id, it is the next number from zero on that is not in
   * use. Returns undefined if `wanted` is in use.
   */
  allocateId(wanted: bigint): bigint | undefined {
    if (wanted !== 0n) return this.#isTaken(wanted) ? undefined : wanted;
    while (this.#isTaken(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #isTaken(id: bigint): boolean {
    return this.watchers.has(id) || this.overtakenIds.has(id);
  }

  /** For the hub: queues a response without events. */
  push(response: WatchResponse): void {
    this.#epoch++;
    this.#push({ response, cost: responseOverheadBytes }, responseOverheadBytes);
  }

  /**
   * For the hub: queues a response that comes in parts. Its cost is high enough to keep the hub from adding events
   * after it, and low enough that the client's requests need not wait.
   */
  pushReading(watcher: Watcher, reading: RevisionReading): void {
    watcher.isIdle = false;
    this.#epoch++;
    const cost = (this.#budgetBytes * 3) / 4;
    this.#readingBytes += cost;
    this.#pool.bytes -= cost;
    this.#push({ watcher, reading, cost }, cost);
  }

  /** For the hub: tells the consumer that the part it waits for is ready. */
  partReady(): void {
    if (this.#isAnnounced || this.#isClosed) return;
    this.#isAnnounced = true;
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
    } else if (events.length > 1 || !this.#grow(watcher, revision, events)) {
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
  #grow(watcher: Watcher, revision: number, { event, cost }: EventChain): boolean {
    const { open } = watcher;
    if (open === undefined || open.epoch !== this.#epoch || watcher.isFragmenting) return false;
    const { events } = open;
    if (events.length >= eventsPerResponseMax || costOf(events) + cost > this.#fragmentBytesMax / 2) {
      return false;
    }
    open.revision = revision;
    open.events = events.with(event);
    this.#count(cost);
    return true;
  }

  /** Builds the response for events that leave the queue. */
  #close(queued: QueuedEvents): WatchResponse {
    const { watcher, revision, events } = queued;
    if (watcher.open === queued) watcher.open = undefined;
    return eventsResponse(revision, watcher.id, events.list);
  }

  #push(queued: Queued, cost: number): void {
    this.#queue.push(queued);
    this.#count(cost);
    if (this.#isAnnounced) return;
    this.#isAnnounced = true;
    this.#host.becameReadable(this);
  }

  #count(bytes: number): void {
    this.#queuedBytes += bytes;
    this.#pool.bytes += bytes;
  }

  /** The bytes of events that the queue may hold now. Thousands of slow consumers must not fill the memory together. */
  get #room(): number {
    return this.#pool.bytes > this.#pool.bytesMax ? this.#budgetBytes * tightPart : this.#budgetBytes;
  }

  /** For the hub: whether every watch started at or before `revision` and has all events up to it. */
  isCurrentAt(revision: number): boolean {
    if (this.laggingCount > 0 || this.overtakenIds.size > 0) return false;
    for (const watcher of this.watchers.values()) if (watcher.startRevision > revision) return false;
    return true;
  }
}

/** Returns the budget that events take as a response of their own. An event counts for every response that holds it. */
function costOf(events: EventChain): number {
  return responseOverheadBytes + events.cost;
}
