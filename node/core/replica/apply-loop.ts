// Applies committed entries in order and exactly once, in slices; an entry that touches many keys takes several slices.
// It tracks the applied index, term and configuration, which go into every flush together with the entries' changes.

import { assert, never } from "../../lib/assert.ts";
import type { Clock } from "../../lib/clock.ts";
import type { Logger } from "../../lib/log.ts";
import type { Metrics } from "../../lib/metrics.ts";
import type { ConfChange, ConfState, Entry, Message } from "../../wire/raft.ts";
import { raftCodecs } from "../../wire/raft-codec.ts";
import type { Applier } from "../apply/applier.ts";
import { type DecodedEntry, readEntry, unknownEntry } from "../apply/entry.ts";
import type { ApplySteps } from "../apply/long-requests.ts";
import type { Outcome } from "../apply/outcome.ts";
import type { AppliedConfChange } from "./conf-changes.ts";
import type { DurableState } from "./durable-state.ts";
import type { FailpointHooks } from "./options.ts";
import { slowApplyFields, slowApplyLine } from "./slow-apply.ts";

export interface ApplyLoopOptions {
  readonly applier: Applier;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly slowApplyMs: number;
  /** A slice also ends after this time. Its records take a few milliseconds of CPU, but a CPU limit can stretch that to a second. */
  readonly sliceMsMax: number;
  /** True while the write buffer is full. `run` is called again when a flush finishes. */
  readonly isStoreFull: () => boolean;
  readonly failpoints: FailpointHooks | undefined;
  /** Says whether a caller on this member waits for the request. */
  readonly isAwaited: (idLow: number, idHigh: number) => boolean;
  /** Called when a request was applied, to complete its waiting caller. The ID is passed as two 32-bit halves. */
  readonly onApplied: (idLow: number, idHigh: number, outcome: Outcome) => void;
  /** Applies a committed membership change. */
  readonly applyConfChange: (change: ConfChange) => AppliedConfChange;
  /** Reports the outcome of a membership change. The client gets its response later, after `onMessageDone`. */
  readonly onConfChanged: (changeId: bigint, outcome: Outcome) => void;
  /** Called for the empty entry with which a leader's term begins. */
  readonly onTermBegins: () => void;
  /** Called after every entry, and after every batch of an entry that is applied in several batches. */
  readonly afterEntry: () => void;
  /** Called when all entries of a MsgStorageApply were applied. */
  readonly onMessageDone: (message: Message) => void;
  /** Called after each batch of entries, with the applied index. */
  readonly onSliceDone: (index: number) => void;
}

/** An entry that touches so many keys that it is applied in several batches. */
interface LongEntry {
  readonly entry: Entry;
  readonly request: DecodedEntry;
  readonly work: ApplySteps;
  /** The time spent applying the entry so far. */
  tookMs: number;
}

export class ApplyLoop {
  readonly #options: ApplyLoopOptions;
  // The applied index, term and configuration.
  #index: number;
  #term: number;
  #confState: ConfState;
  #queue: Message[] = [];
  /** The number of applied entries in the first message of the queue. */
  #offset = 0;
  #longEntry: LongEntry | undefined;
  /** Callbacks that wait until the partly applied entry is finished. */
  #waiters: (() => void)[] = [];
  #isRunning = false;
  #isDeferred = false;
  #isStopped = false;
  #isSuspended = false;
  /** The index of the last entry for which the `pauseBefore` failpoint was called. */
  #pausedIndex = 0;

  constructor(options: ApplyLoopOptions, state: DurableState) {
    this.#options = options;
    this.#index = state.index;
    this.#term = state.term;
    this.#confState = state.confState;
  }

  /** The index, term and configuration after the last fully applied entry. */
  get state(): DurableState {
    return { index: this.#index, term: this.#term, confState: this.#confState };
  }

  /** The applied index. */
  get index(): number {
    return this.#index;
  }

  /** The index of the last entry that is at least partly applied. */
  get lastStartedIndex(): number {
    return this.#longEntry === undefined ? this.#index : this.#longEntry.entry.index;
  }

  /** Runs `fn` between two entries: immediately, or once the partly applied entry is finished. */
  betweenEntries(fn: () => void): void {
    if (this.#longEntry === undefined) fn();
    else this.#waiters.push(fn);
  }

  /** Queues the committed entries of a MsgStorageApply. Raft's flow control bounds the queue. */
  push(message: Message): void {
    this.#queue.push(message);
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Suspends applying until `restart`. */
  hold(): void {
    this.#isSuspended = true;
  }

  /** Resumes at `state` after a snapshot was installed. Returns the queued messages, which the snapshot supersedes. */
  restart(state: DurableState): readonly Message[] {
    const replaced = this.#queue;
    this.#queue = [];
    this.#offset = 0;
    this.#longEntry = undefined;
    this.#index = state.index;
    this.#term = state.term;
    this.#confState = state.confState;
    this.#isSuspended = false;
    this.#notifyWaiters();
    return replaced;
  }

  /** Applies one bounded batch of entries now, and schedules the rest. */
  run(): void {
    if (this.#isRunning || this.#isDeferred || this.#isStopped || this.#isSuspended) return;
    this.#isRunning = true;
    this.#runSlice();
    this.#isRunning = false;
    this.#options.onSliceDone(this.#index);
  }

  #runSlice(): void {
    const { applier, clock, sliceMsMax } = this.#options;
    const { budget } = applier;
    const endMs = clock.nowMs() + sliceMsMax;
    budget.begin();
    while (!this.#isSuspended) {
      if (this.#longEntry !== undefined) {
        if (this.#options.isStoreFull()) return;
        if (budget.isSpent || clock.nowMs() > endMs) {
          this.#runLater();
          return;
        }
        this.#resume(this.#longEntry);
        continue;
      }
      const message = this.#queue[0];
      if (message === undefined) return;
      const entry = message.entries[this.#offset];
      if (entry === undefined) {
        this.#queue.shift();
        this.#offset = 0;
        this.#options.onMessageDone(message);
        continue;
      }
      if (this.#options.isStoreFull()) return;
      if (budget.isSpent || clock.nowMs() > endMs) {
        this.#runLater();
        return;
      }
      if (this.#options.failpoints !== undefined && this.#injectPause(entry, this.#options.failpoints))
        return;
      budget.spend(1);
      this.#offset++;
      this.#apply(entry);
    }
  }

  /** Calls the `pauseBefore` failpoint once per entry. Returns true if applying is paused and resumes later. */
  #injectPause({ index, type }: Entry, { pauseBefore }: FailpointHooks): boolean {
    if (index === this.#pausedIndex) return false;
    this.#pausedIndex = index;
    const pauseMs = pauseBefore(type);
    if (pauseMs <= 0) return false;
    this.#isDeferred = true;
    this.#options.clock.after(pauseMs, () => {
      this.#isDeferred = false;
      this.run();
    });
    return true;
  }

  #runLater(): void {
    this.#isDeferred = true;
    this.#options.clock.defer(() => {
      this.#isDeferred = false;
      this.run();
    });
  }

  #apply(entry: Entry): void {
    const { index, term } = entry;
    assert(index === this.#index + 1, "entries are applied in order, each once", {
      index,
      applied: this.#index,
    });
    switch (entry.type) {
      case "EntryNormal":
        if (entry.data.length > 0) {
          this.#applyRequest(entry, readEntry(entry));
          return;
        }
        this.#options.onTermBegins();
        break;
      case "EntryConfChange": {
        const change = raftCodecs.ConfChange.decode(entry.data);
        const applied = this.#options.applyConfChange(change);
        this.#options.onConfChanged(change.id, applied.outcome);
        this.#confState = applied.confState;
        break;
      }
      case "EntryConfChangeV2":
        throw unknownEntry(index, "is a joint membership change, which no member proposes");
      default:
        never(entry.type);
    }
    this.#index = index;
    this.#term = term;
    this.#options.afterEntry();
  }

  #applyRequest(entry: Entry, request: DecodedEntry): void {
    const { applier, clock, isAwaited, logger } = this.#options;
    if (request.v2 !== undefined && !v2NoOpMethods.includes(request.v2.Method)) {
      const { Method: method, Path: path } = request.v2;
      logger.warn("ignored a write to the v2 store, which this member does not have", { method, path });
    }
    const startedMs = clock.nowMs();
    const started = applier.begin(request, entry.index, () => isAwaited(request.idLow, request.idHigh));
    if ("ok" in started) this.#finish(entry, request, started, clock.nowMs() - startedMs);
    else {
      this.#longEntry = { entry, request, work: started, tookMs: 0 };
      this.#resume(this.#longEntry);
    }
  }

  /** Applies the next batch of an entry that may touch many keys, and finishes the entry after its last batch. */
  #resume(long: LongEntry): void {
    const { clock, afterEntry } = this.#options;
    const startedMs = clock.nowMs();
    const { done, value } = long.work.next();
    long.tookMs += clock.nowMs() - startedMs;
    if (done !== true) {
      afterEntry();
      return;
    }
    this.#longEntry = undefined;
    this.#finish(long.entry, long.request, value, long.tookMs);
    this.#notifyWaiters();
  }

  #finish({ index, term, data }: Entry, request: DecodedEntry, outcome: Outcome, tookMs: number): void {
    const { metrics, logger, slowApplyMs, onApplied, afterEntry } = this.#options;
    metrics.observeApply(operationOf(request), outcome.ok, tookMs / 1000);
    if (tookMs > slowApplyMs) {
      metrics.slowApplies.increment();
      logger.warn(slowApplyLine, slowApplyFields({ data, outcome, tookMs, expectedMs: slowApplyMs }));
    }
    this.#index = index;
    this.#term = term;
    // An Authenticate entry changes no visible state, so it skips the failpoints.
    const failpoints = request.authenticate === undefined ? this.#options.failpoints : undefined;
    failpoints?.beforeVisible();
    onApplied(request.idLow, request.idHigh, outcome);
    afterEntry();
    failpoints?.afterVisible();
  }

  #notifyWaiters(): void {
    const waiting = this.#waiters;
    if (waiting.length === 0) return;
    this.#waiters = [];
    for (const fn of waiting) fn();
  }
}

/** Returns the operation's label in etcd's metric: its capitalized field name. Put and Txn are the hot path. */
function operationOf(request: DecodedEntry): string {
  if (request.put !== undefined) return "Put";
  if (request.txn !== undefined) return "Txn";
  for (const name in request) {
    if (headerFields.has(name)) continue;
    if (request[name as keyof DecodedEntry] !== undefined) {
      return name.charAt(0).toUpperCase() + name.slice(1);
    }
  }
  return "unknown";
}

/** The v2 requests that store nothing: a quorum read, and the leader's tick for expiring keys. */
const v2NoOpMethods: readonly string[] = ["QGET", "SYNC"];

const headerFields: ReadonlySet<string> = new Set([
  "header",
  "ID",
  "idLow",
  "idHigh",
  "username",
  "authRevision",
]);
